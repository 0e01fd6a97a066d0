//! What a home has yet to compare with the groups. No queue has a target twice, so the size of the shard and of meta bound them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use conclave_meta::TeamId;
use conclave_muc::ClockTime;
use conclave_xmpp::BareJid;

/// The least time between two attempts at additions that had to wait, in milliseconds. Each attempt compares them again.
const RETRY_MS: u64 = 500;

/// Something to compare. The targets of one revision have their turns in this order, so that access to rooms ends first.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Target {
    /// Finds the rooms that have marks.
    AllRooms,
    /// Takes back the memberships of a room that no group gives.
    Marks(BareJid),
    /// Finds the accounts that have marks.
    AllAccounts,
    /// Finds the group's rooms and accounts in this shard.
    Team(TeamId),
    /// Gives a group's members their memberships of a room.
    Grants(BareJid, TeamId),
    /// The contacts and bookmarks of an account.
    Account(BareJid),
}

/// The comparison of one target, which may take several ticks.
#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Job {
    /// The newest revision that does not wait for this job.
    pub since: u64,
    pub target: Target,
    /// The last JID that the job has compared.
    pub after: Option<BareJid>,
    /// How many memberships have found no space so far.
    pub unfit: u64,
}

impl Job {
    /// Where the job's next page begins.
    pub fn start(&self) -> Bound<BareJid> {
        self.after.clone().map_or(Bound::Unbounded, Bound::Excluded)
    }
}

#[derive(Debug, Default)]
pub struct Agenda {
    /// A job that is half done. Its target may be in a queue again, for a later change.
    begun: Option<Job>,
    /// A removal from a room does not wait for the additions of earlier revisions.
    urgent: Queue,
    ordinary: Queue,
    /// The targets that lack only additions, which had to wait.
    deferred: Queue,
    /// The deferred targets whose next attempt is due.
    retries: Queue,
    next_retry: ClockTime,
}

impl Agenda {
    pub fn push(&mut self, target: Target, since: u64) {
        self.ordinary.push(target, since);
    }

    pub fn push_urgent(&mut self, target: Target, since: u64) {
        self.urgent.push(target, since);
    }

    pub fn defer(&mut self, target: Target, since: u64) {
        self.deferred.push(target, since);
    }

    /// Makes `job` the next one.
    pub fn put_back(&mut self, job: Job) {
        debug_assert!(self.begun.is_none(), "one job runs at a time");
        self.begun = Some(job);
    }

    pub fn pop(&mut self) -> Option<Job> {
        self.begun.take().or_else(|| [&mut self.urgent, &mut self.ordinary, &mut self.retries].into_iter().find_map(Queue::pop))
    }

    /// Gives the deferred targets another turn, if that is due.
    pub fn retry(&mut self, now: ClockTime) {
        if now >= self.next_retry && self.retries.jobs.is_empty() {
            self.retries = std::mem::take(&mut self.deferred);
            self.next_retry = now.plus(RETRY_MS);
        }
    }

    /// The newest revision that waits for nothing but deferred additions; `None` if none waits for more.
    pub fn compared(&self) -> Option<u64> {
        [self.begun.as_ref().map(|job| job.since), self.urgent.oldest(), self.ordinary.oldest()].into_iter().flatten().min()
    }

    /// The newest revision that waits for nothing; `None` if there is no job.
    pub fn finished(&self) -> Option<u64> {
        [self.compared(), self.deferred.oldest(), self.retries.oldest()].into_iter().flatten().min()
    }

    pub fn is_empty(&self) -> bool {
        self.finished().is_none()
    }
}

/// The oldest revision goes first, so that it finishes however many follow.
#[derive(Debug, Default)]
struct Queue {
    jobs: BTreeSet<Job>,
    /// The `since` of each target in `jobs`.
    revisions: BTreeMap<Target, u64>,
}

impl Queue {
    fn push(&mut self, target: Target, since: u64) {
        let job = |since| Job { since, target: target.clone(), after: None, unfit: 0 };
        match self.revisions.get(&target) {
            Some(queued) if *queued <= since => return,
            Some(queued) => _ = self.jobs.remove(&job(*queued)),
            None => {}
        }

        self.jobs.insert(job(since));
        self.revisions.insert(target, since);
        debug_assert_eq!(self.jobs.len(), self.revisions.len(), "a target is queued twice");
    }

    fn pop(&mut self) -> Option<Job> {
        let job = self.jobs.pop_first()?;
        self.revisions.remove(&job.target);
        Some(job)
    }

    fn oldest(&self) -> Option<u64> {
        self.jobs.first().map(|job| job.since)
    }
}
