//! Direct messages: which sessions get them (RFC 6121 §8.5), which get a carbon, and which the archive takes.

use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{
    BareJid, Element, Encoded, Fragment, Jid, Message, MessageKind, Session, Stanza, StanzaError, StanzaName, Timestamp, ns,
};

use super::pending::Tracking;
use super::{archive, carbons};
use crate::inbound::undeliverable_message;
use crate::outbound::check_size;
use crate::planted::{self, Bug};
use crate::sessions::goes_to_account;
use crate::{AccountData, AccountStep, BoundSession, BoundSessions, Decision, Delivery};

/// What happens to a message at one account, which is its sender or its receiver.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FiledMessage {
    /// The account.
    pub account: BareJid,
    /// The sender.
    pub from: Jid,
    /// The address that the sender gave.
    pub to: Jid,
    /// The message, without a `<stanza-id/>`.
    pub stanza: Encoded,
    /// The unpredictable end of the stanza id (XEP-0359 §3); `None` if the message is not archived.
    pub salt: Option<u32>,
    /// Whether it becomes an offline message.
    pub waits: bool,
    /// The sessions that get the message itself.
    pub receivers: Vec<Session>,
    /// The sessions that get a carbon.
    pub carbons: Vec<Session>,
    /// `Some` if the message becomes pending. Since feature level 15.
    pub tracking: Option<Tracking>,
}

/// Whether a message is only a chat state, without the hint to store it (XEP-0334 §4.4). It is not archived, not copied, and never
/// answered with an error, which clients would show.
pub fn is_transient(message: &Message) -> bool {
    message.is_unstored_chat_state()
}

/// Whether a message must be taken by a client, wait for one, or go back.
pub(super) fn must_arrive(message: &Message) -> bool {
    matches!(message.kind, MessageKind::Chat | MessageKind::Normal) && !is_transient(message)
}

/// Files a message at its sender's account.
pub(crate) fn file_sent(
    decision: &mut Decision,
    from: &Jid,
    to: &Jid,
    message: &Message,
    stanza: &Encoded,
) -> Result<(), StanzaError> {
    check_disk(decision, message)?;
    let account = from.to_bare();
    decision.note_retraction(&account, from, to, message)?;

    let is_archived = archive::is_storable(message) && decision.data(&account).archives(to);
    let carbons = decision.sessions(&account, |bound| carbons::goes_to(bound, from, message));
    if is_archived || !carbons.is_empty() {
        let (salt, from, to, stanza) = (is_archived.then(|| decision.random() as u32), from.clone(), to.clone(), stanza.clone());
        let filed =
            FiledMessage { account, from, to, stanza, salt, waits: false, receivers: Vec::new(), carbons, tracking: None };
        decision.push(AccountStep::Message(Box::new(filed)));
    }
    Ok(())
}

/// Files a message at its receiver's account.
pub(crate) fn file_received(
    decision: &mut Decision,
    from: &Jid,
    to: &Jid,
    message: &Message,
    stanza: &Encoded,
) -> Result<(), StanzaError> {
    check_disk(decision, message)?;
    let account = to.to_bare();
    decision.note_retraction(&account, from, to, message)?;

    let has =
        |which: &dyn Fn(&BoundSession) -> bool| decision.state.of(&account).any(|bound| which(bound) && !bound.is_orphaned());
    let is_for_session = has(&|bound| bound.session.jid == *to);
    // An error for an unbound resource would tell a stranger who is offline. RFC 6121 §8.5.3.2.1 allows silence.
    let hides_resource = bounces_if_unbound(message, to) && decision.is_stranger(&account, from);
    let is_for_account = !is_for_session && goes_to_account(message, from, to);
    let is_receiver = |bound: &BoundSession| bound.session.jid == *to || (is_for_account && bound.takes_messages());
    if !is_for_session && !is_for_account {
        return if hides_resource { drop_in_silence(decision) } else { undeliverable_message(message) };
    }

    // The node of an ended session would bounce a message that is not pending.
    let is_tracked = must_arrive(message) || hides_resource;
    let may_wait = archive::may_wait(message);
    if !may_wait && !has(&is_receiver) {
        return refuse_absent(decision, &account, from, message);
    }
    // A message that has not passed the outbox may be too long for the entry that delivers it as an offline message.
    if may_wait {
        check_size(stanza)?;
    }

    let gets_carbon = |bound: &BoundSession| !is_receiver(bound) && carbons::goes_to(bound, from, message);
    let is_fetching = |bound: &BoundSession| bound.is(|state| state.is_fetching) && !planted::is(Bug::OfflineOvertaken);
    // The message must not overtake the offline messages that a receiver is fetching.
    let is_fetched = may_wait && has(&|bound| is_receiver(bound) && is_fetching(bound));
    let waits = is_fetched || (may_wait && !has(&is_receiver) && !has(&gets_carbon));
    let gets_it_now = |bound: &BoundSession| !(waits && is_fetching(bound));

    let is_archived = archive::is_storable(message) && decision.data(&account).archives(from);
    let mut filed = FiledMessage {
        receivers: decision.sessions(&account, |bound| is_receiver(bound) && gets_it_now(bound)),
        carbons: decision.sessions(&account, |bound| gets_carbon(bound) && gets_it_now(bound)),
        account,
        from: from.clone(),
        to: to.clone(),
        stanza: stanza.clone(),
        salt: is_archived.then(|| decision.random() as u32),
        waits,
        tracking: None,
    };
    if is_tracked {
        // A quota empties only while the user is online, so a stranger must not learn that it is full.
        if !is_archived && decision.exceeds_quota(&filed, message, is_fetched) {
            if !decision.is_stranger(&filed.account, from) {
                return Err(StanzaError::wait("the recipient's queue of unarchived messages is full; try again later"));
            }
            if !may_wait {
                return drop_in_silence(decision);
            }
            filed.salt = Some(decision.random() as u32);
        }
        filed.tracking = Some(decision.tracking(&filed, message, is_fetched));
    }

    decision.push(AccountStep::Message(Box::new(filed)));
    Ok(())
}

