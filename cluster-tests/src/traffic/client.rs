//! A client for tests: it sends what the test tells it to, and waits for what should come.

use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_scansion::stream::{Incoming, IncomingStream};
use conclave_xmpp::{Element, FullJid, ns};
use tokio::time::Instant;

use crate::arena::wait::LIMIT;

/// The address of the service that has the rooms.
pub const SERVICE: &str = "conference.localhost";

/// The domain of the accounts.
pub const SERVER: &str = "localhost";

/// A session of an account such as `user@localhost`.
pub struct ClusterClient {
    connection: Connection,
    /// The stanzas that the client has passed over since the test last asked for them.
    passed: Vec<Element>,
}

impl ClusterClient {
    /// Logs in at an address and binds `user@localhost/resource`.
    pub async fn open(address: &str, user: &str, resource: &str) -> Result<ClusterClient, ConnectionError> {
        let jid = FullJid::parse(&format!("{user}@localhost/{resource}"));
        let jid = jid.unwrap_or_else(|error| panic!("{user}@localhost/{resource}: {error}"));
        Ok(ClusterClient { connection: Connection::open(address, jid, "password", deadline(LIMIT)).await?, passed: Vec::new() })
    }

    /// As [`ClusterClient::open`], but a refusal ends the test.
    pub async fn must_open(address: &str, user: &str, resource: &str) -> ClusterClient {
        let opened = ClusterClient::open(address, user, resource).await;
        opened.unwrap_or_else(|error| panic!("{user} does not get in at {address}: {error}"))
    }

    /// Enables resumption, after all stanzas that are under way.
    pub async fn enable(&mut self) {
        self.ask("localhost", "get", "<ping xmlns='urn:xmpp:ping'/>").await;
        let enabled = self.connection.enable(300, deadline(LIMIT)).await;
        enabled.unwrap_or_else(|error| panic!("{} cannot enable resumption: {error}", self.jid()));
    }

    /// Goes on with the session at an address. This client must not read any more.
    pub async fn resume(&self, address: &str) -> Result<ClusterClient, ConnectionError> {
        Ok(ClusterClient { connection: self.connection.resume(address, "password", deadline(LIMIT)).await?, passed: Vec::new() })
    }

    /// Counts stanzas that have never come.
    pub fn miscount(&mut self, more: usize) {
        self.connection.miscount(more);
    }

    pub fn jid(&self) -> &str {
        self.connection.jid().as_str()
    }

    pub async fn send(&mut self, text: &str) {
        let sent = self.connection.send(&stanza(text), deadline(LIMIT)).await;
        sent.unwrap_or_else(|error| panic!("{} cannot send {text}: {error}", self.jid()));
    }

    /// Sends a stanza. The error says that the connection has ended.
    pub async fn try_send(&mut self, text: &str) -> Result<(), ConnectionError> {
        self.connection.send(&stanza(text), deadline(LIMIT)).await
    }

    /// The next stanza, or none if the time is over.
    pub async fn next(&mut self, within: Duration) -> Result<Option<Element>, ConnectionError> {
        self.connection.next(deadline(within)).await
    }

    /// Waits for a stanza, and passes over all stanzas before it.
    pub async fn until(&mut self, what: &str, is: impl Fn(&Element) -> bool) -> Element {
        self.until_within(LIMIT, what, is).await
    }

    /// As [`ClusterClient::until`], but waits no longer than the limit.
    pub async fn until_within(&mut self, limit: Duration, what: &str, is: impl Fn(&Element) -> bool) -> Element {
        match self.try_until(limit, is).await {
            Ok(Some(stanza)) => stanza,
            other => self.miss(what, limit, other.err()),
        }
    }

