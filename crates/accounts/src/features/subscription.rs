//! Presence subscriptions (RFC 6121 §3), with pre-approval. `after_sending` and `after_receiving` are the tables of appendix A.

use conclave_xmpp::PresenceKind::{Subscribe, Subscribed, Unsubscribe, Unsubscribed};
use conclave_xmpp::access::Grant;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, Encoded, Head, Jid, Presence, PresenceKind, Session, Stanza, StanzaError};

use super::roster::{self, Contact};
use super::{pep, presence, push};
use crate::planted::{self, Bug};
use crate::{AccountData, Content, DataChange, Decision, Delivery};

/// The limits on the unanswered requests to one account. Anybody can send one, and each login gets them all. A longer request
/// loses its payload.
const REQUESTS_MAX: usize = 400;
const REQUEST_BYTES_MAX: usize = 1024;
/// Any domain can fill this many places. The rest is for domains below their share, so that one bridge keeps nobody out.
const COMMON_REQUESTS: usize = 200;
/// The share of the account's own domain. No remote request takes these last places, because a peer can have many domains.
const LOCAL_SHARE: usize = 100;
const REMOTE_SHARE: usize = 10;

/// The subscription state that a roster item shows.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Subscription {
    /// Whether the user sees the contact's presence.
    pub to: bool,
    /// Whether the contact sees the user's presence.
    pub from: bool,
    /// Whether the user has asked for the contact's presence ("Pending Out").
    pub is_asked: bool,
    /// Whether the user has approved the contact's request in advance (§3.4).
    pub is_approved: bool,
}

impl Subscription {
    pub(super) const BOTH: Subscription = Subscription { to: true, from: true, is_asked: false, is_approved: false };

    pub(super) fn as_str(self) -> &'static str {
        match (self.to, self.from) {
            (false, false) => "none",
            (true, false) => "to",
            (false, true) => "from",
            (true, true) => "both",
        }
    }
}

/// Sends the unanswered requests of the `chosen` senders to sessions of `account`.
///
/// One from a team's contact waits for the team's end: a client that sees the subscription `both` may approve it without asking its
/// user.
pub(super) fn show_requests(decision: &mut Decision, account: &BareJid, to: &[Session], chosen: impl Fn(&BareJid) -> bool) {
    let data = decision.data(account);
    for (sender, request) in data.requests.entries() {
        if chosen(sender) && !is_silenced(decision, &data, account, sender) && !data.shares_team(sender) {
            decision.send(to, Delivery::Account, request);
        }
    }
}

/// Whether a block or a sanction hides the stored request of `sender`.
fn is_silenced(decision: &Decision, data: &AccountData, account: &BareJid, sender: &BareJid) -> bool {
    let is_allowed =
        decision.at.directory.sanctions().allows(sender, Grant::StoredRequest) || planted::is(Bug::BannedRequestShown);
    data.blocks(account, sender) || !is_allowed
}

/// A subscription, and whether a request of the contact is unanswered ("Pending In").
type State = (Subscription, bool);

/// Appendix A.2: the new state, and whether the stanza is routed to the contact.
fn after_sending(kind: PresenceKind, (now, is_pending): State) -> (State, bool) {
    match kind {
        Subscribe => ((Subscription { is_asked: !now.to, ..now }, is_pending), true),
        Unsubscribe => ((Subscription { to: false, is_asked: false, ..now }, is_pending), true),
        Subscribed if is_pending => ((Subscription { from: true, ..now }, false), true),
        Subscribed => ((Subscription { is_approved: !now.from, ..now }, false), false),
        Unsubscribed => ((Subscription { from: false, is_approved: false, ..now }, false), is_pending || now.from),
        _ => ((now, is_pending), false),
    }
}

/// Appendix A.3: the new state, and whether the stanza is delivered to the user.
fn after_receiving(kind: PresenceKind, (now, is_pending): State) -> (State, bool) {
    match kind {
        Subscribe if now.from || now.is_approved => ((Subscription { from: true, is_approved: false, ..now }, false), false),
        Subscribe => ((now, true), !is_pending),
        Unsubscribe => ((Subscription { from: false, ..now }, false), is_pending || now.from),
        Subscribed => ((Subscription { to: now.to || now.is_asked, is_asked: false, ..now }, is_pending), now.is_asked),
        Unsubscribed => ((Subscription { to: false, is_asked: false, ..now }, is_pending), now.to || now.is_asked),
        _ => ((now, is_pending), false),
    }
}

