//! Shows why a command waits to stop a node. Its own output is often invisible, as in a `preStop` hook of Kubernetes.

use std::sync::Mutex;
use std::time::Duration;

use tokio::task::AbortHandle;
use tokio::time::sleep;
use tracing::warn;

use crate::locks::Locked;
use crate::tasks;
use crate::telemetry::alarms::{Alarm, Alarms};
use crate::telemetry::logging::Seldom;

/// A waiting command repeats its reasons after each of its requests, which can take 15 s without a quorum. After this time, it has
/// been killed.
const SILENCE_MAX: Duration = Duration::from_secs(20);

#[derive(Default)]
pub struct StopWait {
    /// The task that clears the alarm.
    expiry: Mutex<Option<AbortHandle>>,
    lines: Seldom<String>,
}

impl StopWait {
    /// Raises the alarm `stop_waits` with this text, or clears it.
    pub fn set(&self, alarms: &Alarms, text: Option<String>) {
        let mut expiry = self.expiry.locked();
        if let Some(former) = expiry.take() {
            former.abort();
        }

        alarms.set(Alarm::StopWaits, text.clone());
        let Some(text) = text else { return };
        // The alarm logs only the first reasons.
        self.lines.note(text, |text, _| warn!(name: "stop_waits", "{text}"));

        let alarms = alarms.clone();
        let task = tasks::spawn(async move {
            sleep(SILENCE_MAX).await;
            alarms.set(Alarm::StopWaits, None);
        });
        *expiry = Some(task.abort_handle());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_alarm_lasts_while_the_command_repeats_its_reasons() {
        let alarms = Alarms::default();
        let wait = StopWait::default();
        for _ in 0..3 {
            wait.set(&alarms, Some("node 3 is down".to_owned()));
            sleep(SILENCE_MAX * 2 / 3).await;
            assert!(alarms.is_raised(Alarm::StopWaits));
        }

        sleep(SILENCE_MAX).await;
        assert!(!alarms.is_raised(Alarm::StopWaits));
    }
}
