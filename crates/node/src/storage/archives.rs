//! The archives of rooms and accounts on this node's disk (`DIR/archive`), with a directory for each shard that has a replica here.
//!
//! One thread writes all archives, in log order. Queries run on other threads. The Raft log keeps each entry until the archive
//! has synced it, so a crash cannot lose a message that users saw.

mod accepted_loss;
mod ceiling;
mod check;
mod cleanup;
mod comparison;
mod conflicts;
mod copy;
mod feed;
mod fetch;
mod files;
mod gaps;
mod leftovers;
mod listing;
mod merging;
mod names;
mod readers;
mod records;
mod repair;
mod replica;
mod source;
#[cfg(test)]
pub(crate) mod tests;
mod transfer;
mod wipe;

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use conclave_accounts::features::export::ExportPage;
use conclave_archive::SegmentAge;
use conclave_archive::{ArchiveReader, Record};
use conclave_cluster::Shard;
use conclave_cluster::erasure::{Cutoffs, Erasable};
use conclave_cluster::home::{ArchiveJob, FindingHidden, ReadResult};
use conclave_muc::archive::{
    Archived, LookedUp, Lookup, MessageSource, Query, Retention, answer, both_archives, feed_only_archive, look_up,
};
use conclave_muc::trimming::PartEnds;
use conclave_raft::fatal::{Cause, explained};
use conclave_raft::{Pair, SyncTimer};
use conclave_xmpp::{Condition, Encoded, ErrorKind, StanzaError, Timestamp};
use tokio::sync::{Mutex, Semaphore, oneshot};
use tracing::{error, warn};

use crate::storage::refill::Refill;
pub use accepted_loss::accept_loss;
pub(crate) use ceiling::mark_restored;
pub use comparison::{Comparison, Unchecked};
pub use copy::{Copied, Copying};
use files::Files;
pub(crate) use gaps::ArchiveState;
use gaps::{Gaps, Lack};
use names::Named;
pub(crate) use names::{Owner, OwnerNames};
use readers::Readers;
pub use readers::Requester;
pub(crate) use records::{Wipe, is_message, open_archive, records_of};
use source::{Account, Room, Source, Unreadable};
pub use transfer::ArchivesServer;
pub(crate) use wipe::repeat_wipes;

pub const DIR: &str = "archive";

/// The directory of a shard's archive. `node` is the node's data directory.
pub(crate) fn archive_dir(node: &Path, shard: u16) -> PathBuf {
    node.join(DIR).join(shard.to_string())
}

/// The maximum number of concurrent archive queries on this node. More would only compete for the same disk.
const READING_MAX: usize = 8;

/// How long the writer thread sleeps after archiving a message. A wake-up costs as much as a write, so the thread lets messages
/// accumulate. Any other kind of job wakes it at once.
const GATHERING: Duration = Duration::from_millis(20);

/// How long the writer thread may run queued jobs before it deletes the next portion of old data.
const BETWEEN_SLICES: Duration = Duration::from_millis(20);

const STOPPED: &str = "the replica has stopped";

#[derive(Clone)]
pub struct Archives {
    dir: Arc<PathBuf>,
    jobs: Sender<Job>,
    writer: Thread,
    reading: Arc<Semaphore>,
    searching: Arc<Readers>,
    counting: Arc<Readers>,
    /// Limits the concurrent archive reads for message retractions. Queries have a separate semaphore, so they cannot delay a
    /// moderator's retraction.
    looking_up: Arc<Semaphore>,
    reading_feed: Arc<Semaphore>,
    scanning: Arc<Semaphore>,
    /// Held while the copies of one segment are compared or merged, which bounds the memory that they take.
    merging: Arc<Mutex<()>>,
    /// Held while a gap is filled. Shards take turns, so that the first ones are whole early.
    fetching: Arc<Mutex<()>>,
    gaps: Arc<Gaps>,
    pub refill: Refill,
    disk_bytes: Arc<AtomicU64>,
    ceiling: Arc<AtomicU64>,
    evictions: Arc<AtomicU64>,
    disk_reserve: Arc<AtomicU64>,
    sync_timer: SyncTimer,
}

