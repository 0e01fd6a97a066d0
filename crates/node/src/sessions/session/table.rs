//! The sessions of this node, indexed by account. Edges look up the recipients of stanzas here.

use std::cell::Cell;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, Weak};
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use conclave_accounts::Profile;
use conclave_cluster::gateway;
use conclave_cluster::journal::marks::Progress;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{BareJid, Encoded, Jid, JidError, Nick, Session, Stanza, Timestamp};

use crate::edge::hub::avatars::NewAvatars;
use crate::locks::Locked;
use crate::sessions::session::budget::BudgetTable;
use crate::sessions::session::handle::{EndCause, SessionHandle, Taken};
use crate::telemetry::metrics::{Metrics, Refused};

/// Session ids are unique across nodes as long as all node ids are below this value.
const NODES_MAX: u64 = 4096;

/// The gateway's own session carries the stanzas of all accounts to all remote addresses, so its queue has this many times the
/// limits.
const GATEWAY_QUEUE_FACTOR: usize = 16;

#[derive(Debug)]
pub struct SessionTable {
    accounts: RwLock<HashMap<BareJid, Vec<Arc<SessionHandle>>>>,
    node: u32,
    next_id: AtomicU64,
    limits: Amount,
    pub(crate) budgets: BudgetTable,
    /// The sessions that have been parked, or have turned push on or off, since their watcher last looked. By id.
    pub(crate) to_watch: Mutex<HashMap<u64, Weak<SessionHandle>>>,
    pub(crate) new_avatars: Arc<NewAvatars>,
    metrics: Arc<Metrics>,
}

impl SessionTable {
    /// Creates an empty table. The session ids that it assigns exceed those from earlier runs of this node, and differ from those
    /// of all other nodes.
    pub fn new(limits: Amount, node: u32, metrics: Arc<Metrics>) -> SessionTable {
        let next_id = AtomicU64::new(id_at_this_moment(node));
        SessionTable {
            accounts: RwLock::default(),
            to_watch: Mutex::default(),
            new_avatars: Arc::default(),
            node,
            next_id,
            limits,
            budgets: BudgetTable::new(metrics.clone()),
            metrics,
        }
    }

    /// Returns a session id that is higher than all of this node's earlier ids. Ids derive from the wall clock. So with
    /// synchronised clocks, the id is also higher than other nodes' earlier ids.
    pub fn next_id(&self) -> u64 {
        let now = id_at_this_moment(self.node);
        // `next_id` stores the lowest id that a later call may return.
        let take = |next: u64| Some(next.max(now) + NODES_MAX);
        let next = self.next_id.try_update(Ordering::Relaxed, Ordering::Relaxed, take);
        next.unwrap_or_else(|next| next).max(now)
    }

    /// Ensures that this node's future session ids are higher than `id`, a session id that another node assigned.
    pub fn begin_after(&self, id: u64) {
        let above = (id / NODES_MAX + 1) * NODES_MAX + u64::from(self.node) % NODES_MAX;
        self.next_id.fetch_max(above, Ordering::Relaxed);
    }

    /// Creates a session and adds it to the table. It is not bound yet: the home of its account decides that.
    pub fn begin(&self, account: &BareJid, generation: u64, resource: &str) -> Result<Arc<SessionHandle>, JidError> {
        let handle = self.make(Session { jid: account.with_resource(resource)?, id: self.next_id() }, generation);
        self.put(&handle);
        Ok(handle)
    }

    /// Creates a session outside the table. Edges find the session only after `put` has added it.
    pub(super) fn make(&self, session: Session, generation: u64) -> Arc<SessionHandle> {
        let factor = if gateway::is_own(&session.jid) { GATEWAY_QUEUE_FACTOR } else { 1 };
        let limits = Amount { stanzas: self.limits.stanzas * factor, bytes: self.limits.bytes.saturating_mul(factor) };
        let handle = Arc::new(SessionHandle::new(session, generation, limits));
        self.budgets.add(&handle);
        handle
    }

    pub(super) fn put(&self, handle: &Arc<SessionHandle>) {
        let mut accounts = self.accounts.write().unwrap_or_else(PoisonError::into_inner);
        accounts.entry(handle.session.jid.to_bare()).or_default().push(handle.clone());
        self.metrics.sessions.inc();
    }

