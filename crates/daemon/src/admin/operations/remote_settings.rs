//! The service settings in the HTTP API, where several admins may edit at once, and not every setting is theirs to change.

use conclave_config::{SettingDescription, describe_service_settings};
use conclave_meta::{Actor, ApiRight, MetaRefusal};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::refusals::refused;
use super::settings::{ListSettings, SetSetting, SettingChanged, SettingRow, erasing};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{SettingKey, SettingValue};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, Reason};

#[derive(Serialize, JsonSchema)]
pub struct SettingList {
    /// The settings that all nodes share
    settings: Vec<DescribedSetting>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(title = "Setting")]
struct DescribedSetting {
    /// The name of the setting
    key: &'static str,
    /// Its value. Spaces separate the items of a list
    value: String,
    /// Its default value
    default: String,
    /// What it does
    help: &'static str,
    /// Its valid values, in words
    allowed: String,
    /// False if this API cannot change it
    writable: bool,
    /// The heading under which the manual lists it
    topic: &'static str,
    /// What a number counts, such as `bytes` or `days`
    #[serde(skip_serializing_if = "Option::is_none")]
    unit: Option<&'static str>,
    /// What 0 stands for, such as `no limit`
    #[serde(skip_serializing_if = "Option::is_none")]
    zero_means: Option<&'static str>,
}

impl SettingList {
    /// Leaves out the settings of newer versions, because this one cannot tell whether they are secret.
    fn of(lines: &[SettingRow]) -> SettingList {
        let describe = |SettingDescription { key, default, help, allowed, is_writable: writable, topic, unit, zero_means }| {
            let value = lines.iter().find(|line| line.key == key)?.value.clone();
            Some(DescribedSetting { key, value, default, help, allowed, writable, topic, unit, zero_means })
        };
        SettingList { settings: describe_service_settings().filter_map(describe).collect() }
    }
}

/// Changes a setting, unless another change came first.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CompareAndSet {
    /// The name of the setting
    #[schemars(with = "SettingKey")]
    pub key: String,
    /// The new value. Spaces separate the items of a list
    #[schemars(with = "SettingValue", extend("example" = "20000"))]
    pub value: String,
    /// The value that the list of settings has shown
    #[schemars(with = "SettingValue", extend("example" = "10000"))]
    pub old: String,
    /// Erase at once what the new value of a limit hides. By default, that waits in the trash for `undo_hours`
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false))]
    pub now: bool,
}

#[derive(Serialize, JsonSchema)]
pub struct StoredSetting {
    /// The new value as the cluster stores it, which is the `old` of the next change
    pub value: String,
}

impl Operation for CompareAndSet {
    fn audit(&self) -> Audit {
        Audit::Always(format!("set {} from {:?} to {:?}{}", self.key, self.old, self.value, erasing(self.now)))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<SettingChanged> {
        let CompareAndSet { key, value, old, now } = self;
        if *context.actor != Actor::Socket {
            check_writable(&key)?;
        }

        SetSetting { key, value, now }.replace(context.node(), Some(old)).await
    }
}

fn check_writable(key: &str) -> Result<(), AdminError> {
    match describe_service_settings().find(|setting| setting.key == key) {
        None => Err(refused(MetaRefusal::NoSuchSetting(key.to_owned()))),
        Some(setting) if setting.is_writable => Ok(()),
        Some(_) => {
            let text = format!("`{key}` affects access, so the HTTP API cannot change it; use `conclave settings set` on a node");
            Err(AdminError { reason: Reason::Forbidden, text })
        }
    }
}

pub(crate) fn calls() -> Vec<Call> {
    let list = json!({"settings": [{
        "key": "rooms_max", "value": "10000", "default": "10000", "help": "Maximum number of rooms in the service.",
        "allowed": "a number of rooms", "writable": true, "topic": "Rooms and archives", "unit": "rooms",
    }]});
    vec![
        Call::of::<ListSettings>(Verb::Get, "/settings", ApiRight::Settings)
            .named("list_settings", "settings list", "List the settings that all nodes share")
            .gives_as(|lines, _| SettingList::of(&lines.settings), list)
            .fails(&[]),
        Call::of::<CompareAndSet>(Verb::Put, "/settings/{key}", ApiRight::Settings)
            .named("set_setting", "settings set", "Change a setting on all nodes, if it still has the value `old`")
            .gives_as(|changed, _| StoredSetting { value: changed.to }, json!({"value": "20000"}))
            .fails(&[404, 409, 422]),
    ]
}
