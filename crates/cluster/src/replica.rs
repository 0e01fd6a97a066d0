//! One replica of a shard. It folds the log into the shard, and it is the home while its node leads the log.

mod clock;
pub mod driver;
pub mod gathering;

use std::sync::Arc;

use conclave_muc::archive::{Archived, Revision};
use conclave_muc::{Context, Listing, Service};
use conclave_xmpp::{BareJid, Encoded, StanzaError, Timestamp};

use crate::clocks;
use crate::delivery::answer::RoomLine;
use crate::delivery::frame::Frame;
use crate::delivery::request::Request;
use crate::home::{Home, HomeSettings, LookingUp, Output, Reading, Refused};
use crate::incarnation::Incarnation;
use crate::ledger::Ledger;
use crate::meta::DeletedAccount;
use crate::meta::lives::Lives;
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::shard::stored::{Record, RecordChange};
use crate::wire::delivery::Attend;
use crate::wire::{Undecodable, log};
use clock::Clock;

/// A replica, driven by the entries of its group.
#[derive(Debug)]
pub struct Replica {
    settings: HomeSettings,
    shard: Shard,
    clock: Clock,
    home: Option<Home>,
    /// How many offices it has begun.
    offices: u64,
    living: Lives,
    /// Deleted accounts that rooms may still know.
    deleted_accounts: Vec<DeletedAccount>,
    /// The changes of archives since the last call of [`Replica::take_archived`].
    archived: Vec<Archived>,
}

/// The answer to an edge that wants to attend.
#[derive(Clone, PartialEq, Debug)]
pub enum Attendance {
    /// This is not the home, or not yet.
    NotHome,
    /// Meta has not said here that the edge's incarnation lives. The word may come in a moment.
    Unknown,
    /// The edge lacks frames that matter to it, and this home lacks them, too. Other replicas may have them.
    Missing,
    /// The edge attends.
    Joined {
        /// The epoch in force; `None` if this replica is not the home.
        epoch: Option<u64>,
        /// The edge counts as having all its frames up to this index.
        from: u64,
        /// Whether the edge has missed frames for good. If so, everything that it knows of the shard's rooms is out of date.
        reset: bool,
        /// The frames that the edge gets first, because it has missed them.
        frames: Vec<Arc<Frame>>,
    },
}

impl Replica {
    /// An empty replica.
    pub fn new(settings: HomeSettings) -> Replica {
        Replica {
            settings,
            shard: Shard::default(),
            clock: Clock::default(),
            home: None,
            offices: 0,
            living: Lives::default(),
            deleted_accounts: Vec::new(),
            archived: Vec::new(),
        }
    }

    /// Shares a ledger with the other replicas of the node. Until then, budgets count this shard alone.
    pub fn count_in(&mut self, ledger: Arc<Ledger>) {
        self.shard.count_in(ledger);
    }

    /// Uses these settings from now on. A session that is detached already keeps the grace that it was given.
    pub fn set(&mut self, settings: HomeSettings) {
        self.settings = settings;
        if let Some(home) = &mut self.home {
            home.set(settings);
        }
    }

    /// The feature level of the cluster, as the settings say.
    pub(crate) fn feature_level(&self) -> u32 {
        self.settings.feature_level
    }

    /// Replaces the state by stored records. `index` is the newest entry that they contain.
    pub fn restore(&mut self, index: Option<u64>, records: &[(impl AsRef<[u8]>, impl AsRef<[u8]>)]) -> Result<(), Undecodable> {
        let ledger = self.shard.holdings.ledger().clone();
        self.shard = Shard::read(index, records)?;
        self.shard.count_in(ledger);
        self.home = None;
        Ok(())
    }

    /// Passes over the next entry, which is Raft's own.
    pub fn pass(&mut self, index: u64) {
        self.shard.pass(index);
    }

    /// Folds the next entry. `now` is in milliseconds of this node's own clock, from any beginning.
    pub fn committed(&mut self, index: u64, bytes: &[u8], now: u64, out: &mut Vec<Output>) -> Result<(), Undecodable> {
        if planted::is(Bug::AcknowledgeBeforeCommit) && index <= self.shard.applied() {
            return Ok(());
        }
        let entry = log::decode(bytes)?;
        #[cfg(debug_assertions)]
        let entry = planted::as_folded(entry, self.home.is_some());
        let mut folded = self.shard.fold(index, &entry);
        match self.home {
            None if !folded.void => self.clock.follow(self.shard.clock, now),
            _ => self.clock.pass(self.shard.clock, now),
        }
        self.archived.append(&mut folded.archived);
        let Some(home) = &mut self.home else {
            out.extend(folded.frame.map(Output::Frame));
            return Ok(());
        };
        let served = home.epoch().is_some();
        if !home.committed(&self.shard, index, &entry, &folded, now, out) {
            self.home = None;
            out.extend(folded.frame.map(Output::Frame));
        } else if !served && home.epoch().is_some() {
            home.living(&self.shard, self.living.clone(), out);
        }
        Ok(())
    }

