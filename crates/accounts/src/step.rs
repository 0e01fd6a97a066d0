//! What the log stores of a decision about accounts: a list of steps. A step names all its consequences, so a replica applies it
//! without rules, and without parsing XML.

use std::sync::Arc;

use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, Encoded, Fragment, Jid, Session, StanzaName};

use crate::features::import::archive::ImportedMessage;
use crate::features::messages::FiledMessage;
use crate::features::pending::PendingChange;
use crate::features::remote_rooms::SeatChange;
use crate::files::{FileId, FileRecord};
use crate::{AccountData, BoundSession, BoundSessions, Content, DataChange, Envelope, Replaced, SessionChange, SessionState};

/// A number that is unique in its shard, and higher than all earlier ones. Unlike a log index, the home knows it before the
/// commit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Serial {
    /// The epoch of the home that made the decision.
    pub epoch: u64,
    /// The number of the decision's first entry within the epoch.
    pub entry: u64,
    /// Counts the serials of one decision.
    pub part: u32,
}

/// One step of a decision. Since feature level 10.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AccountStep {
    /// Binds or unbinds a session.
    Session(SessionChange),
    /// Replaces the priority and the state of a session, if it is bound.
    State(Session, Option<i8>, Arc<SessionState>),
    /// Changes one seat of a session in a remote room, if the session is bound. Since feature level 21.
    Seat(Session, Box<SeatChange>),
    /// Changes one record of an account.
    Data(BareJid, DataChange),
    /// Stores the payload of a large item under the item's serial. No rule reads it.
    Value(Serial, Fragment),
    /// Removes the oldest items of a PEP node, so that at most this many remain.
    Trim(BareJid, Arc<str>, u32),
    /// Drops an account's archived offline messages, because a client now fetches them from the archive.
    Sync(BareJid),
    /// Drops an account's data, and wipes its archive.
    Erase(BareJid),
    /// Replaces or removes the record of a file. Since feature level 12.
    File(FileId, Option<FileRecord>),
    /// Sends a stanza to those of the sessions that are bound.
    Send(Vec<Session>, Delivery, Encoded),
    /// Archives, delivers and copies a message. An entry has at most one, because its index identifies the message.
    Message(Box<FiledMessage>),
    /// Archives a message of another server. An entry with this step has no other message. Since feature level 21.
    Import(BareJid, Box<ImportedMessage>),
    /// Wipes a message of an account's archive, and puts this tombstone in its place. Since feature level 22.
    Wipe(Box<AccountMessage>),
    /// Changes an account's pending messages. Since feature level 15.
    Pending(BareJid, PendingChange),
    /// Puts an envelope for this shard into the outbox.
    Post(u16, Envelope),
    /// The envelopes from this shard are handled up to this number.
    Heard(u16, u64),
    /// This shard has confirmed its envelopes up to this number.
    Delivered(u16, u64),
}

/// How a stanza is addressed, and what happens if its receiver cannot take it. Except with `Refusable`, a session gets the stanza
/// or ends: a client that missed a push or an archived message would never fetch it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Delivery {
    /// `to` is the receiver's full JID.
    Session,
    /// `to` is the receiver's bare JID (RFC 6121 §8.5.2.1).
    Account,
    /// The result of the IQ that caused the entry. The edge drops it if the client already has a timeout error.
    Reply,
    /// An archived or pending message with this `to`. If the session ends without it, its home decides what happens.
    Archived {
        /// The address that the sender gave.
        to: Jid,
        /// Whether another session gets the message too, as the original or as a carbon.
        is_copy: bool,
    },
    /// Another user's stanza with this `to`. It bounces if the receiver's queue is crowded.
    Refusable(Jid),
}

impl Delivery {
    /// The delivery of a pending message. It counts as a copy: a node asks for its acknowledgement, and does not bounce it.
    pub(crate) fn pending(to: &Jid) -> Delivery {
        Delivery::Archived { to: to.clone(), is_copy: true }
    }
}

/// The estimated size of a step or an address in the log, without its strings.
pub(crate) const FIELD_BYTES: usize = 32;
/// The estimated size of one account's answer to a probe.
const ANSWER_BYTES: usize = 256;

