//! Keeps this node's [`UndoWindow`], and tells the archives and the replicas what they may erase.

mod peers;
mod pressure;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use conclave_accounts::files::expired_until;
use conclave_cluster::erasure::{Cutoffs, Hold, HoldCause, TrashCalendar, UndoWindow};
use conclave_config::Settings;
use conclave_meta::{Limit, Meta, ServiceSettings};
use conclave_muc::{ClockGaps, ClockTime, Service};
use conclave_raft::directory::{DEFAULT_MODE, Durability, replace_file};
use conclave_xmpp::Timestamp;
use conclave_xmpp::timestamp::{DAY_MS, HOUR_MS};
use tokio::sync::{Notify, watch};
use tracing::warn;

use crate::locks::Locked;
use crate::membership::{Cluster, raft_dir};
use crate::planted::{self, Bug};
use crate::storage::archives::Archives;
use crate::storage::files::Files;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::{ticks, vital};
pub use peers::{ArchiveAt, Described, ErasureService};
pub use pressure::Pressure;

/// How often the node samples by itself, and checks for overdue data. A replica samples at each of its ticks.
const LOOK: Duration = Duration::from_secs(10);

/// How often the node stores its running time. A crash takes that back, which only delays erasure.
const SAVE_EVERY_MS: u64 = 600_000;

/// The limits that hide or keep data, in the order of `conclave trash list`.
pub const LISTED_LIMITS: [Limit; 3] = [Limit::ArchiveDays, Limit::ArchiveBytesMax, Limit::FilesDays];

pub struct Erasure {
    dir: PathBuf,
    /// The setting `disk_reserve_bytes`.
    reserve_setting: u64,
    cluster: Cluster,
    archives: Archives,
    files: Arc<Files>,
    alarms: Alarms,
    gaps: watch::Receiver<ClockGaps>,
    /// This node's own values, for the settings that meta lacks.
    own: ServiceSettings,
    /// The running time before this process.
    earlier_ms: u64,
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    window: UndoWindow,
    /// The only source of the samples. With several, a late one could bring back a value that the operator has released.
    meta: watch::Receiver<Arc<Meta>>,
    limits: BTreeMap<Limit, u64>,
    shards: u16,
    /// The clock of each replica at its last sample.
    clocks: BTreeMap<u16, ClockTime>,
    given_up: pressure::GivenUp,
    is_unsaved: bool,
}

/// Data that a limit no longer shows or allows, and that the node still keeps.
#[derive(Clone, Copy, Debug)]
pub struct Overdue {
    pub limit: Limit,
    pub hold: Hold,
    pub bytes: u64,
}

impl Erasure {
    /// Call this once the node has registered and has compared its clock, and before any replica starts.
    pub fn start(
        settings: &Settings,
        cluster: &Cluster,
        (archives, files): (Archives, Arc<Files>),
        alarms: Alarms,
        gaps: watch::Receiver<ClockGaps>,
    ) -> Arc<Erasure> {
        let window = read(&path_in(&settings.dir));
        let mut meta = cluster.meta();
        meta.mark_changed();

        let erasure = Arc::new(Erasure {
            dir: settings.dir.clone(),
            reserve_setting: settings.limits.disk_reserve_bytes,
            cluster: cluster.clone(),
            archives,
            files,
            alarms,
            gaps,
            own: settings.of_the_service(),
            earlier_ms: window.running_ms(),
            state: Mutex::new(State {
                window,
                meta,
                limits: BTreeMap::new(),
                shards: 1,
                clocks: BTreeMap::new(),
                given_up: Default::default(),
                is_unsaved: false,
            }),
            changed: Notify::new(),
        });

        // The archives must know their limit before they get a copy.
        erasure.limit_archives();
        vital::spawn("the task that limits the archives", erasure.clone().run());
        erasure
    }

    /// What the replica of `shard` may erase, whose clock shows `clock`.
    pub(crate) fn cutoffs(&self, shard: u16, clock: ClockTime) -> Cutoffs {
        let mut state = self.sample();
        state.clocks.insert(shard, clock);
        if state.window.sample_shard(shard, clock) {
            self.note_change(&mut state);
        }
        state.cutoffs(shard)
    }