/// A job for the archive writer thread.
enum Job {
    /// Appends the records of committed entries. The writer batches these jobs.
    Keep { shard: u16, records: Vec<Record>, names: Vec<Named> },
    /// Any other work. Before running it, the writer completes all earlier appends and erases all retracted messages.
    Run(Box<dyn FnOnce(&mut Files) + Send>),
}

impl Archives {
    /// Starts the writer thread for this directory. It exits when the last handle is dropped.
    ///
    /// # Errors
    /// The directory or the thread cannot be created.
    pub fn start(dir: PathBuf) -> std::io::Result<Archives> {
        std::fs::create_dir_all(&dir)?;
        // The channel needs no bound. Every archived message first passes through the Raft log, which is on the same disk. So
        // messages cannot arrive faster than the archive's writer stores them.
        let (jobs, received) = channel();
        let mut files = Files::new(dir.clone());
        let disk_bytes = files.freeing.total.clone();
        let ceiling = files.freeing.ceiling.published.clone();
        let evictions = files.freeing.evictions.clone();
        let sync_timer = files.sync_timer.clone();
        let writer =
            thread::Builder::new().name("archives".to_owned()).spawn(move || write(&mut files, &received))?.thread().clone();
        Ok(Archives {
            dir: Arc::new(dir),
            jobs,
            writer,
            reading: Arc::new(Semaphore::new(READING_MAX)),
            searching: Arc::new(Readers::for_searches()),
            counting: Arc::new(Readers::for_counts()),
            looking_up: Arc::new(Semaphore::new(READING_MAX)),
            reading_feed: Arc::new(Semaphore::new(feed::READS_MAX)),
            scanning: Arc::new(Semaphore::new(transfer::SCANS_MAX)),
            merging: Arc::default(),
            fetching: Arc::default(),
            gaps: Arc::default(),
            refill: Refill::default(),
            disk_bytes,
            ceiling,
            evictions,
            disk_reserve: Arc::default(),
            sync_timer,
        })
    }

    /// Call when a replica starts or installs a snapshot. `archived` comes from the replica's state: it is the log index of the
    /// last archived message, or 0 if there is none.
    pub fn begin(&self, shard: u16, archived: u64) {
        let slot = self.gaps.reopen(shard);
        self.run(move |files| {
            files.begin(shard, archived);
            slot.get_or_init(|| files.reader(shard));
        });
    }

    /// Queues what a log entry adds to the shard's archive. The archive ignores duplicates from a log replay after a restart.
    pub fn keep(&self, shard: u16, archived: &[Archived]) {
        self.give(Job::Keep { shard, records: records_of(archived), names: names::of_changes(archived) });
    }

    /// Records which room each archive belongs to, for `conclave disk`. `state` is the replica's initial state, and `pairs` are
    /// the stored records from which it was loaded.
    pub fn name_rooms(&self, shard: u16, state: &Shard, pairs: &[Pair]) {
        self.give(Job::Keep { shard, records: Vec::new(), names: names::of_state(state, pairs) });
    }

    /// Limits the total size of all archives; above it, the oldest messages are deleted. 0 means no limit.
    pub fn limit(&self, bytes_max: u64) {
        self.run(move |files| files.limit(bytes_max));
    }

    /// How many more bytes the archives can take within that limit; `None` if the node is shutting down.
    pub(crate) async fn room(&self) -> Option<u64> {
        self.ask(|files| files.freeing.room()).await
    }

    /// Deletes the files from every archive that `retention` hides at `now`, as far as `cutoffs` allow that.
    pub fn expire(&self, retention: conclave_muc::Service, cutoffs: Cutoffs, now: Timestamp) {
        self.run(move |files| files.expire(&retention, cutoffs, now));
    }

