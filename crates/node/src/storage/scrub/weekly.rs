//! Scrubs each replica once a week. A restart costs only the pass that was under way.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_xmpp::Timestamp;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::{Pass, Reading, Scrubber, local_shards};
use crate::locks::Locked;
use crate::membership::raft_dir;
use crate::storage::files::Files;
use crate::storage::refill::ScrubPace;
use crate::ticks;

/// The time between two passes over a replica. Damage is lost data only if all copies get it within this time.
const INTERVAL_MS: u64 = 7 * 24 * 60 * 60 * 1000;

/// How often the node looks for a pass that is due. After a start, its clients have returned by then.
const LOOK: Duration = Duration::from_secs(10 * 60);

/// The pause before an incomplete pass is repeated. Each attempt logs a warning, and may have to read everything again.
const RETRY_PAUSE: Duration = Duration::from_secs(6 * 60 * 60);

/// When the last complete pass over each replica began.
pub(super) struct PassTimes {
    /// Each line has a shard, a space, and a time in milliseconds since 1970.
    path: PathBuf,
    times: Mutex<BTreeMap<u16, Timestamp>>,
    /// Held during each access to the file. The inventory reads `times`, and must not wait for the disk.
    file: tokio::sync::Mutex<()>,
}

impl PassTimes {
    pub fn in_directory(dir: &Path) -> PassTimes {
        let path = raft_dir(dir).join("scrubbed");
        let parse = |line: &str| {
            let (shard, time) = line.strip_suffix('\n')?.split_once(' ')?;
            Some((shard.parse().ok()?, Timestamp(time.parse().ok()?)))
        };

        // A lost line only makes a pass come early. So the file needs no sync and no checksum.
        let times = fs::read_to_string(&path).unwrap_or_default().split_inclusive('\n').filter_map(parse).collect();
        PassTimes { path, times: Mutex::new(times), file: Default::default() }
    }

    pub async fn record(&self, shard: u16, began: Timestamp) {
        self.times.locked().insert(shard, began);
        self.save().await;
    }

    /// A replica that returns to this node is a new copy.
    async fn forget_all_but(&self, shards: &[u16]) {
        if self.times.locked().keys().all(|shard| shards.contains(shard)) {
            return;
        }
        self.times.locked().retain(|shard, _| shards.contains(shard));
        self.save().await;
    }

    async fn save(&self) {
        let _alone = self.file.lock().await;
        let lines: Vec<String> = self.times.locked().iter().map(|(shard, time)| format!("{shard} {}\n", time.0)).collect();

        let path = self.path.clone();
        if let Ok(Err(cause)) = spawn_blocking(move || fs::write(path, lines.concat())).await {
            warn!("cannot write {}: {cause}; the node will repeat its scrub after a restart", self.path.display());
        }
    }

    fn of(&self, shard: u16) -> Option<Timestamp> {
        self.times.locked().get(&shard).copied()
    }

    /// Those of `shards` whose pass is due, the most overdue first.
    fn due(&self, mut shards: Vec<u16>, now: Timestamp) -> Vec<u16> {
        shards.retain(|shard| self.of(*shard).is_none_or(|last| is_old(last, now)));
        shards.sort_by_cached_key(|shard| self.of(*shard));
        shards
    }
}

impl Scrubber {
    /// When the oldest of the replicas' last complete passes began; `None` if a replica has had none, or if there is no replica.
    pub fn verified_at_ms(&self) -> Option<u64> {
        let shards = local_shards(&self.files.files().ok()?.cluster);
        shards.into_iter().map(|shard| self.times.of(shard)).min()?.map(|time| time.0)
    }

    /// Runs for as long as the node does.
    pub async fn scrub_weekly(self: Arc<Self>, files: Arc<Files>) {
        let mut tried_at = BTreeMap::<u16, Instant>::new();
        let mut readings = BTreeMap::new();
        loop {
            sleep(LOOK).await;
            tried_at.retain(|_, time| time.elapsed() < RETRY_PAUSE);

            let shards = local_shards(&files.cluster);
            readings.retain(|shard, _| shards.contains(shard));
            self.times.forget_all_but(&shards).await;

            let is_ready = |shard: &u16| self.archives.state(*shard).is_some();
            let due = || self.times.due(local_shards(&files.cluster), ticks::wall_clock());
            while let Some(shard) = due().into_iter().find(|shard| !tried_at.contains_key(shard) && is_ready(shard)) {
                let reading = self.scrub_slowly(&files, shard, readings.remove(&shard)).await;
                readings.insert(shard, reading);
                tried_at.insert(shard, Instant::now());
            }
        }
    }

    /// A peer may be down for days. So a retry uses the `earlier` reading, if that was complete and is still recent.
    async fn scrub_slowly(&self, files: &Files, shard: u16, earlier: Option<Reading>) -> Reading {
        let pass = Pass { shard, leaving: None, is_slow: true };
        let reading = match earlier {
            Some(reading) if reading.problems.failures.is_empty() && !is_old(reading.began, ticks::wall_clock()) => reading,
            _ => self.read(files, pass, &ScrubPace::new(&self.archives.refill, pass.is_slow)).await,
        };

        for failure in self.compare(files, pass, reading.clone()).await.failures {
            warn!(name: "scrub_incomplete", shard, "the scrub is incomplete: {failure}");
        }
        reading
    }
}

/// A time from a clock that was far ahead counts as old too.
fn is_old(time: Timestamp, now: Timestamp) -> bool {
    time.0.abs_diff(now.0) >= INTERVAL_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Timestamp = Timestamp(100 * INTERVAL_MS);

    async fn recorded(times: &[u64]) -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(raft_dir(dir.path())).unwrap();

        let file = PassTimes::in_directory(dir.path());
        for (shard, time) in (0..).zip(times) {
            file.record(shard, Timestamp(*time)).await;
        }
        dir
    }

    #[tokio::test]
    async fn after_a_restart_the_scrub_continues_with_the_most_overdue_replica() {
        let week_ago = NOW.0 - INTERVAL_MS;
        let dir = recorded(&[week_ago + 1, week_ago, week_ago - 1, NOW.0 + 1, NOW.0 + INTERVAL_MS]).await;
        assert_eq!(PassTimes::in_directory(dir.path()).due((0..6).collect(), NOW), [5, 2, 1, 4]);
    }

    #[tokio::test]
    async fn a_replica_that_was_away_is_due() {
        let dir = recorded(&[NOW.0, NOW.0]).await;
        PassTimes::in_directory(dir.path()).forget_all_but(&[1]).await;
        assert_eq!(PassTimes::in_directory(dir.path()).due(vec![0, 1], NOW), [0]);
    }

    #[tokio::test]
    async fn a_torn_file_gives_no_wrong_time() {
        let dir = recorded(&[NOW.0, NOW.0]).await;
        let path = PassTimes::in_directory(dir.path()).path;
        let whole = fs::read(&path).unwrap();

        for length in 0..whole.len() {
            fs::write(&path, &whole[..length]).unwrap();
            let times = PassTimes::in_directory(dir.path());
            assert_eq!([times.of(0), times.of(1)], [(length >= whole.len() / 2).then_some(NOW), None]);
        }
    }
}
