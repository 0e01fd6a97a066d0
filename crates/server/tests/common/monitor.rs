//! Reads a node's alarms and failures as Prometheus does.

use std::net::SocketAddr;

use conclave_testkit::{STEP_LIMIT, Serving, net, within};

use super::Reach;

/// The setting that lets a node serve its metrics.
pub const WITH_METRICS: &str = "http = ['127.0.0.1:0']\n";

/// The `http` address of a node.
pub struct Monitor(pub SocketAddr);

impl Monitor {
    pub fn of(node: &Serving) -> Monitor {
        Monitor(node.status().addresses.http[0])
    }

    pub fn failures(&self, dependency: &str) -> u64 {
        self.value(&format!("conclave_dependency_failures_total{{dependency=\"{dependency}\"}} "))
    }

    #[track_caller]
    pub fn await_alarm(&self, name: &str, is_raised: bool) {
        self.await_value(&format!("conclave_alarm{{alarm=\"{name}\"}}"), is_raised.into());
    }

    #[track_caller]
    pub fn await_value(&self, series: &str, wanted: u64) {
        let series = format!("{series} ");
        within(STEP_LIMIT, &format!("{series}{wanted}"), || (self.value(&series) == wanted).then_some(()));
    }

    #[track_caller]
    pub fn await_outage(&self, dependency: &str) {
        self.await_alarm(&format!("{dependency}_failing"), true);
        assert!(self.failures(dependency) > 0);
    }

    #[track_caller]
    pub fn await_recovery(&self, dependency: &str) {
        self.await_alarm(&format!("{dependency}_failing"), false);
    }

    pub fn value(&self, series: &str) -> u64 {
        let metrics = net::get(self.0, "/metrics", None);
        let value = metrics.lines().find_map(|line| line.strip_prefix(series));
        value.unwrap_or_else(|| panic!("the node has no {series}")).parse().unwrap()
    }
}
