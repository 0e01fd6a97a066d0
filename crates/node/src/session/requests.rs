//! What a session asks of the homes, in the order in which its client said it.

mod vcards;

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use conclave_accounts::{SessionRequest, rooms, vcard};
use conclave_cluster::delivery::request::Ask;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::{BareJid, Element, Encoded, Jid, Stanza, StanzaError};
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::timeout;

use super::LEAVE_MAX;
use super::handle::SessionHandle;
use super::tally::{Turn, Unhandled};
use crate::hub::{Answer, Hub};
use crate::metrics::Refused;
use crate::outbound::Outgoing;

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
    pub(super) fn new(hub: Arc<Hub>, handle: Arc<SessionHandle>) -> Requests {
        Requests { hub, handle, shards: BTreeSet::new(), entering: Vec::new(), routed: Weak::new() }
    }

    /// All of it, for the task that ends the session; this one knows of no rooms any more.
    pub(super) fn take(&mut self) -> Requests {
        Requests { shards: std::mem::take(&mut self.shards), ..Requests::new(self.hub.clone(), self.handle.clone()) }
    }

    /// The node.
    pub fn hub(&self) -> &Arc<Hub> {
        &self.hub
    }

    /// The session, as others reach it.
    pub fn handle(&self) -> &Arc<SessionHandle> {
        &self.handle
    }

    /// Asks a shard. Waits while the session leaves too much unanswered.
    pub async fn ask(&self, shard: u16, ask: Ask) -> Answer {
        // A request that has to be carried out in any case does not wait for others that have not.
        let turn = match ask.is_repeated_until_answered() {
            true => Turn { permit: None, stanza: self.routed.upgrade() },
            false => self.turn().await,
        };
        self.hub.ask(&self.handle, shard, ask, turn)
    }

    async fn turn(&self) -> Turn {
        // The semaphore is never closed.
        Turn { permit: self.handle.unanswered.clone().acquire_owned().await.ok(), stanza: self.routed.upgrade() }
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
        self.shards.insert(shard);
        let answer = self.ask(shard, Ask::Room(room, stanza)).await;
        self.entering.extend(enters.then_some(answer));
    }

    /// Judges whether the session may enter one more room. Only a session near its limit waits here.
    async fn admit(&mut self, room: &BareJid, max: usize) -> Result<(), StanzaError> {
        // An edge notes a seat before it answers, so each room counts at least once.
        self.entering.retain_mut(|answer| matches!(answer.try_recv(), Err(TryRecvError::Empty)));
        if self.handle.rooms().admit(room, self.entering.len(), max).is_ok() {
            return Ok(());
        }
        // A room may yet refuse the session, or let it leave. All permits are free when all earlier requests are answered.
        drop(self.handle.unanswered.acquire_many(UNANSWERED_MAX as u32).await);
        self.handle.rooms().admit(room, 0, max)
    }

    /// Sends a stanza to a user of this service. The home's answer comes as a stanza, if at all.
    pub async fn ask_user(&self, to: Jid, stanza: Stanza) {
        let shard = self.hub.shard_of(&to.to_bare());
        drop(self.ask(shard, Ask::User(to, stanza)).await);
    }

    /// Changes the priority of the session's presence; nothing if the session is unavailable. Returns when that is in force for all that the client says next.
    pub async fn set_priority(&self, priority: Option<i8>) {
        let session = self.handle.session.clone();
        let shard = self.hub.shard_of(&session.jid.to_bare());
        self.handle.standing().priority = priority;
        // If it fails, the session is reached as before.
        let _ = self.ask(shard, Ask::Session(SessionRequest::Presence { session, priority })).await.await;
    }

    /// Leaves all rooms. Returns when that is committed, or after `LEAVE_MAX`.
    pub async fn leave_rooms(&mut self, presence: &[Element]) {
        let mut answers = Vec::new();
        for shard in std::mem::take(&mut self.shards) {
            answers.push(self.ask(shard, Ask::LeaveRooms(presence.to_vec())).await);
        }
        let all = async {
            for answer in answers {
                // An answer that never comes means that the process ends.
                let _ = answer.await;
            }
        };
        let _ = timeout(LEAVE_MAX, all).await;
    }

    /// Answers the client from this node.
    pub fn reply(&self, stanza: Option<Encoded>) {
        if let Some(stanza) = stanza {
            self.handle.push(Outgoing::Stanza(stanza));
        }
    }
}
