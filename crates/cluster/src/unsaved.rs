//! Bounds the writes that the homes of one node have admitted, and that no checkpoint has stored yet. Writers so go at the speed of
//! the state store.
//!
//! A writer may have as many unsaved bytes as it leaves free: one gets half of the limit, and two get a third each. Network
//! switches share their buffers by this rule, as "dynamic thresholds". Writers that come one after another would leave almost
//! nothing, so a part of the limit is headroom for accounts with few unsaved bytes.
//!
//! The limit is a size and no age: a few seconds of writes at full speed can take minutes to store.
//!
//! The size of a request estimates the bytes that it adds to the next checkpoint. A request of size 0 always passes: a slow store
//! must not keep users from talking, logging in, deleting data, or defending themselves.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use conclave_accounts::{AccountStep, DataChange};
use conclave_muc::change::{HatStep, Item, Moderation};
use conclave_muc::{Affiliation, Change, Outcome, RequestChange};
use conclave_xmpp::{BareJid, PresenceKind, Stanza};

/// The most unsaved bytes of a node. One account can fill the largest list of affiliations at once.
pub const UNSAVED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Checkpoints begin early at this fraction of the limit. That is half the share of a lone writer, which can so go on meanwhile.
const CHECKPOINT_ONE_IN: usize = 4;

/// A request counts as at most this fraction of the limit, so that even the largest one can pass.
const REQUEST_ONE_IN: usize = 8;

/// This fraction of the limit is headroom. The rest still holds the full shares of three writers.
const HEADROOM_ONE_IN: usize = 4;

/// An account may use the headroom while it stays within this fraction of the limit: 512 KiB, for an avatar and OMEMO bundles.
const LIGHT_ONE_IN: usize = 128;

/// The id of the service's IQs to rooms for an import. The node retries them after [`BUSY_TEXT`].
pub const IMPORT_ID: &str = "import";

/// Like [`IMPORT_ID`], for a command or a call of the HTTP API.
pub const COMMAND_ID: &str = "command";

/// The text of the `wait` error. `conclave import` recognises it, also from nodes of other versions, so it must not change.
pub const BUSY_TEXT: &str = "the server is still storing earlier changes; try again in a few seconds";

/// What a record counts besides its long texts. The work of the store depends more on the number of records than on their size.
pub(crate) const RECORD_BYTES: usize = 1024;

/// The unsaved writes of all homes of one node.
pub struct UnsavedWrites {
    bytes_max: usize,
    sums: Mutex<Sums>,
}

/// The holder of a share of the limit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Writer {
    Account(BareJid),
    /// All imports of accounts and rooms together, and what groups add.
    Imports,
    /// The packing of all shards together.
    Packing,
}

/// A part of the limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Pool {
    Shared,
    Headroom,
}

#[derive(Default)]
struct Sums {
    total: usize,
    /// How much of `total` is in the headroom.
    in_headroom: usize,
    /// A writer without unsaved bytes has no entry.
    by_writer: BTreeMap<Writer, usize>,
}

/// The bytes of one request. They count until this is dropped.
#[derive(Debug)]
pub(crate) struct Reservation {
    unsaved: Arc<UnsavedWrites>,
    writer: Writer,
    pool: Pool,
    bytes: usize,
}

impl UnsavedWrites {
    /// Uses another limit than [`UNSAVED_BYTES_MAX`].
    pub fn with_limit(bytes_max: usize) -> UnsavedWrites {
        UnsavedWrites { bytes_max, sums: Mutex::default() }
    }

    /// The unsaved bytes of all writers.
    pub fn bytes(&self) -> usize {
        self.sums().total
    }

    /// Whether writers could be refused if the node waited for its periodic checkpoint.
    pub(crate) fn needs_checkpoint(&self) -> bool {
        self.bytes() >= self.bytes_max / CHECKPOINT_ONE_IN
    }

    /// Whether imports may write another record.
    pub(crate) fn has_room_for_imports(&self) -> bool {
        self.pool_for(&self.sums(), &Writer::Imports, self.capped(RECORD_BYTES)).is_some()
    }

    /// `None` if the writer has to wait.
    pub(crate) fn reserve(self: &Arc<Self>, writer: Writer, bytes: usize) -> Option<Reservation> {
        let bytes = self.capped(bytes);
        let mut sums = self.sums();
        let pool = self.pool_for(&sums, &writer, bytes)?;
        Some(self.add(&mut sums, writer, pool, bytes))
    }

