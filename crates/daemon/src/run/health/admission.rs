//! The setting `close_when_unready`: the node does to its own ports and streams what a load balancer would.

use std::sync::Arc;
use std::time::{Duration, Instant};

use conclave_node::Node;
use conclave_streams::port::Admission;
use tokio::sync::watch;
use tokio::time::sleep;
use tracing::{info, warn};

use super::Health;
use super::readiness::is_draining;

/// How often the node checks its readiness. Its ports open at most this long after it can take clients.
const CHECK_EVERY: Duration = Duration::from_millis(100);

/// A handover can fail `/readyz` for a moment, and a site that grows has no second address in DNS yet.
const CLOSE_AFTER: Duration = Duration::from_secs(1);

/// This outlasts a failover, and leaves the clients half of the default `detach_grace_ms` to reach another node.
const DISCONNECT_AFTER: Duration = Duration::from_secs(15);

/// Keeps `admission` current. Never returns.
pub async fn follow(health: Arc<Health>, node: Arc<Node>, admission: watch::Sender<Admission>) {
    let mut history = History::default();
    loop {
        let readiness = health.takes_clients();
        let check = match readiness {
            Ok(_) => Check::Ready,
            Err(_) if is_draining(&node) || health.can_serve().is_ok() => Check::ServesConnected,
            Err(_) => Check::Failing,
        };

        let next = history.judge(check, Instant::now());
        if admission.send_if_modified(|now| std::mem::replace(now, next) != next) {
            log(next, &readiness.err().unwrap_or_default());
        }
        sleep(CHECK_EVERY).await;
    }
}

fn log(admission: Admission, why: &str) {
    match admission {
        Admission::All => info!(name: "ports_opened", "this node is ready, and opens its ports for clients"),
        Admission::Connected => warn!(name: "ports_closed", "refusing new clients (`close_when_unready`): {why}"),
        Admission::Nobody => warn!(name: "clients_disconnected", "disconnecting all clients (`close_when_unready`): {why}"),
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Check {
    Ready,
    /// The node drains, and ends its streams itself; or its only fault is its certificate, which open streams do not need.
    ServesConnected,
    Failing,
}

#[derive(Default)]
struct History {
    last_ready: Option<Instant>,
    failing_since: Option<Instant>,
}

impl History {
    fn judge(&mut self, check: Check, now: Instant) -> Admission {
        if check == Check::Ready {
            self.last_ready = Some(now);
        }
        self.failing_since = (check == Check::Failing).then_some(self.failing_since.unwrap_or(now));

        match (self.last_ready, self.failing_since) {
            (Some(ready), _) if now < ready + CLOSE_AFTER => Admission::All,
            (Some(_), Some(failing)) if now >= failing + DISCONNECT_AFTER => Admission::Nobody,
            _ => Admission::Connected,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_close_after_a_second_and_only_a_lasting_fault_disconnects() {
        let start = Instant::now();
        let mut history = History::default();
        for (ms, check, expected) in [
            (0, Check::Failing, Admission::Connected),
            (1_000, Check::Ready, Admission::All),
            (1_900, Check::Failing, Admission::All),
            (2_000, Check::Failing, Admission::Connected),
            (3_000, Check::ServesConnected, Admission::Connected),
            (59_000, Check::ServesConnected, Admission::Connected),
            (60_000, Check::Failing, Admission::Connected),
            (74_900, Check::Failing, Admission::Connected),
            (75_000, Check::Failing, Admission::Nobody),
            (76_000, Check::Ready, Admission::All),
            (77_000, Check::Failing, Admission::Connected),
        ] {
            assert_eq!(history.judge(check, start + Duration::from_millis(ms)), expected, "at {ms} ms");
        }
    }
}
