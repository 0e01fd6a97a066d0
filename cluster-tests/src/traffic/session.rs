//! One session of a person: what it asks, what it is shown, and all of it in the history.

mod resumption;

use conclave_client::{Connection, ConnectionError};
use conclave_xmpp::{Element, Jid, ns};
use tokio::time::{Duration, Instant};

use super::answers;
use super::cast::TrafficRoom;
use super::requests::Asking;
use super::seat::{Seat, SeatState, Turn};
use super::sends::{Sends, Settled};
use crate::judge::checkers::i17_resumed::RESUMABLE_FOR;
use crate::judge::{Act, Event};
use crate::traffic::recorder::Recorder;
use crate::traffic::speaker::spoken;

/// How long a login may take, and how long a write. After that the person tries another node.
const OPEN_LIMIT: Duration = Duration::from_secs(5);

/// How long a session waits for the outcome of a send while the connection lives. A room that has no home for a while answers
/// later, or refuses.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);

/// How long a connection stays open that the person does not read any more.
const FORSAKEN: Duration = Duration::from_secs(5);

/// The id of the ping that asks whether the server is still there. The ping is about no room.
const ALIVE: &str = "alive~";

pub(super) struct Session<'a> {
    connection: Connection,
    /// The full JID, and the number of the connection.
    name: String,
    /// The node that it is connected to.
    pub node: u32,
    rooms: &'a [TrafficRoom],
    recorder: &'a Recorder,
    pub sends: Sends,
    /// One seat for each room of the play.
    pub seats: Vec<Seat>,
    alive: Alive,
    /// When its connection broke, until it is resumed.
    broken: Option<Instant>,
    /// How many stanzas it has sent; none without stream management.
    sent: Option<usize>,
}

/// Whether the server is still there.
enum Alive {
    /// The server last answered at this time.
    Heard(Instant),
    /// The server was asked at this time, and has not answered.
    Asked(Instant),
}

/// The identity of a new session.
pub(super) struct Login<'a> {
    pub jid: &'a str,
    /// The connections of a JID are numbered from 1.
    pub life: u32,
    /// Whether the session can be resumed.
    pub resumes: bool,
}

/// What a session was told.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum News {
    /// A send has its outcome.
    Settled(Settled),
    /// The session is in this room now, or out of it.
    Turn(usize, Turn),
    /// The server ends the stream for this reason.
    Ending(String),
}

impl<'a> Session<'a> {
    /// Logs in at a node.
    pub async fn open(
        (node, address): (u32, &str),
        login: &Login<'_>,
        (rooms, seats): (&'a [TrafficRoom], Vec<Seat>),
        recorder: &'a Recorder,
    ) -> Result<Session<'a>, String> {
        let jid = Jid::parse(login.jid).and_then(|jid| jid.to_bare().with_resource(jid.resource().unwrap_or("talk")));
        let jid = jid.map_err(|error| format!("{}: {error}", login.jid))?;
        let opened = Connection::open(address, jid, "password", Instant::now() + OPEN_LIMIT).await;
        let connection = opened.map_err(|error| error.to_string())?;

        let name = format!("{}#{}", login.jid, login.life);
        let (sends, alive) = (Sends::default(), Alive::Heard(Instant::now()));
        let mut session = Session { connection, name, node, rooms, recorder, sends, seats, alive, broken: None, sent: None };
        if login.resumes {
            session.enable(RESUMABLE_FOR).await?;
        }
        Ok(session)
    }

    /// Asks the server to keep the session for this time after a break.
    pub async fn enable(&mut self, time: Duration) -> Result<(), String> {
        self.sent = Some(0);
        self.connection.enable(time.as_secs(), Instant::now() + OPEN_LIMIT).await.map_err(|error| error.to_string())
    }

    /// Asks for something. No other send of the run has the name `send`.
    pub async fn ask(&mut self, send: &str, room: usize, act: Act) -> Result<(), ConnectionError> {
        let jid = self.rooms[room].jid();
        let nick = self.seats[room].nick.clone();
        if let Act::Enter { .. } = act {
            self.seats[room].place = SeatState::Asking;
        }
        self.record(room, Event::Invoke { send: send.to_owned(), act: act.clone() });
        let stanzas = Asking { send, room: &jid, nick: &nick }.stanzas(&act);
        self.sends.begin(send, room, act);
        // A session that is resumed sends all of them again.
        let mut written = Ok(());
        for stanza in stanzas {
            written = written.and(self.write(&stanza).await);
        }
        written
    }

