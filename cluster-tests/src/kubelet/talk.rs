//! People who keep talking in a room through the clients' service. They come back after each disconnect, and everything that they
//! do and see is recorded.

use std::path::Path;
use std::time::Duration;

use conclave_xmpp::{Element, ns};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};

use crate::judge::Event;
use crate::traffic::client::{ClusterClient, SERVICE, codes, error_of, groupchat, is_error, is_subject, is_unavailable};
use crate::traffic::recorder::Recorder;
use crate::traffic::speaker::{LAST, spoken};

pub const ROOM: &str = "square";

/// The pause of a talker after the answer to its last message. Each play then stays far below the history that the room keeps.
const PACE: Duration = Duration::from_millis(100);

/// The pause before a talker that was not let in tries again.
const AGAIN: Duration = Duration::from_millis(100);

/// A talker that has heard nothing for so long connects again. The others talk all the time.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// All talkers of a play.
pub struct Talkers {
    pub recorder: Recorder,
    pub address: String,
    /// How many messages were acknowledged.
    pub acknowledged: watch::Sender<usize>,
    /// Whether the talkers say nothing new any more.
    over: watch::Sender<bool>,
    talkers: Vec<JoinHandle<()>>,
}

struct Talker {
    name: String,
    address: String,
    recorder: Recorder,
    acknowledged: watch::Sender<usize>,
    over: watch::Receiver<bool>,
}

struct Session<'a> {
    talker: &'a Talker,
    client: ClusterClient,
    name: String,
    is_inside: bool,
    /// The message whose answer has not come.
    asked: Option<String>,
    /// When it says its next message.
    next: Instant,
}

impl Talkers {
    pub fn begin(names: &[&str], address: &str, record: &Path) -> Result<Talkers, String> {
        let recorder = Recorder::to(record).map_err(|error| format!("{}: {error}", record.display()))?;
        let (acknowledged, over) = (watch::Sender::new(0), watch::Sender::new(false));
        let talkers = names.iter().map(|name| {
            let talker = Talker {
                name: (*name).to_owned(),
                address: address.to_owned(),
                recorder: recorder.clone(),
                acknowledged: acknowledged.clone(),
                over: over.subscribe(),
            };
            tokio::spawn(talker.talk())
        });
        let talkers = talkers.collect();
        Ok(Talkers { recorder, address: address.to_owned(), acknowledged, over, talkers })
    }

    /// Nothing new is said from now on.
    pub fn hush(&self) {
        self.over.send_replace(true);
    }

    /// Waits until all talkers have heard the last message.
    pub async fn ended(&mut self) {
        for talker in std::mem::take(&mut self.talkers) {
            talker.await.unwrap_or_else(|error| panic!("a talker: {error}"));
        }
    }
}

impl Drop for Talkers {
    fn drop(&mut self) {
        self.talkers.iter().for_each(JoinHandle::abort);
    }
}

impl Talker {
    /// Talks until the last message was said.
    async fn talk(self) {
        let mut said = 0;
        for life in 1.. {
            let client = loop {
                match ClusterClient::open(&self.address, &self.name, "talk").await {
                    Ok(client) => break client,
                    Err(_) => sleep(AGAIN).await,
                }
            };
            let name = format!("{}#{life}", self.name);
            let mut session = Session { talker: &self, client, name, is_inside: false, asked: None, next: Instant::now() };
            match session.live(&mut said).await {
                None => return,
                Some(why) => session.record(Event::Left { why }),
            }
            if let Some(send) = session.asked.take() {
                session.record(Event::Unknown { send });
            }
        }
    }
}

impl Session<'_> {
    /// Returns why the session broke; nothing if the last message was heard.
    async fn live(&mut self, said: &mut usize) -> Option<String> {
        let enter = format!(
            "<presence to='{ROOM}@{SERVICE}/{}'><x xmlns='{}'><history maxstanzas='0'/></x></presence>",
            self.talker.name,
            ns::MUC
        );
        if let Err(error) = self.client.try_send(&enter).await {
            return Some(error.to_string());
        }
        loop {
            let may_talk = self.is_inside && self.asked.is_none() && !*self.talker.over.borrow();
            let heard = tokio::select! {
                () = sleep_until(self.next), if may_talk => self.say(said).await,
                came = self.client.next(SILENCE_MAX) => match came {
                    Ok(Some(stanza)) => self.take(&stanza),
                    Ok(None) => Heard::End("silence".to_owned()),
                    Err(error) => Heard::End(error.to_string()),
                },
            };
            match heard {
                Heard::Last => return None,
                Heard::End(why) => return Some(why),
                Heard::Other => {}
            }
        }
    }

    async fn say(&mut self, said: &mut usize) -> Heard {
        *said += 1;
        let send = format!("{}-{said}", self.talker.name);
        self.record(Event::say(&send));
        self.asked = Some(send.clone());
        let sent = self.client.try_send(&groupchat(ROOM, &send)).await;
        sent.map_or_else(|error| Heard::End(error.to_string()), |()| Heard::Other)
    }

    fn take(&mut self, stanza: &Element) -> Heard {
        if let Some((stanza_id, send, delayed)) = spoken(stanza) {
            self.record(Event::received(stanza_id.clone(), send.clone(), delayed));
            if let Some(asked) = self.asked.take_if(|asked| send.as_ref() == Some(&*asked)) {
                self.record(Event::said(&asked, &stanza_id));
                self.talker.acknowledged.send_modify(|count| *count += 1);
                self.next = Instant::now() + PACE;
            }
            return if send.as_deref() == Some(LAST) { Heard::Last } else { Heard::Other };
        }
        if is_subject(stanza) && !self.is_inside {
            self.is_inside = true;
            self.record(Event::Joined);
        } else if is_error(stanza) && !self.is_inside {
            return Heard::End(format!("not let in: {}", error_of(stanza)));
        } else if let Some(send) = self.asked.take_if(|asked| is_error(stanza) && stanza.attribute("id") == Some(asked.as_str()))
        {
            self.record(Event::Refused { send, error: error_of(stanza) });
        } else if is_unavailable(stanza) && codes(stanza).contains(&"110") {
            return Heard::End(format!("removed: {stanza}"));
        }
        Heard::Other
    }

    fn record(&self, event: Event) {
        self.talker.recorder.record(&self.name, 0, &format!("{ROOM}@{SERVICE}"), event);
    }
}

/// What a stanza means for the session.
enum Heard {
    Last,
    End(String),
    Other,
}