    /// Counts a write that cannot wait, as an import. It may exceed the limit, but takes nothing from the headroom.
    pub(crate) fn force_reserve(self: &Arc<Self>, bytes: usize) -> Reservation {
        self.add(&mut self.sums(), Writer::Imports, Pool::Shared, self.capped(bytes))
    }

    fn capped(&self, bytes: usize) -> usize {
        bytes.min(self.bytes_max.div_ceil(REQUEST_ONE_IN))
    }

    fn pool_for(&self, sums: &Sums, writer: &Writer, bytes: usize) -> Option<Pool> {
        let headroom = self.bytes_max / HEADROOM_ONE_IN;
        let own = sums.by_writer.get(writer).copied().unwrap_or(0) + bytes;

        let free = self.bytes_max.saturating_sub(sums.total + bytes);
        if own <= free && free >= headroom - sums.in_headroom {
            return Some(Pool::Shared);
        }

        let is_light = matches!(writer, Writer::Account(_)) && own <= self.bytes_max / LIGHT_ONE_IN;
        let free_headroom = headroom.saturating_sub(sums.in_headroom + bytes);
        (is_light && own <= free_headroom).then_some(Pool::Headroom)
    }

    fn add(self: &Arc<Self>, sums: &mut Sums, writer: Writer, pool: Pool, bytes: usize) -> Reservation {
        sums.total += bytes;
        if pool == Pool::Headroom {
            sums.in_headroom += bytes;
        }
        *sums.by_writer.entry(writer.clone()).or_default() += bytes;

        Reservation { unsaved: self.clone(), writer, pool, bytes }
    }

    fn sums(&self) -> MutexGuard<'_, Sums> {
        self.sums.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Default for UnsavedWrites {
    fn default() -> UnsavedWrites {
        UnsavedWrites::with_limit(UNSAVED_BYTES_MAX)
    }
}

impl fmt::Debug for UnsavedWrites {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("UnsavedWrites").field("bytes", &self.bytes()).finish_non_exhaustive()
    }
}

impl Reservation {
    pub(crate) fn writer(&self) -> &Writer {
        &self.writer
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let mut sums = self.unsaved.sums();
        sums.total -= self.bytes;
        if self.pool == Pool::Headroom {
            sums.in_headroom -= self.bytes;
        }

        if let Some(own) = sums.by_writer.get_mut(&self.writer) {
            *own -= self.bytes;
            if *own == 0 {
                sums.by_writer.remove(&self.writer);
            }
        }
        debug_assert_eq!(sums.total == 0, sums.by_writer.is_empty(), "each unsaved byte belongs to a writer");
    }
}

/// The size of a stanza to a room.
pub(crate) fn size_of_outcome(outcome: &Outcome) -> usize {
    let (Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) = outcome else { return 0 };
    let of_moderation = |moderation: &Moderation| size_of_items(&moderation.items);

    match change {
        Change::Moderate(moderation) if is_single_ban(moderation) => 0,
        Change::Moderate(moderation) => of_moderation(moderation),
        Change::Configure(configuration) => configuration.ranks.as_ref().map_or(0, of_moderation),
        Change::Invite(invited) => {
            RECORD_BYTES * invited.remembered.len() + invited.memberships.as_ref().map_or(0, of_moderation)
        }
        Change::Create(room) => RECORD_BYTES + size_of_items(&room.items),
        Change::VCard(Some(vcard)) => RECORD_BYTES + vcard.content.as_str().len(),
        Change::Hat(hat) if matches!(hat.step, HatStep::Create { .. } | HatStep::Assign { .. }) => RECORD_BYTES,
        Change::Register { .. } => RECORD_BYTES,
        Change::Request(RequestChange::Made(request)) => RECORD_BYTES + request.text.len(),
        _ => 0,
    }
}

/// A list of bans counts, because it takes as long to store as a list of members.
fn is_single_ban(moderation: &Moderation) -> bool {
    matches!(moderation.items[..], [Item::Affiliation { affiliation: Affiliation::Outcast, .. }])
}

/// The size of changes of roles and affiliations.
pub(crate) fn size_of_items(items: &[Item]) -> usize {
    let of_item = |item: &Item| match item {
        Item::Role { .. } | Item::Mute { .. } | Item::Affiliation { affiliation: Affiliation::None, .. } => 0,
        Item::Affiliation { reason, .. } => RECORD_BYTES + reason.as_ref().map_or(0, String::len),
    };
    items.iter().map(of_item).sum()
}

