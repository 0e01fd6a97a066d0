//! The blocking command (XEP-0191). [`crate::Blocklist`] says whom the list matches.

use std::collections::BTreeSet;

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::{BareJid, Condition, Element, ErrorKind, Jid, Limit, PresenceKind, Stanza, StanzaError, ns};

use super::subscription::Subscription;
use super::{AccountFeature, bad_request, caps, check_name, jid_of, messages, presence, reports, subscription};
use crate::blocklist::sender_of;
use crate::query::AccountQuery;
use crate::{AccountData, AccountIq, BoundSession, BoundSessions, Content, Decision, Delivery, QueryOutcome};

pub(super) const FEATURE: AccountFeature = AccountFeature {
    of_domain: &[ns::BLOCKING],
    subscribe: Some(|state| state.has_blocklist = true),
    get: Some(get),
    set: Some(set),
    ..AccountFeature::new(ns::BLOCKING)
};

/// Clearing the list must fit into one log entry.
pub(super) const ENTRIES: Limit = Limit::items("a blocklist", 1000, "addresses");
pub(super) const BLOCKLIST: Limit = Limit::xml_bytes("a blocklist", 128 * 1024);

/// §3.3: refuses a stanza to a blocked address. A chat state is dropped in silence, because clients would show an error for each.
pub fn refuse(stanza: &Stanza) -> Result<(), StanzaError> {
    if matches!(stanza, Stanza::Message(message) if messages::is_transient(message)) {
        return Ok(());
    }

    let error = StanzaError::new(Condition::NotAcceptable).kind(ErrorKind::Cancel).text("you have blocked this address");
    Err(error.detail(Element::new("blocked", "urn:xmpp:blocking:errors")))
}

impl AccountData {
    /// Whether `account` blocks `jid`.
    pub(crate) fn blocks(&self, account: &BareJid, jid: &Jid) -> bool {
        self.blocked.blocks(account, [jid])
    }

    /// The full JIDs in the blocklist.
    pub(crate) fn blocked_sessions(&self) -> impl Iterator<Item = &Jid> {
        self.blocked.entries().iter().map(|(jid, ())| jid).filter(|jid| jid.resource().is_some())
    }

    /// The `<blocklist/>` element.
    pub fn blocklist(&self) -> Element {
        list("blocklist", self.blocked.entries().iter().map(|(jid, ())| jid))
    }
}

impl BoundSessions {
    /// Whether `account` blocks `jid`.
    pub fn blocks(&self, account: &BareJid, jid: &Jid) -> bool {
        self.stored_data(account).is_some_and(|data| data.blocks(account, jid))
    }

    /// Whether `account` blocks `from`, or the person for whom `from` relays the stanza.
    pub(crate) fn blocks_stanza(&self, account: &BareJid, from: &Jid, stanza: &Stanza) -> bool {
        self.stored_data(account).is_some_and(|data| data.blocked.blocks(account, &sender_of(from, stanza)))
    }
}

fn list<'a>(name: &str, jids: impl IntoIterator<Item = &'a Jid>) -> Element {
    Element::new(name, ns::BLOCKING)
        .with_children(jids.into_iter().map(|jid| Element::new("item", ns::BLOCKING).with("jid", jid.as_str())))
}

fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    check_name(query.payload, "blocklist")?;
    query.result(&query.data.blocklist())
}

fn set(decision: &mut Decision, request: &AccountIq, payload: &Element) -> Result<Option<Element>, StanzaError> {
    let account = &request.account;
    ENTRIES.check_len(payload.children().count())?;
    let (before, mut after) = (decision.data(account), decision.data(account));
    let mut jids = BTreeSet::new();
    for item in payload.children().filter(|item| item.is("item", ns::BLOCKING)) {
        jids.extend(before.blocked.as_listed(jid_of(item)?.spelt_like([account.domain()])));
    }

    match payload.name() {
        "block" if jids.is_empty() => return Err(bad_request("<block/> must have at least one item")),
        "block" => {
            decision.check_disk()?;
            jids.iter().for_each(|jid| after.blocked.set(jid, Some(())));
            ENTRIES.check_len(after.blocked.entries().len())?;
            BLOCKLIST.check_len(after.blocked.entries().iter().map(|(jid, ())| escaped_len(jid.as_str())).sum())?;
            reports::collect(decision, account, payload);
        }
        // §3.5: without items, the client unblocks everybody.
        "unblock" => after.blocked.retain(|jid, ()| !jids.is_empty() && !jids.contains(jid)),
        _ => return Err(bad_request("a change of the blocklist must be <block/> or <unblock/>")),
    }
    decision.send_push(account, |state| state.has_blocklist, &list(payload.name(), &jids));
    cut_off(decision, account, &after);
    before.changes_to(&after).into_iter().for_each(|change| decision.change(account, change));
    reconnect(decision, account, &before);
    Ok(None)
}

