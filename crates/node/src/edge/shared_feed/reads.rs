//! The recent reads of one shard's feed.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use conclave_cluster::feed::{FeedStart, ShardCursor, ShardPage};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use tokio::time::{Instant, timeout_at};

use super::ANSWER_MAX;

/// The maximum number of reads that are kept, which bounds their memory. If all are open, the shard is unavailable to the next.
const READS_MAX: usize = 64;

/// How long a slow read waits for its reader to come back. A home answers within half of this, or not at all.
const KEPT_MAX: Duration = Duration::from_secs(10);

/// The number of confirmed cursors that are kept. Readers that have caught up have only a few different ones.
const CONFIRMED_MAX: usize = 32;

type PendingPage = BoxFuture<'static, Option<Arc<ShardPage>>>;

#[derive(Default)]
pub(super) struct Reads {
    recent: Vec<Arc<Read>>,
    confirmed: VecDeque<ShardCursor>,
}

pub(super) struct Read {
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
