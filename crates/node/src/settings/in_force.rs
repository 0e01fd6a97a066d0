//! Each setting with its value and its source, as `conclave serve --check` prints them. No setting holds a secret: keys and
//! the cluster secret are in files of their own.

use std::net::SocketAddr;

use conclave_cluster::meta::ServiceSettings;

use super::key::{Key, Takes};
use super::{Entering, Settings};

/// One setting.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InForce {
    /// As in a settings file.
    pub name: &'static str,
    /// The items of a list are separated by spaces. Empty if the setting has no value.
    pub value: String,
    /// Where the value comes from, for people.
    pub source: String,
}

impl Settings {
    /// All settings. `cluster` has the values that the cluster keeps, as far as they are known; they overrule the node's.
    pub fn in_force(&self, cluster: &ServiceSettings) -> Vec<InForce> {
        let service = self.of_the_service();
        let line = |key: &Key| {
            let (name, given) = (key.name, self.sources.get(key.name));
            let own = service.get(name).or(given.map(|(value, _)| value)).cloned().unwrap_or_else(|| self.default_of(key));
            let source = given.map_or_else(|| "default".to_owned(), |(_, place)| place.source());
            match cluster.get(name).filter(|kept| **kept != own) {
                Some(kept) => InForce { name, value: kept.clone(), source: format!("cluster, overruling {own:?} ({source})") },
                None => InForce { name, value: own, source },
            }
        };
        Key::all().map(line).collect()
    }

    /// The value of a node setting that no source gives.
    fn default_of(&self, key: &Key) -> String {
        let list = |addresses: &[SocketAddr]| addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
        match (key.name, &key.takes) {
            ("dir", _) => self.dir.display().to_string(),
            ("c2s", _) => list(&self.c2s),
            ("c2s_tls", _) => list(&self.c2s_tls),
            ("enter_listen", _) => list(self.entering.as_ref().map(Entering::address).as_slice()),
            ("enter", _) => "always".to_owned(),
            ("initial_nodes", _) => self.initial_nodes.to_string(),
            ("plain_without_tls", _) => "never".to_owned(),
            ("log", _) => self.log.clone(),
            ("log_format", _) => "human".to_owned(),
            (_, Takes::Number { default, .. }) => default.to_string(),
            (_, Takes::Switch { default, .. }) => default.to_string(),
            _ => String::new(),
        }
    }
}
