//! Presence (RFC 6121 §4): broadcasts, probes and directed presence.

use std::slice::from_ref;
use std::sync::Arc;

use conclave_xmpp::delay::delay;
use conclave_xmpp::{
    BareJid, Element, Encoded, Head, Jid, Limit, Presence, PresenceKind, Session, Stanza, StanzaError, StanzaName, StanzaWriter,
};

use super::last_activity::LastActivity;
use super::{avatar, caps, remote_rooms, subscription};
use crate::{AccountStep, BoundSession, Content, DataChange, Decision, Delivery, SessionState, own};

/// Every replica keeps the last presence of each session in memory, and every contact gets a copy.
const PRESENCE: Limit = Limit::xml_bytes("a presence", 8 * 1024);
/// The list is logged with each change of the session's state.
const DIRECTED: Limit = Limit::items("a session", 100, "receivers of directed presence");

/// A seat in a remote room is a directed presence too. This is enough for a thousand rooms with addresses of the usual length.
pub(crate) const DIRECTED_REMOTE: Limit = Limit::bytes("the addresses of a session's remote rooms together", 64 * 1024);

/// A presence without payload. As in all presences of this file, `from` comes first, so that it can be held back for an inactive
/// client.
pub(crate) fn plain(from: &Jid, kind: PresenceKind) -> Encoded {
    StanzaWriter::new(StanzaName::Presence).attribute("from", from.as_str()).attribute_some("type", kind.as_str()).finish()
}

/// Decides a presence without `to`.
pub(crate) fn broadcast(decision: &mut Decision, session: &Session, sent: &Presence) -> Result<(), StanzaError> {
    // The session's end is already announced if it is not bound.
    let Some(bound) = decision.state.get(session).cloned() else { return Ok(()) };
    match own::priority(sent) {
        Some(Some(priority)) => return announce(decision, &bound, sent, priority),
        Some(None) => {
            leave(decision, &bound, sent.payloads_alone(), Some(&sent.head));
            let SessionState { has_carbons, has_roster, has_blocklist, is_orphaned, .. } = *bound.state.unwrap_or_default();
            let state = SessionState { has_carbons, has_roster, has_blocklist, is_orphaned, ..SessionState::default() };
            decision.push(AccountStep::State(session.clone(), None, Arc::new(state)));
        }
        None => {}
    }
    Ok(())
}

/// §4.2.2 and §4.4.2.
fn announce(decision: &mut Decision, before: &BoundSession, sent: &Presence, priority: i8) -> Result<(), StanzaError> {
    let (session, account) = (&before.session, before.session.jid.to_bare());
    let (data, mut shown) = (decision.data(&account), sent.clone());
    data.avatar_for_contacts().inspect(|avatar| avatar::add_hash(&mut shown, avatar.hash));
    let stanza = Stanza::Presence(shown).relayed(&session.jid);
    PRESENCE.check_len(stanza.rest.len())?;

    let mut state = before.state.as_deref().cloned().unwrap_or_default();
    state.presence = Some((stanza.clone(), decision.at.now));
    state.is_fetching = priority >= 0 && decision.state.has_offline(&account);
    let caps_query = caps::query(&mut state, &account, sent);
    decision.push(AccountStep::State(session.clone(), Some(priority), Arc::new(state)));

    if !before.is_available() {
        let others = decision.state.of(&account).filter(|other| other.session != *session);
        let others: Vec<Encoded> = others.filter_map(BoundSession::last_presence).collect();
        others.iter().for_each(|other| decision.send(from_ref(session), Delivery::Session, other));
    }
    decision.send(&decision.sessions(&account, BoundSession::is_available), Delivery::Account, &stanza);
    tell_subscribers(decision, session, stanza);
    if !before.is_available() {
        probe(decision, session, |_| true);
        subscription::show_requests(decision, &account, from_ref(session), |_| true);
    }
    caps_query.inspect(|query| decision.send(from_ref(session), Delivery::Session, query));
    Ok(())
}

