//! The settings that the homes of this node use. They follow the cluster-wide service settings in meta.

use std::path::PathBuf;
use std::sync::Arc;

use conclave_cluster::home::HomeSettings;
use conclave_meta::{Meta, OfferedRelays, ServiceSettings};
use conclave_muc::ban_lists::BanLists;
use conclave_muc::{BackendSettings, Budgets, ClockGaps, EntryRules, OwnDomains, Service};
use conclave_xmpp::BareJid;
use conclave_xmpp::access::{DomainLists, Sanctions};
use conclave_xmpp::external_services::IceServer;
use conclave_xmpp::upload::UploadSettings;
use tokio::sync::watch;
use tracing::{info, warn};

use crate::vital;
use conclave_config::{AccountsAt, AdminsInRooms, BackendUnreachable, ParsedServiceSettings, RoomCreation, Settings, WhoMay};

#[derive(Clone, Debug)]
pub struct NodeHomeSettings {
    pub service: Arc<Service>,
    pub home: HomeSettings,
    /// The maximum number of rooms, summed over all shards.
    pub rooms_max: usize,
    /// The relays for which clients get credentials. `service` has those that the node lists.
    pub known_relays: Vec<IceServer>,
    pub turn_secret_file: Option<PathBuf>,
    /// After this time without a heartbeat, meta declares a node dead.
    pub node_silent_ms: u64,
    /// The settings in meta from which the rest was read.
    pub(crate) stored: ServiceSettings,
}

/// Returns a receiver that follows the service settings in meta, the `gaps`, and the domains of the `components`. `secret` is the
/// key for occupant ids.
pub fn follow(
    settings: &Settings,
    node: u32,
    secret: [u8; 32],
    mut meta: watch::Receiver<Arc<Meta>>,
    mut gaps: watch::Receiver<ClockGaps>,
    mut components: watch::Receiver<Vec<BareJid>>,
) -> watch::Receiver<NodeHomeSettings> {
    let own = settings.clone();
    say_what_is_overruled(settings, &meta.borrow());
    let mut last = Inputs::of(&meta.borrow_and_update(), &gaps.borrow_and_update(), &components.borrow_and_update(), node, &own);
    let (terms, followed) = watch::channel(NodeHomeSettings::read(&last, &own, secret));
    vital::spawn("the task that watches the service settings", async move {
        loop {
            tokio::select! {
                changed = meta.changed() => if changed.is_err() { break },
                Ok(()) = gaps.changed() => {}
                Ok(()) = components.changed() => {}
            }
            let now =
                Inputs::of(&meta.borrow_and_update(), &gaps.borrow_and_update(), &components.borrow_and_update(), node, &own);
            if now != last {
                say_what_changed(&last.service, &now.service);
                terms.send_replace(NodeHomeSettings::read(&now, &own, secret));
                last = now;
            }
        }
    });
    followed
}

/// The backend's settings among those of meta. A node's own values never count, because all homes must log the same.
pub fn backend_settings_of(service: &ServiceSettings) -> BackendSettings {
    let (terms, _) = ParsedServiceSettings::read(service, &ServiceSettings::new());
    BackendSettings { events: terms.events, guarded_joins: terms.guarded_joins, guarded_messages: terms.guarded_messages }
}

/// The inputs of `NodeHomeSettings` that change while the node runs.
#[derive(PartialEq)]
struct Inputs {
    service: ServiceSettings,
    feature_level: u32,
    gaps: ClockGaps,
    upload_key: [u8; 32],
    /// Without the lists of domains, which follow from `service` and `components`.
    sanctions: Sanctions,
    components: Vec<BareJid>,
    ban_lists: BanLists,
    relays: OfferedRelays,
}

impl Inputs {
    fn of(meta: &Meta, gaps: &ClockGaps, components: &[BareJid], node: u32, own: &Settings) -> Inputs {
        let upload_key = meta.accounts().secret("upload").unwrap_or_default();
        Inputs {
            upload_key,
            sanctions: meta.sanctions(DomainLists::default()),
            components: components.to_vec(),
            ban_lists: meta.ban_lists(),
            relays: meta.topology().offered_relays(node, &own.turn_urls),
            service: meta.service().clone(),
            feature_level: meta.topology().feature_level(),
            gaps: gaps.clone(),
        }
    }
}

impl NodeHomeSettings {
    /// `None` unless these terms follow `settings`.
    pub(crate) fn entry_rules_under(&self, settings: &ServiceSettings) -> Option<EntryRules> {
        (self.stored == *settings).then(|| EntryRules::of(&self.service))
    }

