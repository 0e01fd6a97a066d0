//! The settings of the service. The cluster keeps one set for all its nodes. The settings that a node itself was given apply only
//! when the cluster is created.

use conclave_cluster::meta::ServiceSettings;
use conclave_muc::{RoomDefaults, Service};

use super::key::{Key, Scope};
use super::parser::Kind;
use super::value::Value;
use super::{Limits, ServiceTerms, Settings};

/// The keys that the cluster keeps, in the order in which `--help` lists them.
pub fn service_keys() -> impl Iterator<Item = &'static str> {
    Key::all().filter(|key| key.is_of_the_service()).map(|key| key.name)
}

/// This setting never changes after the cluster is created.
const SHARDS: &str = "shards";

impl Settings {
    /// The settings of the service as this node was given them, by key.
    pub fn of_the_service(&self) -> ServiceSettings {
        Key::all().filter(|key| key.is_of_the_service()).map(|key| (key.name.to_owned(), key.show(self))).collect()
    }

    /// The settings that this node was given, and that differ in its cluster: the key, the node's value, and the cluster's value.
    /// `service` and `shards` are those of the cluster.
    pub fn overruled(&self, service: &ServiceSettings, shards: u16) -> Vec<(&'static str, String, String)> {
        let (mut own, mut holds) = (self.of_the_service(), service.clone());
        own.insert(SHARDS.to_owned(), self.shards.to_string());
        holds.insert(SHARDS.to_owned(), shards.to_string());
        let told = service_keys().chain([SHARDS]).filter(|key| self.given.contains(key));
        let both = told.filter_map(|key| Some((key, own.get(key)?.clone(), holds.get(key)?.clone())));
        both.filter(|(_, own, holds)| own != holds).collect()
    }
}

impl ServiceTerms {
    /// Takes each value from `service`, or from `own` if `service` has none that this version can read. Also returns an error
    /// message for each value that it cannot read.
    pub fn read(service: &ServiceSettings, own: &ServiceSettings) -> (ServiceTerms, Vec<String>) {
        let mut settings = Settings::defaults();
        let mut complaints = Vec::new();
        for (name, text) in own.iter().chain(service) {
            // Skip keys that only newer versions know.
            let Some(key) = Key::named(name).filter(|key| key.is_of_the_service()) else { continue };
            complaints.extend(key.set(&value(key, text), &mut settings).err());
        }
        (ServiceTerms::of(settings), complaints)
    }
}

/// Checks a new value. Returns it as the cluster keeps it, or says why the key cannot have it.
pub fn check(name: &str, text: &str) -> Result<String, String> {
    let key = Key::named(name).ok_or_else(|| {
        format!("unknown setting `{name}`; the service settings are {}", service_keys().collect::<Vec<_>>().join(", "))
    })?;
    match key.scope {
        Scope::Creation => Err(format!("`{name}` applies only when the cluster is created, and cannot be changed afterwards")),
        Scope::Node => Err(format!("`{name}` is a per-node setting: change it in the node's settings file and restart the node")),
        Scope::Service | Scope::Domain => {
            let mut settings = Settings::defaults();
            key.set(&value(key, text), &mut settings)?;
            Ok(key.show(&settings))
        }
    }
}

/// Checks a value that [`check`] has returned against the cluster that is to keep it: its settings and its feature level.
pub fn check_in_cluster(name: &str, text: &str, service: &ServiceSettings, feature_level: u32) -> Result<(), String> {
    let is_new = (name == "room_defaults" && !text.is_empty()) || (name, text) == ("room_lock_seconds_max", "0");
    if is_new && feature_level < RoomDefaults::SINCE_LEVEL {
        return Err(format!(
            "`{name}` cannot be {text:?} at the cluster's feature level; `conclave cluster upgrade` raises it once all nodes run \
             this version"
        ));
    }
    if name != "room_defaults" {
        return Ok(());
    }
    let Limits { occupants_per_room_max, history_max, archive_days, .. } = ServiceTerms::read(service, service).0.limits;
    let limited = Service { occupants_max: occupants_per_room_max, history_max, archive_days, ..Service::default() };
    let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
    RoomDefaults::parse(&words, &limited).map(drop).map_err(|why| format!("`{name}` exceeds a limit of the service: {why}"))
}

/// The cluster separates the items of a list by spaces, because an account may have a comma in its name.
fn value(key: &Key, text: &str) -> Value {
    match key.parser.kind {
        Kind::List => Value::List(text.split_whitespace().map(|word| Value::Text(word.to_owned())).collect()),
        _ => Value::Words(text.to_owned()),
    }
}
