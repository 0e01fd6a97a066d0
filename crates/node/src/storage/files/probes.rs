//! Counts the failures of the directory and of the bucket, and probes both. The error of a probe is the text of an alarm.

use std::fs;
use std::io::{self, ErrorKind};

use conclave_config::Need;

use super::{DIR, Files, probe_folder};
use crate::telemetry::dependencies::{Dependency, Occasion};

impl Files {
    /// Counts a failure if this node's file system has caused it. Errors of peers, buckets and limits have no error number.
    pub(super) fn count_disk_failure(&self, cause: &io::Error) {
        if cause.raw_os_error().is_some() {
            self.dependency_failures.note(Dependency::DataDirectory);
        }
    }

    /// Counts a failed call to the bucket. An object may be missing because its file has just ended.
    pub(crate) fn count_bucket_failure(&self, cause: &io::Error) {
        if cause.kind() != ErrorKind::NotFound {
            self.dependency_failures.note(Dependency::Bucket);
        }
    }

    /// A routine probe only reads, because a bucket with versions would keep every object.
    pub async fn probe_bucket(&self, occasion: Occasion) -> Result<(), String> {
        let Some(bucket) = &self.bucket else { return Ok(()) };
        let explain = |cause| format!("the bucket for files fails: {cause}; check the S3 server and the `files_s3` settings");

        bucket.probe_listing().await.map_err(explain)?;
        if occasion == Occasion::AfterFailure {
            bucket.probe_object(&self.me.to_string()).await.map_err(explain)?;
        }
        Ok(())
    }

    /// Writes, reads, lists and deletes a tiny file. The call blocks.
    pub fn probe_directory(&self) -> Result<(), String> {
        let dir = self.dir.join(DIR);
        fs::create_dir_all(&dir).and_then(|()| probe_folder(&dir, "probe")).map_err(|cause| {
            format!("cannot store uploaded files in {}: {}", dir.display(), Need::Own(&self.dir).explain(&dir, &cause))
        })
    }
}
