//! Inspects the node that is already running on the data directory: its listening ports and its cluster-wide settings.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use conclave_config::Settings;
use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::cluster::ClusterStatus;
use conclave_daemon::admin::operations::cluster::GetClusterStatus;
use conclave_daemon::admin::operations::settings::{ListSettings, SettingRows};
use conclave_meta::{FEATURE_LEVEL_MIN, ServiceSettings};
use conclave_node::membership::{raft_dir, too_old};

use super::Findings;

pub(super) struct RunningNode {
    /// The cluster-wide settings, plus the number of shards under the key `shards`. Empty if the node does not report them, for
    /// example while it waits for a quorum.
    pub cluster: ServiceSettings,
    /// `None` if the node does not report it.
    status: Option<ClusterStatus>,
    /// The TCP ports that the node listens on. `None` if /proc does not show them.
    ports: Option<BTreeSet<u16>>,
}

impl RunningNode {
    pub fn find(dir: &Path) -> Option<RunningNode> {
        let process = holder(&raft_dir(dir).join("lock"));
        let mut client = AdminClient::connect(dir).ok();
        if process.is_none() && client.is_none() {
            return None;
        }

        let status = client.as_mut().and_then(|client| client.obtain(&GetClusterStatus {}).ok());
        Some(RunningNode {
            cluster: client.as_mut().and_then(|client| settings_of_the_cluster(client, status.as_ref())).unwrap_or_default(),
            status,
            ports: process.as_deref().and_then(ports_of),
        })
    }

    /// The running node may be of an older version, whose peers this version refuses.
    pub fn check_level(&self, findings: &mut Findings) {
        let Some(status) = self.status.as_ref().filter(|status| status.feature_level < FEATURE_LEVEL_MIN) else { return };

        if status.nodes.len() > 1 {
            findings.fail("cluster", too_old(status.feature_level));
        } else {
            findings.warn("cluster", "this version migrates the data for good at its first start; make a backup before that");
        }
    }

    /// Whether the node listens on `port`; `None` if its ports are unknown.
    pub fn listens_on(&self, port: u16) -> Option<bool> {
        Some(self.ports.as_ref()?.contains(&port))
    }
}

fn settings_of_the_cluster(client: &mut AdminClient, status: Option<&ClusterStatus>) -> Option<ServiceSettings> {
    let SettingRows { settings } = client.obtain(&ListSettings {}).ok()?;
    let mut settings: ServiceSettings = settings.into_iter().map(|line| (line.key, line.value)).collect();
    if let Some(status) = status {
        let shards = status.groups.iter().filter(|group| group.shard.is_some()).count();
        settings.extend((shards > 0).then(|| ("shards".to_owned(), shards.to_string())));
    }
    Some(settings)
}

/// Compares the local settings of an existing node with the cluster-wide settings.
pub(super) fn compare(settings: &Settings, cluster: &ServiceSettings, findings: &mut Findings) {
    const TOPIC: &str = "cluster";
    if cluster.is_empty() {
        let text = "the node is not serving, so the cluster's service settings are unknown; they overrule those listed here";
        return findings.warn(TOPIC, text);
    }
    let shards = cluster.get("shards").and_then(|shards| shards.parse().ok()).unwrap_or(settings.shards);
    for (key, own) in [("domain", &settings.domain), ("service_domain", &settings.service_domain)] {
        if let Some(kept) = cluster.get(key).filter(|kept| *kept != own.as_str()) {
            findings.fail(TOPIC, format!("`{key}` is \"{own}\", but the cluster's is {kept:?}, and never changes"));
        }
    }
    for (key, own, kept) in settings.overruled(cluster, shards).into_iter().filter(|(key, ..)| !key.ends_with("domain")) {
        let advice = if key == "shards" { "it cannot be changed" } else { "change it with `conclave settings set`" };
        findings.warn(TOPIC, format!("`{key}` is {own:?} here, but the cluster's {kept:?} applies; {advice}"));
    }
}

/// Finds the process that has the file `lock` open, and returns its /proc directory. This never takes the lock, because a node
/// that starts at that moment would fail.
fn holder(lock: &Path) -> Option<PathBuf> {
    let lock = lock.canonicalize().ok()?;
    let mut processes = fs::read_dir("/proc").ok()?.flatten().map(|entry| entry.path());
    processes.find(|process| open_files(process).any(|file| file == lock))
}

fn open_files(process: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(process.join("fd")).into_iter().flatten().flatten().filter_map(|entry| fs::read_link(entry.path()).ok())
}

/// Reads a process's listening TCP ports from /proc; see proc_net(5). Asking the node for its status would not be enough. The
/// status omits some ports, and does not list the listeners during startup.
fn ports_of(process: &Path) -> Option<BTreeSet<u16>> {
    const LISTEN: &str = "0A";
    let files: BTreeSet<PathBuf> = open_files(process).collect();
    let table = |name: &str| fs::read_to_string(process.join("net").join(name));
    let tables = table("tcp").ok()? + &table("tcp6").unwrap_or_default();
    let port = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [_, local, _, LISTEN, _, _, _, _, _, inode, ..] if files.contains(Path::new(&format!("socket:[{inode}]"))) => {
            u16::from_str_radix(local.rsplit_once(':')?.1, 16).ok()
        }
        _ => None,
    };
    Some(tables.lines().filter_map(port).collect())
}
