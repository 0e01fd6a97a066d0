//! The outbox carries stanzas between the accounts of two shards, once and in order.
//!
//! The sender's entry puts a numbered envelope into the outbox of its shard. The receiver's entry records that number as *heard*.
//! Both are replicated state, so after any failover the sender can retry, and the receiver skips the duplicates.

use std::sync::Arc;

use conclave_xmpp::{Encoded, Jid, Timestamp};
use rpds::RedBlackTreeMapSync;

use crate::AccountStep;
use crate::files::{FileId, FileLink};
use crate::shared_map::SharedMap;
use crate::step::FIELD_BYTES;

/// An envelope's number is at least the id of the home's node, shifted by this many bits. A backup can hold a receiver that has
/// heard numbers which the sender has not used yet. The nodes of the restored cluster have higher ids, so they skip those numbers.
pub const NODE_SHIFT: u32 = 44;

/// Something for up to 100 accounts of one shard.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Envelope {
    /// Increases with each envelope to the same shard, but may skip values.
    pub number: u64,
    /// When the sender's home logged the envelope.
    pub time: Timestamp,
    /// The sender.
    pub from: Jid,
    /// The generation of the sender's account.
    pub generation: u64,
    /// The receivers.
    pub to: Vec<Jid>,
    /// The sessions of the receivers that the sender blocks by their full JIDs. They get no presence and no event.
    pub except: Vec<Jid>,
    /// What the receivers get.
    pub content: Content,
}

/// The content of an envelope.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Content {
    /// A message, an IQ, a subscription or a directed presence.
    Stanza(Encoded),
    /// An available presence, or the answer to a probe. Only receivers that are subscribed to the sender get it.
    Presence(Encoded),
    /// An unavailable presence.
    Unavailable(Encoded),
    /// Asks for the presences of the receivers (RFC 6121 §4.3).
    Probe,
    /// A probe of contacts that only a team gives. Only available sessions answer. Nobody answers `unsubscribed`: the receiver
    /// may get the team later, and that stanza would cancel the sender's own request. Since feature level 19.
    TeamProbe,
    /// The sender has blocked the receivers. Their homes answer with `Withdrawn`. Since feature level 15.
    Blocked,
    /// The receiver has blocked the sender, a session that it saw. It gets an unavailable presence. Since feature level 15.
    Withdrawn,
    /// A message links a file of the receiving shard, or no longer does. The envelope has no receivers. Since feature level 22.
    FileLink(FileLink),
    /// Asks for the last items of these PEP nodes, one name a line.
    ItemProbe(Arc<str>),
    /// A notification from a PEP node.
    Event {
        /// The node's name.
        node: Arc<str>,
        /// Whether the receivers have subscribed to the node. Otherwise a session gets the event only if its caps ask for it.
        is_explicit: bool,
        /// The message.
        stanza: Encoded,
    },
}

impl Envelope {
    /// The estimated size of the envelope.
    pub fn bytes(&self) -> usize {
        let content = match &self.content {
            Content::Stanza(stanza) | Content::Presence(stanza) | Content::Unavailable(stanza) => stanza.rest.len(),
            Content::Event { node, stanza, .. } => node.len() + stanza.rest.len(),
            Content::ItemProbe(nodes) => nodes.len(),
            Content::FileLink(_) => size_of::<FileId>() + FIELD_BYTES,
            Content::Probe | Content::TeamProbe | Content::Blocked | Content::Withdrawn => 0,
        };
        content
            + self.to.iter().chain(&self.except).chain([&self.from]).map(|jid| FIELD_BYTES + jid.as_str().len()).sum::<usize>()
    }
}

/// The envelopes that other shards have not confirmed, and what this shard has heard from them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Outbox {
    /// By receiving shard and number.
    envelopes: RedBlackTreeMapSync<(u16, u64), Envelope>,
    peers: SharedMap<u16, Exchange>,
}

/// The state of the exchange with one shard, which may be this shard itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Exchange {
    /// The number of the last envelope to the shard.
    pub posted: u64,
    /// The highest number that the shard has confirmed.
    pub delivered: u64,
    /// The size of the envelopes between the two.
    pub bytes: usize,
    /// The number of the last envelope from the shard.
    pub heard: u64,
}

impl Outbox {
    /// The exchange with `shard`.
    pub fn with(&self, shard: u16) -> Exchange {
        self.peers.get(&shard).copied().unwrap_or_default()
    }

    /// Each shard for which there are envelopes, with the number of the last one.
    pub fn pending(&self) -> impl Iterator<Item = (u16, u64)> {
        self.peers.entries().iter().filter(|(_, peer)| peer.bytes > 0).map(|(shard, peer)| (*shard, peer.posted))
    }

    /// The envelopes for `shard` with a number above `after`, in order.
    pub fn after(&self, shard: u16, after: u64) -> impl Iterator<Item = &Envelope> {
        self.envelopes.range((shard, after.saturating_add(1))..=(shard, u64::MAX)).map(|(_, envelope)| envelope)
    }

    /// When the oldest envelope was logged.
    pub fn oldest(&self) -> Option<Timestamp> {
        self.pending().filter_map(|(shard, _)| Some(self.after(shard, 0).next()?.time)).min()
    }

    /// The steps that `self` has had and `other` has not, except for envelopes that are gone again. They work in any order.
    pub fn steps_since(&self, other: &Outbox) -> Vec<AccountStep> {
        let new = self.envelopes.iter().filter(|(key, _)| !other.envelopes.contains_key(key));
        let mut steps: Vec<_> = new.map(|((shard, _), envelope)| AccountStep::Post(*shard, envelope.clone())).collect();
        for (shard, now) in self.peers.entries() {
            let before = other.with(*shard);
            steps.extend((now.heard > before.heard).then_some(AccountStep::Heard(*shard, now.heard)));
            steps.extend((now.delivered > before.delivered).then_some(AccountStep::Delivered(*shard, now.delivered)));
        }
        steps
    }

    pub(crate) fn post(&mut self, shard: u16, envelope: Envelope) {
        let peer = self.with(shard);
        let (posted, bytes) = (peer.posted.max(envelope.number), peer.bytes + envelope.bytes());
        self.peers.set(&shard, Some(Exchange { posted, bytes, ..peer }));
        self.envelopes.insert_mut((shard, envelope.number), envelope);
    }

    pub(crate) fn note_heard(&mut self, shard: u16, heard: u64) {
        self.peers.set(&shard, Some(Exchange { heard, ..self.with(shard) }));
    }

    pub(crate) fn note_delivered(&mut self, shard: u16, delivered: u64) {
        let mut peer = self.with(shard);
        let confirmed = self.after(shard, 0).take_while(|envelope| envelope.number <= delivered);
        for (number, bytes) in confirmed.map(|envelope| (envelope.number, envelope.bytes())).collect::<Vec<_>>() {
            self.envelopes.remove_mut(&(shard, number));
            peer.bytes -= bytes;
        }
        debug_assert!(peer.bytes > 0 || self.after(shard, 0).next().is_none(), "envelopes to shard {shard} are not counted");

        // After this shard has lost the end of its log, the receiver may have heard higher numbers than `posted`.
        self.peers.set(&shard, Some(Exchange { delivered, posted: peer.posted.max(delivered), ..peer }));
    }
}