    pub fn find(&self, session: &Session) -> Option<Arc<SessionHandle>> {
        let accounts = self.accounts.read().unwrap_or_else(PoisonError::into_inner);
        accounts.get(&session.jid.to_bare())?.iter().find(|handle| handle.session.id == session.id).cloned()
    }

    pub fn forget(&self, handle: &SessionHandle) {
        let account = handle.session.jid.to_bare();
        let mut accounts = self.accounts.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(sessions) = accounts.get_mut(&account) {
            let before = sessions.len();
            sessions.retain(|other| !std::ptr::eq(&**other, handle));
            self.metrics.sessions.dec_by((before - sessions.len()) as i64);
            if sessions.is_empty() {
                accounts.remove(&account);
            }
        }
    }

    pub fn of(&self, account: &BareJid) -> Vec<Arc<SessionHandle>> {
        let accounts = self.accounts.read().unwrap_or_else(PoisonError::into_inner);
        accounts.get(account).cloned().unwrap_or_default()
    }

    pub fn all(&self) -> Vec<Arc<SessionHandle>> {
        let accounts = self.accounts.read().unwrap_or_else(PoisonError::into_inner);
        accounts.values().flatten().cloned().collect()
    }

    pub fn accounts(&self) -> Vec<BareJid> {
        self.accounts.read().unwrap_or_else(PoisonError::into_inner).keys().cloned().collect()
    }

    pub fn len(&self) -> usize {
        self.accounts.read().unwrap_or_else(PoisonError::into_inner).values().map(Vec::len).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Ends all sessions by signalling each one. A single shared signal would be slow: every connection would take its lock for
    /// every message.
    pub fn end_all(&self, end: EndCause) {
        let accounts = self.accounts.read().unwrap_or_else(PoisonError::into_inner);
        accounts.values().flatten().for_each(|handle| handle.end(end));
    }
}

/// The handle through which one shard's edge delivers stanzas to the sessions of this node.
#[derive(Debug)]
pub struct ShardSessions {
    pub table: Arc<SessionTable>,
    pub shard: u16,
    /// The send time of the stanzas that the edge is now delivering. Storing it here saves a clock read for each delivery.
    pub time: Timestamp,
    /// The deliveries that the metric does not count yet. All edges share the metric, so each addition to it is slow.
    unreported: Cell<u64>,
}

impl ShardSessions {
    pub fn new(table: Arc<SessionTable>, shard: u16, time: Timestamp) -> ShardSessions {
        ShardSessions { table, shard, time, unreported: Cell::new(0) }
    }

    /// Adds the deliveries since the last call to the metric.
    pub fn report_deliveries(&self) {
        self.table.metrics.deliveries.inc_by(self.unreported.take());
    }

    fn push(&self, to: &Arc<SessionHandle>, outgoing: Outgoing) {
        self.unreported.set(self.unreported.get() + 1);
        to.push_at(Some(self.shard), outgoing, self.time);
    }

    fn offer(&self, to: &Arc<SessionHandle>, bytes: &[u8], kind: fn(Bytes) -> Outgoing) -> bool {
        match to.takes(bytes) {
            Taken::AsItIs => self.push(to, kind(Bytes::copy_from_slice(bytes))),
            Taken::Instead(error) => {
                self.table.metrics.refused.count(Refused::Crowded);
                self.push(to, error);
            }
            Taken::Already => {}
            Taken::Nothing => return false,
        }
        true
    }
}

impl conclave_cluster::Sessions for ShardSessions {
    type Handle = Arc<SessionHandle>;

    fn find(&self, session: &Session) -> Option<Arc<SessionHandle>> {
        self.table.find(session)
    }

    fn send(&self, to: &Arc<SessionHandle>, stanza: &Encoded) {
        self.push(to, Outgoing::Stanza(stanza.clone()));
    }

    fn send_whole(&self, to: &Arc<SessionHandle>, bytes: &[u8]) -> bool {
        self.offer(to, bytes, Outgoing::Whole)
    }

    fn send_copy(&self, to: &Arc<SessionHandle>, bytes: &[u8]) -> bool {
        self.offer(to, bytes, Outgoing::Copy)
    }

    fn queue(&self, to: &Arc<SessionHandle>, stanza: Outgoing) {
        self.push(to, stanza);
    }

