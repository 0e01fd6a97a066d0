//! What a session asks of the homes, in the order in which its client said it.

mod parked;
mod vcards;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_accounts::byte_rate::Excess;
use conclave_accounts::{SessionRequest, rooms, vcard};
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::Ask;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::journal::{Cover, numbers};
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::backlog::{Backlog, Outgoing};
use conclave_xmpp::{BareJid, Element, Encoded, Jid, Presence, Stanza, StanzaError};
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::timeout;

use super::LEAVE_MAX;
use super::handle::SessionHandle;
use super::tally::{Numbered, Turn, Unhandled};
use crate::bouncing;
use crate::hub::{Answer, Hub};
use crate::journal::Mode;
use crate::metrics::Refused;
pub use parked::ParkingNotices;

/// The way of a session's stanzas into the node.
pub struct Requests {
    hub: Arc<Hub>,
    handle: Arc<SessionHandle>,
    /// Shards whose rooms it has asked something: it can be in no others.
    shards: BTreeSet<u16>,
    /// Its requests to enter rooms that may be undecided.
    entering: Vec<Answer>,
    /// The stanza that is being routed, if stanzas are counted.
    pub routed: Weak<Unhandled>,
}

impl Requests {
    pub(super) fn new(hub: Arc<Hub>, handle: Arc<SessionHandle>, shards: BTreeSet<u16>) -> Requests {
        Requests { hub, handle, shards, entering: Vec::new(), routed: Weak::new() }
    }

    /// All of it, for the task that ends the session; this one knows of no rooms any more.
    pub(super) fn take(&mut self) -> Requests {
        Requests::new(self.hub.clone(), self.handle.clone(), std::mem::take(&mut self.shards))
    }

    /// The shards in whose rooms the session may be.
    pub(super) fn shards(&self) -> impl Iterator<Item = u16> {
        self.shards.iter().copied()
    }

    /// The node.
    pub fn hub(&self) -> &Arc<Hub> {
        &self.hub
    }

    /// The session, as others reach it.
    pub fn handle(&self) -> &Arc<SessionHandle> {
        &self.handle
    }

    /// Counts a stanza of the client against the bytes that its account may send. Returns what is to be routed, or answers it.
    pub fn within_budget(&self, stanza: Stanza) -> Option<Stanza> {
        let Some(budget) = self.handle.budget.get() else { return Some(stanza) };
        match budget.count(stanza) {
            Ok(stanza) => Some(stanza),
            Err(Excess::Shortened(stanza)) => Some(*stanza),
            Err(Excess::Refused(error)) => {
                self.reply(error);
                None
            }
        }
    }

    /// Asks a shard. Waits while the session leaves too much unanswered.
    pub async fn ask(&self, shard: u16, ask: Ask) -> Answer {
        self.hub.ask(&self.handle, shard, ask, self.turn().await)
    }

    async fn turn(&self) -> Turn {
        // The semaphore is never closed.
        let (permit, stanza) = (self.handle.unanswered.clone().acquire_owned().await.ok(), self.routed.upgrade());
        Turn { permit, reply: None, numbered: stanza.as_ref().and_then(|stanza| stanza.numbered()), stanza }
    }

    /// Sends a stanza to a room or its occupants. The home's answer comes as a stanza, if at all.
    /// The session may sit in `rooms_max` rooms.
    pub async fn ask_room(&mut self, room: BareJid, stanza: Stanza, rooms_max: usize) {
        if let Some(iq) = vcard::request(&stanza).filter(|iq| iq.head.to.as_ref().is_some_and(|to| to.resource().is_some())) {
            return self.ask_vcard_through(room, iq.clone()).await;
        }
        let enters = rooms::may_enter(&stanza);
        if enters && let Err(error) = self.admit(&room, rooms_max).await {
            self.hub.metrics.refused.count(Refused::Full);
            return self.reply(stanza.error_reply(&error));
        }
        let shard = self.hub.shard_of(&room);
        if !self.list(shard).await {
            return self
                .reply(stanza.error_reply(&StanzaError::wait("the other nodes cannot be reached at the moment; try again")));
        }
        let reply = match self.handle.budget.get().filter(|_| rooms::may_get_long_reply(&stanza)) {
            Some(budget) => budget.reserve_reply().await,
            None => None,
        };
        let turn = Turn { reply, ..self.turn().await };
        let answer = self.hub.ask(&self.handle, shard, Ask::Room(room, stanza), turn);
        self.entering.extend(enters.then_some(answer));
    }

    /// Notes that the session asks the rooms of a shard, because the next node tells only the shards of the cover. The standby
    /// hears of it first, and then the account, which refuses all earlier parcels from then on. Returns whether both have heard.
    async fn list(&mut self, shard: u16) -> bool {
        if !self.shards.contains(&shard) && self.handle.is_kept() {
            self.handle.change_cover(|cover| cover.shards.extend([(shard, None)]));
            let listed = async {
                self.hub.journal.flush().await;
                self.note_at_account().await
            };
            // In a box, so that the task of each connection does not grow by it.
            if Box::pin(timeout(Duration::from_millis(PATIENCE_MS), listed)).await != Ok(true) {
                return false;
            }
        }
        self.shards.insert(shard);
        true
    }

