//! The settings of the service. The cluster keeps one set for all its nodes. The settings that a node itself was given apply only
//! when the cluster is created.

use conclave_cluster::meta::ServiceSettings;
use conclave_muc::{RoomDefaults, Service};
use conclave_xmpp::{BareJid, Contacts};

use super::draft::Draft;
use super::key::{Key, Takes};
use super::limits::SERVICE_LIMITS;
use super::value::Value;
use super::{AdminsInRooms, Limits, Settings, WhoMay};

/// Keys of the service that are not limits, in the order in which people should read them.
const KEYS: [&str; 12] = [
    "domain",
    "service_domain",
    "detach_grace_ms",
    "node_silent_ms",
    "admins",
    "admins_in_rooms",
    "room_creation",
    "contacts",
    "web_chat",
    "persistent_rooms",
    "public_rooms",
    "room_defaults",
];

/// All keys of the service, in the order in which people should read them.
pub fn service_keys() -> impl Iterator<Item = &'static str> {
    KEYS.into_iter().chain(SERVICE_LIMITS.iter().map(|(name, _)| *name))
}

/// This setting never changes after the cluster is created.
const SHARDS: &str = "shards";

/// The settings of the service that every node goes by, with the same meaning as in [`Settings`]. The domains are missing,
/// because each node must have them right itself. Of the limits only those count that are in [`service_keys`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServiceTerms {
    pub detach_grace_ms: u64,
    pub node_silent_ms: u64,
    pub admins: Vec<BareJid>,
    pub admins_in_rooms: AdminsInRooms,
    pub room_creation: WhoMay,
    pub contacts: Contacts,
    pub web_chat: String,
    pub persistent_rooms: WhoMay,
    pub public_rooms: WhoMay,
    pub room_defaults: RoomDefaults,
    pub limits: Limits,
}

impl Settings {
    /// The settings of the service as this node was given them, by key.
    pub fn of_the_service(&self) -> ServiceSettings {
        let domains = [("domain", self.domain.to_string()), ("service_domain", self.service_domain.to_string())];
        let terms = ServiceTerms {
            detach_grace_ms: self.detach_grace_ms,
            node_silent_ms: self.node_silent_ms,
            admins: self.admins.clone(),
            admins_in_rooms: self.admins_in_rooms,
            room_creation: self.room_creation,
            contacts: self.contacts.clone(),
            web_chat: self.web_chat.clone(),
            persistent_rooms: self.persistent_rooms,
            public_rooms: self.public_rooms,
            room_defaults: self.room_defaults.clone(),
            limits: self.limits.clone(),
        };
        let mut texts = terms.texts();
        texts.extend(domains.map(|(key, text)| (key.to_owned(), text)));
        texts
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
    /// Takes each value from `service`, or from `own` if `service` has none that this version can read. Also returns complaints
    /// for people about the values that it cannot read.
    pub fn read(service: &ServiceSettings, own: &ServiceSettings) -> (ServiceTerms, Vec<String>) {
        let mut draft = Draft::default();
        let mut complaints = Vec::new();
        for (name, text) in own.iter().chain(service) {
            // Skip keys that only newer versions know.
            if let Some(Err(complaint)) = find(name).map(|key| key.set(&value(key, text), &mut draft)) {
                complaints.push(complaint);
            }
        }
        (ServiceTerms::of(draft), complaints)
    }

    fn of(draft: Draft) -> ServiceTerms {
        ServiceTerms {
            detach_grace_ms: draft.detach_grace_ms,
            node_silent_ms: draft.node_silent_ms,
            admins: draft.admins,
            admins_in_rooms: draft.admins_in_rooms,
            room_creation: draft.room_creation,
            contacts: draft.contacts,
            web_chat: draft.web_chat,
            persistent_rooms: draft.persistent_rooms,
            public_rooms: draft.public_rooms,
            room_defaults: draft.room_defaults,
            limits: draft.limits,
        }
    }

    /// The values by key, as the cluster keeps them. The accounts of a list are sorted and separated by spaces, because an
    /// account may have a comma in its name.
    fn texts(&self) -> ServiceSettings {
        let mut admins: Vec<String> = self.admins.iter().map(ToString::to_string).collect();
        admins.sort_unstable();
        admins.dedup();
        let who = |who| match who {
            WhoMay::Anyone => "anyone".to_owned(),
            WhoMay::Admins => "admins".to_owned(),
        };
        let in_rooms = match self.admins_in_rooms {
            AdminsInRooms::Owners => "owners",
            AdminsInRooms::Anyone => "anyone",
        };
        let texts = [
            ("detach_grace_ms", self.detach_grace_ms.to_string()),
            ("node_silent_ms", self.node_silent_ms.to_string()),
            ("admins", admins.join(" ")),
            ("admins_in_rooms", in_rooms.to_owned()),
            ("room_creation", who(self.room_creation)),
            ("contacts", self.contacts.texts().join(" ")),
            ("web_chat", self.web_chat.clone()),
            ("persistent_rooms", who(self.persistent_rooms)),
            ("public_rooms", who(self.public_rooms)),
            ("room_defaults", self.room_defaults.words().join(" ")),
        ];
        let limits = SERVICE_LIMITS.iter().map(|(name, text)| (*name, text(&self.limits)));
        texts.into_iter().chain(limits).map(|(key, text)| (key.to_owned(), text)).collect()
    }
}

/// Checks a new value. Returns it as the cluster keeps it, or says why the key cannot have it.
pub fn check(name: &str, text: &str) -> Result<String, String> {
    let Some(key) = find(name) else {
        return Err(match Key::all().find(|key| key.name == name) {
            Some(_) if ["initial_nodes", SHARDS].contains(&name) => {
                format!("`{name}` applies only when the cluster is created, and cannot be changed afterwards")
            }
            Some(_) => format!("`{name}` is a per-node setting: change it in the node's settings file and restart the node"),
            None => {
                format!("unknown setting `{name}`; the service settings are {}", service_keys().collect::<Vec<_>>().join(", "))
            }
        });
    };
    let mut draft = Draft::default();
    key.set(&value(key, text), &mut draft)?;
    let domain = match name {
        "domain" => draft.domain.take(),
        "service_domain" => draft.service_domain.take(),
        _ => None,
    };
    let text = domain.map(|domain| domain.to_string()).or_else(|| ServiceTerms::of(draft).texts().remove(name));
    text.ok_or_else(|| format!("`{name}` cannot be stored in the cluster"))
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

fn find(name: &str) -> Option<&'static Key> {
    Key::all().find(|key| key.name == name && service_keys().any(|name| name == key.name))
}

fn value(key: &Key, text: &str) -> Value {
    match key.takes {
        Takes::List { .. } => Value::List(text.split_whitespace().map(|word| Value::Text(word.to_owned())).collect()),
        Takes::Text { .. } | Takes::Path { .. } | Takes::Number { .. } | Takes::Switch { .. } => Value::Words(text.to_owned()),
    }
}