    fn note_profile(&self, session: &Arc<SessionHandle>, profile: &Profile) {
        let former = std::mem::replace(&mut *session.profile(), profile.clone());
        // The profile that comes with the binding is no change.
        if former.avatar != profile.avatar && session.standing().bound {
            self.table.new_avatars.note(session);
        }

        if session.outbound().set_push(profile.push_sessions.contains(&session.session.id)) {
            session.mirror_push();
            self.table.to_watch.locked().insert(session.session.id, Arc::downgrade(session));
        }
    }

    fn blocks(&self, session: &Arc<SessionHandle>, sender: &[Jid]) -> bool {
        session.profile().blocklist.blocks(&session.session.jid.to_bare(), sender)
    }

    fn has_carbons(&self, session: &Arc<SessionHandle>) -> bool {
        session.profile().has_carbons
    }

    fn mark(&self, session: &Arc<SessionHandle>, index: u64) {
        // An ended session may have missed frames.
        if !session.is_ended() {
            session.outbound().mark(self.shard, index);
        }
    }

    fn progress(&self, session: &Arc<SessionHandle>) -> Progress {
        session.outbound().progress()
    }

    fn takes_reply(&self, to: &Arc<SessionHandle>, reply: Amount) -> bool {
        let is_shared = to.is_of_gateway() && to.session.jid.local().is_none();
        let takes = if is_shared { to.outbound().takes_shared_reply(reply) } else { to.outbound().takes_reply(reply) };
        if !takes {
            self.table.metrics.refused.count(Refused::Crowded);
        }
        takes
    }

    fn moved(&self, session: &Arc<SessionHandle>, moves: u32) {
        if session.moves().is_some_and(|own| own < moves) {
            session.end(EndCause::Moved);
        }
    }

    fn seat_moved(&self, session: &Arc<SessionHandle>) {
        session.note_moved_seat();
    }

    fn caught_up(&self, session: &Arc<SessionHandle>, stanzas: Vec<Outgoing>) {
        session.outbound().caught_up(self.shard, stanzas, self.time);
    }

    fn seated(&self, session: &Arc<SessionHandle>, room: &BareJid, nick: Option<&Nick>) {
        session.rooms().note(room, nick);
    }

    fn lost_seat(&self, session: &Arc<SessionHandle>) {
        if !session.is_of_gateway() {
            session.reset();
        }
    }

    fn asked(&self, session: &Arc<SessionHandle>, number: u64, iq: &Stanza) {
        session.change_questions(|questions| questions.ask(number, iq));
    }

    fn settled(&self, session: &Arc<SessionHandle>, number: u64) {
        session.change_questions(|questions| questions.settle(number));
    }

    fn gave_up(&self, session: &Arc<SessionHandle>, stanza: &Stanza) {
        session.give_up_answer(stanza);
    }

    fn replaced(&self, session: &Arc<SessionHandle>) {
        session.end(EndCause::Replaced);
    }

    fn ended(&self, session: &Arc<SessionHandle>) {
        session.end(EndCause::ByAdministrator);
    }
}

/// A session id made of the microseconds since 1970 and the node's id. It fits into 64 bits until the year 2112.
fn id_at_this_moment(node: u32) -> u64 {
    let micros = SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |since| since.as_micros());
    u64::try_from(micros).unwrap_or(1).wrapping_mul(NODES_MAX) + u64::from(node) % NODES_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_and_what_they_are_sent_are_counted() {
        let metrics = Arc::new(Metrics::new());
        let limits = Amount { bytes: 1000, stanzas: 10 };
        let table = Arc::new(SessionTable::new(limits, 3, metrics.clone()));
        let account = BareJid::parse("ann@h").unwrap();
        let one = table.begin(&account, 0, "phone").unwrap();
        let other = table.begin(&account, 0, "phone").unwrap();
        assert!(one.session.id < other.session.id);
        assert_eq!((metrics.sessions.get(), table.len()), (2, 2));
        let sessions = ShardSessions::new(table.clone(), 0, Timestamp::default());
        assert!(conclave_cluster::Sessions::send_whole(&sessions, &one, b"<message/>"));
        sessions.report_deliveries();
        sessions.report_deliveries();
        assert_eq!(metrics.deliveries.get(), 1);
        table.forget(&one);
        table.forget(&one);
        assert_eq!((metrics.sessions.get(), table.len()), (1, 1));
        let ahead = other.session.id + 1_000_000_007 * NODES_MAX + 5;
        table.begin_after(ahead);
        let later = table.next_id();
        assert!(later > ahead && table.next_id() > later, "{later}");
        assert_eq!(later % NODES_MAX, 3);
    }
}
