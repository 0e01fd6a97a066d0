//! A client in a small room. It resumes at another node when it is allowed to (XEP-0198), and notes whether it has survived.

use std::cell::{Cell, OnceCell};
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use conclave_client::login;
use conclave_xmpp::{FullJid, ns};
use tokio::io::AsyncWriteExt;
use tokio::sync::{Notify, watch};
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use crate::Result;
use crate::accounts;
use crate::client::{ANSWER_MAX, LoadClient, REQUEST, entering, message, of_owner};
use crate::resumption::Resumption;
use crate::room::address;
use crate::sasl::Authenticator;

/// The devices of one account, which also share a room. The default of `sessions_per_account_max` allows them.
pub const DEVICES_PER_ROOM: usize = 10;

/// The pause after a failed attempt. Real clients wait at least as long.
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The number of the line that is said in each room after the fault, and how its body begins.
const LINE: u32 = 1;
const LINE_MARK: &str = "<body>0000001 ";

/// What all devices of a case share.
pub struct Surroundings {
    pub authenticator: Authenticator,
    /// The node that goes down.
    pub door: SocketAddr,
    /// The nodes that still run after the fault.
    pub fallbacks: Cell<[SocketAddr; 2]>,
    pub may_resume: watch::Sender<bool>,
    /// The attempts to reconnect that have failed.
    pub retries: Cell<usize>,
}

/// Why a session has not survived.
#[derive(Clone)]
pub struct Loss {
    /// Completes a sentence that begins with a number of sessions.
    pub kind: &'static str,
    pub detail: String,
}

/// The handle of a session's task, which ends when this is dropped.
pub struct Device {
    shared: Rc<Shared>,
    task: JoinHandle<()>,
}

/// What the task and its handle both see.
struct Shared {
    jid: FullJid,
    resumed: OnceCell<Instant>,
    has_heard: Cell<bool>,
    /// The first thing that went wrong.
    loss: OnceCell<Loss>,
    speak: Notify,
}

struct Session {
    number: usize,
    room: String,
    surroundings: Rc<Surroundings>,
    shared: Rc<Shared>,
}

impl Device {
    /// Logs in, and joins. The first device of a room creates it, so it must have started before the others.
    pub async fn start(number: usize, surroundings: &Rc<Surroundings>) -> Result<Device> {
        let account = number / DEVICES_PER_ROOM;
        let jid = FullJid::parse(&format!("{}@localhost/r{number}", accounts::name(account)))?;
        let [.., bind] = login::steps(&jid, "password");

        let mut client = surroundings.authenticator.log_in(surroundings.door, &jid).await?;
        client.request(&bind.say, bind.mark).await?;
        client.enable().await?;

        let shared = Rc::new(Shared {
            jid,
            resumed: OnceCell::new(),
            has_heard: Cell::new(false),
            loss: OnceCell::new(),
            speak: Notify::new(),
        });
        let session = Session {
            number,
            room: address(&format!("room{account}")),
            surroundings: Rc::clone(surroundings),
            shared: Rc::clone(&shared),
        };
        timeout(ANSWER_MAX, session.join(&mut client)).await.map_err(|_| format!("{} cannot join in time", shared.jid))??;

        let task = spawn_local(async move {
            if let Err(error) = session.run(client).await {
                session.shared.lose("failed", &error.to_string());
            }
        });
        Ok(Device { shared, task })
    }

    pub fn resumed(&self) -> Option<Instant> {
        self.shared.resumed.get().copied()
    }

    /// Whether it has not resumed, but still tries to.
    pub fn is_away(&self) -> bool {
        self.resumed().is_none() && !self.task.is_finished()
    }

    /// Whether it has resumed, and is still connected.
    pub fn is_back(&self) -> bool {
        self.resumed().is_some() && !self.task.is_finished()
    }

    pub fn has_heard(&self) -> bool {
        self.shared.has_heard.get()
    }

    /// Says the line in its room.
    pub fn speak(&self) {
        self.shared.speak.notify_one();
    }

