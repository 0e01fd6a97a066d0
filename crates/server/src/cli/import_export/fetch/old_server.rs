//! The admin's session at the old server. Any user can send stanzas to it, so it takes only those of the room that it has asked.

use std::fmt::Display;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use conclave_client::{Connection, ConnectionError};
use conclave_daemon::admin::call::CliError;
use conclave_daemon::run::root_certificates;
use conclave_daemon::terminal::escaped;
use conclave_xmpp::{BareJid, Condition, Element, StanzaError, ns};
use tokio::runtime::{Builder, Runtime};
use tokio::time::Instant;

use super::FetchArgs;
use crate::cli::import_export::Failure;
use crate::cli::user::{Typed, password};

pub(super) struct OldServer {
    connection: Connection,
    runtime: Runtime,
    address: String,
    timeout: Duration,
    /// The resource and the nick. It has a random part, so no occupant has taken or reserved it.
    name: String,
}

/// A stanza error.
pub(super) struct RoomError {
    pub condition: Condition,
    text: Option<String>,
}

/// The payload of an IQ's result, or its error.
type Answer = Result<Option<Element>, RoomError>;

impl OldServer {
    pub fn log_in(asked: &FetchArgs) -> Result<OldServer, CliError> {
        let FetchArgs { at, admin, .. } = asked;
        let failed = |cause: &dyn Display| CliError::Refused(escaped(&format!("cannot log in at {at} as {admin}: {cause}")));
        let roots = conclave_logins::authorities("--ca-file", asked.ca_file.as_deref()).map_err(CliError::Refused)?;
        let has_roots = !roots.is_empty();
        let password = password(asked.password_file.as_deref(), Typed::Once).map_err(CliError::Refused)?;
        let (name, timeout) = (format!("import-{:.6}", random_id()), Duration::from_secs(asked.timeout.into()));
        let jid = admin.with_resource(&name).map_err(|cause| failed(&cause))?;
        let runtime = Builder::new_current_thread().enable_all().build().map_err(|cause| failed(&cause))?;
        match runtime.block_on(Connection::open_securely(at, jid, &password, roots, Instant::now() + timeout)) {
            Ok(connection) => Ok(OldServer { connection, runtime, address: at.clone(), timeout, name }),
            Err(cause @ ConnectionError::Tls(_)) if !has_roots => {
                Err(failed(&format!("{cause}; {}", root_certificates::missing("that server", "--ca-file"))))
            }
            Err(cause @ ConnectionError::Tls(_)) => {
                // rustls has no text for this error.
                let cause = cause.to_string().replace("Other(OtherError(CaUsedAsEndEntity))", "it is self-signed");
                Err(failed(&format!("{cause}. To trust a private CA or a self-signed certificate, name it with --ca-file")))
            }
            Err(ConnectionError::Refused { what: "the login", answer }) if answer.contains("<not-authorized") => {
                Err(failed(&"wrong password, or there is no such account"))
            }
            Err(cause) => Err(failed(&cause)),
        }
    }

    pub fn get(&mut self, room: &BareJid, payload: Element) -> Result<Answer, CliError> {
        self.request(room, ("get", &random_id()), payload, |_| Ok(()))
    }

    /// Queries the archive, and passes each `<result/>` to `take` as it arrives.
    pub fn search(
        &mut self,
        room: &BareJid,
        query: Element,
        take: impl FnMut(&Element) -> Result<(), CliError>,
    ) -> Result<Answer, CliError> {
        let id = random_id();
        self.request(room, ("set", &id), query.with("queryid", &id), take)
    }

    /// Joins without history. Returns the message with the subject, unless that is empty.
    pub fn join(&mut self, room: &BareJid, password: Option<&str>) -> Result<Option<Element>, Failure> {
        let password = password.filter(|text| !text.is_empty()).map(|text| Element::new("password", ns::MUC).with_text(text));
        let history = Element::new("history", ns::MUC).with("maxchars", "0").with("maxstanzas", "0");
        self.send(&self.presence(room).with_child(Element::new("x", ns::MUC).with_child(history).with_children(password)))?;
        let deadline = self.deadline();
        loop {
            let mut stanza = self.next(deadline)?;
            if !stanza.attribute("from").and_then(|from| from.split('/').next()).is_some_and(|from| is_address_of(room, from)) {
                continue;
            }
            let texts = |name| Vec::from_iter(stanza.children().filter(|child| child.is(name, ns::CLIENT)).map(Element::text));
            let subjects = texts("subject");
            match (stanza.name(), stanza.attribute("type")) {
                ("presence", Some("error")) => return Err(RoomError::of(&stanza).failure("cannot join the room")),
                ("presence", None) if has_status(&stanza, "201") => {
                    return Err("the room is still locked, or was destroyed during the fetch".to_owned().into());
                }
                // XEP-0045 §7.2.15: the subject ends a join. A message with a body or a thread sets none.
                ("message", Some("groupchat"))
                    if !subjects.is_empty() && texts("body").is_empty() && texts("thread").is_empty() =>
                {
                    stanza.remove("to");
                    return Ok(subjects.iter().any(|text| !text.is_empty()).then_some(stanza));
                }
                _ => {}
            }
        }
    }

