//! Lets the readers of events at this node share their requests to the homes.
//!
//! While there are readers, one task for each shard polls the shard's newest cursor. A reader asks for a page only if its own
//! cursor is older, and readers with the same cursor share the page. So a waiting reader costs a home nothing.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use conclave_cluster::feed::{FeedQuery, FeedStart, PAGE_BYTES_MAX, ShardCursor, ShardPage};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared, join_all};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{Instant, timeout, timeout_at};

use super::hub::Hub;
use crate::locks::Locked;
use crate::tasks;

/// The time between two polls of a shard. It is most of the delay with which a waiting reader gets an event.
pub const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The time between two polls with a barrier, unless a reader needs one. A barrier costs a round trip to the other replicas, but
/// only it reveals a home that is cut off.
const BARRIER_INTERVAL: Duration = Duration::from_secs(2);

/// A shard counts as unavailable while a request to it is older than this. The request goes on, so a slow shard still delivers.
const ANSWER_MAX: Duration = Duration::from_secs(1);

/// The maximum number of pages that this node reads from one home at a time. The home's threads also serve archive queries.
const READS_AT_ONCE_MAX: usize = 2;

/// The maximum number of reads that are kept, which bounds their memory. If all are open, the shard is unavailable to the next.
const READS_MAX: usize = 64;

/// How long a slow read waits for its reader to come back. A home answers within half of this, or not at all.
const KEPT_MAX: Duration = Duration::from_secs(10);

/// The number of confirmed cursors that are kept. Readers that have caught up have only a few different ones.
const CONFIRMED_MAX: usize = 32;

type AskHome = dyn Fn(u16, FeedQuery) -> BoxFuture<'static, Option<ShardPage>> + Send + Sync;

pub struct SharedFeed {
    ask_home: Box<AskHome>,
    shards: Vec<ShardFeed>,
    /// Signals that the end of some shard has changed. Each reader has a receiver.
    changes: watch::Sender<()>,
}

struct ShardFeed {
    /// `None` while the shard is not polled.
    last_poll: watch::Sender<Option<Poll>>,
    poll_wanted: Notify,
    reads: Mutex<Reads>,
    permits: Semaphore,
}

#[derive(Clone, Copy)]
struct Poll {
    /// When the last poll with a barrier began. `end` includes all that was committed then.
    began: Instant,
    /// `None` if the shard is unavailable.
    end: Option<ShardCursor>,
}

/// One call's access to the feed. The node polls as long as one exists.
pub struct FeedReader {
    feed: Arc<SharedFeed>,
    changes: watch::Receiver<()>,
    arrived: Instant,
}

impl SharedFeed {
    pub fn of_hub(hub: Arc<Hub>, shards: u16) -> Arc<SharedFeed> {
        SharedFeed::new(shards, move |shard, query| {
            let hub = hub.clone();
            async move { hub.read_events(shard, query).await }
        })
    }