    /// Tells the shard of the account what it has to know of the cover. Returns false if another node has the session.
    pub(super) async fn note_at_account(&self) -> bool {
        let Some(Cover { jid, moves, shards, .. }) = self.handle.cover() else { return false };
        let asked = SessionRequest::Resumable { session: self.handle.session.clone(), moves, shards: shards.len() as u32 };
        let answer = self.hub.ask(&self.handle, self.hub.shard_of(&jid.to_bare()), Ask::Session(asked), Turn::default());
        answer.await == Ok(Some(Verdict::Done))
    }

    /// Judges whether the session may enter one more room. Only a session near its limit waits here.
    async fn admit(&mut self, room: &BareJid, max: usize) -> Result<(), StanzaError> {
        // An edge notes a seat before it answers, so each room counts at least once.
        self.entering.retain_mut(|answer| matches!(answer.try_recv(), Err(TryRecvError::Empty)));
        if self.handle.rooms().admit(room, self.entering.len(), max).is_ok() {
            return Ok(());
        }
        // A room may yet refuse the session, or let it leave.
        self.all_answered().await;
        self.handle.rooms().admit(room, 0, max)
    }

    /// Waits until the homes have answered all stanzas so far, or the edges have given them up.
    pub async fn all_answered(&self) {
        drop(self.handle.unanswered.acquire_many(UNANSWERED_MAX as u32).await);
    }

    /// Sends a stanza to a user of this service. The home's answer comes as a stanza, if at all.
    pub async fn ask_user(&self, to: Jid, stanza: Stanza) {
        let shard = self.hub.shard_of(&to.to_bare());
        drop(self.ask(shard, Ask::User(to, stanza)).await);
    }

    /// Sets the session's priority, which is `None` if it becomes unavailable, and sends the presence to the sessions of its account
    /// (RFC 6121 §4.2.2, §4.4.2, §4.5.2). Returns when that is in force for all that the client says next.
    pub async fn broadcast(&self, presence: Presence, priority: Option<i8>) {
        let (turn, session) = (self.turn().await, self.handle.session.clone());
        let account = session.jid.to_bare();
        let shard = self.hub.shard_of(&account);
        self.handle.standing().priority = priority;
        self.handle.change_cover(|cover| cover.priority = priority);
        // A repeat of the priority does no harm, so it leaves the stanza's number to the presence. The home answers both in order.
        drop(self.hub.ask(&self.handle, shard, Ask::Session(SessionRequest::Presence { session, priority }), Turn::default()));
        // If it fails, the edge tells the client.
        let _ = self.hub.ask(&self.handle, shard, Ask::User(account.into(), Stanza::Presence(presence)), turn).await;
    }

    /// The session ends: no other node may resume it, and it leaves all rooms. Private messages that its client has not read go
    /// back. A client that `has_closed` its stream in order reads all stanzas, though it may not say so.
    pub async fn end_in_rooms(&mut self, has_closed: bool) {
        self.routed = Weak::new();
        if self.handle.moves().is_some() {
            self.handle.unkeep();
            self.handle.set_mode(Mode::Alone);
            self.handle.next_number.fetch_max(numbers::ENDING, Ordering::Relaxed);
        }
        if has_closed {
            self.handle.outbound().with(Backlog::end_counting);
        } else if !self.shards.is_empty() {
            let unread = self.handle.outbound().with(|backlog| backlog.whole()).stanzas;
            for (room, error) in bouncing::whispers(&self.handle.session, &self.hub.service_domain, unread.into()) {
                drop(self.hub.ask(&self.handle, self.hub.shard_of(&room), Ask::Room(room, error), Turn::default()));
            }
        }
        self.leave_rooms(&[]).await;
    }

    /// Leaves all rooms. Returns when that is committed, or after `LEAVE_MAX`.
    pub async fn leave_rooms(&mut self, presence: &[Element]) {
        // The stanza's own number may be taken by its broadcast to the account.
        let numbered = self.routed.upgrade().and_then(|stanza| stanza.numbered());
        let numbered = numbered.map(|numbered| Numbered { number: numbered.number + 1, ..numbered });
        // This has to be carried out in any case, so it does not wait for requests that have not.
        let leave =
            |shard| self.hub.ask(&self.handle, shard, Ask::LeaveRooms(presence.to_vec()), Turn { numbered, ..Turn::default() });
        let answers: Vec<Answer> = std::mem::take(&mut self.shards).into_iter().map(leave).collect();
        let all = async {
            for answer in answers {
                // If the answer never comes, the process is exiting.
                let _ = answer.await;
            }
        };
        let _ = timeout(LEAVE_MAX, all).await;
    }

    /// Answers the client from this node.
    pub fn reply(&self, stanza: Option<Encoded>) {
        if let Some(stanza) = stanza {
            self.handle.push(None, Outgoing::Stanza(stanza));
        }
    }
}
