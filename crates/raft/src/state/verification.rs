//! Verifies the large values in the background, because a start skips them and many are never read.
//!
//! A pass adds up a group's values in the order of their numbers, in short steps. Checkpoints go on in between, and correct
//! the sum for their changes behind the pass. So it must end with the sum of the header, which also reveals a missing value.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::head::Verified;
use super::record::{Assembly, ValueNumber, range_prefix, value_number, values_prefix};
use super::writer::Writer;
use super::{StateError, StateStore};
use crate::node::blocking;

/// The first pass waits until the node has caught up and its clients have returned.
pub(super) const FIRST_PASS_AFTER: Duration = Duration::from_secs(10 * 60);
/// Damage is rare, and a pass displaces useful pages from the caches.
pub(super) const PASS_PAUSE: Duration = Duration::from_secs(24 * 60 * 60);
/// A missed value shortens the pause to this. A read that races with a deletion misses too, and must not keep the passes running.
pub(super) const PASS_PAUSE_MIN: Duration = Duration::from_secs(60 * 60);

/// A step ends with the value that reaches this size. Checkpoints wait for it.
pub(super) const STEP_BYTES: usize = 256 * 1024;
/// Limits a pass to about 2.5 MiB a second.
pub(super) const STEP_PAUSE: Duration = Duration::from_millis(100);

/// Repeats the pass until the store is closed. Corruption exits the process, unless the node is alone.
pub(crate) async fn verify_values(store: StateStore, is_alone: impl Fn() -> bool) {
    let _ = timeout(FIRST_PASS_AFTER, store.shared.value_missed.notified()).await;
    while pass(&store, is_alone()).await.is_ok() {
        sleep(PASS_PAUSE_MIN).await;
        let _ = timeout(PASS_PAUSE - PASS_PAUSE_MIN, store.shared.value_missed.notified()).await;
    }
}

async fn pass(store: &StateStore, is_alone: bool) -> Result<(), String> {
    let step = if is_alone { step_alone } else { step };
    let groups: Vec<u32> = store.shared.summaries().keys().copied().collect();
    for group in groups {
        let mut has_more = true;
        while has_more {
            let shared = store.shared.clone();
            has_more = blocking(move || shared.live("verify the values in", |writer| step(writer, group))).await?;
            sleep(STEP_PAUSE).await;
        }
    }
    Ok(())
}

/// Verifies the group's next values. Returns false once all are verified; the next step then begins a new pass.
pub(super) fn step(writer: &mut Writer, group: u32) -> Result<bool, StateError> {
    let progress = verify_next(writer, group)?;
    writer.set_verified(group, progress.unwrap_or_default());
    Ok(progress.is_some())
}

/// Like [`step`], but only logs damage, and skips the rest of the group. A lone node may have nothing to rebuild from, so an exit
/// could cost its whole state for a value that nobody reads.
pub(super) fn step_alone(writer: &mut Writer, group: u32) -> Result<bool, StateError> {
    match step(writer, group) {
        Err(error @ (StateError::Damaged { .. } | StateError::Io { what: "read", .. })) => {
            tracing::error!(name: "value_damaged", %error, "a stored value is damaged, and no peer has a copy; restore a backup");
            writer.set_verified(group, Verified::default());
            Ok(false)
        }
        outcome => outcome,
    }
}

fn verify_next(writer: &Writer, group: u32) -> Result<Option<Verified>, StateError> {
    let Some(head) = writer.head(group) else { return Ok(None) };
    let damaged = |reason: String| StateError::damaged(writer.database.path(), format!("group {group}: {reason}"));
    let prefix = values_prefix(group, head.generation);
    let ValueNumber { range, within } = head.verified.next;
    let from = [range_prefix(group, head.generation, range).as_slice(), &within.to_be_bytes()].concat();

    let mut sum = head.verified.sum;
    let mut bytes = 0;
    let mut assembly = Assembly::default();
    for record in writer.database.scan_from(&from)? {
        let (key, chunk) = record?;
        if !key.starts_with(&prefix) {
            break;
        }
        bytes += chunk.len();

        let Some(pair) = assembly.take(&key, &chunk).map_err(damaged)? else { continue };
        let Some(number) = value_number(pair.key) else { continue };
        sum.add(pair.sum);
        if bytes >= STEP_BYTES && number.within < u128::MAX {
            return Ok(Some(Verified { next: ValueNumber { within: number.within + 1, ..number }, sum }));
        }
    }

    assembly.end().map_err(damaged)?;
    if head.values.is_some_and(|values| values != sum) {
        return Err(damaged("its values do not match its header".to_owned()));
    }
    Ok(None)
}
