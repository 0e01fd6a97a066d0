//! Duplicate detection: the requests that are already in the log. The home executes each request once, however often an edge
//! retries it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use conclave_muc::Origin;
use conclave_xmpp::{FullJid, Session, Timestamp};

use crate::planted::{self, Bug};
use crate::shard::entry::ShardEntry;

/// The maximum number of unanswered requests of one session. Only unanswered requests are retried. So the shard keeps the same
/// count of request numbers per session to detect retries.
pub const UNANSWERED_MAX: usize = 64;

/// How long the shard keeps a session's request numbers at most. It is counted in log entries after the session's last entry.
/// An edge retries within seconds, and a shard logs fewer entries than this in that time.
const REMEMBERED_ENTRIES: u64 = 100_000;

/// The minimum time for which the shard keeps a session's request numbers, if sessions are resumable. A resuming client resends
/// stanzas, and the shard needs the numbers to detect the duplicates. The client may resume long after the grace period.
const REMEMBERED_MS: u64 = 600_000;

/// The logged requests that an edge may still retry. The home uses them to detect duplicates.
#[derive(Clone, Debug, Default)]
pub struct Repeats {
    sessions: BTreeMap<u64, Logged>,
    /// The index of each session's newest log entry, with the session's id.
    by_age: BTreeSet<(u64, u64)>,
    /// The lasting sessions whose records would have expired with the current entry.
    renewed: Vec<Session>,
    /// The ids of sessions that have expired from memory. Their records must still be deleted from the state store.
    forgotten: Vec<u64>,
    /// The index since which all entries have had `forgets_answered`; `None` if the newest lacks it.
    pub(crate) undisturbed_since: Option<u64>,
}

/// The logged requests of one session.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Logged {
    /// The index of the session's newest log entry.
    pub newest: u64,
    /// The session's requests as `(request number, log index)`, in ascending order.
    pub numbers: Vec<(u64, u64)>,
    /// The time of the session's newest log entry; zero if sessions were not resumable then.
    pub time: Timestamp,
    /// The node that last resumed the session.
    pub holder: Option<Holder>,
    /// The session's JID, if the record lasts as long as the session.
    pub lasting: Option<FullJid>,
}

/// A node that has resumed a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Holder {
    /// The id of the node that has resumed the session.
    pub node: u32,
    /// How many times the session has moved to another node.
    pub moves: u32,
}

impl Repeats {
    /// Records that the request `origin` was logged at `index`, so that a retry of it is detected. `time` is the entry's time, or
    /// zero if sessions are not resumable.
    pub fn note(&mut self, origin: &Origin, index: u64, time: Timestamp) {
        let numbers = &mut self.renew(origin.session.id, index, time).numbers;
        numbers.retain(|(number, _)| *number >= origin.floor && *number != origin.number);
        numbers.push((origin.number, index));
        numbers.sort_unstable();
        if numbers.len() > UNANSWERED_MAX {
            numbers.remove(0);
        }
        self.forget(index, time);
    }

    /// Remembers the node that has resumed a session.
    pub fn note_holder(&mut self, session: u64, holder: Holder, index: u64, time: Timestamp) {
        self.renew(session, index, time).holder = Some(holder);
        self.forget(index, time);
    }

    /// Keeps the record of a session that has just moved. Its former node may have died before it answered a request, and a sleeping
    /// phone resends that request only hours later.
    pub(super) fn make_lasting(&mut self, session: &Session) {
        self.sessions.entry(session.id).and_modify(|logged| logged.lasting = Some(session.jid.clone()));
    }

    /// The lasting sessions whose records were renewed in place of expiring. The caller removes those that have ended.
    pub(super) fn take_renewed(&mut self) -> Vec<Session> {
        std::mem::take(&mut self.renewed)
    }

    pub(super) fn remove(&mut self, session: u64) {
        self.sessions.remove(&session).inspect(|logged| _ = self.by_age.remove(&(logged.newest, session)));
        self.forgotten.push(session);
    }

    /// The node at which the session was most recently resumed, if any.
    pub fn holder(&self, session: u64) -> Option<Holder> {
        self.sessions.get(&session)?.holder
    }

    fn renew(&mut self, session: u64, index: u64, time: Timestamp) -> &mut Logged {
        let logged = self.sessions.entry(session).or_default();
        self.by_age.remove(&(logged.newest, session));
        self.by_age.insert((index, session));
        (logged.newest, logged.time) = (index, time);
        logged
    }

    /// The index of the entry that a request caused; `None` if no such entry is remembered.
    pub fn find(&self, session: u64, number: u64) -> Option<u64> {
        let logged = self.sessions.get(&session)?;
        logged.numbers.iter().find(|(logged, _)| *logged == number).map(|(_, index)| *index)
    }

    /// Whether the session has a logged request with a number above `number`. Homes decide a session's requests in order, so
    /// request `number` has then been decided too.
    pub fn has_later(&self, session: u64, number: u64) -> bool {
        self.sessions.get(&session).is_some_and(|logged| logged.numbers.last().is_some_and(|(last, _)| *last > number))
    }

    /// A copy of the logged requests of all sessions, by session id, for a snapshot of the shard.
    pub fn frozen(&self) -> Vec<(u64, Logged)> {
        self.sessions.iter().map(|(session, logged)| (*session, logged.clone())).collect()
    }