    /// The present value of a limit.
    pub fn value_of(&self, limit: Limit) -> u64 {
        self.sample().value_of(limit)
    }

    /// For how long a mistake can be undone now.
    pub fn period(&self) -> Duration {
        Duration::from_millis(self.sample().window.period_ms())
    }

    /// When the accounts and groups in the trash are due.
    pub fn trash_calendar(&self) -> TrashCalendar {
        self.sample().window.trash_calendar(ticks::wall_clock())
    }

    fn sample(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.locked();
        if state.meta.has_changed().unwrap_or(false) {
            let meta = state.meta.borrow_and_update().clone();
            state.limits = Limit::ALL.into_iter().map(|limit| (limit, self.setting(&meta, limit))).collect();
            state.shards = meta.topology().shards();
        }

        let State { window, limits, .. } = &mut *state;
        let value_of = |limit| limits.get(&limit).copied().unwrap_or(0);
        if window.sample(self.earlier_ms + ticks::now(), value_of, ticks::wall_clock(), &self.gaps.borrow()) {
            self.note_change(&mut state);
        }
        state
    }

    fn setting(&self, meta: &Meta, limit: Limit) -> u64 {
        let stored = limit.value_in(meta.service());
        match limit {
            Limit::UndoHours => stored,
            _ => stored.or_else(|| limit.value_in(&self.own)),
        }
        .unwrap_or(0)
    }

    fn note_change(&self, state: &mut State) {
        state.is_unsaved = true;
        self.changed.notify_one();
    }

    async fn run(self: Arc<Self>) {
        let mut looks = ticks::every(LOOK);
        let mut meta = self.cluster.meta();
        let mut days = self.sample().window.mildest(Limit::ArchiveDays);
        let mut bytes_max = self.limit_archives();
        let mut saved_ms = 0;

        loop {
            let is_look = tokio::select! {
                _ = looks.tick() => true,
                () = self.changed.notified() => false,
                changed = meta.changed() => if changed.is_ok() { false } else { return },
            };

            let window = {
                let mut state = self.sample();
                let is_stale = state.window.period_ms() > 0 && ticks::now() >= saved_ms + SAVE_EVERY_MS;
                (std::mem::take(&mut state.is_unsaved) || is_stale).then(|| state.window.clone())
            };
            let has_changed = window.is_some();
            if let Some(window) = window {
                saved_ms = ticks::now();
                self.save(window).await;
            }

            if self.sample().window.mildest(Limit::ArchiveBytesMax) != bytes_max || planted::is(Bug::EvictsAtOnce) {
                bytes_max = self.limit_archives();
            }
            let mildest_days = self.sample().window.mildest(Limit::ArchiveDays);
            if std::mem::replace(&mut days, mildest_days) != mildest_days {
                self.expire_archives();
            }
            if is_look || has_changed {
                self.alarms.set(Alarm::ErasurePending, self.alarm_text());
            }
        }
    }

    fn limit_archives(&self) -> Option<u64> {
        // The lock keeps two callers from passing their values in the wrong order.
        let state = self.sample();
        let bytes_max = state.window.mildest(Limit::ArchiveBytesMax);
        let present = state.value_of(Limit::ArchiveBytesMax);

        self.archives.limit(if planted::is(Bug::EvictsAtOnce) { present } else { bytes_max.unwrap_or(0) });
        bytes_max
    }

    /// Does at once what the replicas do hourly.
    fn expire_archives(&self) {
        if !self.alarms.is_raised(Alarm::ClockWrong) && !self.alarms.is_raised(Alarm::TimeAhead) {
            let state = self.sample();
            self.archives.expire(self.retention(&state), state.cutoffs(0), ticks::wall_clock());
        }
    }

    fn retention(&self, state: &State) -> Service {
        Service { archive_days: state.days(Limit::ArchiveDays), clock_gaps: self.gaps.borrow().clone(), ..Service::default() }
    }

    /// Erases by the present value of `limit`.
    fn release(&self, limit: Limit) {
        let mut state = self.sample();
        state.window.release(limit);
        self.note_change(&mut state);
        drop(state);

        self.limit_archives();
        self.expire_archives();
    }

