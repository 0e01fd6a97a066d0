//! Makes one page from the feeds of all shards.

pub(super) mod cursor;
pub(super) mod event_json;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use conclave_cluster::feed::{FeedStart, PAGE_BYTES_MAX, ShardCursor, ShardPage};
use conclave_node::edge::shared_feed::{FeedReader, POLL_INTERVAL};
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};

use super::AdminError;
use cursor::FeedCursor;
use event_json::EventJson;

/// The cursor always stands right after the events, so the page is valid wherever a method is cancelled.
pub(super) struct PageBuilder {
    pub cursor: FeedCursor,
    pub events: Vec<Value>,
    pub unavailable: BTreeSet<u16>,
    reader: FeedReader,
    limit: usize,
    /// Of the events as JSON, and of the one that did not fit.
    bytes: usize,
    /// The shards whose homes have checked the cursor in this call.
    checked: BTreeSet<u16>,
}

/// The cursor after all committed events. It needs every shard, or the events of the missing one would be skipped later.
pub(super) async fn now(reader: &FeedReader, shards: u16) -> Result<FeedCursor, AdminError> {
    reader.refresh().await;

    let unavailable = |shard| AdminError::unavailable(format!("`now` needs all shards, and shard {shard} is unavailable; retry"));
    let ends = (0..shards).map(|shard| reader.end(shard).map(Some).ok_or_else(|| unavailable(shard)));
    Ok(FeedCursor { turn: 0, shards: ends.collect::<Result<_, _>>()? })
}

impl PageBuilder {
    pub fn new(reader: FeedReader, cursor: FeedCursor, limit: usize) -> PageBuilder {
        PageBuilder {
            cursor,
            events: Vec::new(),
            unavailable: BTreeSet::new(),
            reader,
            limit,
            bytes: 0,
            checked: BTreeSet::new(),
        }
    }

    /// Takes what was committed before the call, as far as it fits.
    pub async fn take_committed(&mut self) {
        self.fill().await;
        if !self.is_full() {
            self.reader.refresh().await;
            self.fill().await;
        }
    }

    /// Returns once the page has an event, or at the deadline.
    pub async fn wait_until(&mut self, deadline: Instant) {
        self.fill().await;
        while self.events.is_empty() && Instant::now() < deadline {
            // No poll tells when a failed or slow read would succeed.
            let must_retry =
                self.cursor.in_turn().any(|shard| self.reader.end(shard).is_some_and(|end| self.must_read(shard, end)));
            let until = if must_retry { deadline.min(Instant::now() + POLL_INTERVAL) } else { deadline };

            let _ = timeout_at(until, self.reader.changed()).await;
            self.fill().await;
        }
    }

    async fn fill(&mut self) {
        self.unavailable = self.cursor.in_turn().filter(|shard| self.reader.end(*shard).is_none()).collect();

        loop {
            let before = self.events.len();
            for shard in self.cursor.in_turn() {
                if self.is_full() {
                    return;
                }
                if !self.unavailable.contains(&shard) && self.read(shard).await.is_none() {
                    self.unavailable.insert(shard);
                }
            }

            if self.events.len() == before {
                return;
            }
        }
    }

    /// `None` if the shard is unavailable.
    async fn read(&mut self, shard: u16) -> Option<()> {
        let end = self.reader.end(shard)?;
        if !self.must_read(shard, end) {
            return Some(());
        }

        let space = (self.limit - self.events.len()) as u64;
        let page = match self.cursor.of(shard) {
            // Readers that stop at the polled end have the same cursor, and share their next page.
            Some(cursor) => {
                let wanted = end.number.saturating_sub(cursor.number).clamp(1, space);
                self.reader.read(shard, FeedStart::After(cursor), wanted as u32).await?
            }
            // Only a shard with a cursor can report a loss, so each gets one before any fills the page.
            None => self.reader.read(shard, FeedStart::Oldest, 1).await?,
        };

        self.checked.insert(shard);
        self.take(shard, &page);
        Some(())
    }

    fn must_read(&self, shard: u16, end: ShardCursor) -> bool {
        let Some(cursor) = self.cursor.of(shard) else { return true };
        cursor.number < end.number || !(self.checked.contains(&shard) || self.reader.is_confirmed(shard, &cursor))
    }

    fn take(&mut self, shard: u16, page: &ShardPage) {
        for item in &page.items {
            let event = json!(EventJson::new(shard, self.cursor.of(shard).unwrap_or_default(), item));
            self.bytes += event.to_string().len();
            if self.is_full() && !self.events.is_empty() {
                return;
            }

            self.events.push(event);
            self.cursor.set(shard, item.cursor);
            self.cursor.pass_turn(shard);
        }
        self.cursor.set(shard, page.next);
    }

    fn is_full(&self) -> bool {
        self.events.len() >= self.limit || self.bytes > PAGE_BYTES_MAX as usize
    }
}
