//! A session's requests to the homes, in the order in which its client sent the stanzas.

mod conversations;
mod park_notice;
mod signals;
mod vcards;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_accounts::byte_rate::Excess;
use conclave_accounts::features::push::PushRequest;
use conclave_accounts::features::{avatar, blocking};
use conclave_accounts::{SessionRequest, rooms, vcard};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_cluster::edge::signals::HeldSignals;
use conclave_cluster::journal::fetch::SETTLING_MAX;
use conclave_cluster::journal::numbers;
use conclave_cluster::routing::bounce;
use conclave_cluster::shard::repeats::UNANSWERED_MAX;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Element, Encoded, IqKind, Jid, Presence, Stanza, StanzaError};
use futures_util::future::join_all;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::timeout;

use super::LEAVE_MAX;
use super::ack_counter::{Numbered, Turn, Unhandled};
use super::handle::SessionHandle;
use crate::edge::hub::{HomeDecision, Hub};
use crate::sessions::resumption::Mode;
use crate::telemetry::metrics::Refused;
pub use park_notice::ParkingNotices;

pub struct Requests {
    hub: Arc<Hub>,
    handle: Arc<SessionHandle>,
    /// The shards of all rooms to which the session has sent a request. The session can have seats only in these shards.
    shards: BTreeSet<u16>,
    /// The pending answers to the session's join requests.
    entering: Vec<HomeDecision>,
    /// Points to the guard of the stanza that is being routed. Dropping the guard counts the stanza as handled (XEP-0198). Points
    /// to nothing if the session does not count stanzas.
    pub routed: Weak<Unhandled>,
    /// The stream of another server on which the stanza that is being routed has come.
    pub stream: Option<u64>,
    /// Whether the stanza that is being routed may wait for a beat.
    routes_signal: bool,
    signals: Option<HeldSignals>,
}

impl Requests {
    pub(super) fn new(hub: Arc<Hub>, handle: Arc<SessionHandle>, shards: BTreeSet<u16>) -> Requests {
        Requests {
            hub,
            handle,
            shards,
            entering: Vec::new(),
            routed: Weak::new(),
            stream: None,
            routes_signal: false,
            signals: None,
        }
    }

    /// Returns a copy of `self` for the task that ends the session. `self.shards` moves into the copy and is left empty.
    pub(super) fn take(&mut self) -> Requests {
        self.release_signals();
        Requests::new(self.hub.clone(), self.handle.clone(), std::mem::take(&mut self.shards))
    }

    pub(super) fn shards(&self) -> impl Iterator<Item = u16> {
        self.shards.iter().copied()
    }

    pub fn hub(&self) -> &Arc<Hub> {
        &self.hub
    }

    pub fn handle(&self) -> &Arc<SessionHandle> {
        &self.handle
    }

    /// Counts a stanza against the account's limit of bytes per minute. Returns the stanza to route, or `None` if it was refused.
    /// Over the limit, some stanzas lose their payload instead of being refused.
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

    /// Sends a request to a shard. Waits first while the session has too many unanswered requests.
    pub async fn ask(&self, shard: u16, kind: RequestKind) -> HomeDecision {
        self.hub.ask(&self.handle, shard, kind, self.turn().await)
    }

    async fn turn(&self) -> Turn {
        self.turn_for(false, 1).await
    }

    /// Like `turn`, and reserves a part of the account's memory for a long reply.
    async fn turn_for(&self, has_long_reply: bool, weight: u32) -> Turn {
        debug_assert!(weight as usize <= UNANSWERED_MAX, "the request would wait for ever");

        let reply = match self.handle.budget.get().filter(|_| has_long_reply) {
            Some(budget) => budget.reserve_reply().await,
            None => None,
        };
        // Acquiring cannot fail, because the semaphore is never closed.
        let permit = self.handle.unanswered.clone().acquire_many_owned(weight).await.ok();
        let stanza = self.routed.upgrade();
        Turn {
            permit,
            reply,
            numbered: stanza.as_ref().and_then(|stanza| stanza.numbered()),
            stanza,
            beat: None,
            stream: self.stream,
        }
    }

