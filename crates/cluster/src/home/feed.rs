//! Reads of the feed. The home passes a barrier, notes its newest event, and has its node read the archive. A reader that has
//! caught up costs only the barrier.

use conclave_xmpp::Attachment;

use super::answers::Asking;
use super::barrier::Unlogged;
use super::context::HomeContext;
use super::{Home, Job};
use crate::delivery::answer::{Answer, HomeReply};
use crate::feed::{self, FeedQuery, FeedStart, ShardCursor, ShardPage};

/// The maximum number of open reads. Readers retry after a timeout, so a hung disk would otherwise collect reads without end.
const READS_MAX: usize = 256;

/// A page that the home's node must read with [`feed::read()`].
#[derive(Clone, PartialEq, Debug)]
pub struct FeedRead {
    /// The reader's request.
    pub query: FeedQuery,
    /// The place after the shard's newest event.
    pub newest: ShardCursor,
    session: u64,
    number: u64,
    at: Attachment,
}

impl HomeContext<'_> {
    pub fn ask_feed(&mut self, query: FeedQuery, asking: Asking<'_>) {
        if self.shared.feed_reads >= READS_MAX {
            return self.tell(asking, HomeReply::Declined);
        }

        let Asking { request, at } = asking;
        let read = FeedRead { query, newest: ShardCursor::default(), session: request.session.id, number: request.number, at };
        self.shared.reading.insert((read.session, read.number));
        self.shared.feed_reads += 1;

        if query.start == FeedStart::Applied {
            return self.start_feed_read(Box::new(read));
        }

        self.queue(Unlogged { feed_read: Some(Box::new(read)), ..Unlogged::default() });
        self.begin_barrier();
    }

    /// Goes on with a read that has passed its barrier, or needs none.
    pub fn start_feed_read(&mut self, mut read: Box<FeedRead>) {
        read.newest = self.shard.newest_event();
        match feed::without_archive(&read.query, read.newest) {
            Some(page) => self.end_feed_read(&read, Some(page)),
            None => self.start_job(Job::ReadFeed(read)),
        }
    }

    /// Answers the reader. `page` is `None` if the archive could not be read.
    pub fn end_feed_read(&mut self, read: &FeedRead, mut page: Option<ShardPage>) {
        // A read of an earlier activation is unknown here. Its edge retries it.
        if !self.shared.reading.remove(&(read.session, read.number)) {
            return;
        }
        self.shared.feed_reads -= 1;

        if let Some(page) = &mut page {
            page.erase_ended(self.shard);
        }

        let verdict = page.map(Box::new).map_or(HomeReply::Declined, HomeReply::Events);
        let answer = Answer { session: read.session, number: read.number, verdict };
        self.send_now(Unlogged { answers: vec![(answer, read.at)], ..Unlogged::default() });
    }
}

impl Home {
    pub(crate) fn note_disk_full(&mut self, is_full: bool) {
        self.shared.disk_full = is_full;
    }
}
