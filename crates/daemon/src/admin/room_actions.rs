//! Room operations on behalf of the server's operators.
//!
//! Each request goes to the room's home from a temporary session with the MUC service's own JID. Homes grant that JID all rights
//! of a room owner, and accept some additional requests from it alone.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::unsaved::{BUSY_TEXT, COMMAND_ID, IMPORT_ID};
use conclave_muc::service_request::post::IN_FLIGHT_TEXT;
use conclave_muc::service_request::{ServiceRequest, invitation_from};
use conclave_node::edge::hub::Hub;
use conclave_node::sessions::session::proxy_requests::ask_as;
use conclave_xmpp::{
    BareJid, Condition, Element, Head, Jid, Message, MessageKind, RawElement, Stanza, StanzaError, ns, stanza_text,
};
use tokio::time::{Instant, sleep};

use super::{AdminError, Reason};

/// How long a request is retried. That allows for an election, and stays within the command's timeout.
const RETRIES_MAX: Duration = Duration::from_secs(15);
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Why a room operation failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NotDone {
    /// There is no such room.
    NoRoom,
    /// The home refused the request, possibly because the home runs an older version that does not support it.
    Refused { condition: Condition, text: String },
    /// No valid response arrived, so the outcome is unknown.
    Unknown(String),
}

/// The payloads of a response, as the home has written them.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct UnparsedPayloads {
    /// Those of the messages before the IQ result, joined.
    pub of_messages: String,
    pub of_result: String,
}

impl NotDone {
    pub fn refusal(self, room: &BareJid) -> AdminError {
        let text = match &self {
            NotDone::NoRoom => format!("there is no room {room}"),
            NotDone::Refused { text, .. } | NotDone::Unknown(text) => format!("{room}: {text}"),
        };
        AdminError { reason: self.reason(), text }
    }

    pub(super) fn reason(&self) -> Reason {
        match self {
            NotDone::NoRoom | NotDone::Refused { condition: Condition::ItemNotFound, .. } => Reason::Absent,
            NotDone::Refused { condition: Condition::Conflict, .. } => Reason::Exists,
            NotDone::Refused {
                condition:
                    Condition::BadRequest
                    | Condition::JidMalformed
                    | Condition::NotAcceptable
                    | Condition::NotAllowed
                    | Condition::PolicyViolation,
                ..
            } => Reason::Invalid,
            NotDone::Refused { .. } | NotDone::Unknown(_) => Reason::Unavailable,
        }
    }

    fn is_busy(&self) -> bool {
        matches!(self, NotDone::Refused { text, .. } if text == BUSY_TEXT || text == IN_FLIGHT_TEXT)
    }

    /// Whether this refusal may mean that the home runs an older version, which does not know the request.
    pub fn may_come_from_an_older_home(&self) -> bool {
        matches!(self, NotDone::Refused { condition: Condition::ServiceUnavailable | Condition::Forbidden, .. })
    }
}