    /// The segments of all archives whose newest record is from this period.
    pub(crate) fn segments_ending_in(&self, period: Range<Timestamp>) -> Vec<SegmentAge> {
        let all = self.gaps.shards().into_iter().filter_map(|shard| self.gaps.reader(shard)).flat_map(|reader| reader.ages());
        all.filter(|segment| period.contains(&Timestamp(segment.newest_ms))).collect()
    }

    /// For how long the writer has been waiting for its present append or sync; zero if there is none.
    pub fn sync_age(&self) -> Duration {
        self.sync_timer.age()
    }

    pub fn disk_bytes(&self) -> u64 {
        self.disk_bytes.load(Ordering::Relaxed)
    }

    /// Sets the disk reserve. The node stops fetching segments from peers before the free space falls to it.
    pub fn set_disk_reserve(&self, bytes: u64) {
        self.disk_reserve.store(bytes, Ordering::Relaxed);
    }

    /// Deletes the messages older than `before`.
    pub fn tend(&self, shard: u16, before: Option<Erasable>) {
        self.run(move |files| files.tend(shard, before));
    }

    /// Calls `then` when everything passed to `keep` so far is on disk.
    pub fn synced(&self, shard: u16, then: impl FnOnce() + Send + 'static) {
        self.run(move |files| files.sync_then(shard, Box::new(then)));
    }

    /// Call when a replica has stopped. Once it `has_moved` to another node, [`Archives::delete_leftovers`] may delete its archive.
    pub fn release_after<F: Future<Output = bool>>(&self, shard: u16, has_moved: F) -> impl Future<Output = ()> + use<F> {
        self.gaps.clone().forget_after(shard, has_moved)
    }

    /// Answers an archive query. Fails if the archive cannot be read.
    pub async fn answer(&self, shard: u16, query: Query, requester: &Requester) -> Result<Vec<Encoded>, StanzaError> {
        let readers = self.own_readers(query.asked.is_search(), query.is_count());
        self.read_for(shard, readers, requester, move |reader| answer_from(reader, &query)).await
    }

    /// Reads from the archive of an account. Fails if the archive cannot be read.
    pub async fn read_account(&self, shard: u16, job: ArchiveJob, retention: Retention) -> Result<ReadResult, StanzaError> {
        let readers = self.own_readers(job.is_search(), job.is_count());
        let requester = Requester::local(job.account.clone());
        let read = move |reader| {
            let source = Source { reader, owner: Account(&job.account), archive: job.archive, is_merged: job.is_merged };
            job.run(&source, retention)
        };
        self.read_for(shard, readers, &requester, read).await
    }

    /// Finds a message and its corrections, for a retraction.
    pub async fn look_up(&self, shard: u16, lookup: Lookup) -> LookedUp {
        let read = move |reader: ArchiveReader| {
            let source = |archive| Source {
                reader: reader.clone(),
                owner: Room { jid: &lookup.room, trimmed: PartEnds::default() },
                archive,
                is_merged: false,
            };
            look_up(&lookup, &both_archives(lookup.archive).map(source))
        };
        self.read(shard, &self.looking_up, read).await.unwrap_or(LookedUp::Failed)
    }

    /// The messages that a room's limits hide. `None` if the archive cannot tell now.
    pub async fn find_hidden(&self, shard: u16, FindingHidden { room, query, .. }: FindingHidden) -> Option<PartEnds> {
        let archives = both_archives(query.archive?);
        let read = move |reader: ArchiveReader| {
            let source = |archive| Source {
                reader: reader.clone(),
                owner: Room { jid: &room, trimmed: PartEnds::default() },
                archive,
                is_merged: false,
            };
            query.answer(&archives.map(source))
        };
        self.read(shard, &self.reading, read).await.ok().flatten()
    }

    /// `None` for the queries that share `reading`.
    fn own_readers(&self, is_search: bool, is_count: bool) -> Option<&Readers> {
        if is_search { Some(&*self.searching) } else { is_count.then_some(&*self.counting) }
    }

