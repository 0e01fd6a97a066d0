//! Visits all rooms or accounts of a shard, a page at a time. A whole scan would stall the requests of a large shard.

use std::ops::Bound;

use conclave_muc::steps::counted;
use conclave_xmpp::BareJid;

/// How many rooms or accounts a scan visits at one tick. With 16 shards, it passes 100,000 accounts in 13 ticks.
const PAGE_ITEMS: usize = 500;

/// A larger shard gets larger pages, so that no timer waits for more than 5 s.
const PAGES_MAX: usize = 50;

/// The cursor of a scan. A scan skips JIDs that are inserted before its cursor, so the home must also follow new commits.
#[derive(Clone, Debug, Default)]
pub(super) struct Scan {
    /// Where the next page begins; `None` unless the scan is running.
    next: Option<Bound<BareJid>>,
}

impl Scan {
    pub fn begin() -> Scan {
        Scan { next: Some(Bound::Unbounded) }
    }

    pub fn is_running(&self) -> bool {
        self.next.is_some()
    }

    /// Takes the next page. `items_from` lists the items from a bound onwards, in the order of their JIDs. `total` is the
    /// number of all items.
    pub fn next_page<'a, T, I>(&mut self, total: usize, items_from: impl FnOnce(Bound<BareJid>) -> I) -> Vec<(&'a BareJid, T)>
    where
        I: Iterator<Item = (&'a BareJid, T)>,
    {
        let Some(start) = self.next.take() else { return Vec::new() };
        let mut items = items_from(start);

        let size = PAGE_ITEMS.max(total.div_ceil(PAGES_MAX));
        let page = counted(items.by_ref().take(size)).collect();
        self.next = items.next().map(|(jid, _)| Bound::Included(jid.clone()));
        page
    }
}