/// Sends an available presence of `session` to the subscribers of its account.
pub(super) fn tell_subscribers(decision: &mut Decision, session: &Session, stanza: Encoded) {
    let account = session.jid.to_bare();
    let data = decision.data(&account);
    let subscribers = data.contacts_with(&account, |subscription| subscription.from);
    decision.post(&session.jid, subscribers.cloned().map(Jid::from), &Content::Presence(stanza));
}

/// Tells all who see a session that it is unavailable (§4.5.2). `head` is that of the client's presence; `None` if the session
/// ends without one.
pub(crate) fn leave(decision: &mut Decision, bound: &BoundSession, payloads: Vec<Element>, head: Option<&Head>) {
    let (session, account) = (&bound.session, bound.session.jid.to_bare());
    let (data, activity) = (decision.data(&account), LastActivity::of(&payloads, decision.at.now));
    let presence = Presence { head: head.cloned().unwrap_or_default(), kind: PresenceKind::Unavailable, payloads };
    let stanza = Stanza::Presence(presence).relayed(&session.jid);
    let is_told = |other: &BoundSession| {
        if other.session == *session { head.is_some() } else { bound.is_available() && other.is_available() }
    };
    decision.send(&decision.sessions(&account, is_told), Delivery::Account, &stanza);

    let Some(state) = &bound.state else { return };
    state.seats.iter().for_each(|seat| remote_rooms::return_refused(decision, session, seat));

    let subscribers = data.contacts_with(&account, |subscription| subscription.from).filter(|_| bound.is_available());
    let is_covered = |to: BareJid| bound.is_available() && (to == account || data.subscription(&to).from);
    let directed = state.directed.iter().filter(|to| !is_covered(to.to_bare())).cloned();
    decision.post(&session.jid, subscribers.cloned().map(Jid::from).chain(directed), &Content::Unavailable(stanza));
    if bound.is_available() {
        decision.change(&account, DataChange::LastActivity(Some(activity)));
    }
}

/// Remembers the receivers of directed presence (§4.6). Returns true if the presence takes back an earlier one.
pub(crate) fn note_directed(decision: &mut Decision, session: &Session, to: &Jid, sent: &Presence) -> Result<bool, StanzaError> {
    let state = decision
        .state
        .get(session)
        .and_then(|bound| bound.state.clone())
        .ok_or_else(|| StanzaError::wait("your session has ended"))?;

    remote_rooms::note_join_or_leave(decision, session, to, sent);

    let first = decision.steps.len();
    remote_rooms::note_sent(decision, session, to, sent);

    let is_taken_back = match (sent.kind, state.directed.iter().any(|other| other.is_same(to))) {
        (PresenceKind::Available, false) => {
            let (remote, local): (Vec<&Jid>, _) =
                state.directed.iter().chain([to]).partition(|to| decision.at.directory.is_remote(to));
            DIRECTED.check_len(local.len())?;
            DIRECTED_REMOTE.check_len(remote.iter().map(|to| to.as_str().len()).sum())?;
            decision.change_session(session, |state| state.directed.push(to.clone()));
            false
        }
        (PresenceKind::Unavailable, true) => {
            decision.change_session(session, |state| state.directed.retain(|other| !other.is_same(to)));
            true
        }
        _ => false,
    };

    // Each of these steps has the whole state, and an entry may have room for only one.
    let last = decision.steps.len().saturating_sub(1).max(first);
    decision.steps.drain(first..last);

    remote_rooms::views::note_sent(decision, session, to, sent);
    Ok(is_taken_back)
}

/// Asks the contacts that `which` accepts to send their presences to `session` (§4.3.1).
pub(crate) fn probe(decision: &mut Decision, session: &Session, which: impl Fn(&BareJid) -> bool) {
    let account = session.jid.to_bare();
    let data = decision.data(&account);
    let contacts = data.contacts_with(&account, |subscription| subscription.to).filter(|contact| which(contact));
    let (own, of_teams): (Vec<&BareJid>, Vec<&BareJid>) = contacts.partition(|contact| data.own_subscription(contact).to);

    decision.post(&session.jid, own.into_iter().cloned().map(Jid::from), &Content::Probe);
    if !of_teams.is_empty() {
        decision.post(&session.jid, of_teams.into_iter().cloned().map(Jid::from), &Content::TeamProbe);
    }
}

