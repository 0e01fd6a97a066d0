//! Warnings: problems that need attention but do not reduce fault tolerance yet.

use std::time::Duration;

use conclave_node::storage::space;
use conclave_streams::tls::days_or_hours;
use conclave_xmpp::Timestamp;

use super::units::{DAY, HOUR, bytes};
use super::{ClusterStatus, NodeFigures, NodeRow, NodeStands};

/// The status warns when the last backup is this many seconds old: a daily backup is then two hours overdue.
const BACKUP_AGE_MAX: u64 = 26 * HOUR;

/// The status warns when a replica's last scrub is this many seconds old: it has then missed two weekly ones.
const SCRUB_AGE_MAX: u64 = 21 * DAY;

impl ClusterStatus {
    /// Fills in the warnings, and the list of nodes that are safe to stop. `time` is the current time in Unix seconds.
    pub fn look_ahead(&mut self, time: u64, last_backup: Option<u64>) {
        (self.time, self.last_backup) = (time, last_backup);
        // `None` is less than any time.
        self.last_verified = self.last_scrubs().min().flatten();
        let runs =
            self.nodes.iter().filter(|line| !matches!(line.stands, NodeStands::Invited | NodeStands::Silent | NodeStands::Down));
        self.may_stop = runs.map(|line| line.node).filter(|node| self.against_stopping(*node).is_empty()).collect();
        self.warnings = self.by_text(|line, figures| figures.warnings(&line.version, time));
        self.warnings.extend(self.by_text(|line, _| Vec::from_iter(self.gap_warning(line))));
        self.warnings.extend(self.login_warnings());
        self.warnings.extend(self.gray_warnings());
        self.warnings.extend(self.placement_warnings());
        self.warnings.extend(self.backup_warning());
        let oldest_scrub = self.last_scrubs().flatten().min();
        if let Some(age) = oldest_scrub.map(|last| time.saturating_sub(last)).filter(|age| *age >= SCRUB_AGE_MAX) {
            self.warnings.push(format!("some data has not been verified for {} days; run `conclave cluster verify`", age / DAY));
        }
        if let Some(next) = self.next_feature_level() {
            let text = format!(
                "all nodes support feature level {next}; enable it with `conclave cluster upgrade` (this cannot be undone)"
            );
            self.warnings.push(text);
        }
    }

    fn backup_warning(&self) -> Option<String> {
        let Some(last) = self.last_backup else {
            let text = "the cluster has no backup; run `conclave backup create FILE`, and set up a daily job";
            return Some(text.to_owned());
        };

        let age = self.time.saturating_sub(last);
        (age >= BACKUP_AGE_MAX)
            .then(|| format!("the last backup is {} hours old; check that the backup job still runs", age / HOUR))
    }

    /// For each shard: when the oldest of its running replicas' last scrubs began, in Unix seconds. A new replica counts only
    /// from its first scrub on, because its node has checked the data on arrival.
    fn last_scrubs(&self) -> impl Iterator<Item = Option<u64>> {
        self.groups.iter().filter_map(|group| group.shard).map(|shard| {
            let running = self.nodes.iter().filter(|line| !line.is_away());
            running.filter_map(|line| Some(line.inventory.as_ref()?.replica(shard)?.verified_at_ms? / 1000)).min()
        })
    }

    /// Collects the `texts` of all nodes. Each distinct text is listed once, with the nodes that reported it.
    pub(super) fn by_text(&self, texts: impl Fn(&NodeRow, &NodeFigures) -> Vec<String>) -> Vec<String> {
        let mut said: Vec<(String, Vec<String>)> = Vec::new();
        for line in &self.nodes {
            for text in line.figures.iter().flat_map(|figures| texts(line, figures)) {
                match said.iter_mut().find(|(other, _)| *other == text) {
                    Some((_, nodes)) => nodes.push(line.node.to_string()),
                    None => said.push((text, vec![line.node.to_string()])),
                }
            }
        }
        let all = said.into_iter();
        all.map(|(text, nodes)| format!("node{} {}: {text}", if nodes.len() > 1 { "s" } else { "" }, nodes.join(", "))).collect()
    }
}

impl NodeFigures {
    fn warnings(&self, runs: &str, time: u64) -> Vec<String> {
        let installed = self.installed.as_deref().map(|installed| match installed {
            "" => format!("the binary was replaced; {runs} runs until the next restart"),
            same if same == runs => format!("{same} was reinstalled; the previous binary runs until the next restart"),
            other => format!("{other} is installed; {runs} runs until the next restart"),
        });
        let warn_before = self.certificate_warning.unwrap_or_default();
        let certificate = self.certificate_end.filter(|end| *end < time.saturating_add(warn_before));
        let certificate = certificate.map(|end| match end.checked_sub(time) {
            Some(left) => format!("the certificate expires on {}, in {}", day(end), days_or_hours(Duration::from_secs(left))),
            None => format!("the certificate expired on {}, and clients reject it", day(end)),
        });
        let is_low = self.disk_free.zip(self.disk_size).is_some_and(|(free, size)| space::is_low(free, size, self.disk_reserve));
        let disk = self.free_hundredths().filter(|_| is_low);
        let disk = disk.map(|free| format!("only {free} % of the disk is free"));
        let files = (self.files_lost > 0)
            .then(|| format!("no replica has {} of the uploaded files; their URLs give 404", self.files_lost));
        let ceiling = self.archive_ceiling.map(|ceiling| {
            format!(
                "copies have taken the archives beyond `archive_bytes_max`, and the oldest messages go above {}; add a node, or \
                 raise the setting",
                bytes(ceiling)
            )
        });
        installed
            .into_iter()
            .chain(certificate)
            .chain(disk)
            .chain(ceiling)
            .chain(files)
            .chain(self.gateway.iter().flat_map(|gateway| gateway.warnings.clone()))
            .collect()
    }

    /// The free space of the disk, in percent.
    pub fn free_hundredths(&self) -> Option<u64> {
        let (free, size) = (self.disk_free?, self.disk_size?);
        free.saturating_mul(100).checked_div(size)
    }
}

/// The UTC date of a time in Unix seconds.
pub fn day(seconds: u64) -> String {
    utc(seconds.saturating_mul(1000)).chars().take("2026-01-31".len()).collect()
}

/// Formats a time in Unix milliseconds: `2026-01-31 14:05:09 UTC`.
pub fn utc(milliseconds: u64) -> String {
    let text = Timestamp(milliseconds - milliseconds % 1000).to_string();
    let text: String = text.chars().take("2026-01-31T14:05:09".len()).collect();
    format!("{} UTC", text.replace('T', " "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_warns_of_a_certificate_as_early_as_its_node_says() {
        let figures = NodeFigures { certificate_end: Some(6 * DAY), certificate_warning: Some(DAY), ..NodeFigures::default() };
        assert_eq!(figures.warnings("", 5 * DAY), [""; 0]);
        assert_eq!(figures.warnings("", 5 * DAY + HOUR), ["the certificate expires on 1970-01-07, in 23 hours"]);
    }
}