fn state(data: &AccountData, contact: &BareJid) -> State {
    (data.own_subscription(contact), data.requests.get(contact).is_some())
}

pub(crate) fn is_one(presence: &Presence) -> bool {
    matches!(presence.kind, Subscribe | Subscribed | Unsubscribe | Unsubscribed)
}

/// Whether the stanza ends a subscription. It passes a blocklist, so that both rosters still agree.
pub(crate) fn cancels(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Presence(Presence { kind: Unsubscribe | Unsubscribed, .. }))
}

/// Decides a subscription stanza at its sender's account.
pub(crate) fn outbound(
    decision: &mut Decision,
    account: &BareJid,
    contact: &BareJid,
    sent: &Presence,
) -> Result<(), StanzaError> {
    let data = decision.data(account);
    let before = state(&data, contact);
    let (after, is_routed) = after_sending(sent.kind, before);
    if data.contacts.get(contact).is_none() && after.0 != before.0 {
        roster::check_room(decision, &data, contact, &Contact::default())?;
    }
    decision.check_outbox(contact)?;
    store(decision, account, contact, after, None);
    if before.0.from && !after.0.from && !data.shares_team(contact) {
        presence::hide_from(decision, account, contact);
    }
    if sent.kind == Subscribe && !before.0.to && decision.at.directory.is_being_deleted(contact) {
        // The contact's home may not know of the deletion yet. It would store the request, and then erase it without an answer.
        let to = decision.sessions(account, |bound| bound.is_available());
        decision.send(&to, Delivery::Account, &error_from(contact, &super::unavailable()));
        inbound(decision, account, contact, Unsubscribed, Some(&presence::plain(contact, Unsubscribed)));
    } else if is_routed {
        let stanza = if data.blocks(account, contact) { presence::plain(account, sent.kind) } else { encoded(account, sent) };
        decision.post(account, [contact.clone().into()], &Content::Stanza(stanza));
    }
    if after.0.from && !before.0.from {
        welcome(decision, account, contact);
    }
    Ok(())
}

/// A subscription stanza as its receiver gets it. §3.1.2: subscriptions are between bare JIDs.
pub(crate) fn encoded(sender: &BareJid, sent: &Presence) -> Encoded {
    let whole = Stanza::Presence(sent.clone()).relayed_from(sender.as_str());
    if whole.rest.len() <= REQUEST_BYTES_MAX { whole } else { presence::plain(sender, sent.kind) }
}

/// Decides a subscription stanza at its receiver's account. `stanza` is `None` if the contact is blocked: its answers still change
/// the roster, but the user does not get them.
pub(crate) fn inbound(
    decision: &mut Decision,
    account: &BareJid,
    contact: &BareJid,
    kind: PresenceKind,
    stanza: Option<&Encoded>,
) {
    if kind == Subscribe && stanza.is_none() {
        return;
    }
    let data = decision.data(account);
    let before = state(&data, contact);
    let (after, is_delivered) = after_receiving(kind, before);
    if after.1
        && !before.1
        && let Err(error) = admit_request(decision, account, contact)
    {
        return refuse(decision, account, contact, &error);
    }
    // While a team is shared, the stanza would contradict the roster that the client has.
    if let Some(stanza) = stanza.filter(|_| is_delivered && !data.shares_team(contact)) {
        // A session gets the unanswered requests when it becomes available, so it must not get them before.
        let to =
            decision.sessions(account, |bound| bound.is_available() || (kind != Subscribe && bound.is(|state| state.has_roster)));
        decision.send(&to, Delivery::Account, stanza);
        push::note_arrival(decision, account, (kind == Subscribe).then_some(Urgency::Message));
    }
    store(decision, account, contact, after, stanza);
    if kind == Subscribe && after.0.from {
        post(decision, account, contact, Subscribed);
        // A repeated request costs its sender next to nothing, so it must not bring all last items again.
        if !before.0.from {
            welcome(decision, account, contact);
        } else if contact != account {
            presence::show_to(decision, account, contact);
        }
    } else if before.0.from && !after.0.from && !data.shares_team(contact) {
        presence::hide_from(decision, account, contact);
    }
}

