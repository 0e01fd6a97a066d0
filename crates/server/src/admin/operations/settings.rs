//! Operations on the cluster-wide settings.

use conclave_cluster::meta::{MetaDone, MetaRequest, REPLICAS_MAX, SHARD_REPLICAS};
use conclave_config::{check_in_cluster, check_service_setting, service_keys};
use conclave_node::Node;
use serde::{Deserialize, Serialize};

use super::in_time;
use crate::admin::{AdminError, AdminResponse, AdminResult, SettingLine};
use crate::upload_host;

/// Lists the settings as last replicated to this node. Settings that this version does not know come last.
pub(crate) fn list(node: &Node) -> AdminResponse {
    let mut settings = node.cluster.meta().borrow().service().clone();
    let known = service_keys().filter_map(|key| settings.remove_entry(key)).collect::<Vec<_>>();
    AdminResponse::Settings {
        settings: known.into_iter().chain(settings).map(|(key, value)| SettingLine { key, value }).collect(),
    }
}

/// Changes a cluster-wide setting. If the setting is a list, `value` holds its items separated by spaces.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SetSetting {
    pub key: String,
    pub value: String,
}

impl SetSetting {
    pub(crate) async fn run(self, node: &Node) -> AdminResult {
        let SetSetting { key, value } = self;
        let meta = node.cluster.meta().borrow().clone();
        let to = check_service_setting(&key, &value).map_err(AdminError::invalid)?;
        check_in_cluster(&key, &to, meta.service(), meta.feature_level()).map_err(AdminError::invalid)?;
        if key == SHARD_REPLICAS
            && to.parse() == Ok(REPLICAS_MAX)
            && let Some(why) = meta.against_five_replicas()
        {
            return Err(AdminError::invalid(format!("`{key}` cannot be {to}: {why}")));
        }

        let warning = if key == upload_host::SETTING { upload_host::warning_at(node, &to) } else { None };
        let request = MetaRequest::Set { key, value: to.clone() };
        match in_time(async { node.cluster.ask(request).await.map_err(|error| error.to_string()) }).await? {
            MetaDone::Set(from) => Ok(AdminResponse::Set { from, to, warning }),
            _ => Err(AdminError::unavailable("unexpected response from the cluster; check that all nodes run the same version")),
        }
    }
}