    /// What each limit keeps beyond its present value. Data that has been overdue for less than `margin_ms` does not count.
    /// This takes long if many files are overdue, unless `files_max` is small.
    fn overdue(&self, margin_ms: u64, files_max: usize) -> Vec<Overdue> {
        let state = self.sample();
        let holds = Vec::from_iter(LISTED_LIMITS.into_iter().filter_map(|limit| Some((limit, state.window.hold(limit)?))));
        let messages = state.cutoffs(0).messages_kept_since()..self.hidden_before(&state).minus(margin_ms);
        let files = Vec::from_iter(state.clocks.keys().map(|shard| (*shard, state.files_hidden_until(*shard))));
        let bytes_max = state.value_of(Limit::ArchiveBytesMax);
        drop(state);

        let file_bytes = |(shard, until): &(u16, Option<u64>)| {
            let records = self.files.records(*shard);
            let until = until.and_then(|until| until.checked_sub(margin_ms));
            records.stored_until(until).take(files_max).map(|(_, record)| record.size).sum::<u64>()
        };
        let bytes = |limit| match limit {
            Limit::ArchiveDays => self.archives.segments_ending_in(messages.clone()).iter().map(|segment| segment.bytes).sum(),
            Limit::FilesDays => files.iter().map(file_bytes).sum(),
            _ => self.archives.disk_bytes().saturating_sub(bytes_max),
        };
        holds.into_iter().map(|(limit, hold)| Overdue { limit, hold, bytes: bytes(limit) }).collect()
    }

    fn hidden_before(&self, state: &State) -> Timestamp {
        self.retention(state).archives_since(ticks::wall_clock()).unwrap_or_default()
    }

    /// A new replica holds back what the others have erased in time, so that is no reason for an alarm.
    fn alarm_text(&self) -> Option<String> {
        let is_alarming = |overdue: &Overdue| overdue.bytes > 0 && overdue.hold.cause != HoldCause::NewReplica;
        let Overdue { limit, hold, .. } = self.overdue(DAY_MS, 1).into_iter().find(is_alarming)?;

        let (key, hours) = (limit.key(), hold.left_ms.div_ceil(HOUR_MS));
        let (cause, undo) = match hold.cause {
            HoldCause::Lowered(_) => (format!("`{key}` was lowered"), format!("`conclave trash undo {key}` keeps it")),
            _ => (format!("the time has jumped ahead of `{key}`"), "a higher limit keeps it".to_owned()),
        };
        Some(format!("{cause}, so data will be erased within {hours} h; {undo}, and `conclave trash erase {key}` erases it now"))
    }

    /// A node that cannot store the window goes on. After a restart, it erases by the older one.
    async fn save(&self, window: UndoWindow) {
        let path = path_in(&self.dir);
        let written = tokio::task::spawn_blocking(move || write(&path, &window)).await;
        if let Ok(Err(cause)) = written {
            warn!("could not write {}: {cause}; check the disk", path_in(&self.dir).display());
        }
    }
}

impl State {
    fn value_of(&self, limit: Limit) -> u64 {
        self.limits.get(&limit).copied().unwrap_or(0)
    }

    fn days(&self, limit: Limit) -> u32 {
        u32::try_from(self.value_of(limit)).unwrap_or(u32::MAX)
    }

    fn cutoffs(&self, shard: u16) -> Cutoffs {
        let given_up = &self.given_up;
        self.window.cutoffs(shard, self.shards).under_pressure(given_up.messages, given_up.files.get(&shard).copied())
    }

    fn files_hidden_until(&self, shard: u16) -> Option<u64> {
        expired_until(self.clocks.get(&shard)?.0, self.days(Limit::FilesDays))
    }
}

fn path_in(dir: &Path) -> PathBuf {
    raft_dir(dir).join("undo-window")
}

fn read(path: &Path) -> UndoWindow {
    let window = fs::read_to_string(path).ok().and_then(|text| UndoWindow::from_text(&text));
    if window.is_none() && path.exists() {
        warn!("cannot read {}; nothing is erased by its age for `undo_hours`", path.display());
    }
    window.unwrap_or_default()
}

fn write(path: &Path, window: &UndoWindow) -> io::Result<()> {
    // Without the syncs, a power loss could bring back an older window, which lacks the mildest limit.
    replace_file(path, window.to_text().as_bytes(), DEFAULT_MODE, Durability::Synced)
}