/// The size of a stanza from or to an account, which has led to `steps`.
pub(crate) fn size_of_stanza(stanza: &Stanza, steps: &[AccountStep]) -> usize {
    let may_add = match stanza {
        Stanza::Iq(_) => !is_removal_or_single_block(steps),
        Stanza::Presence(presence) => presence.kind == PresenceKind::Subscribe,
        Stanza::Message(_) => false,
    };
    if may_add { size_of_steps(steps) } else { 0 }
}

/// The removal of a contact may change its record first, to cancel its subscriptions.
fn is_removal_or_single_block(steps: &[AccountStep]) -> bool {
    let blocks = steps.iter().filter(|step| matches!(step, AccountStep::Data(_, DataChange::Blocked(_, Some(())))));
    blocks.count() == 1 || steps.iter().any(|step| matches!(step, AccountStep::Data(_, DataChange::Contact(_, None))))
}

/// The size of the users' data that `steps` store.
pub(crate) fn size_of_steps(steps: &[AccountStep]) -> usize {
    let of_step = |step: &AccountStep| match step {
        AccountStep::Data(_, change) => size_of_data(change),
        AccountStep::File(_, Some(_)) => RECORD_BYTES,
        _ => 0,
    };
    steps.iter().map(of_step).sum()
}

fn size_of_data(change: &DataChange) -> usize {
    let texts: usize = match change {
        DataChange::VCard(Some(vcard)) => vcard.as_str().len(),
        DataChange::Item((_, id), Some(item)) => item.bytes(id),
        DataChange::Contact(_, Some(contact)) => {
            let groups: usize = contact.groups.iter().map(|group| group.len()).sum();
            groups + contact.full_name.as_ref().map_or(0, |name| name.as_str().len())
        }
        DataChange::Request(_, Some(request)) => request.rest.len(),
        DataChange::Blocked(_, Some(())) | DataChange::Node(_, Some(_)) | DataChange::Subscriber(_, Some(_)) => 0,
        _ => return 0,
    };
    RECORD_BYTES + texts
}

#[cfg(test)]
mod tests {
    use super::*;

    const KIB: usize = 1024;
    const MIB: usize = 1024 * KIB;

    fn account(number: usize) -> Writer {
        Writer::Account(BareJid::parse(&format!("u{number}@h")).unwrap())
    }

    /// The accounts write one after another, each until it is refused.
    fn flood(unsaved: &Arc<UnsavedWrites>, accounts: usize) -> Vec<Reservation> {
        let writes = |number| std::iter::from_fn(move || unsaved.reserve(account(number), 64 * KIB));
        (0..accounts).flat_map(writes).collect()
    }

    #[test]
    fn heavy_writers_get_equal_shares_and_leave_room_for_light_writers() {
        for (writers, share) in [(1, 600), (2, 400), (9, 100), (90, 10)] {
            let unsaved = Arc::new(UnsavedWrites::with_limit(1200));
            let admitted: Vec<_> = (0..200).filter_map(|turn| unsaved.reserve(account(turn % writers), 10)).collect();

            assert_eq!(unsaved.bytes(), writers * share);
            assert!(unsaved.sums().by_writer.values().all(|bytes| *bytes == share));
            assert!(unsaved.reserve(account(writers), 5).is_some());

            drop(admitted);
            assert_eq!(unsaved.bytes(), 0);
        }
    }

    #[test]
    fn successive_heavy_writers_and_imports_leave_the_headroom_to_light_writers() {
        let unsaved = Arc::new(UnsavedWrites::default());
        let _heavy = flood(&unsaved, 30);
        assert!(!unsaved.has_room_for_imports());

        let _forced = unsaved.force_reserve(8 * MIB);
        assert!(unsaved.bytes() > UNSAVED_BYTES_MAX);
        assert!(unsaved.reserve(account(30), 513 * KIB).is_none());
        assert!(unsaved.reserve(account(30), 512 * KIB).is_some());
    }

    #[test]
    fn light_writers_stay_within_the_limit_and_give_the_headroom_back() {
        let unsaved = Arc::new(UnsavedWrites::default());
        let admitted = flood(&unsaved, 100);
        assert_eq!(unsaved.bytes(), UNSAVED_BYTES_MAX - 64 * KIB);

        drop(admitted);
        assert_eq!(unsaved.sums().in_headroom, 0);
    }

    #[test]
    fn a_request_above_the_limit_passes_an_idle_node() {
        let unsaved = Arc::new(UnsavedWrites::with_limit(900));
        assert!(unsaved.reserve(account(0), 1000).is_some());
    }
}