/// Whether a contact's message is for one resource alone, and goes back without it (RFC 6121 §8.5.3.2.1).
fn bounces_if_unbound(message: &Message, to: &Jid) -> bool {
    to.resource().is_some() && matches!(message.kind, MessageKind::Normal | MessageKind::Groupchat) && !is_transient(message)
}

/// Handles a message that no session gets, and that cannot wait. An error would tell a stranger who is offline (RFC 6121 §11).
fn refuse_absent(decision: &mut Decision, account: &BareJid, from: &Jid, message: &Message) -> Result<(), StanzaError> {
    if must_arrive(message) && !archive::may_wait(message) && decision.is_stranger(account, from) {
        return drop_in_silence(decision);
    }
    undeliverable_message(message)
}

/// The exceptions of I34: a stranger's message that may not be stored, or that is for an unbound resource alone.
fn drop_in_silence(decision: &mut Decision) -> Result<(), StanzaError> {
    decision.dropped += 1;
    Ok(())
}

fn check_disk(decision: &Decision, message: &Message) -> Result<(), StanzaError> {
    if message.kind == MessageKind::Error || is_transient(message) { Ok(()) } else { decision.check_disk() }
}

/// An archived message with its stanza id, as the account's sessions get it.
pub(crate) fn with_stanza_id(record: &AccountMessage) -> Encoded {
    record
        .stanza
        .with_child(&Element::new("stanza-id", ns::STANZA_ID).with("by", record.account.as_str()).with("id", &record.stanza_id))
}

/// The message in a value of the state store.
pub(crate) fn stored_message(value: &Fragment) -> Encoded {
    Encoded { name: StanzaName::Message, rest: value.as_str().to_owned().into() }
}

/// Parses a message that was sent to `to`.
pub(crate) fn parse(stanza: &Encoded, to: &Jid) -> Option<Message> {
    match Stanza::from_text(&stanza.for_receiver(to.as_str())) {
        Ok(Stanza::Message(message)) => Some(message),
        _ => None,
    }
}

impl FiledMessage {
    pub(crate) fn apply(&self, state: &mut BoundSessions, index: u64) {
        let is_archived = self.salt.is_some();
        if is_archived && state.data(&self.account).archive.is_none() {
            state.change_data(&self.account, |data| data.archive = Some(index));
        }
        if is_archived && state.stored_data(&self.account).is_some_and(AccountData::is_importing) {
            state.change_data(&self.account, AccountData::end_import);
        }

        if let Some(tracking) = &self.tracking {
            state.change_data(&self.account, |data| data.track(index, tracking));
        } else if is_archived && self.waits {
            state.change_data(&self.account, |data| data.keep_offline(index, self.stanza.rest.len()));
        }
    }

    /// The record for the archive, if any. `state` includes the entry at `index`.
    pub fn record(&self, state: &BoundSessions, index: u64, time: Timestamp) -> Option<AccountMessage> {
        let (stanza_id, archive) = (format!("{index:016x}{:08x}", self.salt?), state.data(&self.account).archive?);
        let (account, from, to, stanza) = (self.account.clone(), self.from.clone(), self.to.clone(), self.stanza.clone());
        Some(AccountMessage { account, archive, index, time, stanza_id, from, to, stanza })
    }

    /// Calls `send` for the message, and then for its carbon.
    pub fn deliver(&self, record: Option<&AccountMessage>, mut send: impl FnMut(&[Session], &Delivery, &Encoded)) {
        let (to, sessions) = (self.to.clone(), self.receivers.len() + self.carbons.len());
        let (delivery, stanza) = match record {
            _ if sessions == 0 => return,
            Some(_) if planted::is(Bug::MessageSkipped) && self.salt.is_some_and(|salt| salt.is_multiple_of(8)) => return,
            Some(record) => (Delivery::Archived { to, is_copy: sessions > 1 || self.waits }, with_stanza_id(record)),
            None if self.tracking.is_some() => (Delivery::pending(&to), self.stanza.clone()),
            None => (Delivery::Refusable(to), self.stanza.clone()),
        };
        send(&self.receivers, &delivery, &stanza);
        if self.carbons.is_empty() {
            return;
        }

        let carbon = conclave_xmpp::carbons::wrap(&stanza, &self.from, &self.to, &self.account);
        if self.tracking.is_none() {
            return send(&self.carbons, &Delivery::Session, &carbon);
        }
        for session in &self.carbons {
            send(std::slice::from_ref(session), &Delivery::pending(&session.jid), &carbon);
        }
    }
}