    /// If the connection is lost, the next request says so.
    pub fn leave(&mut self, room: &BareJid) {
        let _ = self.send(&self.presence(room).with("type", "unavailable"));
    }

    /// All files are written by now, so a failure loses nothing.
    pub fn close(self) {
        let deadline = self.deadline();
        let _ = self.runtime.block_on(self.connection.close(deadline));
    }

    fn request(
        &mut self,
        room: &BareJid,
        (kind, id): (&str, &str),
        payload: Element,
        mut take: impl FnMut(&Element) -> Result<(), CliError>,
    ) -> Result<Answer, CliError> {
        let namespace = payload.namespace().to_owned();
        self.send(&iq(kind, Some(id), Some(room.as_str())).with_child(payload))?;
        let mut deadline = self.deadline();
        loop {
            let stanza = self.next(deadline)?;
            let is_from_room = stanza.attribute("from").is_some_and(|from| is_address_of(room, from));
            let is_answer = stanza.name() == "iq" && stanza.attribute("id") == Some(id);
            // The server answers in its own name if it refuses the address.
            if is_answer && stanza.attribute("type") == Some("error") {
                return Ok(Err(RoomError::of(&stanza)));
            }
            let mut payloads = stanza.into_children().filter(|child| is_from_room && child.namespace() == namespace);
            if is_answer && is_from_room {
                return Ok(Ok(payloads.next()));
            }
            if let Some(mut result) = payloads.find(|child| child.name() == "result" && child.attribute("queryid") == Some(id)) {
                result.remove("queryid");
                take(&result)?;
                deadline = self.deadline();
            }
        }
    }

    /// The next stanza that is no request. Requests get an error, because a server may end a session that ignores its pings.
    fn next(&mut self, deadline: Instant) -> Result<Element, CliError> {
        loop {
            let stanza = self.runtime.block_on(self.connection.next(deadline)).map_err(|cause| self.gone(&cause))?;
            let stanza =
                stanza.ok_or_else(|| self.gone(&format!("no answer within {} s (--timeout)", self.timeout.as_secs())))?;
            if stanza.is("error", ns::STREAM) {
                return Err(self.gone(&format!("stream error {}", stanza.children().next().map_or("", Element::name))));
            }
            if stanza.name() != "iq" || !matches!(stanza.attribute("type"), Some("get" | "set")) {
                return Ok(stanza);
            }
            let error = StanzaError::new(Condition::ServiceUnavailable).to_element();
            self.send(&iq("error", stanza.attribute("id"), stanza.attribute("from")).with_child(error))?;
        }
    }

    fn send(&mut self, stanza: &Element) -> Result<(), CliError> {
        self.runtime.block_on(self.connection.send(stanza, self.deadline())).map_err(|cause| self.gone(&cause))
    }

    fn presence(&self, room: &BareJid) -> Element {
        Element::new("presence", ns::CLIENT).with("to", &format!("{room}/{}", self.name))
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.timeout
    }

    fn gone(&self, cause: &dyn Display) -> CliError {
        CliError::Refused(escaped(&format!("lost the old server at {}: {cause}", self.address)))
    }
}

impl RoomError {
    fn of(stanza: &Element) -> RoomError {
        let error = stanza.child("error", ns::CLIENT).unwrap_or(stanza);
        RoomError { condition: StanzaError::condition_of(error), text: error.child("text", ns::STANZA_ERRORS).map(Element::text) }
    }

    pub fn is_unsupported(&self) -> bool {
        matches!(self.condition, Condition::ServiceUnavailable | Condition::FeatureNotImplemented)
    }

    pub fn failure(self, what: &str) -> Failure {
        let text = self.text.map(|text| format!(": {text:.200}")).unwrap_or_default();
        format!("{what} ({}{text})", self.condition.as_str()).into()
    }
}

/// Users must not guess an id, because a room forwards their invitations, with any payload, from its own address.
fn random_id() -> String {
    format!("{:016x}", RandomState::new().hash_one(0))
}

fn iq(kind: &str, id: Option<&str>, to: Option<&str>) -> Element {
    Element::new("iq", ns::CLIENT).with("type", kind).with_some("id", id).with_some("to", to)
}

pub(super) fn is_address_of(room: &BareJid, text: &str) -> bool {
    BareJid::parse(text).is_ok_and(|jid| jid == *room)
}

fn has_status(presence: &Element, code: &str) -> bool {
    presence.child("x", ns::MUC_USER).is_some_and(|x| x.children().any(|status| status.attribute("code") == Some(code)))
}