    /// `None` if the session has survived.
    pub fn loss(&self) -> Option<Loss> {
        if let Some(loss) = self.shared.loss.get() {
            return Some(loss.clone());
        }

        let kind = match self.resumed() {
            None => "did not resume in time",
            Some(_) if !self.has_heard() => "did not hear their room",
            Some(_) => return None,
        };
        Some(Loss { kind, detail: self.shared.jid.to_string() })
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Shared {
    fn lose(&self, kind: &'static str, detail: &str) {
        self.loss.get_or_init(|| Loss { kind, detail: format!("{}: {detail}", self.jid) });
    }
}

impl Session {
    async fn join(&self, client: &mut LoadClient) -> Result<()> {
        let seat = self.number % DEVICES_PER_ROOM;
        let presence = entering(&self.room, seat, 0);
        self.exchange(client, &presence, "<subject").await?;

        if seat == 0 {
            let unlock = of_owner(&self.room, "<x xmlns='jabber:x:data' type='submit'/>");
            self.exchange(client, &unlock, "type='result'").await?;
        }
        Ok(())
    }

    /// Sends a stanza, and reads up to one that contains `mark`. Unlike [`LoadClient::exchange`], it acknowledges on request.
    async fn exchange(&self, client: &mut LoadClient, stanza: &str, mark: &str) -> Result<()> {
        client.mouth.write_all(stanza.as_bytes()).await?;
        loop {
            while let Some(element) = client.ear.take_element()? {
                acknowledge_if_asked(client, &element).await;
                if element.contains(" type='error'") {
                    return Err(format!("{} cannot join: {element}", self.shared.jid).into());
                }
                if element.contains(mark) {
                    return Ok(());
                }
            }

            if !client.ear.read().await? {
                return Err(format!("the node closed the connection of {} during its join", self.shared.jid).into());
            }
        }
    }

    async fn run(&self, mut client: LoadClient) -> Result<()> {
        self.serve(&mut client).await?;
        let resumption = client.disconnect()?;
        self.surroundings.may_resume.subscribe().wait_for(|may_resume| *may_resume).await?;

        let Some(mut client) = self.resume(&resumption).await else { return Ok(()) };
        self.shared.resumed.get_or_init(Instant::now);

        let end = self.serve(&mut client).await?;
        self.shared.lose("were cut off by a running node", &end);
        Ok(())
    }

    /// Returns how the stream has ended. It never closes its own stream, because that would end the session.
    async fn serve(&self, client: &mut LoadClient) -> Result<String> {
        loop {
            while let Some(element) = client.ear.take_element()? {
                if element.starts_with("<stream:error") || element.starts_with("</stream:stream") {
                    return Ok(element);
                }
                acknowledge_if_asked(client, &element).await;
                self.judge(&element).await;
            }

            tokio::select! {
                read = client.ear.read() => {
                    if !read.unwrap_or(false) {
                        return Ok("the connection broke".to_owned());
                    }
                }
                () = self.shared.speak.notified() => {
                    client.mouth.write_all(message(&self.room, LINE).as_bytes()).await?;
                }
            }
        }
    }

    async fn judge(&self, element: &str) {
        let is_error = element.contains(" type='error'");

        if element.contains(" code='333'") {
            self.shared.lose("saw status 333", element);
        } else if element.contains(" type='unavailable'") {
            self.shared.lose("saw somebody leave", element);
        } else if is_error && element.starts_with("<message") && element.contains(" type='wait'") {
            // The room asks for patience with the line, which is the only message that a device sends.
            sleep(RETRY_AFTER).await;
            self.shared.speak.notify_one();
        } else if is_error {
            self.shared.lose("got an error", element);
        } else if element.contains(LINE_MARK) {
            self.shared.has_heard.set(true);
        }
    }

    /// Tries the other nodes in turn until one answers. A refusal is final, as it is for real clients.
    async fn resume(&self, resumption: &Resumption) -> Option<LoadClient> {
        let Surroundings { fallbacks, retries, .. } = &*self.surroundings;
        let mut turn = self.number;
        loop {
            let doors = fallbacks.get();
            if let Ok(answered) = self.try_resume(doors[turn % doors.len()], resumption).await {
                return answered;
            }

            retries.set(retries.get() + 1);
            turn += 1;
            sleep(RETRY_AFTER).await;
        }
    }

    /// Returns `None` if the node refuses the session.
    async fn try_resume(&self, door: SocketAddr, resumption: &Resumption) -> Result<Option<LoadClient>> {
        let mut client = self.surroundings.authenticator.log_in(door, &self.shared.jid).await?;

        // Both answers have this namespace. A stream error has not, and so is a reason to try again.
        let answer = client.resume(resumption, ns::SM).await?;
        if answer.starts_with("<resumed") {
            return Ok(Some(client));
        }

        self.shared.lose("were refused", &answer);
        Ok(None)
    }
}

async fn acknowledge_if_asked(client: &mut LoadClient, element: &str) {
    // An acknowledgement also shows a node that has sent a ping that the client is alive.
    let is_ping = element.starts_with("<iq") && element.contains("<ping ");
    if is_ping || element.starts_with(REQUEST) {
        client.acknowledge().await;
    }
}
