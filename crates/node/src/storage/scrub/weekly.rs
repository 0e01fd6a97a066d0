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

/// The last attempt at each replica's pass, by shard.
#[derive(Default)]
struct Attempts(BTreeMap<u16, Attempt>);

struct Attempt {
    ended: Instant,
    reading: Reading,
}

impl Attempts {
    fn note(&mut self, shard: u16, reading: Reading) {
        self.0.insert(shard, Attempt { ended: Instant::now(), reading });
    }

    fn is_paused(&self, shard: u16, now: Instant) -> bool {
        self.0.get(&shard).is_some_and(|attempt| now < attempt.ended + RETRY_PAUSE)
    }

    /// A peer may be down for days. So a retry uses the earlier reading, if that was complete and is still recent.
    fn reading(&self, shard: u16, now: Timestamp) -> Option<Reading> {
        let reading = &self.0.get(&shard)?.reading;
        (reading.problems.failures.is_empty() && !is_old(reading.began, now)).then(|| reading.clone())
    }
}

/// What the schedule needs of a node.
trait WeeklyPasses {
    fn now(&self) -> Timestamp;

    /// The shards that meta has placed on the node.
    fn shards(&self) -> Vec<u16>;

    fn is_loaded(&self, shard: u16) -> bool;

    /// Runs a pass, and records its time if it is complete. With an `earlier` reading, it only compares.
    async fn run(&self, shard: u16, earlier: Option<Reading>) -> Reading;
}

async fn follow_schedule(passes: &impl WeeklyPasses, times: &PassTimes) {
    let mut attempts = Attempts::default();
    loop {
        sleep(LOOK).await;

        let shards = passes.shards();
        attempts.0.retain(|shard, _| shards.contains(shard));
        times.forget_all_but(&shards).await;

        // No pause ends within a round. Otherwise long passes that fail would keep the others from their turn.
        let began = Instant::now();
        let due = || times.due(passes.shards(), passes.now());
        while let Some(shard) = due().into_iter().find(|shard| passes.is_loaded(*shard) && !attempts.is_paused(*shard, began)) {
            let reading = passes.run(shard, attempts.reading(shard, passes.now())).await;
            attempts.note(shard, reading);
        }
    }
}

struct LocalPasses {
    scrubber: Arc<Scrubber>,
    files: Arc<Files>,
}

impl WeeklyPasses for LocalPasses {
    fn now(&self) -> Timestamp {
        ticks::wall_clock()
    }

    fn shards(&self) -> Vec<u16> {
        local_shards(&self.files.cluster)
    }

    fn is_loaded(&self, shard: u16) -> bool {
        self.scrubber.archives.state(shard).is_some()
    }

    async fn run(&self, shard: u16, earlier: Option<Reading>) -> Reading {
        let LocalPasses { scrubber, files } = self;
        let pass = Pass { shard, leaving: None, is_slow: true };
        let reading = match earlier {
            Some(reading) => reading,
            None => scrubber.read(files, pass, &ScrubPace::new(&scrubber.archives.refill, pass.is_slow)).await,
        };

        for failure in scrubber.compare(files, pass, reading.clone()).await.failures {
            warn!(name: "scrub_incomplete", shard, "the scrub is incomplete: {failure}");
        }
        reading
    }
}

impl Scrubber {
    /// When the last complete pass over a replica began.
    pub(crate) fn replica_verified_at_ms(&self, shard: u16) -> Option<u64> {
        self.times.of(shard).map(|time| time.0)
    }

    /// When the oldest of the replicas' last complete passes began; `None` if a replica has had none, or if there is no replica.
    pub fn verified_at_ms(&self) -> Option<u64> {
        let shards = local_shards(&self.files.files().ok()?.cluster);
        shards.into_iter().map(|shard| self.replica_verified_at_ms(shard)).min()?
    }

    /// Runs for as long as the node does.
    pub async fn scrub_weekly(self: Arc<Self>, files: Arc<Files>) {
        follow_schedule(&LocalPasses { scrubber: self.clone(), files }, &self.times).await;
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

    const HOUR: Duration = Duration::from_secs(60 * 60);

    /// Shard 0 is sound. For ten hours, shard 1 lacks a peer, shard 2 is unreadable, and shard 3 is loading.
    struct TroubledNode {
        began: Instant,
        times: PassTimes,
        passes: Mutex<Vec<String>>,
    }

    impl TroubledNode {
        fn has_trouble(&self) -> bool {
            self.began.elapsed() < 10 * HOUR
        }
    }

    impl WeeklyPasses for TroubledNode {
        fn now(&self) -> Timestamp {
            NOW.plus(self.began.elapsed().as_millis() as u64)
        }

        fn shards(&self) -> Vec<u16> {
            vec![0, 1, 2, 3]
        }

        fn is_loaded(&self, shard: u16) -> bool {
            shard != 3 || !self.has_trouble()
        }

        async fn run(&self, shard: u16, earlier: Option<Reading>) -> Reading {
            let hour = self.began.elapsed().as_secs() / HOUR.as_secs();
            let work = if earlier.is_some() { "compare" } else { "read" };
            self.passes.locked().push(format!("{hour} h: {work} {shard}"));

            let mut reading = earlier.unwrap_or(Reading { began: self.now(), problems: Default::default() });
            if shard == 0 || !self.has_trouble() {
                self.times.record(shard, reading.began).await;
            } else if shard == 2 {
                reading.problems.failures.push("cannot read".to_owned());
            }
            reading
        }
    }

    #[tokio::test(start_paused = true)]
    async fn each_replica_is_read_weekly_and_an_incomplete_pass_is_repeated_after_six_hours() {
        let dir = recorded(&[]).await;
        let node = TroubledNode { began: Instant::now(), times: PassTimes::in_directory(dir.path()), passes: Mutex::default() };
        tokio::time::timeout(200 * HOUR, follow_schedule(&node, &node.times)).await.unwrap_err();

        expect_test::expect![[r#"
            0 h: read 0
            0 h: read 1
            0 h: read 2
            6 h: compare 1
            6 h: read 2
            10 h: read 3
            12 h: compare 1
            12 h: read 2
            168 h: read 0
            168 h: read 1
            178 h: read 3
            180 h: read 2"#]]
        .assert_eq(&node.passes.locked().join("\n"));
    }
}
