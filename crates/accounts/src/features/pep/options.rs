//! Reads the options of a node from a configuration form (XEP-0060 §8.2.4), a publication (§7.1.5) or an import.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{Condition, DataForm, Element, Field, FieldKind, FormError, FormKind, Limit, StanzaError, TooLong, ns};

use super::config::{ITEMS_MAX, is_private};
use super::{Access, LastItem, NodeConfig, error};

pub(super) const NODE_CONFIG: &str = "http://jabber.org/protocol/pubsub#node_config";
const PUBLISH_OPTIONS: &str = "http://jabber.org/protocol/pubsub#publish-options";
pub(super) const GROUPS_FIELD: &str = "pubsub#roster_groups_allowed";

/// Each event compares these groups with those of each contact.
const GROUPS: Limit = Limit::items("a node", 32, "roster groups");
/// Every replica keeps the configuration in memory.
const GROUP_NAMES: Limit = Limit::xml_bytes("the roster groups of a node", 4096);
/// A title, a description or a type keeps this many characters, for the same reason.
const TEXT_CHARS_MAX: usize = 1000;

/// Publish options that never fail as preconditions. A node from before feature level 15 has not stored them, and its client must
/// be able to go on publishing.
const ALWAYS_MET: [&str; 6] = ["persist_items", "deliver_payloads", "notify_retract", "notify_delete", "title", "type"];

pub(super) const ACCESS: [(&str, Access); 4] =
    [("open", Access::Open), ("presence", Access::Presence), ("roster", Access::Roster), ("whitelist", Access::Whitelist)];
pub(super) const LAST_ITEM: [(&str, LastItem); 3] =
    [("never", LastItem::Never), ("on_sub", LastItem::OnSubscription), ("on_sub_and_presence", LastItem::OnPresence)];
pub(super) const ITEM_REPLY: [(&str, bool); 2] = [("owner", false), ("publisher", true)];

/// The access models that a node can have.
pub(super) fn access_models(node: &str) -> Vec<(&'static str, Access)> {
    ACCESS.into_iter().filter(|(_, access)| *access == Access::Whitelist || !is_private(node)).collect()
}

impl NodeConfig {
    /// Applies a submitted configuration form. It ignores unknown fields, as XEP-0004 demands.
    pub(super) fn configured(mut self, node: &str, x: &Element) -> Result<NodeConfig, StanzaError> {
        let form = DataForm::submitted(x, NODE_CONFIG)?;
        for field in form.fields.iter().filter(|_| form.kind == FormKind::Submit) {
            self.set(node, field)?;
        }

        self.limit_groups()?;
        Ok(self)
    }

    /// The configuration of an imported node with this many `items`, and the options whose values were refused. Empty
    /// options are skipped. A refused access model or list of groups closes the node.
    pub(crate) fn imported(node: &str, x: Option<&Element>, items: usize) -> (NodeConfig, Vec<String>) {
        let mut config = NodeConfig::of(node);
        let mut refused = Vec::new();
        for field in x.into_iter().flat_map(Element::children).filter_map(imported_field) {
            let is_taken = config.set(node, &field).is_ok_and(|is_set| is_set || is_neutral(&field));
            let is_cut = field.value().is_ok_and(|value| value.chars().count() > TEXT_CHARS_MAX);
            if !is_taken || is_cut {
                refused.push(field.var);
            }
        }

        if config.limit_groups().is_err() {
            refused.push(GROUPS_FIELD.to_owned());
        }
        if refused.iter().any(|var| var == "pubsub#access_model") {
            config.access = Access::Whitelist;
        }
        config.max_items = config.max_items.max(items.min(ITEMS_MAX as usize) as u32);
        (config, refused)
    }

    /// The configuration for a publication. The options configure a new node, and are preconditions for an `existing` one.
    pub(super) fn for_publishing(
        node: &str,
        existing: Option<&NodeConfig>,
        x: Option<&Element>,
    ) -> Result<NodeConfig, StanzaError> {
        let unmet = |text: String| error(Condition::Conflict, "precondition-not-met", text);
        let mut config = existing.cloned().unwrap_or_else(|| NodeConfig::of(node));
        let form =
            x.map(|x| DataForm::submitted(x, PUBLISH_OPTIONS).or_else(|_| DataForm::submitted(x, NODE_CONFIG))).transpose()?;

        for field in form.iter().flat_map(|form| &form.fields) {
            let before = config.clone();
            let is_set = config.set(node, field).map_err(|cause| unmet(cause.to_string()))?;
            if ALWAYS_MET.contains(&name_of(field)) {
                continue;
            }
            if !is_set {
                return Err(unmet(format!("the option {} or its value is not supported", field.var)));
            }
            if existing.is_some() && config != before {
                return Err(unmet(format!("the node has another value for {}; configure it first", field.var)));
            }
        }

        config.limit_groups().map_err(|long| unmet(long.to_string()))?;
        Ok(config)
    }

