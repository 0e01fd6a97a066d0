//! The features of an account, each in its own file. The home and service discovery both read [`FEATURES`].

pub mod administration;
pub mod announcement;
pub mod archive;
pub mod avatar;
pub mod blocking;
pub(crate) mod bookmarks;
pub mod caps;
pub(crate) mod carbons;
pub mod conversations;
mod deletion;
pub mod direct_chats;
pub mod discovery;
pub mod export;
pub mod import;
pub mod invitation;
pub mod last_activity;
pub mod messages;
pub mod offline;
pub mod pending;
pub mod pep;
pub(crate) mod presence;
pub mod private_xml;
pub mod push;
pub mod registration;
pub mod remote_rooms;
pub mod reports;
pub mod roster;
pub(crate) mod spellings;
pub mod subscription;
pub mod teams;
pub mod vcard;
pub mod wipes;

use conclave_xmpp::{Condition, Element, Jid, Session, StanzaError, ns};

use crate::query::AccountQuery;
use crate::{AccountIq, Decision, QueryOutcome, SessionState};

/// All kinds of IQ that the home of an account answers.
pub const FEATURES: &[AccountFeature] = &[
    archive::FEATURE,
    blocking::FEATURE,
    carbons::FEATURE,
    direct_chats::FEATURE,
    discovery::INFO,
    discovery::ITEMS,
    last_activity::FEATURE,
    pep::FEATURE,
    pep::OWNER,
    private_xml::FEATURE,
    push::FEATURE,
    roster::FEATURE,
    vcard::FEATURE,
];

type Get = fn(&AccountQuery) -> Result<QueryOutcome, StanzaError>;
/// Takes the request and its payload, and returns the payload of the result.
type Set = fn(&mut Decision, &AccountIq, &Element) -> Result<Option<Element>, StanzaError>;

/// The IQs of one namespace.
pub struct AccountFeature {
    /// The namespace of the IQs' payloads.
    pub namespace: &'static str,
    /// What the server announces for this feature in its own disco#info.
    pub of_domain: &'static [&'static str],
    /// What the account announces in its disco#info.
    pub(crate) of_account: &'static [&'static str],
    /// Whether other users may send these IQs. If so, `get` and `set` check their rights.
    pub(crate) is_public: bool,
    /// Notes that a session has sent a `get`, and wants pushes from now on.
    pub(crate) subscribe: Option<fn(&mut SessionState)>,
    pub(crate) get: Option<Get>,
    pub(crate) set: Option<Set>,
}

impl AccountFeature {
    const fn new(namespace: &'static str) -> AccountFeature {
        AccountFeature { namespace, of_domain: &[], of_account: &[], is_public: false, subscribe: None, get: None, set: None }
    }
}

/// Refuses a request that no feature handles, or that only the account itself may send. This needs none of the account's data.
pub fn check(request: &AccountIq) -> Result<(), StanzaError> {
    handling(request).map(drop)
}

/// The feature that handles a request, and the request's payload.
pub(crate) fn handling(request: &AccountIq) -> Result<(&'static AccountFeature, &Element), StanzaError> {
    let payload = request.iq.payload().ok_or_else(|| bad_request("an IQ request must have a payload"))?;
    let feature = FEATURES.iter().find(|feature| feature.namespace == payload.namespace()).ok_or_else(unavailable)?;
    // A subscription to a node is the only change that another user can make.
    if !feature.is_public || !(request.is_query() || feature.namespace == ns::PUBSUB) {
        check_owner(request)?;
    }
    Ok((feature, payload))
}

impl Decision {
    /// Decides an IQ set, and returns the payload of its result.
    pub(crate) fn set(&mut self, request: &AccountIq) -> Result<Option<Element>, StanzaError> {
        let (feature, payload) = handling(request)?;
        feature.set.ok_or_else(unavailable)?(self, request, payload)
    }

    /// Subscribes a session to the pushes of the list that it queries.
    pub fn note_query(&mut self, session: &Session, request: &AccountIq) {
        if let Some(subscribe) = handling(request).ok().and_then(|(feature, _)| feature.subscribe) {
            self.change_session(session, subscribe);
        }
    }
}

/// The error for an account that does not exist, that blocks the sender, or that has no session to take a stanza.
pub(crate) fn unavailable() -> StanzaError {
    StanzaError::new(Condition::ServiceUnavailable)
}

pub(crate) fn bad_request(text: impl Into<String>) -> StanzaError {
    StanzaError::new(Condition::BadRequest).text(text)
}

fn check_owner(request: &AccountIq) -> Result<(), StanzaError> {
    if request.is_from_owner() {
        Ok(())
    } else {
        Err(StanzaError::new(Condition::Forbidden).text("only the account itself may do this"))
    }
}

fn check_name(payload: &Element, name: &str) -> Result<(), StanzaError> {
    if payload.name() == name { Ok(()) } else { Err(bad_request(format!("the payload of this request must be <{name}/>"))) }
}

fn parse_jid(text: &str) -> Result<Jid, StanzaError> {
    Jid::parse_lenient(text).map_err(|cause| StanzaError::new(Condition::JidMalformed).text(cause.to_string()))
}

/// The attribute `jid` of `element`.
fn jid_of(element: &Element) -> Result<Jid, StanzaError> {
    parse_jid(element.attribute("jid").ok_or_else(|| bad_request(format!("<{}/> must have a jid", element.name())))?)
}
