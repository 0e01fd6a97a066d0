//! The archives of rooms on this node's disk (`DIR/archive`), a directory for each shard with a replica here.
//!
//! One thread writes them all, in the order of the logs, and syncs them before a checkpoint lets the log forget what they hold. So an
//! archive never lacks what users saw. Questions are answered on other threads.

mod accepting;
mod copying;
mod fetching;
mod files;
mod freeing;
mod names;
mod records;
mod source;
#[cfg(test)]
pub(crate) mod tests;
mod wiping;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use conclave_archive::{Reader, Record};
use conclave_cluster::Shard;
use conclave_muc::archive::{Archived, Lookup, Query, Revision, answer, look_up};
use conclave_raft::Pair;
use conclave_raft::fatal::Cause;
use conclave_xmpp::{Condition, Encoded, ErrorKind, StanzaError, Timestamp};
use tokio::sync::{Mutex, Semaphore, oneshot};
use tracing::{error, warn};

pub use accepting::accept_loss;
pub use copying::{Copied, Copying};
pub use fetching::ArchivesServer;
use files::Files;
use names::Named;
pub(crate) use names::RoomNames;
pub(crate) use records::{Wipe, is_message, records_of};
use source::{Room, Unreadable};
pub(crate) use wiping::repeat_wipes;

/// The directory of all archives, in that of a node.
pub const DIR: &str = "archive";

/// Where the archive of a shard is, in the directory of a node.
pub(crate) fn archive_dir(node: &Path, shard: u16) -> PathBuf {
    node.join(DIR).join(shard.to_string())
}

/// Questions that are answered at one time, on all shards together. More would only share the same disk; others wait.
const READING_MAX: usize = 8;

/// After a message, the thread batches further ones for this long: waking it costs as much as writing one. No other job waits.
const GATHERING: Duration = Duration::from_millis(20);

/// While jobs keep coming, they get this much time between two slices of the work that frees space.
const BETWEEN_SLICES: Duration = Duration::from_millis(20);

/// The archives of this node.
#[derive(Clone)]
pub struct Archives {
    dir: Arc<PathBuf>,
    jobs: Sender<Job>,
    writer: Thread,
    reading: Arc<Semaphore>,
    /// Retractions have permits of their own, so that no reader of the archives holds up a moderator.
    looking_up: Arc<Semaphore>,
    /// One segment at a time is copied for backups.
    copying: Arc<Mutex<()>>,
    disk_bytes: Arc<AtomicU64>,
    disk_reserve: Arc<AtomicU64>,
}

/// Work for the thread that writes.
enum Job {
    /// A replica begins with the state at an entry. The last message in an archive was in this one; 0: there was none.
    Begin { shard: u16, archived: u64 },
    /// Messages of committed entries.
    Keep { shard: u16, records: Vec<Record>, names: Vec<Named> },
    /// All archives together may take so many bytes; 0: there is no limit.
    Limit(u64),
    /// `archive_days` has changed.
    Expire { days: u32, now: Timestamp },
    /// Messages from before this time may go, and the next file is to be checked.
    Tend { shard: u16, before: Option<Timestamp> },
    /// Everything so far is to be on disk before `then` is called.
    Sync { shard: u16, then: Box<dyn FnOnce() + Send> },
    /// A request for a reader.
    Read { shard: u16, reader: oneshot::Sender<Reader> },
    /// The same, if a replica of the shard is here.
    Find { shard: u16, found: oneshot::Sender<Option<Found>> },
    /// A request for the gaps and damaged segments of all archives.
    Lacks(oneshot::Sender<Vec<(u16, Lack)>>),
    /// A segment has come from another replica.
    Adopt { shard: u16, name: String, file: PathBuf, adopted: oneshot::Sender<Result<(), String>> },
    /// Everything up to this entry has come, or, with `None`, everything that was damaged.
    Complete { shard: u16, upto: Option<u64>, done: oneshot::Sender<()> },
    /// No replica of this shard is here any more.
    Forget { shard: u16 },
}