    /// Begins an office as the home. This node leads the log, as this incarnation.
    pub fn begin(&mut self, me: Incarnation, now: Timestamp, out: &mut Vec<Output>) {
        self.activate(me, now, false, out);
    }

    /// The earliest time that the next entry can have. A quiet home may hold a later one than its log.
    pub fn time(&self) -> Timestamp {
        self.home.as_ref().map_or(self.shard.time, Home::time)
    }

    /// Whether the time of the shard is ahead of `now`, and the feature level allows taking it back.
    pub fn may_rewind(&self, now: Timestamp) -> bool {
        clocks::is_ahead(self.time(), now) && self.settings.feature_level >= clocks::REWINDS_SINCE_LEVEL
    }

    /// Like [`Replica::begin`]. If it `rewinds`, the time of the shard goes back to `now`.
    pub fn activate(&mut self, me: Incarnation, now: Timestamp, rewinds: bool, out: &mut Vec<Output>) {
        self.offices += 1;
        let age = now.0.saturating_sub(self.shard.time.0);
        let clock = self.clock.begin(self.shard.clock, age);
        let mut home = Home::begin(me, self.offices, self.settings, &self.shard, (now, clock, rewinds), out);
        home.note_deleted_accounts(&self.deleted_accounts);
        self.home = Some(home);
    }

    /// Ends the office. This node does not lead the log any more, or may not lead it, so entries in flight may be lost.
    pub fn end(&mut self) {
        self.home = None;
    }

    /// Whether this node is the home, or about to be.
    pub fn is_home(&self) -> bool {
        self.home.is_some()
    }

    /// The epoch, while this is the home and serves.
    pub fn serves(&self) -> Option<u64> {
        self.home.as_ref().and_then(Home::epoch)
    }

    /// What the home has refused since the last call.
    pub fn take_refused(&mut self) -> Refused {
        self.home.as_mut().map(Home::take_refused).unwrap_or_default()
    }

    /// The number of entries that the home has in flight.
    pub fn in_flight(&self) -> usize {
        self.home.as_ref().map_or(0, Home::in_flight)
    }

    /// Whether the home takes another request.
    pub fn has_room(&self) -> bool {
        self.home.as_ref().is_none_or(Home::has_room)
    }

    /// Answers an edge that wants to attend.
    pub fn attend(&mut self, edge: Incarnation, attend: &Attend, out: &mut Vec<Output>) -> Attendance {
        let (after, at_home) = (attend.after, !attend.away_from_home);
        if at_home {
            if self.serves().is_none() {
                return Attendance::NotHome;
            }
            if !self.living.contains(edge) {
                return Attendance::Unknown;
            }
        }
        let former =
            attend.lives.iter().filter(|number| **number != edge.number).map(|number| Incarnation { number: *number, ..edge });
        let Replica { shard, home, .. } = self;
        let epoch = home.as_ref().filter(|_| at_home).and_then(Home::epoch);
        let missed: Option<(u64, Vec<Arc<Frame>>)> =
            after.and_then(|after| Some((after, shard.ring.since(after, edge.node)?.cloned().collect())));
        if missed.is_none()
            && !planted::is(Bug::GapPullOff)
            && at_home
            && after.is_some()
            && !attend.asked_others
            && shard.matters_to(edge.node)
        {
            return Attendance::Missing;
        }
        // If the edge has missed frames for good before, the entry that removes its occupants may be among the frames that it
        // gets now.
        let hears = |frames: &Vec<Arc<Frame>>| frames.iter().any(|frame| frame.unseated == Some(edge));
        let is_lost = match &missed {
            Some((_, frames)) => attend.astray && !hears(frames),
            None => after.is_some() && !(attend.astray && hears(&shard.ring.all_of(edge.node).1)),
        };
        if let Some(home) = home.as_mut().filter(|_| at_home && is_lost) {
            home.lost(shard, former.clone(), edge, out);
        }
        let attendance = match missed {
            Some((from, frames)) => Attendance::Joined { epoch, from, reset: false, frames },
            None => {
                // The edge may have missed an earlier reset. Send all frames that are here, because one of them may remove its
                // sessions.
                let (from, frames) = match after.filter(|_| at_home) {
                    Some(_) => shard.ring.all_of(edge.node),
                    None => (shard.applied(), Vec::new()),
                };
                Attendance::Joined { epoch, from, reset: true, frames }
            }
        };
        if let (Some(home), Attendance::Joined { from, .. }) = (home, &attendance) {
            home.acknowledged(edge.node, *from);
            if at_home {
                // This must come after `home.lost`, which removes the occupants who have missed frames. Otherwise they would sit
                // here again, and would get stanzas before they are told that they were removed.
                former.for_each(|former| home.moved(shard, former, edge, out));
                home.attends(shard, edge.node, out);
            }
        }
        attendance
    }