impl AccountStep {
    /// Whether the step only sends something. If such a step is repeated, a client sees a presence or an event twice.
    pub fn only_sends(&self) -> bool {
        match self {
            AccountStep::Post(_, Envelope { content: Content::Stanza(stanza), .. }) => stanza.name == StanzaName::Presence,
            AccountStep::Send(_, Delivery::Refusable(_), stanza) => {
                stanza.name == StanzaName::Presence || stanza.kind() == Some("headline")
            }
            _ => matches!(self, AccountStep::Send(_, Delivery::Session | Delivery::Account, _) | AccountStep::Post(..)),
        }
    }

    /// The estimated bytes that the step takes to log and to send. Data that the client has sent in the same stanza is left out.
    pub fn weight(&self) -> usize {
        FIELD_BYTES
            + match self {
                AccountStep::Send(to, _, stanza) => {
                    stanza.rest.len() + to.iter().map(|to| FIELD_BYTES + to.jid.as_str().len()).sum::<usize>()
                }
                AccountStep::Post(
                    _,
                    probe @ Envelope {
                        content: Content::Probe | Content::TeamProbe | Content::ItemProbe(_) | Content::Blocked,
                        ..
                    },
                ) => probe.bytes() + probe.to.len() * ANSWER_BYTES,
                AccountStep::Post(_, envelope) => envelope.bytes(),
                AccountStep::File(_, Some(record)) => {
                    let links = record.links.as_deref().map_or(0, size_of_val);
                    record.owner.as_str().len() + record.name.len() + record.media_type.len() + links
                }
                AccountStep::State(.., state) => state.bytes(),
                AccountStep::Seat(session, change) => session.jid.as_str().len() + change.bytes(),
                AccountStep::Pending(account, _) => account.as_str().len(),
                AccountStep::Wipe(tombstone) => {
                    let addresses = [tombstone.account.as_str(), tombstone.from.as_str(), tombstone.to.as_str()];
                    addresses.map(str::len).iter().sum::<usize>() + tombstone.stanza_id.len() + tombstone.stanza.rest.len()
                }
                AccountStep::Data(_, DataChange::Push((service, node), Some(push))) => {
                    service.as_str().len() + node.len() + push.options.as_str().len()
                }
                _ => 0,
            }
    }
}

impl BoundSessions {
    /// Applies a step of the entry at `index`, without checking any rule. Returns the sessions that lost their resource.
    pub fn apply_step(&mut self, step: &AccountStep, index: u64) -> Vec<Replaced> {
        match step {
            AccountStep::Session(change) => return self.apply(change),
            AccountStep::State(session, priority, state) => {
                if let Some(bound) = self.get(session).cloned() {
                    self.put(BoundSession { priority: *priority, state: Some(state.clone()), ..bound });
                }
            }
            AccountStep::Seat(session, change) => {
                if let Some(mut bound) = self.get(session).cloned()
                    && let Some(state) = &mut bound.state
                {
                    change.apply(Arc::make_mut(state));
                    self.put(bound);
                }
            }
            AccountStep::Data(account, change) => self.change_data(account, |data| data.apply(change)),
            AccountStep::Trim(account, node, kept) => self.change_data(account, |data| data.trim(node, *kept)),
            AccountStep::Sync(account) => self.change_data(account, |data| data.sync(index)),
            AccountStep::Erase(account) => self.change_data(account, |data| *data = AccountData::default()),
            AccountStep::File(id, record) => self.files.set(*id, record.clone()),
            AccountStep::Message(filed) => filed.apply(self, index),
            AccountStep::Import(account, imported) => self.change_data(account, |data| data.note_imported(imported, index)),
            AccountStep::Pending(account, change) => self.change_pending(account, change, index),
            AccountStep::Post(shard, envelope) => self.outbox.post(*shard, envelope.clone()),
            AccountStep::Heard(shard, number) => self.outbox.note_heard(*shard, *number),
            AccountStep::Delivered(shard, number) => self.outbox.note_delivered(*shard, *number),
            AccountStep::Value(..) | AccountStep::Send(..) | AccountStep::Wipe(_) => {}
        }
        Vec::new()
    }
}
