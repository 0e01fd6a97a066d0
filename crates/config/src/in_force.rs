//! Each setting with its value and its source, as `conclave serve --check` prints them. No setting holds a secret: keys and
//! the cluster secret are in files of their own.

use conclave_meta::ServiceSettings;

use super::Settings;
use super::key::Key;
use super::service_settings::with_backend_keys;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct InForce {
    /// The setting's name, as written in a settings file.
    pub name: &'static str,
    /// The setting's value as text; empty if it has none. If the value is a list, spaces separate its items.
    pub value: String,
    /// Where the value comes from, such as "default" or "flag --log".
    pub source: String,
}

impl Settings {
    /// The effective value of every setting. `cluster` has the known cluster-wide values, which override the node's own.
    pub fn in_force(&self, cluster: &ServiceSettings) -> Vec<InForce> {
        let cluster = with_backend_keys(cluster);
        let line = |key: &Key| {
            let (name, given) = (key.name, self.sources.get(key.name));
            let own = given.filter(|_| !key.is_of_the_service()).map_or_else(|| key.show(self), |(value, _)| value.clone());
            let source = given.map_or_else(|| "default".to_owned(), |(_, place)| place.source());
            match cluster.get(name).filter(|kept| **kept != own) {
                Some(kept) => InForce { name, value: kept.clone(), source: format!("cluster, overruling {own:?} ({source})") },
                None => InForce { name, value: own, source },
            }
        };
        Key::all().map(line).collect()
    }
}
