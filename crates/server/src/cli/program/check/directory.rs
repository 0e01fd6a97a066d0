//! Checks the data directory: which node it belongs to, whether this user can write to it, and how much disk space is free.

use std::os::unix::net::SocketAddr;
use std::path::Path;

use conclave_config::{Member, ParsedServiceSettings, Settings};
use conclave_daemon::admin;
use conclave_daemon::run::data_directory::{self, nearest};
use conclave_daemon::run::{StartError, mounts};
use conclave_meta::ServiceSettings;
use conclave_node::storage::space;
use rustix::fs::statvfs;

use super::Findings;

const TOPIC: &str = "directory";

/// Checks the data directory, and adds the results to `findings`. Returns the node that the directory belongs to, if any.
pub(super) fn check(settings: &Settings, findings: &mut Findings) -> Option<Member> {
    let socket = admin::socket(&settings.dir);
    if let Err(cause) = SocketAddr::from_pathname(&socket) {
        findings.fail(TOPIC, StartError::Admin(socket, cause));
    }
    if let Err(why) = writable(&settings.dir) {
        findings.fail(TOPIC, why);
        return None;
    }
    let member = conclave_node::membership::member(settings).map_err(|cause| findings.fail(TOPIC, cause)).ok()?;
    if member.is_none() {
        mounts::check(&settings.dir).map_err(|why| findings.fail(TOPIC, why)).ok()?;
    }

    let dir = settings.dir.display();
    match (&member, &settings.entering) {
        (Some(Member { cluster, node, .. }), _) => match settings.cluster.as_ref().filter(|named| *named != cluster) {
            Some(named) => findings.warn(TOPIC, format!("{dir} is node {node} of {cluster}, but `cluster` is {named:?}")),
            None => findings.ok(TOPIC, format!("{dir} is node {node} of {cluster}")),
        },
        (None, Some(entering)) if !entering.seeds.is_empty() => {
            findings.ok(TOPIC, format!("{dir} has no data; the node would ask `seeds` for its cluster"));
        }
        (None, _) => findings.warn(TOPIC, format!("{dir} has no data; the node would create a new cluster")),
    }
    member
}

fn writable(dir: &Path) -> Result<(), String> {
    let nearest = nearest(dir);
    if !nearest.is_dir() {
        return Err(format!("{} is not a directory; set `dir` to use another one", nearest.display()));
    }
    data_directory::check(dir)
}

/// Checks the free disk space. A full disk is not an error, because the node can still start.
pub(super) fn free_space(settings: &Settings, cluster: &ServiceSettings, findings: &mut Findings) {
    let disk = match statvfs(nearest(&settings.dir)) {
        Ok(disk) => disk,
        Err(cause) => return findings.warn("disk", format!("cannot read its free space: {cause}")),
    };
    let [free, size] = [disk.f_bavail, disk.f_blocks].map(|blocks| blocks.saturating_mul(disk.f_frsize));
    let figures = format!("{} of {} MiB are free", free >> 20, size >> 20);
    let reserve = space::reserve_bytes(settings.limits.disk_reserve_bytes, size);
    if free < reserve {
        findings.warn("disk", format!("{figures}, less than `disk_reserve_bytes`: rooms refuse whatever adds data"));
    } else if space::is_low(free, size, reserve) {
        findings.warn("disk", format!("{figures}, which is little; `conclave disk` shows what uses it"));
    } else {
        findings.ok("disk", figures);
    }
    let archives = ParsedServiceSettings::read(cluster, &settings.of_the_service()).0.limits.archive_bytes_max;
    if archives > size {
        findings.warn("disk", format!("`archive_bytes_max` is {archives}, more than the whole disk; lower it"));
    }
}