    /// Sends a stanza to a room or its occupants. The home's answer, if any, arrives in the session's queue. A join is refused if
    /// the session is already in `rooms_max` rooms.
    pub async fn ask_room(&mut self, room: BareJid, mut stanza: Stanza, rooms_max: usize) {
        if let Some(iq) = vcard::request(&stanza).filter(|iq| iq.head.to.as_ref().is_some_and(|to| to.resource().is_some())) {
            return self.ask_account_through(room, iq.clone()).await;
        }
        if let Stanza::Presence(presence) = &mut stanza {
            match self.handle.profile().avatar.as_deref() {
                Some("") => conclave_muc::mark_without_avatar(presence),
                Some(hash) => avatar::add_hash(presence, hash),
                None => {}
            }
        }
        if self.handle.profile().blocklist.blocks_private_message(&self.handle.session.jid, &stanza) {
            return self.reply(blocking::refuse(&stanza).err().and_then(|error| stanza.error_reply(&error)));
        }
        let enters = rooms::may_enter(&stanza);
        if enters && let Err(error) = self.admit(&room, rooms_max).await {
            self.hub.metrics.refused.count(Refused::Full);
            return self.reply(stanza.error_reply(&error));
        }
        let shard = self.hub.shard_of(&room);
        if !self.register_shard(shard).await {
            return self
                .reply(stanza.error_reply(&StanzaError::wait("the other nodes cannot be reached at the moment; try again")));
        }
        let turn = self.turn_for(rooms::may_get_long_reply(&stanza), rooms::weight(&stanza)).await;
        let answer = self.ask_or_hold(shard, RequestKind::Room(room, stanza.into()), turn);
        self.entering.extend(enters.then_some(answer));
    }

    /// Adds `shard` to the list of shards in the session snapshot. If the session moves, the next holder contacts only the listed
    /// shards. So call this before the first request to a room in `shard`.
    ///
    /// Returns false unless the standby and the account's shard confirm in time.
    async fn register_shard(&mut self, shard: u16) -> bool {
        if !self.shards.contains(&shard) && self.handle.is_mirrored() {
            self.handle.change_header(|header| header.shards.extend([(shard, None)]));
            // Boxed, so that the future of each connection stays small.
            if Box::pin(timeout(Duration::from_millis(PATIENCE_MS), self.publish_revision())).await != Ok(true) {
                return false;
            }
        }
        self.shards.insert(shard);
        true
    }

    /// Makes the account's shard refuse earlier snapshots. The standby comes first, so that its snapshot stays valid.
    pub(super) async fn publish_revision(&self) -> bool {
        self.hub.journal.flush().await;
        self.note_at_account().await
    }

    /// Tells the account's shard how often the session has moved, and the revision of its snapshots. Returns true if the shard
    /// confirms. The shard refuses if another node holds the session.
    pub(super) async fn note_at_account(&self) -> bool {
        let Some(header) = self.handle.header() else { return false };
        let session = self.handle.session.clone();
        let shard = self.hub.shard_of(&session.jid.to_bare());

        let asked = SessionRequest::Resumable { session, moves: header.moves, revision: header.revision() };
        let answer = self.hub.ask(&self.handle, shard, RequestKind::Session(asked), Turn::default());
        answer.await == Ok(Some(HomeReply::Done))
    }

    /// Checks whether the session may join one more room without exceeding `max` rooms. Near that limit, first waits for the
    /// answers to the session's pending requests.
    async fn admit(&mut self, room: &BareJid, max: usize) -> Result<(), StanzaError> {
        // Drop the answered joins from `entering`. A successful join is still counted: the edge adds its room to `rooms()` before
        // it passes on the answer.
        self.entering.retain_mut(|answer| matches!(answer.try_recv(), Err(TryRecvError::Empty)));
        if self.handle.rooms().admit(room, self.entering.len(), max).is_ok() {
            return Ok(());
        }
        // The session seems to be at its limit of rooms. But a pending join may fail, or a pending leave may succeed, so wait for
        // the answers and check again.
        self.all_answered().await;
        self.handle.rooms().admit(room, 0, max)
    }

    /// Waits until each of the session's pending requests has been answered or has timed out.
    pub async fn all_answered(&self) {
        drop(self.handle.unanswered.acquire_many(UNANSWERED_MAX as u32).await);
    }

    /// Sends a stanza to a user of this service. The home's answer, if any, arrives in the session's queue.
    pub async fn ask_user(&mut self, to: Jid, stanza: Stanza) {
        let shard = self.hub.shard_of(&to.to_bare());
        let turn = self.turn().await;
        drop(self.ask_or_hold(shard, RequestKind::DirectStanza(to, stanza), turn));
    }

    /// Sends a stanza to the home of `account`. The home's answer, if any, arrives in the session's queue.
    pub async fn ask_accounts(&mut self, account: &BareJid, stanza: Stanza) {
        // The home's reply to an IQ for a bare JID can be long. But queries that wait for a shard without a home must not hold up
        // the client's messages for long, and after a join a client asks for all vCards.
        let shard = self.hub.shard_of(account);
        let is_query = matches!(&stanza, Stanza::Iq(iq) if iq.is_request())
            && stanza.head().to.as_ref().is_none_or(|to| to.resource().is_none())
            && vcard::request(&stanza).is_none();
        let is_get = matches!(&stanza, Stanza::Iq(iq) if iq.kind == IqKind::Get);
        if is_query && is_get && self.hub.has_long_been_without_home(shard) {
            self.hub.metrics.refused.count(Refused::NoHome);
            return self.reply(stanza.error_reply(&StanzaError::wait("the account's nodes cannot be reached; try again later")));
        }
        let turn = self.turn_for(is_query, 1).await;
        drop(self.ask_or_hold(shard, RequestKind::AccountStanza(stanza), turn));
    }