    /// Waits for a stanza until the deadline, and returns what it says; nothing if none comes.
    pub async fn next(&mut self, deadline: Instant) -> Result<Vec<News>, ConnectionError> {
        let Some(stanza) = self.read(deadline).await? else {
            return Ok(Vec::new());
        };
        if let Some(answer) = courtesy(&stanza) {
            // The next read notices a break, and this stanza is counted already.
            let _ = self.write(&answer).await;
        }
        Ok(self.take(&stanza))
    }

    /// The next stanza that is not the answer to [`Session::keep_alive`]. The caller must record it.
    pub async fn read(&mut self, deadline: Instant) -> Result<Option<Element>, ConnectionError> {
        loop {
            match self.connection.next(deadline).await.inspect_err(|error| self.note_miscount(error))? {
                Some(stanza) if stanza.attribute("id") == Some(ALIVE) && stanza.name() == "iq" => {
                    self.alive = Alive::Heard(Instant::now());
                }
                other => return Ok(other),
            }
        }
    }

    /// How many stanzas the server has acknowledged, and how many were sent; none without stream management.
    pub fn counts(&self) -> Option<(usize, usize)> {
        self.sent.map(|sent| (sent - self.connection.unacknowledged(), sent))
    }

    /// Records an event that is about no room.
    pub fn note(&self, event: Event) {
        self.recorder.record(&self.name, self.node, "", event);
    }

    /// Gives up the sends that have waited too long.
    pub fn expire(&mut self) -> Vec<News> {
        let expired = self.sends.expired(ANSWER_LIMIT);
        expired.into_iter().map(|settled| self.settle(settled)).collect()
    }

    /// Asks the server now and then whether it is there. Returns an error if the server has not answered for as long as
    /// `patience`.
    pub async fn keep_alive(&mut self, patience: Duration) -> Result<(), String> {
        match self.alive {
            Alive::Asked(at) if at.elapsed() > patience => Err("the server does not answer".to_owned()),
            Alive::Heard(at) if at.elapsed() > patience / 4 => {
                self.alive = Alive::Asked(Instant::now());
                let ping = Element::new("iq", ns::CLIENT).with("type", "get").with("id", ALIVE).with("to", "localhost");
                let ping = ping.with_child(Element::new("ping", ns::PING));
                self.write(&ping).await.map_err(|error| error.to_string())
            }
            _ => Ok(()),
        }
    }

    /// Notes that the person has not read since this time. It is not the server's fault if the person has missed an answer
    /// meanwhile.
    pub fn awake(&mut self, since: Instant) {
        let since = self.recorder.time_of(since.into_std());
        self.note(Event::Slept { since });
        if let Alive::Asked(at) = &mut self.alive {
            *at = Instant::now();
        }
    }

    /// Ends the person's stay: the outcome of all sends that are under way is unknown, and the person is in no room any more.
    pub fn end(&mut self, why: &str) -> Vec<News> {
        let abandoned = self.sends.abandoned();
        let news = abandoned.into_iter().map(|settled| self.settle(settled)).collect();
        for room in 0..self.rooms.len() {
            if self.seats[room].place != SeatState::Outside {
                self.seats[room].go_out();
                self.record(room, Event::Left { why: why.to_owned() });
            }
        }
        news
    }

    /// Ends the stream, and waits until the server has ended its own. Stanzas that come meanwhile are ignored.
    pub async fn close(self) {
        // The person has left even if the server does not answer.
        let _ = self.connection.close(Instant::now() + OPEN_LIMIT).await;
    }

    /// Leaves the connection open for a while, and does not read it any more. The server cannot know that.
    pub fn forsake(self) {
        forsake(self.connection);
    }

    fn take(&mut self, stanza: &Element) -> Vec<News> {
        if stanza.is("error", ns::STREAM) {
            let condition = stanza.children().next().map_or("none", Element::name);
            return vec![News::Ending(condition.to_owned())];
        }
        let Some(room) = self.room_of(stanza) else {
            self.note(Event::Seen { stanza: stanza.to_string() });
            return Vec::new();
        };
        self.record(room, shown(stanza));
        let settled = self.sends.take(room, stanza);
        let mut news: Vec<News> = settled.into_iter().map(|settled| self.settle(settled)).collect();
        if let Some(turn) = self.seats[room].take(stanza) {
            self.record(room, event_of(&turn));
            news.push(News::Turn(room, turn));
        }
        news
    }

    fn settle(&mut self, settled: Settled) -> News {
        self.record(settled.room, settled.event.clone());
        let seat = &mut self.seats[settled.room];
        if let (Act::Enter { .. }, Event::Refused { error, .. }, SeatState::Asking) = (&settled.act, &settled.event, seat.place) {
            seat.go_out();
            let why = format!("not let in: {error}");
            self.record(settled.room, Event::Left { why });
        }
        News::Settled(settled)
    }

