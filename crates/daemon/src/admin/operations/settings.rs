//! Operations on the cluster-wide settings.

use std::time::Duration;

use conclave_cluster::erasure::is_lowered;
use conclave_config::{MORE_SERVICE_DOMAINS, check_in_cluster, check_service_setting, service_keys, spelt_out};
use conclave_meta::{Limit, MetaDone, MetaRequest, REPLICAS_MAX, SHARD_REPLICAS, SITE_ONLY_ROOMS};
use conclave_muc::BackendSettings;
use conclave_node::Node;
use conclave_node::storage::erasure::LISTED_LIMITS;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::refusals::ask_meta;
use super::trash::erase_now;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, Query};
use crate::{open_rooms, upload_host};

pub const BACKEND_MISSING: &str = "rooms are guarded, but `backend_url` is not set: this node refuses the guarded \
    requests of the rooms whose home it is. Set `backend_url` and `backend_secret_file`, and restart it";

/// How long a change of the backend's settings waits for the shards. That is enough for a failover.
const SHARDS_WAIT_MAX: Duration = Duration::from_secs(10);

/// A cluster-wide setting.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug)]
pub struct SettingRow {
    /// The name of the setting, as written in a settings file.
    pub key: String,
    /// The setting's value. The items of a list are separated by spaces.
    pub value: String,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct SettingRows {
    pub settings: Vec<SettingRow>,
}

/// Lists the settings as last replicated to this node. Settings that this version does not know come last.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct ListSettings {}

impl Query for ListSettings {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<SettingRows> {
        let mut settings = context.node().cluster.meta().borrow().service().clone();
        let known = service_keys().filter_map(|key| settings.remove_entry(key)).collect::<Vec<_>>();
        Ok(SettingRows { settings: known.into_iter().chain(settings).map(|(key, value)| SettingRow { key, value }).collect() })
    }
}

/// Changes a cluster-wide setting. If the setting is a list, `value` holds its items separated by spaces.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSetting {
    pub key: String,
    pub value: String,
    /// Whether what a limit hides is erased at once.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub now: bool,
}

/// The change is committed, and takes effect on each node when that node applies the entry.
#[derive(Serialize, Deserialize, Debug)]
pub struct SettingChanged {
    pub from: String,
    pub to: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

impl Operation for SetSetting {
    fn audit(&self) -> Audit {
        Audit::Always(format!("set {} to {:?}{}", self.key, self.value, erasing(self.now)))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<SettingChanged> {
        self.replace(context.node(), None).await
    }
}

impl SetSetting {
    /// With `old`, meta refuses the change if the setting has another value.
    pub(super) async fn replace(self, node: &Node, old: Option<String>) -> AdminResult<SettingChanged> {
        let SetSetting { key, value, now } = self;
        let limit = Limit::named(&key);
        if now && limit.is_none() {
            return Err(AdminError::invalid(format!("`{key}` erases nothing, so it takes no `now`")));
        }

        let meta = node.cluster.meta().borrow().clone();
        let value = spelt_out(&key, &value, meta.topology().feature_level());
        let to = check_service_setting(&key, &value).map_err(AdminError::invalid)?;
        check_in_cluster(&key, &to, meta.service(), meta.topology().feature_level()).map_err(AdminError::invalid)?;
        if key == SHARD_REPLICAS
            && to.parse() == Ok(REPLICAS_MAX)
            && let Some(why) = meta.topology().against_five_replicas()
        {
            return Err(AdminError::invalid(format!("`{key}` cannot be {to}: {why}")));
        }

        let warning = warning(node, &key, &to).await;
        let is_shard_state = BackendSettings::KEYS.contains(&key.as_str());
        // Two admins who each add a domain must not remove the other's.
        let checked =
            (key == MORE_SERVICE_DOMAINS && !to.is_empty()).then(|| meta.service().get(&key).cloned().unwrap_or_default());
        let request = match old.or(checked) {
            Some(old) => MetaRequest::CompareAndSet { key, old, value: to.clone() },
            None => MetaRequest::Set { key, value: to.clone() },
        };
        match ask_meta(node, request).await? {
            MetaDone::Set(from) => {
                if is_shard_state {
                    wait_for_shards(node).await?;
                }
                let Some(limit) = limit else { return Ok(SettingChanged { from, to, warning }) };

                let number_of = |value: &str| {
                    let mut service = meta.service().clone();
                    service.insert(limit.key().to_owned(), value.to_owned());
                    limit.value_in(&service).unwrap_or_default()
                };
                if now {
                    erase_now(node, limit, number_of(&to)).await?;
                }

                let is_waiting = !now && is_lowered(limit, number_of(&from), number_of(&to));
                let warning = warning.or_else(|| undo_advice(node, limit).filter(|_| is_waiting));
                Ok(SettingChanged { from, to, warning })
            }
            _ => Err(AdminError::unavailable("unexpected response from the cluster; check that all nodes run the same version")),
        }
    }
}

/// The end of an audit row's sentence.
pub(super) fn erasing(now: bool) -> &'static str {
    if now { ", erasing at once" } else { "" }
}

/// Says for how long the lowering of a limit can be undone.
fn undo_advice(node: &Node, limit: Limit) -> Option<String> {
    let hours = node.erasure.period().as_secs() / 3600;
    if hours == 0 {
        return None;
    }

    let key = limit.key();
    match limit {
        Limit::UndoHours => Some(format!("the former period still holds for up to {hours} h, unless you add --now")),
        _ if LISTED_LIMITS.contains(&limit) => Some(format!(
            "what is beyond the limit will be erased in {hours} h; `conclave trash undo {key}` sets it back, and `conclave trash \
             erase {key}` does not wait"
        )),
        _ => None,
    }
}

async fn warning(node: &Node, key: &str, value: &str) -> Option<String> {
    if key == SITE_ONLY_ROOMS {
        return open_rooms::warning_for(node, value).await;
    }
    if key == upload_host::SETTING {
        return upload_host::warning_at(node, value);
    }

    let is_guard = matches!(key, "guarded_joins" | "guarded_messages") && !value.is_empty();
    (is_guard && node.settings.backend_url.is_none()).then(|| BACKEND_MISSING.to_owned())
}

async fn wait_for_shards(node: &Node) -> Result<(), AdminError> {
    let late = node.hub.wait_for_backend_settings(SHARDS_WAIT_MAX).await;
    if late.is_empty() {
        return Ok(());
    }

    Err(AdminError::unavailable(format!(
        "the setting is stored, but not yet in force in the shards {late:?}; see `conclave cluster status`, and set it again to \
         wait for them"
    )))
}
