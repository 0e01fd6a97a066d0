//! Tries what an upload does, in the folder and in the bucket. A failed probe is only a warning, because the node would start.

use std::hash::{BuildHasher, RandomState};

use conclave_config::Settings;
use conclave_daemon::run::data_directory::nearest;
use conclave_node::storage::files::{self, DIR, DRAFTS, probe_folder};

use super::{Findings, block_on};

pub(super) fn check(settings: &Settings, findings: &mut Findings) -> std::io::Result<()> {
    // Checks in several containers may run at once, with the same process id.
    let name = format!("check-{:016x}", RandomState::new().hash_one(std::process::id()));

    // The cluster may have a `files_url` that a stopped node cannot tell.
    if !settings.websocket.addresses.is_empty() {
        folder(settings, &name, findings);
    }
    bucket(settings, &name, findings)
}

/// Creates no folder, because the node could not use one that root has made.
fn folder(settings: &Settings, name: &str, findings: &mut Findings) {
    const TOPIC: &str = "uploads";
    let drafts = settings.dir.join(DIR).join(DRAFTS);
    let folder = nearest(&drafts);

    match probe_folder(folder, name) {
        Ok(()) => findings.ok(TOPIC, format!("wrote, read, listed and deleted a file in {}", folder.display())),
        Err(cause) => findings.warn(TOPIC, format!("cannot store a file in {}: {cause}; uploads would fail", folder.display())),
    }
}

fn bucket(settings: &Settings, name: &str, findings: &mut Findings) -> std::io::Result<()> {
    const TOPIC: &str = "bucket";
    let bucket = files::bucket(settings).inspect_err(|cause| findings.fail(TOPIC, cause));
    let Ok(Some(bucket)) = bucket else { return Ok(()) };

    match block_on(bucket.probe_object(name))? {
        Ok(()) => findings.ok(TOPIC, "wrote, read, listed and deleted an object"),
        Err(cause) => findings.warn(TOPIC, format!("{cause}; check the S3 server and the `files_s3` settings")),
    }
    Ok(())
}