/// Sends a request to the home of a room. Returns the response once the request is committed.
pub async fn ask(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<Option<Element>, NotDone> {
    let payloads = retry_while_busy(|| ask_once(hub, room, request)).await?;
    Ok(payloads.into_iter().next())
}

/// Returns the payloads of all stanzas of the response.
pub(super) async fn ask_once(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<Vec<Element>, NotDone> {
    payloads(&send_command(hub, room, request).await?, room)
}

/// Like [`ask`], but returns the payload as the home has written it.
pub(super) async fn ask_for_text(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<String, NotDone> {
    retry_while_busy(|| ask_once_for_text(hub, room, request)).await
}

async fn ask_once_for_text(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<String, NotDone> {
    let answer = send_command(hub, room, request).await?;
    Ok(unparsed_payloads(&answer, room)?.of_result)
}

async fn send_command(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<Vec<u8>, NotDone> {
    let ask = |stanza| RequestKind::Room(room.clone(), Arc::new(stanza));
    exchange(hub, &service_of(room), room, request.stanza_with_id(room, COMMAND_ID), ask).await
}

/// A room knows the service by its own domain.
fn service_of(room: &BareJid) -> BareJid {
    BareJid::from_stored(room.domain())
}

/// Slows a command down to the speed of the state store. A busy home has changed nothing, so any request may be repeated.
async fn retry_while_busy<T, F: Future<Output = Result<T, NotDone>>>(attempt: impl Fn() -> F) -> Result<T, NotDone> {
    let deadline = Instant::now() + RETRIES_MAX;
    loop {
        match attempt().await {
            Err(why) if why.is_busy() && Instant::now() < deadline => sleep(RETRY_PAUSE).await,
            done => return done,
        }
    }
}

/// Sends a request that holds only parsed XML, and may be repeated. Retries while the home is unreachable or says `wait`. Returns
/// the payloads of all stanzas of the response. The home counts a write as part of an import.
pub async fn ask_with_retries(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<Vec<Element>, NotDone> {
    read_with_retries(hub, room, request, payloads).await
}

/// Like [`ask_with_retries`], for a large response that the node only passes on.
pub(super) async fn ask_unparsed(hub: &Arc<Hub>, room: &BareJid, request: &ServiceRequest) -> Result<UnparsedPayloads, NotDone> {
    read_with_retries(hub, room, request, unparsed_payloads).await
}

async fn read_with_retries<T>(
    hub: &Arc<Hub>,
    room: &BareJid,
    request: &ServiceRequest,
    read: fn(&[u8], &BareJid) -> Result<T, NotDone>,
) -> Result<T, NotDone> {
    let deadline = Instant::now() + RETRIES_MAX;
    loop {
        let kind = RequestKind::Room(room.clone(), request.stanza_with_id(room, IMPORT_ID).into());
        let answer = ask_as(hub, &service_of(room), hub.shard_of(room), kind).await;
        match read(&answer.map_err(|cause| NotDone::Unknown(cause.to_string()))?, room) {
            // Checkpoints can take longer than the command waits for a response, so the command retries.
            Err(why) if why.is_busy() => return Err(why),
            Err(NotDone::Unknown(_) | NotDone::Refused { condition: Condition::ResourceConstraint, .. })
                if Instant::now() < deadline =>
            {
                sleep(RETRY_PAUSE).await
            }
            done => return done,
        }
    }
}

fn payloads(answer: &[u8], room: &BareJid) -> Result<Vec<Element>, NotDone> {
    let stanzas = stanza_text::elements(answer).ok().filter(|stanzas| stanzas.last().is_some_and(|last| last.name() == "iq"));
    let stanzas = stanzas.ok_or_else(invalid_response)?;
    let payloads: Vec<Element> = stanzas.into_iter().flat_map(Element::into_children).collect();
    refusal(&payloads, room).map_or(Ok(payloads), Err)
}

fn unparsed_payloads(answer: &[u8], room: &BareJid) -> Result<UnparsedPayloads, NotDone> {
    let mut stanzas = str::from_utf8(answer).ok().and_then(|text| stanza_text::split(text).ok()).unwrap_or_default();
    let is_result =
        |stanza: &RawElement<'_>| stanza.xml.starts_with("<iq ") && stanza.attribute("type").as_deref() == Some("result");
    let Some(result) = stanzas.pop().filter(is_result) else {
        return Err(payloads(answer, room).err().unwrap_or_else(invalid_response));
    };

    Ok(UnparsedPayloads {
        of_messages: Vec::from_iter(stanzas.iter().map(|message| message.content)).concat(),
        of_result: result.content.to_owned(),
    })
}

fn invalid_response() -> NotDone {
    NotDone::Unknown("the room's home sent no valid response; check whether the room exists with `conclave room show`".to_owned())
}

/// Sends an invitation to an account, in the name of the room. Returns whether any session of the account received it.
pub async fn invite(
    hub: &Arc<Hub>,
    room: &BareJid,
    to: &BareJid,
    inviter: Option<&BareJid>,
    invitation: Element,
) -> Result<bool, NotDone> {
    let mut payloads = match inviter {
        Some(inviter) => invitation_from(inviter.as_str(), invitation),
        None => vec![invitation],
    };
    // The invitee's home checks its blocklist for the inviter, and removes the element.
    if !hub.service().domains.is_remote(to) {
        payloads.extend(inviter.map(|inviter| Element::new("inviter", ns::INVITER).with("jid", inviter.as_str())));
    }

    let to = Jid::from(to.clone());
    let head = Head { to: Some(to.clone()), ..Head::default() };
    let stanza = Stanza::Message(Message { head, kind: MessageKind::Normal, payloads });
    let account = to.to_bare();
    // An empty response means that the invitation did not bounce, so a session received it.
    Ok(exchange(hub, room, &account, stanza, |stanza| hub.request_to_user(room, to, stanza)).await?.is_empty())
}

/// Sends a request from `sender` to the shard that owns the JID `of`, and returns the raw response.
async fn exchange(
    hub: &Arc<Hub>,
    sender: &BareJid,
    of: &BareJid,
    stanza: Stanza,
    ask: impl FnOnce(Stanza) -> RequestKind,
) -> Result<Vec<u8>, NotDone> {
    let unknown = |cause: &dyn std::fmt::Display| NotDone::Unknown(cause.to_string());
    // Serialize and reparse the stanza to reject characters that XML forbids. An operator can type them, and a client that
    // received one would close its stream.
    let to = Jid::from(of.clone());
    let from = sender.with_resource("administration").map_err(|cause| unknown(&cause))?;
    let text = stanza.to_text(&from, stanza.head().to.as_ref().unwrap_or(&to));
    let stanza = Stanza::from_text(&text).map_err(|_| NotDone::Refused {
        condition: Condition::BadRequest,
        text: "the text contains a character that XML does not allow, such as a control character".to_owned(),
    })?;
    ask_as(hub, sender, hub.shard_of(of), ask(stanza)).await.map_err(|cause| unknown(&cause))
}

fn refusal(payloads: &[Element], room: &BareJid) -> Option<NotDone> {
    let error = payloads.iter().find(|payload| payload.is("error", ns::CLIENT))?;
    let condition = StanzaError::condition_of(error);
    // `item-not-found` means a missing room if `by` names the service, and a missing occupant if `by` names the room.
    if condition == Condition::ItemNotFound && error.attribute("by") == Some(room.domain()) {
        return Some(NotDone::NoRoom);
    }
    let text = error.child("text", ns::STANZA_ERRORS).map(Element::text);
    Some(NotDone::Refused { condition, text: text.unwrap_or_else(|| condition.as_str().to_owned()) })
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::ready;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_command_waits_for_a_busy_home_and_then_gets_a_retryable_error() {
        let busy = NotDone::Refused { condition: Condition::ResourceConstraint, text: BUSY_TEXT.to_owned() };
        let unknown = NotDone::Unknown("no answer".to_owned());
        for last in [Ok(()), Err(unknown)] {
            let answers = RefCell::new([Err(busy.clone()), Err(busy.clone()), last.clone()].into_iter());
            let done = retry_while_busy(|| ready(answers.borrow_mut().next().unwrap())).await;
            assert_eq!(done, last);
        }

        let stalled: Result<(), _> = retry_while_busy(|| ready(Err(busy.clone()))).await;
        assert!(matches!(stalled.unwrap_err().reason(), Reason::Unavailable));
    }

    #[test]
    fn only_a_complete_result_is_passed_on_unparsed() {
        let read = |answer: &str| unparsed_payloads(answer.as_bytes(), &BareJid::parse("r@c").unwrap());
        let messages = "<message to='c'><a>1</a></message><message to='c'><b/></message>";

        let whole = read(&format!("{messages}<iq to='c' type='result'><fin/></iq>"));
        assert_eq!(whole, Ok(UnparsedPayloads { of_messages: "<a>1</a><b/>".to_owned(), of_result: "<fin/>".to_owned() }));

        let absent = "<error type='cancel' by='c'><item-not-found xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
        assert_eq!(read(&format!("<iq to='c' type='error'><a type='result'/>{absent}</iq>")), Err(NotDone::NoRoom));

        for incomplete in ["", messages, "<iq to='c' type='result'><fin/>"] {
            assert_eq!(read(incomplete), Err(invalid_response()), "{incomplete}");
        }
    }

    #[test]
    fn the_home_is_taken_at_its_word() {
        let said = |by: &str, content: &str| {
            let error = format!("<iq type='error' id='1'><error type='cancel'{by}>{content}</error></iq>");
            refusal(Stanza::from_text(error.as_bytes()).unwrap().payloads(), &BareJid::parse("r@c").unwrap())
        };
        let stanzas = "xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'";
        let absent = format!("<item-not-found {stanzas}/><text {stanzas}>nobody</text>");
        assert_eq!(said(" by='c'", &absent), Some(NotDone::NoRoom));
        let nobody = NotDone::Refused { condition: Condition::ItemNotFound, text: "nobody".to_owned() };
        assert_eq!(said("", &absent), Some(nobody));
        assert_eq!(refusal(&[], &BareJid::parse("r@c").unwrap()), None);
    }
}