    /// Takes a request from an edge that attends.
    pub fn request(&mut self, from: Incarnation, request: &Request, context: &Context, out: &mut Vec<Output>) {
        if let Some(home) = &mut self.home {
            home.request(&self.shard, from, request, context, out);
        }
        #[cfg(debug_assertions)]
        planted::acknowledge_before_commit(self, out);
    }

    /// Answers a request without carrying it out, because a later one makes it superfluous.
    pub fn superseded(&mut self, from: Incarnation, request: &Request, out: &mut Vec<Output>) {
        if let Some(home) = &mut self.home {
            home.superseded(from, request, out);
        }
    }

    /// An edge that attends has all frames up to an index.
    pub fn acknowledged(&mut self, node: u32, index: u64) {
        if let Some(home) = &mut self.home {
            home.acknowledged(node, index);
        }
    }

    /// Meta says which incarnations live.
    pub fn living(&mut self, living: Lives, out: &mut Vec<Output>) {
        if self.living == living {
            return;
        }
        self.living = living;
        if let Some(home) = &mut self.home {
            home.living(&self.shard, self.living.clone(), out);
        }
    }

    /// Meta says which deleted accounts rooms may still know.
    pub fn note_deleted_accounts(&mut self, accounts: Vec<DeletedAccount>) {
        if self.deleted_accounts != accounts {
            self.deleted_accounts = accounts;
            if let Some(home) = &mut self.home {
                home.note_deleted_accounts(&self.deleted_accounts);
            }
        }
    }

    /// Time passes. `now` is in milliseconds of this node's own clock, `time` is that of the calendar.
    pub fn tick(&mut self, now: u64, time: Timestamp, out: &mut Vec<Output>) {
        let clock = self.clock.at(now);
        if let Some(home) = &mut self.home {
            home.tick(&self.shard, now, (time, clock), out);
        }
    }

    /// See [`Home::can_rest`].
    pub fn can_rest(&self, ms: u64) -> bool {
        self.home.as_ref().is_none_or(|home| home.can_rest(ms))
    }

    /// The barrier that the home asked for has passed or failed.
    pub fn barrier_ended(&mut self, passed: bool, out: &mut Vec<Output>) {
        if let Some(home) = &mut self.home {
            home.barrier_ended(&self.shard, passed, out);
        }
    }

    /// The changes of archives by all entries since the last call. They come again when the log is read again.
    pub fn take_archived(&mut self) -> Vec<Archived> {
        std::mem::take(&mut self.archived)
    }

    /// A question to an archive was answered from its files.
    pub fn was_read(&mut self, reading: Reading, stanzas: Result<Vec<Encoded>, StanzaError>, out: &mut Vec<Output>) {
        if let Some(home) = &mut self.home {
            let stanzas = reading.check_not_ended(&self.shard).and(stanzas);
            home.was_read(reading, stanzas, out);
        }
    }

    /// The revisions of a message were looked up in the files of its archive.
    pub fn looked_up(&mut self, asked: &LookingUp, revisions: Vec<Revision>, out: &mut Vec<Output>) {
        if let Some(home) = &mut self.home {
            home.looked_up(&self.shard, asked, revisions, out);
        }
    }

    /// See [`Home::trim_histories`].
    pub fn trim_histories(&mut self, service: &Service, now: u64, out: &mut Vec<Output>) {
        if let Some(home) = &mut self.home {
            home.trim_histories(&self.shard, service, now, out);
        }
    }

    /// The records that have changed since the last call, for the state store.
    pub fn changes(&mut self) -> Vec<RecordChange> {
        self.shard.changes()
    }

    /// All records of the present state, for the state store.
    pub fn freeze(&self) -> impl Iterator<Item = Record> + Send + 'static {
        self.shard.freeze()
    }

    /// The shard as committed.
    pub fn shard(&self) -> &Shard {
        &self.shard
    }

    /// The public rooms.
    pub fn listings(&self) -> Vec<Listing> {
        self.shard.listings()
    }

    /// One room, or all rooms, as administrators see them.
    pub fn room_lines(&self, one: Option<&BareJid>) -> Vec<RoomLine> {
        self.shard.room_lines(one)
    }
}
