//! The settings of the service. The node lists them as it knows them, and the cluster changes them.

use conclave_cluster::meta::{MetaDone, MetaRequest, ServiceSettings};
use conclave_node::Node;
use conclave_node::settings::{check_in_cluster, check_service_setting, service_keys};

use super::listener::later;
use super::{Answer, Ask, Reason, SettingLine};

pub(super) async fn answer(ask: Ask, node: &Node) -> Answer {
    let Ask::Set { key, value } = ask else {
        return Answer::Settings { settings: lines(node.cluster.meta().borrow().service().clone()) };
    };
    let meta = node.cluster.meta().borrow().clone();
    let fits = |to: String| check_in_cluster(&key, &to, meta.service(), meta.feature_level()).map(|()| to);
    match check_service_setting(&key, &value).and_then(fits) {
        Ok(to) => later(Box::pin(set(node, key, to.clone())), |from| Answer::Set { from, to }).await,
        Err(text) => Answer::Refused { reason: Reason::Invalid, text },
    }
}

/// Changes a setting, and returns its old value.
async fn set(node: &Node, key: String, value: String) -> Result<String, String> {
    match node.cluster.ask(MetaRequest::Set { key, value }).await {
        Ok(MetaDone::Set(from)) => Ok(from),
        Ok(_) => Err("unexpected response from the cluster; check that all nodes run the same version".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

/// Settings that this version does not know come last.
fn lines(mut settings: ServiceSettings) -> Vec<SettingLine> {
    let known = service_keys().filter_map(|key| settings.remove_entry(key)).collect::<Vec<_>>();
    known.into_iter().chain(settings).map(|(key, value)| SettingLine { key, value }).collect()
}