    /// Returns false if it ignores the field.
    fn set(&mut self, node: &str, field: &Field) -> Result<bool, FormError> {
        match name_of(field) {
            "access_model" => self.access = choice(field, &access_models(node))?,
            "send_last_published_item" => self.last_item = choice(field, &LAST_ITEM)?,
            "itemreply" => self.names_publisher = choice(field, &ITEM_REPLY)?,
            "max_items" if is_private(node) || field.value()? == "max" => self.max_items = ITEMS_MAX,
            "max_items" => {
                let count = field.value()?.parse::<u64>().ok().filter(|count| *count > 0);
                let count = count.ok_or_else(|| FormError::forbidden(&field.var, "must be max or a number above 0"))?;
                self.max_items = count.min(ITEMS_MAX.into()) as u32;
            }
            _ => return Ok(self.set_further(node, field).is_some()),
        }
        Ok(true)
    }

    /// Sets an option whose invalid values are ignored, like an unknown field.
    fn set_further(&mut self, node: &str, field: &Field) -> Option<()> {
        match name_of(field) {
            "title" => self.title = text(field)?,
            "description" => self.description = text(field)?,
            "type" => self.payload_type = text(field)?,
            "item_expire" if matches!(field.value(), Ok("max" | "")) => self.expire_seconds = None,
            // The account's other clients rely on all items and events of these nodes.
            _ if is_private(node) => return None,
            "persist_items" => self.persists = boolean(field)?,
            "deliver_payloads" => self.delivers_payloads = boolean(field)?,
            "notify_retract" => self.notifies_retract = boolean(field)?,
            "notify_delete" => self.notifies_delete = boolean(field)?,
            "item_expire" => {
                let seconds: u64 = field.value().ok()?.trim().parse().ok()?;
                self.expire_seconds = u32::try_from(seconds).ok().filter(|seconds| *seconds > 0);
            }
            "roster_groups_allowed" => {
                let names: BTreeSet<&str> = field.values.iter().map(String::as_str).filter(|name| !name.is_empty()).collect();
                self.groups = names.into_iter().map(Box::from).collect();
            }
            _ => return None,
        }
        Some(())
    }

    /// Drops all groups if they exceed a limit. That is an error if the access model needs them.
    fn limit_groups(&mut self) -> Result<(), TooLong> {
        let fits = GROUPS.check_len(self.groups.len()).and(GROUP_NAMES.check(&self.groups.concat()));
        if fits.is_err() {
            self.groups = Arc::default();
        }
        if self.access == Access::Roster { fits } else { Ok(()) }
    }
}

/// Whether a node that cannot take this option behaves like that anyway.
fn is_neutral(field: &Field) -> bool {
    match name_of(field) {
        "deliver_notifications" | "deliver_payloads" | "notify_delete" | "notify_retract" | "persist_items" | "subscribe" => {
            boolean(field) == Some(true)
        }
        "notify_config" | "notify_sub" | "purge_offline" => boolean(field) == Some(false),
        "publish_model" => field.value() == Ok("publishers"),
        "notification_type" => field.value() == Ok("headline"),
        _ => field.var == "FORM_TYPE" || field.values.is_empty(),
    }
}

fn name_of(field: &Field) -> &str {
    field.var.strip_prefix("pubsub#").unwrap_or_default()
}

/// `None` if the field is empty. The name of a group keeps its white space, or it could name another group.
fn imported_field(field: &Element) -> Option<Field> {
    let var = field.attribute("var")?;
    let mut values = field.children().filter(|value| value.is("value", ns::DATA)).map(Element::text);
    if var == GROUPS_FIELD {
        return Some(Field::multi(FieldKind::ListMulti, var, values));
    }

    let value = values.find(|value| !value.trim().is_empty())?;
    let is_text = matches!(var, "pubsub#title" | "pubsub#description" | "pubsub#type");
    Some(Field::new(FieldKind::TextSingle, var, if is_text { &value } else { value.trim() }))
}

fn text(field: &Field) -> Option<Arc<str>> {
    Some(field.value().ok()?.chars().take(TEXT_CHARS_MAX).collect::<String>().into())
}

/// An empty field turns nothing off, because that could cost the node its items.
fn boolean(field: &Field) -> Option<bool> {
    field.boolean().ok().filter(|_| field.value() != Ok(""))
}

fn choice<T: Copy>(field: &Field, choices: &[(&str, T)]) -> Result<T, FormError> {
    let value = field.value()?;
    let names = || choices.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" or ");
    let found = choices.iter().find(|(name, _)| *name == value);
    found.map(|(_, choice)| *choice).ok_or_else(|| FormError::forbidden(&field.var, format!("must be {}", names())))
}