/// A silenced sender's request gives way to a new one, because the user can neither see nor answer it.
fn admit_request(decision: &mut Decision, account: &BareJid, contact: &BareJid) -> Result<(), StanzaError> {
    let data = decision.data(account);
    let senders = data.requests.entries().iter().map(|(sender, _)| sender);
    let (silenced, mut kept): (Vec<_>, Vec<_>) = senders.partition(|sender| is_silenced(decision, &data, account, sender));
    if !has_place_for(&kept, account, contact) {
        return Err(too_many_requests());
    }

    for sender in silenced {
        kept.push(sender);
        if !has_place_for(&kept, account, contact) {
            kept.pop();
            decision.change(account, DataChange::Request(sender.clone(), None));
        }
    }

    check_request(decision, &decision.data(account))
}

fn has_place_for(requests: &[&BareJid], account: &BareJid, contact: &BareJid) -> bool {
    let of_domain = requests.iter().filter(|sender| sender.domain() == contact.domain()).count();
    let is_within_share = match contact.domain() == account.domain() {
        true => of_domain < LOCAL_SHARE && requests.len() < REQUESTS_MAX,
        false => of_domain < REMOTE_SHARE && requests.len() < REQUESTS_MAX - LOCAL_SHARE,
    };
    requests.len() < COMMON_REQUESTS || is_within_share
}

/// The limits that also hold for an import. The shares do not, because they depend on the order of the requests.
pub(super) fn check_request(decision: &Decision, data: &AccountData) -> Result<(), StanzaError> {
    if data.requests.entries().len() >= REQUESTS_MAX {
        return Err(too_many_requests());
    }
    decision.check_disk()
}

pub(super) fn too_many_requests() -> StanzaError {
    StanzaError::wait("the contact has too many unanswered subscription requests; try again later")
}

/// Refuses a request. `unsubscribed` ends its pending state in the sender's roster.
pub(crate) fn refuse(decision: &mut Decision, account: &BareJid, contact: &BareJid, error: &StanzaError) {
    decision.post(account, [contact.clone().into()], &Content::Stanza(error_from(account, error)));
    post(decision, account, contact, Unsubscribed);
}

fn error_from(account: &BareJid, error: &StanzaError) -> Encoded {
    let reply = Presence { head: Head::default(), kind: PresenceKind::Error, payloads: vec![error.to_element()] };
    Stanza::Presence(reply).relayed_from(account.as_str())
}

/// §2.5.2: removing a contact cancels both subscriptions.
pub(super) fn cancel_all(decision: &mut Decision, account: &BareJid, contact: &BareJid) {
    let (now, is_pending) = state(&decision.data(account), contact);
    store(decision, account, contact, (now, false), None);
    if now.to || now.is_asked {
        post(decision, account, contact, Unsubscribe);
    }
    if now.from {
        presence::hide_from(decision, account, contact);
    }
    if now.from || is_pending {
        post(decision, account, contact, Unsubscribed);
    }
}

/// Sends a subscription stanza on behalf of `account`.
pub(crate) fn post(decision: &mut Decision, account: &BareJid, contact: &BareJid, kind: PresenceKind) {
    decision.post(account, [contact.clone().into()], &Content::Stanza(presence::plain(account, kind)));
}

/// Stores what has changed. `request` is kept if the state has become "Pending In".
pub(super) fn store(
    decision: &mut Decision,
    account: &BareJid,
    contact: &BareJid,
    (subscription, is_pending): State,
    request: Option<&Encoded>,
) {
    let data = decision.data(account);
    let before = state(&data, contact);
    if is_pending != before.1 {
        decision.change(account, DataChange::Request(contact.clone(), request.filter(|_| is_pending).cloned()));
    }
    if subscription != before.0 {
        let item = Contact { subscription, ..data.contacts.get(contact).cloned().unwrap_or_default() };
        roster::store(decision, account, contact, Some(item.edited()));
    }
}

/// A new subscriber gets the account's presences (§3.1.5) and its last PEP items (XEP-0163 §4.3.4).
pub(super) fn welcome(decision: &mut Decision, account: &BareJid, contact: &Jid) {
    if account != contact {
        presence::show_to(decision, account, contact);
        pep::events::send_last_items(decision, account, contact, None);
    }
}
