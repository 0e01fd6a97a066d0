//! Watches the free space on the data directory's disk. When only a reserve is left, the node raises an alarm. Homes then refuse
//! requests that add data. Other requests still work, because they can use the reserve. That includes commands that free space.

mod ballast;
mod reserve;
mod usage;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::Meta;
use conclave_raft::SnapshotShortage;
use conclave_raft::directory::Volume;
use tokio::sync::watch;

pub use ballast::make_room_to_start;
use reserve::Reserve;
pub(crate) use usage::state_bytes;
pub use usage::{AccountUsage, DiskUsage, RoomUsage, bytes_below};

use crate::membership::{Cluster, raft_dir, watches};
use crate::storage::archives::Archives;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::telemetry::metrics::Metrics;
use crate::{ticks, vital};
use conclave_config::Settings;

/// How often the node checks the free disk space. This matches the pulse interval, so it adds no wakeups. Between checks, the
/// Raft log throttles its own writes if space runs low.
const LOOK: Duration = Duration::from_millis(200);

/// The pause between compactions while the Raft log stays too large, for example because a follower needs old entries.
const COMPACT_AGAIN: Duration = Duration::from_secs(1);

/// How many bytes the node keeps free on a disk of `disk_bytes`. `setting` is the value of `disk_reserve_bytes`.
pub fn reserve_bytes(setting: u64, disk_bytes: u64) -> u64 {
    Reserve::of(setting, disk_bytes).bytes
}

/// The reserve of the node that has its data in `dir`, which need not run. `None` if no node has.
pub fn reserve_bytes_in(dir: &Path) -> Option<u64> {
    let volume = Volume::of(&raft_dir(dir)).ok()?;
    Some(reserve_bytes(reserve::noted_setting(dir), volume.size))
}

/// Whether to warn of low disk space: less than 15 % is free, or less than 1.5 times `reserve`. The Prometheus alerts use the
/// same rule.
pub fn is_low(free: u64, size: u64, reserve: u64) -> bool {
    free < low_bytes(size, reserve)
}

/// Whether the disk of `dir` [is low](is_low), or refuses uploads. `setting` is the value of `disk_reserve_bytes`.
pub(super) fn is_under_pressure(dir: &Path, setting: u64) -> bool {
    Volume::of(dir).is_ok_and(|Volume { size, free }| {
        let reserve = reserve_bytes(setting, size);
        is_low(free, size, reserve) || free <= reserve.saturating_mul(2)
    })
}

/// The free space below which a disk [is low](is_low).
pub(super) fn low_bytes(size: u64, reserve: u64) -> u64 {
    (size / 100 * 15).max(reserve.saturating_add(reserve / 2))
}

/// Monitors the free disk space while the node runs. If the disk is already full, raises `disk_full` before returning.
pub fn watch(settings: &Settings, cluster: &Cluster, archives: &Archives, metrics: &Metrics) {
    let (dir, setting) = (settings.dir.clone(), settings.limits.disk_reserve_bytes);
    reserve::note_setting(&dir, setting);
    let watcher =
        Watcher { dir, setting, alarms: metrics.alarms.clone(), raft: cluster.raft().clone(), archives: archives.clone() };
    let watcher = Arc::new(watcher);
    watcher.look();
    let [of_archives, of_state, of_reserve] = [(); 3].map(|()| watcher.clone());
    metrics.register_bytes("archive_disk", "Size of all archives on disk", move || Some(of_archives.archives.disk_bytes()));
    metrics.register_bytes("state_disk", "Size of the state database and of snapshots on disk", move || {
        Some(usage::state_bytes(&of_state.dir))
    });
    metrics.register_bytes("disk_reserve", "Free bytes below which the alarm disk_full is raised", move || of_reserve.reserve());
    vital::spawn("the log compaction", watcher.clone().compact());
    vital::spawn("the disk watcher", watcher.run());
    vital::spawn("the task that tells the archives of moves", follow_moves(archives.clone(), watches::places(cluster.meta())));
}

struct Watcher {
    dir: PathBuf,
    /// The setting `disk_reserve_bytes`.
    setting: u64,
    alarms: Alarms,
    raft: conclave_raft::RaftNode,
    archives: Archives,
}

impl Watcher {
    async fn run(self: Arc<Self>) {
        let mut looks = ticks::every(LOOK);
        loop {
            looks.tick().await;
            self.look();
        }
    }

    /// Checks the free disk space once. Recomputes how much must stay free, because the volume may have been enlarged.
    fn look(&self) {
        let Ok(volume) = Volume::of(&self.dir) else { return };
        let reserve = Reserve::of(self.setting, volume.size);
        self.raft.set_disk_reserve(reserve.bytes);
        self.archives.set_disk_reserve(reserve.bytes);
        let is_full = reserve.is_short(volume.free, self.alarms.is_raised(Alarm::DiskFull));
        let text = || {
            format!(
                "the free disk space fell below the reserve of {} MB, so rooms refuse whatever adds data until {} MB are free; \
                 `conclave disk` shows what uses the disk, and `archive_bytes_max` limits the archives",
                reserve.bytes.div_ceil(1_000_000),
                reserve.enough().div_ceil(1_000_000)
            )
        };
        self.alarms.set(Alarm::DiskFull, is_full.then(text));
        self.alarms.set(Alarm::SnapshotRefused, self.raft.snapshot_shortage().map(|shortage| shortage_text(shortage, volume)));
        ballast::adjust(&self.dir, volume, reserve.enough());
    }

    fn reserve(&self) -> Option<u64> {
        Some(reserve_bytes(self.setting, Volume::of(&self.dir).ok()?.size))
    }

    async fn compact(self: Arc<Self>) {
        let mut looks = ticks::every(LOOK);
        loop {
            looks.tick().await;
            if !self.raft.compact_log(self.reserve().unwrap_or(0)).await {
                tokio::time::sleep(COMPACT_AGAIN).await;
            }
        }
    }
}

fn shortage_text(shortage: SnapshotShortage, volume: Volume) -> String {
    format!(
        "{} of its replicas cannot catch up, because a snapshot needs {} MB of free disk space and only {} MB are free; enlarge \
         the volume or free space (`conclave disk` shows what uses it), and the node goes on without a restart",
        shortage.groups,
        shortage.needed_bytes.div_ceil(1_000_000),
        volume.free / 1_000_000
    )
}

async fn follow_moves(archives: Archives, mut places: watch::Receiver<Arc<Meta>>) {
    places.mark_changed();
    while places.changed().await.is_ok() {
        let meta = places.borrow_and_update().clone();
        archives.note_moves(!meta.topology().shards_to_move().is_empty());
    }
}