/// The contacts with such a subscription, and their single sessions, that `one` blocks and `other` does not.
fn blocked_only_in(one: &AccountData, other: &AccountData, account: &BareJid, has: fn(Subscription) -> bool) -> Vec<Jid> {
    let sessions =
        one.blocked_sessions().filter(|jid| has(one.subscription(&jid.to_bare())) && !one.blocks(account, &jid.to_bare()));
    let all = other.contacts_with(account, has).map(|jid| &**jid).chain(sessions);
    all.filter(|jid| one.blocks(account, jid) && !other.blocks(account, jid)).cloned().collect()
}

/// §3.3: those who are blocked `after` the change see the account go offline. The account sees the same of them, because it will
/// miss their changes.
fn cut_off(decision: &mut Decision, account: &BareJid, after: &AccountData) {
    let (before, available) = (decision.data(account), decision.sessions(account, BoundSession::is_available));
    let is_blocked = |jid: &Jid| after.blocks(account, jid);
    for subscriber in &blocked_only_in(after, &before, account, |subscription| subscription.from) {
        presence::hide_from(decision, account, subscriber);
    }
    // The account may also see a user without a subscription: by directed presence, or because it has just removed the contact.
    let users = after.blocked.entries().iter().map(|(jid, ())| jid).filter(|jid| {
        jid.local().is_some() && jid.domain() == account.domain() && is_blocked(jid) && !before.blocks(account, jid)
    });
    let contacts = blocked_only_in(after, &before, account, |subscription| subscription.to);
    let seen = BTreeSet::from_iter(contacts.iter().chain(users));
    for contact in &seen {
        decision.send(&available, Delivery::Account, &presence::plain(contact, PresenceKind::Unavailable));
    }

    // Many clients ignore a presence from the bare JID, and only the contact's home knows the resources.
    if !available.is_empty() {
        let local = seen.into_iter().filter(|jid| jid.resource().is_none() && jid.domain() == account.domain());
        decision.post(account, local.cloned(), &Content::Blocked);
    }

    for session in decision.sessions(account, |_| true) {
        let mut directed = Vec::new();
        decision.change_session(&session, |state| directed.extend(state.directed.extract_if(.., |to| is_blocked(to))));
        decision.post(&session.jid, directed, &Content::Unavailable(presence::plain(&session.jid, PresenceKind::Unavailable)));
    }
}

/// Answers [`Content::Blocked`] with the sessions of `account` that `blocker` sees.
pub(crate) fn withdraw_presences(decision: &mut Decision, account: &BareJid, blocker: &BareJid) {
    let is_subscribed = decision.data(account).subscription(blocker).from;
    let is_seen = |bound: &BoundSession| {
        (is_subscribed && bound.is(|state| state.presence.is_some())) || bound.has_directed_presence(blocker)
    };

    for session in decision.sessions(account, is_seen) {
        decision.post(&session.jid, [blocker.clone().into()], &Content::Withdrawn);
    }
}

/// §3.4: the account and those who were blocked `before` exchange their presences and their last PEP items again. The account also
/// gets their unanswered subscription requests.
fn reconnect(decision: &mut Decision, account: &BareJid, before: &AccountData) {
    let after = decision.data(account);
    let contacts: BTreeSet<BareJid> =
        blocked_only_in(before, &after, account, |subscription| subscription.to).iter().map(Jid::to_bare).collect();
    for subscriber in &blocked_only_in(before, &after, account, |subscription| subscription.from) {
        subscription::welcome(decision, account, subscriber);
    }

    // Events and requests come from the bare JID, so the block of a single session has not stopped them.
    let is_unblocked = |contact: &BareJid| before.blocks(account, contact) && !after.blocks(account, contact);
    let available = decision.sessions(account, BoundSession::is_available);
    for session in &available {
        presence::probe(decision, session, |contact| contacts.contains(contact));
        caps::probe_items(decision, session, contacts.iter().filter(|contact| is_unblocked(contact)).cloned().map(Jid::from));
    }

    subscription::show_requests(decision, account, &available, is_unblocked);
}
