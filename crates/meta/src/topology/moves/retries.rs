//! A shard's leader can withdraw a move for a fault that meta's leader does not see, such as a bad link to the receiver. The
//! planner would then choose that receiver again and again, without an obstacle.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Move, MovePlan, added};

/// How long such a receiver counts as unresponsive. Meanwhile another node gets the shard, or the alarm is raised.
const PAUSE: Duration = Duration::from_secs(30);

/// The local state of meta's leader. Times are monotonic.
#[derive(Debug, Default)]
pub struct MoveRetries {
    /// By shard: the last move that this leader has begun.
    begun: BTreeMap<u16, Move>,
    /// By node: the end of its pause.
    paused: BTreeMap<u32, Duration>,
}

impl MoveRetries {
    /// Notes a move or a withdrawal that meta has confirmed.
    pub fn note_begun(&mut self, begun: Move) {
        self.begun.insert(begun.shard, begun);
    }

    /// Pauses the receivers of the moves that `plan` would begin a second time. If there are any, the caller must plan again.
    pub fn pause_repeated(&mut self, plan: &MovePlan, now: Duration) -> bool {
        self.paused.retain(|_, end| now < *end);

        let mut receivers = Vec::new();
        for planned in plan.due() {
            if self.begun.remove(&planned.shard) == Some(planned.request()) {
                receivers.extend(added(&planned.from, &planned.to));
            }
        }

        self.paused.extend(receivers.iter().map(|node| (*node, now + PAUSE)));
        !receivers.is_empty()
    }

    /// The nodes whose reports the planner must leave out.
    pub fn paused(&self, now: Duration) -> BTreeSet<u32> {
        self.paused.iter().filter(|(_, end)| now < **end).map(|(node, _)| *node).collect()
    }
}