    /// Returns the sessions whose request numbers have expired since the last call. The caller deletes those numbers from the
    /// state store.
    pub fn take_forgotten(&mut self) -> Vec<u64> {
        std::mem::take(&mut self.forgotten)
    }

    /// A session's logged requests, which are kept to detect retries.
    pub fn get(&self, session: u64) -> Option<&Logged> {
        self.sessions.get(&session)
    }

    /// Caps the `time` of each session's record at `now`, and returns the ids of the changed sessions. Records expire strictly in
    /// log order. A record with a future `time` would therefore block the expiry of all later records.
    pub fn rewind(&mut self, now: Timestamp) -> Vec<u64> {
        let mut changed = Vec::new();
        for (session, logged) in self.sessions.iter_mut().filter(|(_, logged)| logged.time > now) {
            logged.time = now;
            changed.push(*session);
        }
        changed
    }

    /// Restores a session's logged requests, as read from the state store.
    pub fn put(&mut self, session: u64, logged: Logged) {
        self.by_age.insert((logged.newest, session));
        self.sessions.insert(session, logged);
    }

    fn forget(&mut self, index: u64, now: Timestamp) {
        if let Some(last) = index.checked_sub(REMEMBERED_ENTRIES) {
            self.forget_among(0..=last, index, now);
        }
    }

    /// Forgets old requests whose answers all edges have. Time alone would not do: an edge retries after any outage.
    ///
    /// Requests from before the end of a node wait for [`REMEMBERED_ENTRIES`]. That node may have died without acknowledging them,
    /// and a sleeping phone resends them hours later.
    pub(super) fn forget_answered(&mut self, entry: &ShardEntry, index: u64, now: Timestamp) {
        if entry.forgets_answered {
            let first = *self.undisturbed_since.get_or_insert(index);
            self.forget_among(first..=entry.acknowledged.min(index - 1), index, now);
        } else {
            self.undisturbed_since = None;
        }
    }

    /// Forgets the sessions whose newest entry is one of `entries`, unless their clients may still resend a request. `index` and
    /// `now` are those of the current entry.
    fn forget_among(&mut self, entries: RangeInclusive<u64>, index: u64, now: Timestamp) {
        debug_assert!(!entries.contains(&index), "a renewed record would expire again at once");
        debug_assert_eq!(self.by_age.len(), self.sessions.len(), "each session has one age");

        let is_recent = |logged: &Logged| logged.time.0 > 0 && logged.time.plus(REMEMBERED_MS) > now;
        while let Some((newest, session)) = self.by_age.range((*entries.start(), 0)..).next() {
            let is_needed = || self.sessions.get(session).is_some_and(is_recent) && !planted::is(Bug::RepeatsForgotten);
            if !entries.contains(newest) || is_needed() {
                return;
            }
            let session = *session;
            match self.sessions.get(&session).and_then(|logged| logged.lasting.clone()) {
                Some(jid) => {
                    self.renew(session, index, now);
                    self.renewed.push(Session { jid, id: session });
                }
                None => self.remove(session),
            }
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn origin(id: u64, number: u64, floor: u64) -> Origin {
        let session = Session { jid: FullJid::parse("a@b/c").unwrap(), id };
        Origin { session, attachment: Default::default(), number, floor, iq: None, presence: None }
    }

    #[test]
    fn only_unanswered_requests_are_remembered() {
        let mut repeats = Repeats::default();
        repeats.note(&origin(1, 5, 4), 100, Timestamp(0));
        repeats.note(&origin(1, 6, 5), 101, Timestamp(0));
        repeats.note(&origin(2, 6, 6), 102, Timestamp(0));
        assert_eq!(repeats.find(1, 5), Some(100));
        assert_eq!(repeats.find(1, 6), Some(101));
        assert_eq!(repeats.find(2, 5), None);
        assert!(repeats.has_later(1, 5) && !repeats.has_later(1, 6) && !repeats.has_later(3, 0));
        repeats.note(&origin(1, 7, 6), 103, Timestamp(0));
        assert_eq!(repeats.find(1, 5), None);
        for number in 8..200 {
            repeats.note(&origin(1, number, 6), 100 + number, Timestamp(0));
        }
        assert_eq!(repeats.get(1).unwrap().numbers.len(), UNANSWERED_MAX);
        repeats.note(&origin(3, 1, 1), 102 + REMEMBERED_ENTRIES, Timestamp(0));
        assert_eq!(repeats.get(2), None, "long silent");
        assert_eq!(repeats.find(1, 199), Some(299));
    }

    #[test]
    fn a_busy_shard_remembers_a_request_for_as_long_as_its_client_may_repeat_it() {
        let mut repeats = Repeats::default();
        repeats.note(&origin(1, 5, 5), 1, Timestamp(1000));
        repeats.note(&origin(2, 1, 1), 2 * REMEMBERED_ENTRIES, Timestamp(REMEMBERED_MS));
        assert_eq!(repeats.find(1, 5), Some(1));
        repeats.note(&origin(2, 2, 2), 2 * REMEMBERED_ENTRIES + 1, Timestamp(1000 + REMEMBERED_MS));
        assert_eq!(repeats.find(1, 5), None);
    }
}
