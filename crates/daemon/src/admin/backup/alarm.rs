//! The alarm `backup_incomplete`. A file keeps it over a restart. The cluster's next backup ends it, at whichever node.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use conclave_node::Node;
use conclave_node::membership::raft_dir;
use conclave_node::telemetry::alarms::Alarm;
use tracing::warn;

/// The file has the backup's time in seconds since 1970, a space, and the alarm's text.
fn path(node: &Node) -> PathBuf {
    raft_dir(&node.settings.dir).join("backup-incomplete")
}

/// Records a backup that this node has made. `shortage` says why it lacks the files.
pub(super) fn record(node: &Node, time: u64, shortage: Option<&str>) {
    let text = shortage.map(|shortage| format!("the last backup is incomplete, because {shortage}"));
    let stored = match &text {
        Some(text) => fs::write(path(node), format!("{time} {text}")),
        None => fs::remove_file(path(node)),
    };
    if let Some(cause) = stored.err().filter(|cause| cause.kind() != ErrorKind::NotFound) {
        warn!("cannot update {}: {cause}; the alarm `backup_incomplete` may be wrong after a restart", path(node).display());
    }

    node.metrics.alarms.set(Alarm::BackupIncomplete, text);
}

/// Keeps the recorded alarm raised until meta knows of a later backup.
pub(crate) async fn follow(node: Arc<Node>) {
    let mut meta = node.cluster.meta();
    loop {
        let last_backup = meta.borrow_and_update().topology().last_backup();
        node.metrics.alarms.set(Alarm::BackupIncomplete, recorded_since(&node, last_backup.unwrap_or_default().0));

        if meta.wait_for(|meta| meta.topology().last_backup() != last_backup).await.is_err() {
            return;
        }
    }
}

fn recorded_since(node: &Node, time_min: u64) -> Option<String> {
    let recorded = fs::read_to_string(path(node)).ok()?;
    let (time, text) = recorded.split_once(' ')?;
    (time.parse::<u64>().ok()? >= time_min).then(|| text.to_owned())
}
