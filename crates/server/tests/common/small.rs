//! Starts `conclave dev` and `conclave serve` with [`FEW_SHARDS`].

use std::path::Path;

use conclave_testkit::{Dev, Serving, WITHOUT_TLS};

use super::{CONCLAVE, FEW_SHARDS};

pub fn dev(flags: &[&str]) -> Dev {
    CONCLAVE.dev_in(tempfile::tempdir().unwrap(), flags, FEW_SHARDS)
}

/// Starts a node that needs no certificate, with `more` settings.
pub fn serve(dir: &Path, more: &str) -> Serving {
    CONCLAVE.spawn_serve(dir, &format!("{WITHOUT_TLS}{more}"), FEW_SHARDS).listening()
}
