//! The service settings, which the cluster stores once for all its nodes. A node's own values for them apply only when the
//! cluster is created.

use conclave_meta::{AS_ARCHIVE, ServiceSettings};
use conclave_muc::events::EventKind;
use conclave_muc::{BackendSettings, RoomDefaults, Service};
use conclave_xmpp::Feature;
use conclave_xmpp::jid::is_same_domain;

use super::key::{Key, Scope};
use super::parser::Kind;
use super::value::Value;
use super::{Limits, ParsedServiceSettings, Settings};

/// The keys of the cluster-wide settings, in the order in which `--help` lists them.
pub fn service_keys() -> impl Iterator<Item = &'static str> {
    Key::all().filter(|key| key.is_of_the_service()).map(|key| key.name)
}

/// The key of the setting for the number of shards. That number never changes after the cluster is created.
const SHARDS: &str = "shards";

/// The key of the list that only grows.
pub const MORE_SERVICE_DOMAINS: &str = "more_service_domains";

/// The key of the setting that a restore turns off.
pub const FILES_S3_DELETES: &str = "files_s3_deletes";

impl Settings {
    /// This node's own values for the cluster-wide settings, by key.
    pub fn of_the_service(&self) -> ServiceSettings {
        Key::all().filter(|key| key.is_of_the_service()).map(|key| (key.name.to_owned(), key.show(self))).collect()
    }

    /// Lists this node's explicit settings that the cluster overrides, as (key, node's value, cluster's value). `service` and
    /// `shards` are the cluster's values.
    pub fn overruled(&self, service: &ServiceSettings, shards: u16) -> Vec<(&'static str, String, String)> {
        let (mut own, mut holds) = (self.of_the_service(), with_backend_keys(service));
        own.insert(SHARDS.to_owned(), self.shards.to_string());
        holds.insert(SHARDS.to_owned(), shards.to_string());
        let told = service_keys().chain([SHARDS]).filter(|key| self.given.contains(key));
        let both = told.filter_map(|key| Some((key, own.get(key)?.clone(), holds.get(key)?.clone())));
        both.filter(|(_, own, holds)| own != holds).collect()
    }
}

/// A cluster that is older than the backend's settings lacks them. They are empty then: a node's own values never fill in for these.
/// An empty `service` stands for an unknown cluster, and stays empty.
pub(crate) fn with_backend_keys(service: &ServiceSettings) -> ServiceSettings {
    let mut complete = service.clone();
    if !service.is_empty() {
        for key in BackendSettings::KEYS {
            complete.entry(key.to_owned()).or_default();
        }
    }
    complete
}

impl ParsedServiceSettings {
    /// Parses the cluster's settings from `service`. The node's settings in `own` fill in for missing or unparsable values.
    /// Returns the terms, and an error message for each unparsable value.
    pub fn read(service: &ServiceSettings, own: &ServiceSettings) -> (ParsedServiceSettings, Vec<String>) {
        let mut settings = Settings::defaults();
        let mut complaints = Vec::new();
        for (name, text) in own.iter().chain(service) {
            // Skip keys that only newer versions know.
            let Some(key) = Key::named(name).filter(|key| key.is_of_the_service()) else { continue };
            complaints.extend(key.set(&value(key, text), &mut settings).err());
        }
        (ParsedServiceSettings::of(settings), complaints)
    }
}

/// Validates a new value for the setting `name`. Returns the value in the form that the cluster stores, or the reason for
/// refusing it.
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

/// Checks that a new value is compatible with the cluster's other settings and feature level. `text` is the value as [`check`]
/// returned it.
pub fn check_in_cluster(name: &str, text: &str, service: &ServiceSettings, feature_level: u32) -> Result<(), String> {
    let needed = match (name, text) {
        ("events", kinds) => kinds_named(kinds).filter_map(EventKind::needs).max_by_key(|feature| feature.level()),
        (FILES_S3_DELETES, "false") | ("files_days", AS_ARCHIVE) => Some(Feature::KeepingDefaults),
        _ => None,
    };
    if needed.is_some_and(|feature| !feature.exists_at(feature_level)) {
        return Err(format!(
            "`{name}` cannot be {text:?} at the cluster's feature level; `conclave cluster upgrade` raises it once all nodes run \
             this version"
        ));
    }

    match name {
        "room_defaults" => check_room_defaults(text, service, feature_level),
        "site_domains" => check_apart(name, text, MORE_SERVICE_DOMAINS, service),
        MORE_SERVICE_DOMAINS => check_more_service_domains(text, service),
        "accounts" if text == "here" && listed(MORE_SERVICE_DOMAINS, service).next().is_some() => Err(format!(
            "`accounts` must stay host, because only a host serves `{MORE_SERVICE_DOMAINS}`; move out with `conclave export`"
        )),
        _ => Ok(()),
    }
}

/// A new value as an operator has typed it, with `*` for all kinds of event spelt out as those of the cluster's feature level.
pub fn spelt_out(name: &str, text: &str, feature_level: u32) -> String {
    if name != "events" {
        return text.to_owned();
    }

    let known = EventKind::ALL.into_iter().filter(|kind| kind.needs().is_none_or(|feature| feature.exists_at(feature_level)));
    let all = Vec::from_iter(known.map(EventKind::as_str)).join(" ");
    Vec::from_iter(text.split_whitespace().map(|item| if item == "*" { all.as_str() } else { item })).join(" ")
}