    fn room_of(&self, stanza: &Element) -> Option<usize> {
        let from = stanza.attribute("from")?;
        let bare = from.split_once('/').map_or(from, |(bare, _)| bare);
        self.rooms.iter().position(|room| room.jid() == bare).or_else(|| self.room_of_send(stanza))
    }

    /// If a room does not exist, the service answers in its place. Then the id of the stanza says which room it is about.
    fn room_of_send(&self, stanza: &Element) -> Option<usize> {
        let id = stanza.attribute("id")?;
        self.sends.room(id.split_once('~').map_or(id, |(send, _)| send))
    }

    fn record(&self, room: usize, event: Event) {
        self.recorder.record_since(self.broken.map(Instant::into_std), &self.name, self.node, &self.rooms[room].jid(), event);
    }

    pub async fn write(&mut self, stanza: &Element) -> Result<(), ConnectionError> {
        self.sent = self.sent.map(|sent| sent + 1);
        self.connection.send(stanza, Instant::now() + OPEN_LIMIT).await
    }
}

fn forsake(connection: Connection) {
    tokio::spawn(async move {
        tokio::time::sleep(FORSAKEN).await;
        drop(connection);
    });
}

pub(super) fn event_of(turn: &Turn) -> Event {
    match turn {
        Turn::Joined => Event::Joined,
        Turn::Left(why) => Event::Left { why: why.clone() },
    }
}

pub(super) fn shown(stanza: &Element) -> Event {
    if let Some(archived) = answers::archived(stanza) {
        return archived;
    }
    match spoken(stanza) {
        Some((stanza_id, send, delayed)) => {
            let body = stanza.child("body", ns::CLIENT).map(Element::text);
            let (nick, stanza) = (answers::nick(stanza), Some(stanza.to_string()));
            Event::Received { stanza_id, send, delayed, nick, body, stanza }
        }
        None => Event::Seen { stanza: stanza.to_string() },
    }
}

/// RFC 6120 §8.2.3: every IQ request must get an answer. A ping (XEP-0199) gets a result, and any other request an error.
pub(super) fn courtesy(stanza: &Element) -> Option<Element> {
    let kind = stanza.attribute("type")?;
    if stanza.name() != "iq" || !matches!(kind, "get" | "set") {
        return None;
    }
    let answer = Element::new("iq", ns::CLIENT).with_some("id", stanza.attribute("id")).with_some("to", stanza.attribute("from"));
    if stanza.child("ping", ns::PING).is_some() {
        return Some(answer.with("type", "result"));
    }
    let condition = Element::new("service-unavailable", ns::STANZA_ERRORS);
    let error = Element::new("error", ns::CLIENT).with("type", "cancel").with_child(condition);
    Some(answer.with("type", "error").with_child(error))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traffic::client::stanza;

    #[test]
    fn messages_are_received_and_all_else_is_seen() {
        let message = "<message type='groupchat' id='s1' from='r@s/N &amp; M'><body> b </body>\
                       <stanza-id xmlns='urn:xmpp:sid:0' id='7' by='r@s'/><delay xmlns='urn:xmpp:delay'/></message>";
        let received = Event::Received {
            stanza_id: "7".to_owned(),
            send: Some("s1".to_owned()),
            delayed: true,
            nick: Some("N & M".to_owned()),
            body: Some(" b ".to_owned()),
            stanza: Some(stanza(message).to_string()),
        };
        assert_eq!(shown(&stanza(message)), received);
        for other in ["<presence from='r@s/N'/>", "<message type='groupchat' from='r@s'><subject/></message>"] {
            assert!(matches!(shown(&stanza(other)), Event::Seen { .. }), "{other}");
        }
    }

    #[test]
    fn questions_are_answered_and_answers_are_not() {
        let answered = |text: &str| courtesy(&stanza(text)).map(|answer| answer.attribute("type").unwrap_or("none").to_owned());
        assert_eq!(answered("<iq type='get' id='1' from='r@s/N'><ping xmlns='urn:xmpp:ping'/></iq>"), Some("result".to_owned()));
        assert_eq!(answered("<iq type='get' id='1' from='r@s/N'><other xmlns='x:y'/></iq>"), Some("error".to_owned()));
        assert_eq!(answered("<iq type='result' id='1' from='r@s/N'/>"), None);
        assert_eq!(answered("<message type='groupchat' from='r@s/N'/>"), None);
    }
}