    pub fn new<F>(shards: u16, ask_home: impl Fn(u16, FeedQuery) -> F + Send + Sync + 'static) -> Arc<SharedFeed>
    where
        F: Future<Output = Option<ShardPage>> + Send + 'static,
    {
        let shard = |_| ShardFeed {
            last_poll: watch::Sender::new(None),
            poll_wanted: Notify::new(),
            reads: Mutex::default(),
            permits: Semaphore::new(READS_AT_ONCE_MAX),
        };
        Arc::new(SharedFeed {
            ask_home: Box::new(move |shard, query| ask_home(shard, query).boxed()),
            shards: (0..shards).map(shard).collect(),
            changes: watch::Sender::new(()),
        })
    }

    /// Polls whenever there are readers. Never returns.
    pub async fn run(self: Arc<Self>) {
        join_all((0..self.shards.len() as u16).map(|shard| self.follow(shard))).await;
    }

    /// Returns once each shard has been polled, perhaps before this call.
    pub async fn reader(self: &Arc<Self>) -> FeedReader {
        let reader = FeedReader { feed: self.clone(), changes: self.changes.subscribe(), arrived: Instant::now() };
        self.await_polls(None).await;
        reader
    }

    fn shard(&self, shard: u16) -> &ShardFeed {
        &self.shards[usize::from(shard)]
    }

    /// Does not wait for a shard that is known to be unavailable.
    async fn await_polls(&self, since: Option<Instant>) {
        let suffices = move |poll: &Option<Poll>| poll.is_some_and(|poll| poll.end.is_none() || Some(poll.began) >= since);
        for shard in &self.shards {
            if !suffices(&shard.last_poll.borrow()) {
                shard.poll_wanted.notify_one();
            }
        }

        for shard in &self.shards {
            let _ = shard.last_poll.subscribe().wait_for(suffices).await;
        }
    }

    async fn follow(&self, shard: u16) {
        let state = self.shard(shard);
        state.poll_wanted.notified().await;

        let mut is_wanted = true;
        loop {
            let began = Instant::now();
            match state.recent_barrier().filter(|_| !is_wanted) {
                Some(barrier) => self.poll(shard, FeedStart::Applied, barrier).await,
                None => self.poll(shard, FeedStart::Now, began).await,
            }

            is_wanted = timeout_at(began + POLL_INTERVAL, state.poll_wanted.notified()).await.is_ok();
            let has_reads = state.reads.locked().expire();
            // This counts under the lock of `last_poll`, so a new reader is either counted, or finds `None` and asks for a poll.
            let stop_if_unused = |poll: &mut Option<Poll>| poll.take_if(|_| self.changes.receiver_count() == 0).is_some();
            if !is_wanted && !has_reads && state.last_poll.send_if_modified(stop_if_unused) {
                state.poll_wanted.notified().await;
            }
        }
    }

    async fn poll(&self, shard: u16, start: FeedStart, began: Instant) {
        let mut answer = pin!((self.ask_home)(shard, query(start, 1)));
        let page = match timeout(ANSWER_MAX, &mut answer).await {
            Ok(page) => page,
            Err(_) => {
                self.publish(shard, Poll { began, end: None });
                answer.await
            }
        };
        self.publish(shard, Poll { began, end: page.map(|page| page.next) });
    }

    fn publish(&self, shard: u16, poll: Poll) {
        let state = self.shard(shard);
        let before = state.end();

        // The history may have gone back while the shard was unavailable, or was not polled.
        let goes_on = before.zip(poll.end).is_some_and(|(before, end)| before == end || before.number < end.number);
        if !goes_on {
            state.reads.locked().forget_confirmed();
        }
        if let Some(end) = poll.end {
            state.reads.locked().confirm(end);
        }

        state.last_poll.send_replace(Some(poll));
        if before != poll.end {
            self.changes.send_replace(());
        }
    }

    async fn fetch(self: Arc<Self>, shard: u16, query: FeedQuery) -> Option<Arc<ShardPage>> {
        let state = self.shard(shard);
        let _permit = timeout(ANSWER_MAX, state.permits.acquire()).await.ok()?;
        let page = (self.ask_home)(shard, query).await?;

        state.reads.locked().confirm(page.next);
        Some(Arc::new(page))
    }
}

impl ShardFeed {
    /// When the last barrier began; `None` if the next is due. Only a barrier ends an outage.
    fn recent_barrier(&self) -> Option<Instant> {
        let poll = (*self.last_poll.borrow())?;
        (poll.end.is_some() && poll.began.elapsed() < BARRIER_INTERVAL).then_some(poll.began)
    }

    fn end(&self) -> Option<ShardCursor> {
        self.last_poll.borrow().and_then(|poll| poll.end)
    }
}

impl FeedReader {
    /// Where the shard's feed ended at the last poll; `None` if the shard is unavailable.
    pub fn end(&self, shard: u16) -> Option<ShardCursor> {
        self.feed.shard(shard).end()
    }

