//! The blocking command (XEP-0191). It does not apply inside rooms.

use std::collections::BTreeSet;

use conclave_xmpp::element::escaped_len;
use conclave_xmpp::{BareJid, Condition, Element, ErrorKind, Jid, Limit, PresenceKind, Stanza, StanzaError, ns};

use super::subscription::Subscription;
use super::{AccountFeature, bad_request, check_name, jid_of, presence, subscription};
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
const ENTRIES: Limit = Limit::items("a blocklist", 1000, "addresses");
const BLOCKLIST: Limit = Limit::xml_bytes("a blocklist", 128 * 1024);

/// §3.3: the error for a stanza to a blocked address.
pub(crate) fn refusal() -> StanzaError {
    let error = StanzaError::new(Condition::NotAcceptable).kind(ErrorKind::Cancel).text("you have blocked this address");
    error.detail(Element::new("blocked", "urn:xmpp:blocking:errors"))
}

/// The user who sent an invitation through a room.
pub(crate) fn inviter(stanza: &Stanza) -> Option<Jid> {
    jid_of(stanza.payloads().iter().find(|payload| payload.is("inviter", ns::INVITER))?).ok()
}

impl AccountData {
    /// Whether the blocklist of `account` matches `jid` (§6). It never matches the account itself.
    pub(crate) fn blocks(&self, account: &BareJid, jid: &Jid) -> bool {
        if self.blocked.entries().is_empty() {
            return false;
        }
        let (bare, domain) = (jid.to_bare(), BareJid::from_stored(jid.domain()));
        bare != *account && [jid, &bare, &domain].into_iter().any(|pattern| self.blocked.get(pattern).is_some())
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
    let jids =
        payload.children().filter(|item| item.is("item", ns::BLOCKING)).map(jid_of).collect::<Result<BTreeSet<Jid>, _>>()?;
    let (before, mut after) = (decision.data(account), decision.data(account));
    match payload.name() {
        "block" if jids.is_empty() => return Err(bad_request("<block/> must have at least one item")),
        "block" => {
            decision.check_disk()?;
            jids.iter().for_each(|jid| after.blocked.set(jid, Some(())));
            ENTRIES.check_len(after.blocked.entries().len())?;
            BLOCKLIST.check_len(after.blocked.entries().iter().map(|(jid, ())| escaped_len(jid.as_str())).sum())?;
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
    for contact in BTreeSet::from_iter(contacts.iter().chain(users)) {
        decision.send(&available, Delivery::Account, &presence::plain(contact, PresenceKind::Unavailable));
    }
    for session in decision.sessions(account, |_| true) {
        let mut directed = Vec::new();
        decision.change_session(&session, |state| directed.extend(state.directed.extract_if(.., |to| is_blocked(to))));
        decision.post(&session.jid, directed, &Content::Unavailable(presence::plain(&session.jid, PresenceKind::Unavailable)));
    }
}

/// §3.4: the account and those who were blocked `before` exchange their presences again.
fn reconnect(decision: &mut Decision, account: &BareJid, before: &AccountData) {
    let after = decision.data(account);
    let contacts: BTreeSet<BareJid> =
        blocked_only_in(before, &after, account, |subscription| subscription.to).iter().map(Jid::to_bare).collect();
    for subscriber in &blocked_only_in(before, &after, account, |subscription| subscription.from) {
        subscription::welcome(decision, account, subscriber);
    }
    for session in decision.sessions(account, BoundSession::is_available) {
        presence::probe(decision, &session, |contact| contacts.contains(contact));
    }
}
