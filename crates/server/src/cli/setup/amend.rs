//! Changes single settings of an existing file. All other settings, the comments and the order stay as the admin has left them.

use std::net::{IpAddr, SocketAddr};

use toml::{Table, Value};
use toml_edit::{Decor, DocumentMut, Item, Key};

use super::Outcome;

pub(super) const LISTENERS: [&str; 9] =
    ["c2s", "c2s_tls", "websocket", "api", "http", "s2s", "s2s_tls", "component_listen", "acme_listen"];

const BETWEEN_NODES: [&str; 4] = ["seeds", "enter_listen", "peer_listen", "peer_advertise"];

/// Takes these settings from `new`, where it has them.
pub(super) fn copy(settings: &mut Table, new: &Table, keys: &[&str]) {
    settings.extend(keys.iter().filter_map(|key| Some(((*key).to_owned(), new.get(*key)?.clone()))));
}

/// Takes this setting from `new`, unless the admin has a value for it.
pub(super) fn copy_if_missing(settings: &mut Table, new: &Table, key: &str) {
    if words(settings, key).is_empty() {
        copy(settings, new, &[key]);
    }
}

/// Admits the push services of `new`. A node that federates in full reaches them already, and must go on federating.
pub(super) fn add_push(settings: &mut Table, new: &Table) {
    let services = words(new, "s2s_push_only");
    let has = |key| !words(settings, key).is_empty();
    let federates = (has("s2s") || has("s2s_tls")) && !has("s2s_push_only");

    if !services.is_empty() && !federates {
        copy_if_missing(settings, new, "s2s");
        replace_items(settings, "s2s_push_only", &[], &services);
    }
}

/// Replaces the `outdated` items of a list by the `wanted` ones, and keeps those that the admin has added.
pub(super) fn replace_items(settings: &mut Table, key: &str, outdated: &[String], wanted: &[String]) {
    let former = words(settings, key);
    let kept = former.iter().filter(|item| wanted.contains(item) || !outdated.contains(item));
    let added = wanted.iter().filter(|item| !former.contains(item));

    let items: Vec<String> = kept.chain(added).cloned().collect();
    if items != former {
        settings.insert(key.to_owned(), items.into());
    }
}

/// Gives the node a new private address in every setting that has the old one.
pub(super) fn move_node(settings: &mut Table, new: IpAddr) {
    if let Some(old) = settings.get("peer_advertise").and_then(socket_address) {
        replace_addresses(settings, &LISTENERS, &[old.ip()], new);
        replace_addresses(settings, &BETWEEN_NODES, &[old.ip()], new);
    }
}

pub(super) fn replace_addresses(settings: &mut Table, keys: &[&str], old: &[IpAddr], new: IpAddr) {
    for key in keys {
        let values = match settings.get_mut(*key) {
            Some(Value::Array(list)) => list.as_mut_slice(),
            Some(single) => std::slice::from_mut(single),
            None => continue,
        };

        for value in values {
            if let Some(found) = socket_address(value).filter(|found| old.contains(&found.ip()) && found.ip() != new) {
                *value = SocketAddr::new(new, found.port()).to_string().into();
            }
        }
    }
}

fn socket_address(value: &Value) -> Option<SocketAddr> {
    value.as_str()?.parse().ok()
}

/// The items of a list. A single string counts as a list of one.
pub(super) fn words(settings: &Table, key: &str) -> Vec<String> {
    let values = match settings.get(key) {
        Some(Value::Array(list)) => list.as_slice(),
        Some(single) => std::slice::from_ref(single),
        None => &[],
    };
    values.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The keys whose values differ from the `former` ones.
pub(super) fn changed_keys<'a>(former: &Table, wanted: &'a Table) -> Vec<&'a str> {
    wanted.iter().filter(|(key, value)| former.get(*key) != Some(value)).map(|(key, _)| key.as_str()).collect()
}

/// The `text` of a settings file, with the values of `wanted`.
pub(super) fn rewrite(text: &str, wanted: &Table) -> Outcome<String> {
    let mut document: DocumentMut = text.parse()?;
    let mut heading = Some("\n# Added by a later `conclave setup`.\n");

    for key in changed_keys(&text.parse()?, wanted) {
        let value: toml_edit::Value = wanted[key].to_string().parse()?;
        match document.get_mut(key).and_then(Item::as_value_mut) {
            Some(former) => replace_value(former, value),
            None => {
                let key = Key::new(key).with_leaf_decor(Decor::new(heading.take().unwrap_or_default(), " "));
                document.insert_formatted(&key, Item::Value(value.decorated(" ", "")));
            }
        }
    }

    let rewritten = document.to_string().replace("\r\n", "\n");
    Ok(if text.contains("\r\n") { rewritten.replace('\n', "\r\n") } else { rewritten })
}

/// Keeps the comments beside the value, and between the items of a list.
fn replace_value(former: &mut toml_edit::Value, mut new: toml_edit::Value) {
    let (Some(items), Some(wanted)) = (former.as_array_mut(), new.as_array()) else {
        *new.decor_mut() = former.decor().clone();
        *former = new;
        return;
    };

    let has = |list: &toml_edit::Array, item: Option<&str>| list.iter().any(|other| other.as_str() == item);
    items.retain(|item| has(wanted, item.as_str()));
    for item in wanted.iter().filter_map(toml_edit::Value::as_str) {
        if !has(items, Some(item)) {
            items.push(item);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn amended(text: &str, change: impl Fn(&mut Table)) -> String {
        let mut settings = text.parse().unwrap();
        change(&mut settings);
        rewrite(text, &settings).unwrap()
    }

    #[test]
    fn push_keeps_the_admins_services_and_federation() {
        let new: Table = "s2s = ['[::]:5269']\ns2s_push_only = ['a', 'b']".parse().unwrap();
        let added = "\n# Added by a later `conclave setup`.\ns2s = [\"[::]:5269\"]\ns2s_push_only = [\"a\", \"b\"]\n";

        for (before, after) in [
            ("# mine\nlog = 'debug'\n\n[limits]\n", &*format!("# mine\nlog = 'debug'\n{added}\n[limits]\n")),
            ("s2s = ['[::]:1']\n", "s2s = ['[::]:1']\n"),
            ("# mine\r\ns2s = ['[::]:1']\r\n", "# mine\r\ns2s = ['[::]:1']\r\n"),
            ("s2s_tls = '[::]:1'\n", "s2s_tls = '[::]:1'\n"),
            (
                "s2s = '[::]:1'\ns2s_push_only = ['c', # ours\n'a']\n",
                "s2s = '[::]:1'\ns2s_push_only = ['c', # ours\n'a', \"b\"]\n",
            ),
        ] {
            assert_eq!(amended(before, |settings| add_push(settings, &new)), after);
            assert_eq!(amended(before, |settings| add_push(settings, &Table::new())), before);
        }
    }

    #[test]
    fn a_new_address_reaches_every_listener_and_no_other_setting() {
        let text = r#"
            peer_advertise = "OWN:7400" # private
            seeds = ["10.0.0.11:7401", "OWN:7401"]
            component_listen = ["OWN:5347"]
            c2s = ["[::]:5222"]
            s2s_name_servers = ["10.0.0.1:53"]
        "#;
        let moved = amended(&text.replace("OWN", "10.0.0.1"), |settings| move_node(settings, [10, 0, 0, 9].into()));
        assert_eq!(moved, text.replace("OWN", "10.0.0.9"));
    }
}