    /// As [`ClusterClient::until_within`], but returns none if the stanza does not come in time.
    pub async fn try_until(
        &mut self,
        limit: Duration,
        is: impl Fn(&Element) -> bool,
    ) -> Result<Option<Element>, ConnectionError> {
        let deadline = deadline(limit);
        loop {
            match self.connection.next(deadline).await {
                Ok(Some(stanza)) if !is(&stanza) => self.passed.push(stanza),
                other => return other,
            }
        }
    }

    fn miss(&self, what: &str, limit: Duration, closed: Option<ConnectionError>) -> ! {
        let passed: Vec<String> = self.passed.iter().map(Element::to_string).collect();
        let why = closed.map_or_else(|| format!("within {} s", limit.as_secs()), |error| format!("before this: {error}"));
        panic!("{}: {what} did not come {why}; passed over:\n{}", self.jid(), passed.join("\n"))
    }

    /// The stanzas that the client has passed over since the test last asked for them.
    pub fn passed(&mut self) -> Vec<Element> {
        std::mem::take(&mut self.passed)
    }

    /// Asks to enter a room, and does not wait for the answer.
    pub async fn ask_to_enter(&mut self, room: &str, nick: &str, inside: &str) {
        self.send(&format!("<presence to='{room}@{SERVICE}/{nick}'><x xmlns='{}'>{inside}</x></presence>", ns::MUC)).await;
    }

    /// Enters a room, and waits until the room has shown everything that was there before.
    pub async fn enter(&mut self, room: &str, nick: &str) {
        self.ask_to_enter(room, nick, "").await;
        let room = format!("{room}@{SERVICE}");
        // As long as nobody has set a subject, it comes from the room itself.
        let of_room = |from: &str| from.strip_prefix(&room).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        self.until("the subject of the room", |stanza| is_subject(stanza) && stanza.attribute("from").is_some_and(of_room)).await;
    }

    /// Enters a new room, and opens it with these fields of its configuration.
    pub async fn create(&mut self, room: &str, nick: &str, fields: &[(&str, &str)]) {
        self.enter(room, nick).await;
        self.configure(room, fields).await;
    }

    /// Sets fields of a room's configuration. Without fields, a new room opens with its defaults.
    pub async fn configure(&mut self, room: &str, fields: &[(&str, &str)]) {
        let field = |(var, value): &(&str, &str)| format!("<field var='muc#roomconfig_{var}'><value>{value}</value></field>");
        let fields: String = fields.iter().map(field).collect();
        let form = format!("<x xmlns='jabber:x:data' type='submit'>{FORM_TYPE}{fields}</x>");
        self.ask(&format!("{room}@{SERVICE}"), "set", &format!("<query xmlns='{}'>{form}</query>", ns::MUC_OWNER)).await;
    }

    /// Sends an IQ, and waits for its result. An error ends the test.
    pub async fn ask(&mut self, to: &str, kind: &str, payload: &str) -> Element {
        self.send(&format!("<iq type='{kind}' id='ask' to='{to}'>{payload}</iq>")).await;
        let answer =
            self.until("the answer", |stanza| stanza.is("iq", ns::CLIENT) && stanza.attribute("id") == Some("ask")).await;
        assert_eq!(answer.attribute("type"), Some("result"), "{} asked {payload} and got {answer}", self.jid());
        answer
    }

    /// Subscribes to the presence of `contact`. This client's later messages to it are no longer a stranger's.
    pub async fn subscribe_to(&mut self, contact: &mut ClusterClient) {
        let own = self.connection.jid().to_bare();
        let other = contact.connection.jid().to_bare();
        contact.send(&format!("<presence type='subscribed' to='{own}'/>")).await;
        contact.ask(other.as_str(), "get", &format!("<prefs xmlns='{}'/>", ns::MAM)).await;
        self.send(&format!("<presence type='subscribe' to='{other}'/>")).await;
    }

    /// Sends a message to a room, and does not wait for it. Its text is its id.
    pub async fn say(&mut self, room: &str, id: &str) {
        self.send(&groupchat(room, id)).await;
    }