/// Answers [`Content::TeamProbe`].
pub(crate) fn answer_team_probe(decision: &mut Decision, account: &BareJid, prober: &Jid) {
    if decision.state.stored_data(account).is_some_and(|data| data.subscription(&prober.to_bare()).from) {
        show_to(decision, account, prober);
    }
}

/// §4.3.2. The answer goes through the outbox, so it cannot overtake a later change of presence.
pub(crate) fn answer_probe(decision: &mut Decision, account: &BareJid, prober: &Jid) {
    let data = decision.data(account);
    if !data.subscription(&prober.to_bare()).from {
        // While a request is unanswered, `unsubscribed` would look like its refusal.
        if data.requests.get(&prober.to_bare()).is_none() {
            subscription::post(decision, account, &prober.to_bare(), PresenceKind::Unsubscribed);
        }
    } else if !show_to(decision, account, prober) {
        let stanza = plain(account, PresenceKind::Unavailable);
        let last_activity = data.last_activity.filter(|_| !decision.at.directory.is_in_trash(account));
        let dated = last_activity.map(|last| stanza.with_child(&delay(account.domain(), last.time)));
        decision.post(account, [prober.clone()], &Content::Presence(dated.unwrap_or(stanza)));
    }
}

/// The sessions of `account` whose presence its subscribers see.
pub(super) fn visible(decision: &Decision, account: &BareJid) -> Vec<BoundSession> {
    decision.state.of(account).filter(|bound| bound.is(|state| state.presence.is_some())).cloned().collect()
}

/// Sends a subscriber the presences of `account`. Returns whether there are any.
pub(super) fn show_to(decision: &mut Decision, account: &BareJid, subscriber: &Jid) -> bool {
    show_to_all(decision, account, from_ref(subscriber))
}

pub(super) fn show_to_all(decision: &mut Decision, account: &BareJid, subscribers: &[Jid]) -> bool {
    let sessions = visible(decision, account);
    for (bound, stanza) in sessions.iter().filter_map(|bound| Some((bound, bound.last_presence()?))) {
        decision.post(&bound.session.jid, subscribers.iter().cloned(), &Content::Presence(stanza));
    }
    !sessions.is_empty()
}

/// Tells a former subscriber that all sessions of `account` are unavailable (§3.2.2). A blocked one believes that already.
pub(super) fn hide_from(decision: &mut Decision, account: &BareJid, subscriber: &Jid) {
    if account != subscriber && !decision.state.blocks(account, subscriber) {
        hide_from_all(decision, account, from_ref(subscriber));
    }
}

pub(super) fn hide_from_all(decision: &mut Decision, account: &BareJid, subscribers: &[Jid]) {
    for bound in visible(decision, account) {
        let jid = &bound.session.jid;
        decision.post(jid, subscribers.iter().cloned(), &Content::Unavailable(plain(jid, PresenceKind::Unavailable)));
    }
}

/// Delivers a presence to accounts and sessions of this shard. With a `contact`, only its subscribers get the presence.
pub(crate) fn deliver(decision: &mut Decision, to: &[&Jid], contact: Option<&BareJid>, stanza: &Encoded) {
    let (mut of_accounts, mut addressed) = (Vec::new(), Vec::new());
    // An unavailable session would miss the contact's next change, and so keep a stale presence.
    let is_told = |bound: &BoundSession| contact.is_none() || bound.is_available();
    for to in to {
        let account = to.to_bare();
        if contact.is_none_or(|contact| decision.data(&account).subscription(contact).to) {
            match to.resource() {
                None => of_accounts.extend(decision.sessions(&account, BoundSession::is_available)),
                Some(_) => addressed.extend(decision.sessions(&account, |bound| bound.session.jid == **to && is_told(bound))),
            }
        }
    }
    decision.send(&of_accounts, Delivery::Account, stanza);
    decision.send(&addressed, Delivery::Session, stanza);
}