    /// Waits until the ends include all that was committed when this reader arrived.
    pub async fn refresh(&self) {
        self.feed.await_polls(Some(self.arrived)).await;
    }

    /// Waits until an end has changed since the last call.
    pub async fn changed(&mut self) {
        let _ = self.changes.changed().await;
    }

    /// Whether the home has lately returned this cursor. Any other may stem from before a restore, whatever its number.
    pub fn is_confirmed(&self, shard: u16, cursor: &ShardCursor) -> bool {
        self.feed.shard(shard).reads.locked().is_confirmed(cursor)
    }

    /// `None` if the shard is unavailable. A page that is shared has the size that its first reader asked for.
    pub async fn read(&self, shard: u16, start: FeedStart, events_max: u32) -> Option<Arc<ShardPage>> {
        let begin = || {
            let task = tasks::spawn(self.feed.clone().fetch(shard, query(start, events_max)));
            async { task.await.ok().flatten() }.boxed()
        };
        let read = self.feed.shard(shard).reads.locked().join_or_begin(start, self.arrived, begin)?;
        read.page().await
    }
}

fn query(start: FeedStart, events_max: u32) -> FeedQuery {
    FeedQuery { start, events_max, bytes_max: PAGE_BYTES_MAX }
}

type PendingPage = BoxFuture<'static, Option<Arc<ShardPage>>>;

/// The recent reads of one shard's feed.
#[derive(Default)]
struct Reads {
    recent: Vec<Arc<Read>>,
    confirmed: VecDeque<ShardCursor>,
}

struct Read {
    start: FeedStart,
    began: Instant,
    page: Shared<PendingPage>,
    /// When the first reader got the outcome.
    delivered: OnceLock<Instant>,
}

impl Reads {
    /// `arrived` is when the reader's call began.
    pub fn join_or_begin(
        &mut self,
        start: FeedStart,
        arrived: Instant,
        begin: impl FnOnce() -> PendingPage,
    ) -> Option<Arc<Read>> {
        if let Some(read) = self.recent.iter().find(|read| read.start == start && read.serves(arrived)) {
            return Some(read.clone());
        }

        if self.recent.len() >= READS_MAX {
            self.expire();
        }
        if self.recent.len() >= READS_MAX {
            return None;
        }

        let read = Arc::new(Read { start, began: Instant::now(), page: begin().shared(), delivered: OnceLock::new() });
        self.recent.push(read.clone());
        Some(read)
    }

    /// Returns whether reads remain.
    pub fn expire(&mut self) -> bool {
        self.recent.retain(|read| read.delivered.get().is_none() && read.began.elapsed() < KEPT_MAX);
        !self.recent.is_empty()
    }

    pub fn confirm(&mut self, cursor: ShardCursor) {
        if !self.is_confirmed(&cursor) {
            self.confirmed.push_front(cursor);
            self.confirmed.truncate(CONFIRMED_MAX);
        }
    }

    pub fn is_confirmed(&self, cursor: &ShardCursor) -> bool {
        self.confirmed.contains(cursor)
    }

    pub fn forget_confirmed(&mut self) {
        self.confirmed.clear();
    }
}

impl Read {
    pub async fn page(&self) -> Option<Arc<ShardPage>> {
        let page = timeout_at(self.began + ANSWER_MAX, self.page.clone()).await.ok()?;
        self.delivered.get_or_init(Instant::now);
        page
    }

    /// A later call reads again, because a message may have been retracted since. A failure holds until the next poll.
    fn serves(&self, arrived: Instant) -> bool {
        match self.page.peek() {
            Some(None) => true,
            // A reader repeats an empty read only after a poll has shown newer events.
            Some(Some(page)) if page.items.is_empty() => false,
            _ => self.delivered.get().is_none_or(|delivered| *delivered >= arrived),
        }
    }
}
