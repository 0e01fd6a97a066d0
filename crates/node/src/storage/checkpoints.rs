//! Shows how far the state store is behind. A node slows only the writers of its own homes, so a slow follower needs the alarm.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::unsaved::UnsavedWrites;
use conclave_raft::RaftNode;

use crate::telemetry::alarms::{Alarm, Alarms};
use crate::telemetry::metrics::Metrics;
use crate::{ticks, vital};

/// A checkpoint is late when it has lasted for two of its intervals.
const AGE_MAX: Duration = Duration::from_secs(20);

/// How often the node checks the age. This matches the probes, so it adds no wakeups.
const LOOK: Duration = Duration::from_secs(1);

/// Registers the metrics, and keeps the alarm `checkpoint_slow` up to date while the node runs.
pub fn watch(raft: RaftNode, unsaved: Arc<UnsavedWrites>, metrics: &Metrics) {
    let help = "Estimated size of the writes that the homes of this node have admitted, and that no checkpoint has stored";
    metrics.register_bytes("unsaved", help, move || Some(unsaved.bytes() as u64));

    let sampled = raft.clone();
    let help = "Age of the oldest checkpoint that the state store of this node has not finished";
    metrics.register_seconds("checkpoint_age", help, move || Some(sampled.checkpoint_age().as_secs()));

    let alarms = metrics.alarms.clone();
    vital::spawn("the checkpoint watcher", async move {
        let mut looks = ticks::every(LOOK);
        loop {
            looks.tick().await;
            set_alarm(&alarms, raft.checkpoint_age());
        }
    });
}

fn set_alarm(alarms: &Alarms, age: Duration) {
    // The alarm of a stalled disk names the cause already.
    let is_slow = age > AGE_MAX && !alarms.is_raised(Alarm::DiskStalled);
    let text = || {
        format!(
            "a checkpoint has taken over {} s, so its memory and its log can grow, and heavy writers can get `wait`; check its \
             volume and its CPU",
            AGE_MAX.as_secs()
        )
    };
    alarms.set(Alarm::CheckpointSlow, is_slow.then(text));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_checkpoint_raises_the_alarm_unless_the_disk_stalls() {
        let alarms = Alarms::default();
        let raises = |seconds| {
            set_alarm(&alarms, Duration::from_secs(seconds));
            alarms.raised().contains_key("checkpoint_slow")
        };
        assert_eq!([20, 21, 0].map(raises), [false, true, false]);

        alarms.set(Alarm::DiskStalled, Some("stalled".to_owned()));
        assert!(!raises(21));
    }
}