    async fn read_for<T: Send + 'static>(
        &self,
        shard: u16,
        readers: Option<&Readers>,
        requester: &Requester,
        read: impl FnOnce(ArchiveReader) -> Result<T, Unreadable> + Send + 'static,
    ) -> Result<T, StanzaError> {
        match readers {
            Some(readers) => readers.run(requester, self.read_now(shard, read)).await,
            None => self.read(shard, &self.reading, read).await,
        }
    }

    async fn read<T: Send + 'static>(
        &self,
        shard: u16,
        permits: &Semaphore,
        read: impl FnOnce(ArchiveReader) -> Result<T, Unreadable> + Send + 'static,
    ) -> Result<T, StanzaError> {
        let _turn = permits.acquire().await;
        self.read_now(shard, read).await
    }

    async fn read_now<T: Send + 'static>(
        &self,
        shard: u16,
        read: impl FnOnce(ArchiveReader) -> Result<T, Unreadable> + Send + 'static,
    ) -> Result<T, StanzaError> {
        let ends = || StanzaError::wait("this node is shutting down");
        let reader = self.ask(move |files| files.reader(shard)).await.ok_or_else(ends)?;
        let read = tokio::task::spawn_blocking(move || read(reader)).await.map_err(|_| ends())?;
        read.map_err(|damage| {
            if Cause::of(&damage) == Cause::OpenFiles {
                warn!(name: "open_files_exhausted", shard, "an archive cannot be read now: {damage}");
                return StanzaError::wait("the server has too many open files; retry later");
            }
            error!(name: "archive_damaged", shard, "an archive cannot be read: {}", explained(&damage));
            StanzaError::new(Condition::InternalServerError).kind(ErrorKind::Wait).text(
                "this part of the archive is missing here or damaged; retry later, after it has been fetched from another node",
            )
        })
    }

    /// Runs `job` on the writer thread, and returns its result.
    async fn ask<T: Send + 'static>(&self, job: impl FnOnce(&mut Files) -> T + Send + 'static) -> Option<T> {
        let (answer, given) = oneshot::channel();
        // The caller may have stopped waiting.
        self.run(|files| drop(answer.send(job(files))));
        given.await.ok()
    }

    fn run(&self, job: impl FnOnce(&mut Files) + Send + 'static) {
        self.give(Job::Run(Box::new(job)));
        self.writer.unpark();
    }

    fn give(&self, job: Job) {
        // Sending cannot fail, because the writer thread runs until the last `Archives` handle is dropped.
        let _ = self.jobs.send(job);
    }
}

pub(super) fn answer_from(reader: ArchiveReader, query: &Query) -> Result<Vec<Encoded>, Unreadable> {
    let owner = Room { jid: &query.room, trimmed: query.trimmed };
    let feed_only = Source { reader, owner, archive: feed_only_archive(query.archive), is_merged: false };
    if let Some(index) = query.fetched
        && feed_only.at(index)?.is_some()
    {
        return answer(query, &feed_only);
    }

    answer(query, &Source { archive: query.archive, is_merged: query.is_merged, ..feed_only })
}

/// The page of an account's export after a cursor, without any retention.
pub(super) fn export_from(
    reader: ArchiveReader,
    account: &conclave_xmpp::BareJid,
    archive: u64,
    after: i64,
) -> Result<ExportPage, Unreadable> {
    ExportPage::archive(&Source { reader, owner: Account(account), archive, is_merged: false }, after, Default::default())
}

/// A guard that aborts the process if the archive writer thread panics. Otherwise checkpoints would wait for it forever.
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
        // Retracted messages are erased in batches, and only appends may run while a batch is pending. Any other job could read
        // the retracted messages. An idle writer finishes the batch, too.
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
            Job::Keep { shard, records, names } => files.keep(shard, &records, names),
            Job::Run(job) => job(files),
        }
    }
}
