//! Compares the nodes' outside sources of logins. Each node has its own settings, so that a typo cannot reach all at once.

use std::collections::{BTreeMap, BTreeSet};

use conclave_node::accounts::source_health::LoginProbe;

use super::{ClusterStatus, NodeRow};

/// The alarms by which an older node says that logins fail.
const LOGIN_ALARMS: [&str; 2] = ["ldap_failing", "issuer_failing"];

impl NodeRow {
    /// `None` unless the node serves and has answered.
    pub fn login_probe(&self) -> Option<LoginProbe> {
        let figures = self.figures.as_ref().filter(|_| self.serves())?;
        let has_alarm = LOGIN_ALARMS.iter().any(|alarm| figures.alarms.contains_key(*alarm));
        Some(figures.login_probe.unwrap_or(if has_alarm { LoginProbe::Failed } else { LoginProbe::Good }))
    }
}

impl ClusterStatus {
    /// The serving nodes whose probes have this verdict.
    pub fn with_login_probe(&self, verdict: LoginProbe) -> Vec<u32> {
        self.nodes.iter().filter(|line| line.login_probe() == Some(verdict)).map(|line| line.node).collect()
    }

    pub(super) fn login_warnings(&self) -> Vec<String> {
        let mut nodes_by_value = BTreeMap::<&str, BTreeMap<&str, Vec<String>>>::new();
        for line in &self.nodes {
            for (key, digest) in line.figures.iter().flat_map(|figures| &figures.login_settings) {
                nodes_by_value.entry(key).or_default().entry(digest).or_default().push(line.node.to_string());
            }
        }

        let differing = nodes_by_value.into_iter().filter(|(_, values)| values.len() > 1);
        let warning = |(key, values): (&str, BTreeMap<&str, Vec<String>>)| {
            let sides = BTreeSet::from_iter(values.into_values().map(|nodes| nodes.join(", ")));
            let sides = Vec::from_iter(sides).join(" against ");
            format!("`{key}` differs between the nodes ({sides}), so they admit different people; give all the same value")
        };
        differing.map(warning).collect()
    }
}