    /// Sets the session's priority, and sends the presence to the sessions of its account (RFC 6121 §4.2.2, §4.4.2, §4.5.2).
    /// `priority` is `None` for unavailable presence. Waits for the home, so that the change applies to the client's next stanza.
    pub async fn broadcast(&self, presence: Presence, priority: Option<i8>) {
        let (turn, session) = (self.turn().await, self.handle.session.clone());
        let account = session.jid.to_bare();
        let shard = self.hub.shard_of(&account);
        self.handle.standing().priority = priority;
        self.handle.change_header(|header| header.priority = priority);
        if self.handle.has_account_features() {
            // The edge sends the client an error if the request fails.
            return drop(self.hub.ask(&self.handle, shard, RequestKind::AccountStanza(Stanza::Presence(presence)), turn).await);
        }
        // This presence needs two requests: the first sets the priority, and the second broadcasts the presence. Homes detect
        // duplicates by number, and a stanza has only one number. The first request is idempotent, so it goes without. The home
        // answers in order, so only the second request is awaited.
        let set_priority = RequestKind::Session(SessionRequest::Presence { session, priority });
        drop(self.hub.ask(&self.handle, shard, set_priority, Turn::default()));
        // The result is ignored, because the edge sends the client an error if the request fails.
        let _ =
            self.hub.ask(&self.handle, shard, RequestKind::DirectStanza(account.into(), Stanza::Presence(presence)), turn).await;
    }

    /// Makes the session non-resumable, and leaves all its rooms. Private messages from occupants bounce if the client has not
    /// read them.
    ///
    /// `has_closed` means that the client closed its stream cleanly. Nothing bounces then, because such a client may read
    /// stanzas without acknowledging them.
    pub async fn end_in_rooms(&mut self, has_closed: bool) {
        let had_signals = self.held_signals().is_some();
        self.release_signals();

        self.stop_resumption();
        if has_closed {
            self.handle.outbound().end_counting();
        } else if !self.shards.is_empty() {
            self.bounce_whispers(self.handle.outbound().with(|backlog| backlog.whole()).stanzas.into());
        }
        self.leave_rooms(&[]).await;
        if had_signals {
            // The last `<a/>` should count them, or the client sends them again in its next session.
            let _ = Box::pin(timeout(SETTLING_MAX, self.all_answered())).await;
        }
        if has_closed && self.handle.outbound().has_push() {
            let session = &self.handle.session;
            Box::pin(self.hub.tell_push(&session.jid.to_bare(), PushRequest::Closed(session.clone()))).await;
        }
    }

    /// Makes the session non-resumable. Its further requests sort after all stanzas of its client.
    pub(super) fn stop_resumption(&mut self) {
        self.routed = Weak::new();
        if self.handle.moves().is_some() {
            self.handle.stop_mirroring();
            self.handle.set_mode(Mode::Alone);
            self.handle.next_number.fetch_max(numbers::ENDING, Ordering::Relaxed);
        }
    }

    /// Returns the private messages among `unread` to the occupants who sent them, as errors.
    pub(super) fn bounce_whispers(&self, unread: Vec<Outgoing>) {
        for (room, error) in bounce::whispers(&self.handle.session, &self.hub.service().domains, unread) {
            drop(self.hub.ask(&self.handle, self.hub.shard_of(&room), RequestKind::Room(room, error.into()), Turn::default()));
        }
    }

    /// Leaves all rooms. Returns when that is committed, or after `LEAVE_MAX`.
    pub async fn leave_rooms(&mut self, presence: &[Element]) {
        // An unavailable presence can cause two requests to one shard: a broadcast to the account's sessions, and this leave. The
        // broadcast uses the stanza's request number, so the leave uses the next number.
        let numbered = self.routed.upgrade().and_then(|stanza| stanza.numbered());
        let numbered = numbered.map(|numbered| Numbered { number: numbered.number + 1, ..numbered });
        // A leave must not be blocked, so it takes no request permit and does not wait for unanswered requests.
        let leave = |shard| {
            self.hub.ask(&self.handle, shard, RequestKind::LeaveRooms(presence.to_vec()), Turn { numbered, ..Turn::default() })
        };
        let answers = join_all(std::mem::take(&mut self.shards).into_iter().map(leave));
        // Ignore the errors: awaiting a home's answer fails only if the process is exiting.
        let _ = timeout(LEAVE_MAX, answers).await;
    }

    pub fn reply(&self, stanza: Option<Encoded>) {
        if let Some(stanza) = stanza {
            self.handle.push(None, Outgoing::Stanza(stanza));
        }
    }
}