/// The archive of a replica that is here.
pub(crate) struct Found {
    pub reader: Reader,
    /// The entry of its newest record, also if that is forgotten; 0: it never had one.
    pub last: u64,
}

/// The gap and the damaged segments of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Lack {
    /// Records up to this index.
    pub upto: Option<u64>,
    /// Segments that are damaged, by their names.
    pub damaged: Vec<String>,
}

impl Archives {
    /// Starts the writer thread for this directory. It exits when the last handle is dropped.
    ///
    /// # Errors
    /// The system gives no thread.
    pub fn start(dir: PathBuf) -> std::io::Result<Archives> {
        std::fs::create_dir_all(&dir)?;
        // The channel needs no bound: the log of each shard is on the same disk, and goes no faster.
        let (jobs, received) = channel();
        let mut files = Files::new(dir.clone());
        let disk_bytes = files.freeing.total.clone();
        let writer =
            thread::Builder::new().name("archives".to_owned()).spawn(move || write(&mut files, &received))?.thread().clone();
        Ok(Archives {
            dir: Arc::new(dir),
            jobs,
            writer,
            reading: Arc::new(Semaphore::new(READING_MAX)),
            looking_up: Arc::new(Semaphore::new(READING_MAX)),
            copying: Arc::default(),
            disk_bytes,
            disk_reserve: Arc::default(),
        })
    }

    /// A replica begins, or gets another state. The last message that its log has brought to an archive was in the entry `archived`;
    /// 0: there was none.
    pub fn begin(&self, shard: u16, archived: u64) {
        self.give(Job::Begin { shard, archived });
    }

    /// Writes the changes of an entry. After a start the log brings some again, which the archive knows.
    pub fn keep(&self, shard: u16, archived: &[Archived]) {
        self.give(Job::Keep { shard, records: records_of(archived), names: names::of_changes(archived) });
    }

    /// Notes the rooms of the state with which a replica begins, for `conclave disk`. The state was read from `pairs`.
    pub fn name_rooms(&self, shard: u16, state: &Shard, pairs: &[Pair]) {
        self.give(Job::Keep { shard, records: Vec::new(), names: names::of_state(state, pairs) });
    }

    /// From now on deletes the oldest messages whenever all archives together take more bytes than this; 0: never.
    pub fn limit(&self, bytes_max: u64) {
        self.give(Job::Limit(bytes_max));
    }

    /// Deletes the files of all archives that are older than so many days.
    pub fn expire(&self, days: u32, now: Timestamp) {
        self.give(Job::Expire { days, now });
    }

    /// The bytes that all archives take on disk.
    pub fn disk_bytes(&self) -> u64 {
        self.disk_bytes.load(Ordering::Relaxed)
    }

    /// Segments from other nodes leave half of this reserve free.
    pub fn set_disk_reserve(&self, bytes: u64) {
        self.disk_reserve.store(bytes, Ordering::Relaxed);
    }

    /// Deletes messages from before a time, and verifies one file. The files are verified in turn.
    pub fn tend(&self, shard: u16, before: Option<Timestamp>) {
        self.give(Job::Tend { shard, before });
    }

    /// Calls `then` when everything that was kept before is on disk.
    pub fn synced(&self, shard: u16, then: impl FnOnce() + Send + 'static) {
        self.give(Job::Sync { shard, then: Box::new(then) });
    }

    /// Deletes an archive, because its replica has moved to another node.
    pub fn forget(&self, shard: u16) {
        self.give(Job::Forget { shard });
    }

    /// Answers a question. An error says why nothing can be read.
    pub async fn answer(&self, shard: u16, query: Query) -> Result<Vec<Encoded>, StanzaError> {
        self.read(shard, &self.reading, move |reader| answer(&query, &Room { reader, room: &query.room, archive: query.archive }))
            .await
    }