fn kinds_named(text: &str) -> impl Iterator<Item = EventKind> {
    EventKind::ALL.into_iter().filter(|kind| text.split_whitespace().any(|item| item == kind.as_str()))
}

fn listed<'a>(key: &str, service: &'a ServiceSettings) -> impl Iterator<Item = &'a str> + use<'a> {
    service.get(key).into_iter().flat_map(|text| text.split_whitespace())
}

/// Refuses a list of domains that has one of the cluster's own, or one of the list `other`.
fn check_apart(name: &str, text: &str, other: &str, service: &ServiceSettings) -> Result<(), String> {
    for key in ["domain", "service_domain", other] {
        if let Some(own) = listed(key, service).find(|own| text.split_whitespace().any(|new| is_same_domain(new, own))) {
            let place = if key == other { "in" } else { "the cluster's" };
            return Err(format!("`{name}` must not have {own}, which is {place} `{key}`"));
        }
    }
    Ok(())
}

fn check_more_service_domains(text: &str, service: &ServiceSettings) -> Result<(), String> {
    // Meta cannot know that no shard has a room there.
    if let Some(missing) = listed(MORE_SERVICE_DOMAINS, service).find(|old| !text.split_whitespace().any(|new| new == *old)) {
        return Err(format!("`{MORE_SERVICE_DOMAINS}` must keep {missing}, because rooms may exist there; list all domains"));
    }
    if !text.is_empty() && service.get("accounts").is_none_or(|accounts| accounts != "host") {
        return Err(format!("`{MORE_SERVICE_DOMAINS}` needs a host, but `accounts` is here"));
    }
    check_apart(MORE_SERVICE_DOMAINS, text, "site_domains", service)
}

fn check_room_defaults(text: &str, service: &ServiceSettings, feature_level: u32) -> Result<(), String> {
    let Limits { occupants_per_room_max, history_max, archive_days, .. } = ParsedServiceSettings::read(service, service).0.limits;
    let limited =
        Service { occupants_max: occupants_per_room_max, history_max, archive_days, feature_level, ..Service::default() };
    let words: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
    RoomDefaults::parse(&words, &limited)
        .map(drop)
        .map_err(|why| format!("`room_defaults` exceeds a limit of the service: {why}"))
}

/// Converts a setting's stored string to a `Value`. List items are separated by spaces, not commas, because an account name may
/// contain a comma.
fn value(key: &Key, text: &str) -> Value {
    match key.parser.kind {
        Kind::List => Value::List(text.split_whitespace().map(|word| Value::Text(word.to_owned())).collect()),
        _ => Value::Words(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use conclave_meta::FEATURE_LEVEL;

    use super::*;

    #[test]
    fn the_further_domains_of_rooms_only_grow_and_stay_apart_from_the_others() {
        let cluster =
            [("domain", "h"), ("service_domain", "c"), ("accounts", "host"), ("site_domains", "s"), (MORE_SERVICE_DOMAINS, "bü")];
        let service: ServiceSettings = cluster.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
        let set = |name, text, service| check(name, text).and_then(|text| check_in_cluster(name, &text, service, FEATURE_LEVEL));

        assert_eq!(set(MORE_SERVICE_DOMAINS, "new bü", &service), Ok(()));
        for (name, text, refusal) in [
            (MORE_SERVICE_DOMAINS, "", "must keep bü"),
            (MORE_SERVICE_DOMAINS, "new", "must keep bü"),
            (MORE_SERVICE_DOMAINS, "bü h", "the cluster's `domain`"),
            (MORE_SERVICE_DOMAINS, "bü C", "the cluster's `service_domain`"),
            (MORE_SERVICE_DOMAINS, "bü s", "in `site_domains`"),
            (MORE_SERVICE_DOMAINS, "bü xn--b-eha", "listed twice"),
            (MORE_SERVICE_DOMAINS, "bü *.new", "not one domain"),
            (MORE_SERVICE_DOMAINS, "bü room@new", "not a domain"),
            ("site_domains", "xn--b-eha", "in `more_service_domains`"),
            ("accounts", "here", "must stay host"),
        ] {
            let refused = set(name, text, &service);
            assert!(refused.as_ref().is_err_and(|why| why.contains(refusal)), "{name} = {text}: {refused:?}");
        }

        let without_host = ServiceSettings::from([("accounts".to_owned(), "here".to_owned())]);
        assert!(set(MORE_SERVICE_DOMAINS, "new", &without_host).is_err_and(|why| why.contains("needs a host")));
    }

    #[test]
    fn all_kinds_of_event_are_those_that_every_node_knows() {
        let level = Feature::JoinRequests.level();
        let set = |text, level| {
            let stored = check("events", &spelt_out("events", text, level))?;
            check_in_cluster("events", &stored, &ServiceSettings::new(), level).map(|()| stored)
        };

        assert!(set("*", level).unwrap().ends_with("room.destroyed request.created request.closed"));
        assert!(set("*", level - 1).unwrap().ends_with("room.destroyed"));
        assert!(set("message.sent request.closed", level - 1).unwrap_err().contains("feature level"));
    }
}
