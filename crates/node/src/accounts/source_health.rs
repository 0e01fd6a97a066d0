//! Whether this node's outside sources let people log in, and how its settings for them compare with those of other nodes.

use std::collections::BTreeMap;
use std::sync::Mutex;

use conclave_config::Settings;
use conclave_meta::ServiceSettings;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::locks::Locked;

/// The settings that decide who may log in. Servers and files may differ between nodes.
const SHARED_SETTINGS: [&str; 9] = [
    "ldap_base",
    "ldap_filter",
    "ldap_name_attribute",
    "ldap_id_attribute",
    "ldap_recheck_seconds",
    "token_issuer",
    "token_audience",
    "token_name_claim",
    "token_name_domain",
];

/// What the probes say about logins at a node. The worst of its sources counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LoginProbe {
    Good,
    /// No probe has ended yet, or one has failed and awaits its confirmation.
    #[default]
    Pending,
    Failed,
}

/// The verdict on one source.
#[derive(Default)]
pub(super) struct SourceHealth(Mutex<Probes>);

#[derive(Default)]
struct Probes {
    verdict: LoginProbe,
    has_last_failed: bool,
}

impl SourceHealth {
    /// One broken connection is no verdict.
    pub fn note(&self, has_failed: bool) {
        let mut probes = self.0.locked();
        probes.verdict = match (probes.has_last_failed, has_failed) {
            (_, false) => LoginProbe::Good,
            (false, true) => LoginProbe::Pending,
            (true, true) => LoginProbe::Failed,
        };
        probes.has_last_failed = has_failed;
    }

    pub fn verdict(&self) -> LoginProbe {
        self.0.locked().verdict
    }
}

/// A digest of each setting that all nodes must share, by its name. A filter may name people, so its text stays on the node.
pub fn setting_digests(settings: &Settings) -> BTreeMap<String, String> {
    let all = settings.in_force(&ServiceSettings::new()).into_iter();
    let shared = all.filter(|setting| SHARED_SETTINGS.contains(&setting.name));
    shared.map(|setting| (setting.name.to_owned(), hex::encode(&Sha256::digest(setting.value.trim())[..8]))).collect()
}