    /// Finds the revisions of a message. Damage yields none, so that a retraction still wipes the message that it names.
    pub async fn look_up(&self, shard: u16, lookup: Lookup) -> Vec<Revision> {
        let read = move |reader| look_up(&lookup, &Room { reader, room: &lookup.room, archive: lookup.archive });
        self.read(shard, &self.looking_up, read).await.unwrap_or_default()
    }

    async fn read<T: Send + 'static>(
        &self,
        shard: u16,
        permits: &Semaphore,
        read: impl FnOnce(Reader) -> Result<T, Unreadable> + Send + 'static,
    ) -> Result<T, StanzaError> {
        let ends = || StanzaError::wait("this node is shutting down");
        let _turn = permits.acquire().await.map_err(|_| ends())?;
        let reader = self.ask(|reader| Job::Read { shard, reader }).await.ok_or_else(ends)?;
        let read = tokio::task::spawn_blocking(move || read(reader)).await.map_err(|_| ends())?;
        read.map_err(|damage| {
            if Cause::of(&damage) == Cause::OpenFiles {
                warn!(name: "open_files_exhausted", shard, "an archive cannot be read now: {damage}");
                return StanzaError::wait("the server has too many open files; retry later");
            }
            error!(name: "archive_damaged", shard, "an archive cannot be read: {damage}");
            StanzaError::new(Condition::InternalServerError).kind(ErrorKind::Wait).text(
                "this part of the archive is missing here or damaged; retry later, after it has been fetched from another node",
            )
        })
    }

    async fn ask<T>(&self, job: impl FnOnce(oneshot::Sender<T>) -> Job) -> Option<T> {
        let (answer, given) = oneshot::channel();
        self.give(job(answer));
        given.await.ok()
    }

    fn give(&self, job: Job) {
        let can_wait = matches!(job, Job::Keep { .. });
        // The thread ends after everybody else.
        let _ = self.jobs.send(job);
        if !can_wait {
            self.writer.unpark();
        }
    }
}

/// Checkpoints need the writer thread, so the process must not continue without it.
struct Vital;

impl Drop for Vital {
    fn drop(&mut self) {
        if thread::panicking() {
            error!(name: "task_panicked", "the archive thread panicked; aborting the process");
            std::process::abort();
        }
    }
}

fn write(files: &mut Files, jobs: &Receiver<Job>) {
    let _vital = Vital;
    let (mut has_kept, mut freed_at) = (false, Instant::now());
    loop {
        let next = jobs.try_recv();
        // Messages are wiped before anybody sees the archive, or when there is nothing else to do.
        if !matches!(next, Ok(Job::Keep { .. })) {
            files.finish_wiping();
        }
        if next.is_err() || freed_at.elapsed() >= BETWEEN_SLICES {
            files.save_names();
            let has_more = files.free_some();
            freed_at = Instant::now();
            if has_more && matches!(next, Err(TryRecvError::Empty)) {
                continue;
            }
        }
        if next.is_err() && has_kept {
            thread::park_timeout(GATHERING);
        }
        let Ok(job) = next.or_else(|_| jobs.recv()) else { return };
        has_kept = matches!(job, Job::Keep { .. });
        match job {
            Job::Begin { shard, archived } => files.begin(shard, archived),
            Job::Keep { shard, records, names } => files.keep(shard, &records, names),
            Job::Limit(bytes_max) => files.freeing.limit(bytes_max),
            Job::Expire { days, now } => files.expire(days, now),
            Job::Tend { shard, before } => files.tend(shard, before),
            Job::Sync { shard, then } => files.sync_then(shard, then),
            // The asker may have left.
            Job::Read { shard, reader } => drop(reader.send(files.reader(shard))),
            Job::Find { shard, found } => drop(found.send(files.find(shard))),
            Job::Lacks(answer) => drop(answer.send(files.lacks())),
            Job::Adopt { shard, name, file, adopted } => drop(adopted.send(files.adopt(shard, &name, &file))),
            Job::Complete { shard, upto, done } => {
                files.complete(shard, upto);
                let _ = done.send(());
            }
            Job::Forget { shard } => files.forget(shard),
        }
    }
}
