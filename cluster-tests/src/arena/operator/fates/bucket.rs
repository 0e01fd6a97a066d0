//! The S3 bucket of a site. The operator copies it with each backup, as the manual advises, and restores that copy too.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use conclave_testkit::mock_bucket::MockBucket;

use super::model::{Expected, Source};
use super::verdicts::{Breach, breaches};
use crate::arena::Ground;
use crate::arena::operator::Finding;
use crate::arena::operator::disks::ids_in;
use crate::arena::operator::site::Site;

/// The bytes of each key.
pub type Objects = BTreeMap<String, Vec<u8>>;

/// Writes the keys into `dir`, and gives all nodes the settings for the bucket.
pub fn with_bucket(ground: Ground, bucket: &MockBucket, dir: &Path) -> Result<Ground, String> {
    let keys = dir.join("s3-keys");
    let failed = |error: std::io::Error| format!("{}: {error}", keys.display());
    fs::write(&keys, "operator secret").map_err(failed)?;

    Ok(ground
        .with("CONCLAVE_FILES_S3", &bucket.url)
        .with("CONCLAVE_FILES_S3_BUCKET", "bucket")
        .with("CONCLAVE_FILES_S3_KEYS_FILE", &keys.canonicalize().map_err(failed)?.to_string_lossy()))
}

impl Site {
    /// Empty without a bucket.
    pub(super) fn copy_bucket(&self) -> Objects {
        self.bucket.as_ref().map(|bucket| bucket.state().objects.clone()).unwrap_or_default()
    }

    pub(super) fn replace_bucket(&self, objects: Objects) {
        if let Some(bucket) = &self.bucket {
            bucket.state().objects = objects;
        }
    }

    /// A restored cluster deletes no object until the operator allows it.
    pub(super) fn allow_deletes_in_bucket(&mut self) -> Result<(), Finding> {
        if self.bucket.is_none() {
            return Ok(());
        }
        self.decide("settings set", &["files_s3_deletes", "true"]).map(drop)
    }

    pub(super) fn search_bucket(&self, expected: &[Expected]) -> Vec<Breach> {
        let found = self.copy_bucket().values().flat_map(ids_in).collect();
        breaches(Source::Disk, "the bucket", expected, &found)
    }
}
