//! Checks the data directory: which node it belongs to, whether this user can write to it, and how much disk space is free.

use std::io;
use std::os::unix::net::SocketAddr;
use std::path::Path;

use conclave_cluster::meta::ServiceSettings;
use conclave_config::{Member, ServiceTerms, Settings};
use conclave_node::membership::raft_dir;
use conclave_node::storage::{archives, space};
use rustix::fs::{Access, access, statvfs};

use super::Findings;
use crate::admin;
use crate::run::StartError;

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

/// `dir` if it exists, otherwise its nearest existing ancestor.
fn nearest(dir: &Path) -> &Path {
    dir.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."))
}

fn writable(dir: &Path) -> Result<(), String> {
    let nearest = nearest(dir);
    if !nearest.is_dir() {
        return Err(format!("{} is not a directory; set `dir` to use another one", nearest.display()));
    }
    // Check the paths inside the directory too. Another user may own them, for example after the node ran as root.
    let raft = raft_dir(dir);
    let inside = [raft.join("lock"), raft.join("log"), raft.join("state"), raft, dir.join(archives::DIR)];
    let mut paths = std::iter::once(nearest).chain(inside.iter().map(|path| path.as_path()).filter(|path| path.exists()));
    paths.try_for_each(|path| {
        access(path, Access::READ_OK | Access::WRITE_OK).map_err(|cause| {
            let (path, cause) = (path.display(), io::Error::from(cause));
            format!("cannot write to {path}: {cause}; run the node and this check as the user that owns the data")
        })
    })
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
    let archives = ServiceTerms::read(cluster, &settings.of_the_service()).0.limits.archive_bytes_max;
    if archives > size {
        findings.warn("disk", format!("`archive_bytes_max` is {archives}, more than the whole disk; lower it"));
    }
}
