//! The alarm for resumable sessions that no standby has.

use std::sync::Arc;
use std::time::Duration;

use super::Journal;
use crate::alarms::{Alarm, Alarms};
use crate::ticks;

/// How long the journal may wait for a standby. Replacing one that has crashed or hangs takes less.
const WAITING_MAX: Duration = Duration::from_secs(3);

/// How often the node checks that.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// Raises and clears the alarm until the journal is closed.
pub(super) async fn watch(journal: Arc<Journal>, alarms: Alarms) {
    let mut ticks = ticks::every(CHECK_EVERY);
    while journal.closed.run_until_cancelled(ticks.tick()).await.is_some() {
        alarms.set(Alarm::NoStandby, text(&journal));
    }
}

pub(super) fn text(journal: &Journal) -> Option<String> {
    let waited =
        journal.waits_since().map(|since| since.elapsed()).filter(|waited| *waited >= WAITING_MAX && !journal.is_empty())?;
    Some(format!(
        "no other node has mirrored its resumable sessions for {} s, so their clients get no acknowledgements and may not be able \
         to resume after a crash; check the connections and the bandwidth to the other nodes",
        waited.as_secs()
    ))
}
