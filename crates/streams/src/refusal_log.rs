//! Logs why the node has refused a client's stream. Many programs do not show their users the server's error.

use std::net::IpAddr;
use std::sync::Mutex;

use conclave_node::locks::Locked;
use conclave_node::telemetry::logging::Seldom;
use conclave_xmpp::sasl::LoginSource;
use conclave_xmpp::stream::StreamRefusal;
use tokio::time::Instant;
use tracing::info;

use crate::log_budget::LogBudget;

/// The most lines a minute for one address. A person who tries out a program needs no more.
const LINES_PER_ADDRESS_MAX: u32 = 10;

/// The most lines a minute over all addresses. It keeps port scanners from filling the disk.
const LINES_MAX: u32 = 120;

/// The error with which a refused connection ends, at whichever step.
#[derive(Debug, thiserror::Error)]
#[error("{}: {}", .0.condition, .0.reason)]
pub(crate) struct Refused(pub StreamRefusal);

pub(crate) struct RefusalLog {
    began: Instant,
    budget: Mutex<LogBudget>,
    suppressed: Seldom<()>,
}

impl RefusalLog {
    pub fn new() -> RefusalLog {
        let budget = Mutex::new(LogBudget::new(LINES_PER_ADDRESS_MAX, LINES_MAX));
        RefusalLog { began: Instant::now(), budget, suppressed: Seldom::default() }
    }

    pub fn note(&self, address: IpAddr, StreamRefusal { condition, reason }: StreamRefusal) {
        let is_within_budget = self.budget.locked().take(LoginSource::of(address), self.began.elapsed());

        if is_within_budget {
            info!(name: "stream_refused", %address, condition, reason, "stream refused");
        } else {
            self.suppressed.note((), log_suppressed);
        }
    }
}

fn log_suppressed(_: &(), number: u64) {
    info!(name: "stream_refusals_suppressed", number, "too many streams are refused to log each");
}
