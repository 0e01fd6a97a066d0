//! The group and the console admin that a recording has from feature level 19 on. `released/README.md` lists them.

use std::path::Path;

use super::admin::run;
use crate::arena::wait::{START_LIMIT, within};

/// What the administrator runs. The accounts are new, so that the group changes no older data.
pub(super) const COMMANDS: [&[&str]; 9] = [
    &["user", "add", "editor"],
    &["user", "add", "printer"],
    &["user", "add", "binder"],
    &["group", "create", "Press", "--room", "press", "--ldap", "true"],
    &["group", "add", "Press", "editor", "printer", "binder"],
    &["user", "admin", "warden"],
    &["user", "invite", "apprentice", "--group", "Press"],
    &["token", "add", "console", "--may", "groups,operate,settings,announce"],
    &["group", "remove", "Press", "binder"],
];

/// Waits until all shards have followed the group. A command also succeeds while some are pending.
pub(super) fn await_shards(program: &Path, node: &Path) -> Result<(), String> {
    within(START_LIMIT, "the group in all shards", || {
        let shown = run(program, node, &["group", "show", "Press", "--json"])?;
        let group: serde_json::Value = serde_json::from_str(&shown).map_err(|error| error.to_string())?;

        if group["pending"].as_array().is_some_and(Vec::is_empty) { Ok(()) } else { Err(group.to_string()) }
    })
}