    /// Waits for a message by its id.
    pub async fn hear(&mut self, id: &str) -> Element {
        self.until(&format!("the message {id}"), |stanza| is_groupchat(stanza) && stanza.attribute("id") == Some(id)).await
    }

    /// Sends a message to a room, and waits for its reflection.
    pub async fn say_and_hear(&mut self, room: &str, id: &str) {
        self.say(room, id).await;
        self.hear(id).await;
    }

    /// Waits until the server ends the stream for this reason (RFC 6120 §4.9.3).
    pub async fn until_ended_by(&mut self, condition: &str) {
        let is = |stanza: &Element| stanza.is("error", ns::STREAM) && stanza.child(condition, ns::STREAM_ERRORS).is_some();
        self.until(&format!("the stream error {condition}"), is).await;
    }

    /// Closes the stream, and waits until the server has closed its own.
    pub async fn close(self) {
        let closed = self.connection.close(deadline(LIMIT)).await;
        closed.unwrap_or_else(|error| panic!("a client cannot leave: {error}"));
    }
}

const FORM_TYPE: &str = "<field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>";

fn deadline(within: Duration) -> Instant {
    Instant::now() + within
}

/// A groupchat message whose text is its id.
pub fn groupchat(room: &str, id: &str) -> String {
    format!("<message type='groupchat' id='{id}' to='{room}@{SERVICE}'><body>{id}</body></message>")
}

/// Reads a stanza that a test has written.
pub fn stanza(text: &str) -> Element {
    let mut stream = IncomingStream::of_script();
    stream.push(text.as_bytes());
    loop {
        match stream.read() {
            Ok(Some(Incoming::Stanza(stanza))) => return stanza,
            Ok(Some(Incoming::Opened)) => {}
            Ok(_) => panic!("this is no stanza: {text}"),
            Err(error) => panic!("{error}: {text}"),
        }
    }
}

/// Whether this is a message of a room, and no error.
pub fn is_groupchat(stanza: &Element) -> bool {
    stanza.is("message", ns::CLIENT) && stanza.attribute("type") == Some("groupchat")
}

/// §7.2.15: whether this is the subject of a room, the last thing that a newcomer is shown.
pub fn is_subject(stanza: &Element) -> bool {
    is_groupchat(stanza) && stanza.child("subject", ns::CLIENT).is_some() && stanza.child("body", ns::CLIENT).is_none()
}

/// Whether this is the presence of this nick in this room.
pub fn is_presence_of(stanza: &Element, room: &str, nick: &str) -> bool {
    stanza.is("presence", ns::CLIENT) && stanza.attribute("from") == Some(format!("{room}@{SERVICE}/{nick}").as_str())
}

/// Whether a room shows a message from before the session's stay (XEP-0045 §7.2.13). A delay from the server only says that the
/// message has waited for a resumption.
pub fn is_history(stanza: &Element) -> bool {
    stanza.child("delay", ns::DELAY).is_some_and(|delay| delay.attribute("from") != Some(SERVER))
}

/// Whether this says that an occupant has left.
pub fn is_unavailable(stanza: &Element) -> bool {
    stanza.is("presence", ns::CLIENT) && stanza.attribute("type") == Some("unavailable")
}

pub fn is_error(stanza: &Element) -> bool {
    stanza.attribute("type") == Some("error")
}

/// The status codes of a room's stanza (§16.6).
pub fn codes(stanza: &Element) -> Vec<&str> {
    let x = stanza.child("x", ns::MUC_USER).into_iter();
    x.flat_map(Element::children).filter(|child| child.name() == "status").filter_map(|child| child.attribute("code")).collect()
}

/// The type and the condition of an error, such as `wait resource-constraint`.
pub fn error_of(stanza: &Element) -> String {
    let Some(error) = stanza.child("error", ns::CLIENT) else { return "none".to_owned() };
    let condition = error.children().next().map_or("none", Element::name);
    format!("{} {condition}", error.attribute("type").unwrap_or("none"))
}