    fn read(inputs: &Inputs, own: &Settings, secret: [u8; 32]) -> NodeHomeSettings {
        let feature_level = inputs.feature_level;
        let (terms, complaints) = ParsedServiceSettings::read(&inputs.service, &own.of_the_service());
        for complaint in complaints {
            warn!(
                "cannot parse a service setting; using this node's own value instead: {complaint}. Check whether this node runs \
                 an older version than the others"
            );
        }

        let sanctions = Sanctions { domains: terms.domain_lists(own, &inputs.components), ..inputs.sanctions.clone() };
        let more_rooms = terms.more_room_domains(own);
        let uploads = upload_terms(&terms, inputs);
        let ParsedServiceSettings { detach_grace_ms, admins, admins_in_rooms, contacts, web_url, web_chat, limits, .. } = terms;
        let links_to_own_chat = web_chat.is_empty() && !web_url.is_empty() && own.web_chat_dir.is_some();
        let service = Service {
            domains: OwnDomains {
                accounts: own.domain.clone(),
                rooms: own.service_domain.clone(),
                more_rooms,
                has_accounts: terms.accounts == AccountsAt::Here,
                has_gateway: own.has_gateway(terms.accounts),
            },
            remote_domain_factor: limits.remote_domain_factor,
            foreigners_create: terms.room_creation == RoomCreation::World,
            site_domains: terms.site_domains,
            site_only_rooms: terms.site_only_rooms,
            admins: admins.iter().flat_map(|admin| admin.spellings()).collect(),
            admins_own_rooms: admins_in_rooms == AdminsInRooms::Owners,
            sanctions,
            ban_lists: inputs.ban_lists.clone(),
            guests: terms.guests,
            sasl_mechanisms: terms.sasl_mechanisms,
            waives_verdicts: terms.backend_unreachable == BackendUnreachable::Allow,
            creation_restricted: terms.room_creation == RoomCreation::Admins,
            persistence_restricted: terms.persistent_rooms == WhoMay::Admins,
            publicity_restricted: terms.public_rooms == WhoMay::Admins,
            users_delete_accounts: terms.users_delete_accounts,
            direct_messages: terms.direct_messages,
            occupants_max: limits.occupants_per_room_max,
            history_max: limits.history_max,
            archive_days: limits.archive_days,
            clock_gaps: inputs.gaps.clone(),
            groupchat_bytes_max: limits.groupchat_bytes_max,
            room_messages_per_second: limits.room_messages_per_second,
            budgets: Budgets {
                rooms_max: limits.rooms_per_account_max as u64,
                bytes_per_minute: limits.account_bytes_per_minute,
                memory_bytes_max: limits.account_memory_bytes_max,
            },
            lock_milliseconds: u64::from(limits.room_lock_seconds_max) * 1000,
            room_defaults: terms.room_defaults,
            turn_urls: inputs.relays.listed.clone(),
            secret,
            feature_level,
            contacts,
            web_chat: if links_to_own_chat { format!("{web_url}/chat/#room={{room}}") } else { web_chat },
            uploads,
        };
        NodeHomeSettings {
            service: Arc::new(service),
            home: HomeSettings {
                grace_ms: detach_grace_ms,
                sessions_per_account_max: limits.sessions_per_account_max,
                feature_level,
            },
            rooms_max: limits.rooms_max,
            known_relays: inputs.relays.known.clone(),
            turn_secret_file: own.turn_secret_file.clone(),
            node_silent_ms: terms.node_silent_ms,
            stored: inputs.service.clone(),
        }
    }
}

fn upload_terms(ParsedServiceSettings { files_url, limits, .. }: &ParsedServiceSettings, inputs: &Inputs) -> UploadSettings {
    UploadSettings {
        url: (!files_url.is_empty()).then(|| files_url.clone()),
        key: inputs.upload_key,
        file_bytes_max: limits.file_bytes_max,
        account_bytes_max: limits.account_files_bytes_max,
        account_files_max: limits.account_files_max,
        days: limits.files_days.unwrap_or(limits.archive_days),
    }
}

fn say_what_is_overruled(settings: &Settings, meta: &Meta) {
    for (key, own, holds) in settings.overruled(meta.service(), meta.topology().shards()) {
        let change = if meta.service().contains_key(key) || BackendSettings::KEYS.contains(&key) {
            "Use `conclave settings set` to change the cluster's value"
        } else {
            "The cluster's value cannot be changed"
        };
        warn!(
            "`{key}` is {own:?} in this node's settings, but {holds:?} in the cluster; using the cluster's value. A node's own \
             value applies only when the cluster is created. {change}"
        );
    }
}

fn say_what_changed(before: &ServiceSettings, now: &ServiceSettings) {
    for (key, value) in now.iter().filter(|(key, value)| before.get(*key) != Some(value)) {
        info!(name: "setting_changed", "service setting `{key}` is now {value:?}");
    }
}
