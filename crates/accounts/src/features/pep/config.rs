//! The configuration of a PEP node (XEP-0060 §16.4.4), and the options of a publication (§7.1.5).

use conclave_xmpp::{Condition, DataForm, Element, Field, FieldKind, FormError, FormKind, StanzaError, ns};

use super::error;
use crate::planted::{self, Bug};

const NODE_CONFIG: &str = "http://jabber.org/protocol/pubsub#node_config";
const PUBLISH_OPTIONS: &str = "http://jabber.org/protocol/pubsub#publish-options";
/// What `max` means for `pubsub#max_items`. Every query of a node sorts its items.
const ITEMS_MAX: u32 = 1000;
/// Options that clients set and that change nothing here: items always persist, and every change causes an event.
const IGNORED: [&str; 6] = ["persist_items", "deliver_payloads", "notify_retract", "notify_delete", "title", "type"];

/// The options of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodeConfig {
    /// Who may read the node.
    pub access: Access,
    /// How many items the node keeps. A further item evicts the oldest.
    pub max_items: u32,
    /// When a subscriber gets the newest item without asking.
    pub last_item: LastItem,
    /// Whether items name their publisher (`pubsub#itemreply`).
    pub names_publisher: bool,
}

/// The access models of §4.5.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    /// Everybody may read.
    Open,
    /// The subscribers to the account's presence may read.
    Presence,
    /// Only the account itself may read.
    Whitelist,
}

/// The values of `pubsub#send_last_published_item`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[allow(missing_docs)]
pub enum LastItem {
    Never,
    OnSubscription,
    OnPresence,
}

const ACCESS: [(&str, Access); 3] = [("open", Access::Open), ("presence", Access::Presence), ("whitelist", Access::Whitelist)];
const LAST_ITEM: [(&str, LastItem); 3] =
    [("never", LastItem::Never), ("on_sub", LastItem::OnSubscription), ("on_sub_and_presence", LastItem::OnPresence)];
const ITEM_REPLY: [(&str, bool); 2] = [("owner", false), ("publisher", true)];

impl Access {
    /// Whether another user may read. `sees_presence` tells whether that user is subscribed to the account's presence.
    pub(crate) fn admits(self, sees_presence: bool) -> bool {
        self == Access::Open || (self == Access::Presence && sees_presence)
    }
}

/// Bookmarks have the passwords of rooms, and read markers (XEP-0490) name every chat. So no client can open these nodes to
/// others, or make one item evict another.
pub(super) fn is_private(node: &str) -> bool {
    matches!(node, ns::BOOKMARKS | ns::BOOKMARKS_OLD | "urn:xmpp:mds:displayed:0") && !planted::is(Bug::BookmarksShared)
}

impl NodeConfig {
    /// The default configuration of a node (XEP-0163 §5).
    pub(crate) fn of(node: &str) -> NodeConfig {
        match is_private(node) {
            true => {
                NodeConfig { access: Access::Whitelist, max_items: ITEMS_MAX, last_item: LastItem::Never, names_publisher: false }
            }
            false => {
                NodeConfig { access: Access::Presence, max_items: 1, last_item: LastItem::OnPresence, names_publisher: false }
            }
        }
    }

    /// Applies a submitted configuration form. It ignores unknown fields, as XEP-0004 demands.
    pub(super) fn configured(mut self, node: &str, x: &Element) -> Result<NodeConfig, StanzaError> {
        let form = DataForm::submitted(x, NODE_CONFIG)?;
        for field in form.fields.iter().filter(|_| form.kind == FormKind::Submit) {
            self.set(node, field)?;
        }
        Ok(self)
    }

    /// The configuration of an imported node with this many `items`, and the options whose values were refused. Empty and unknown
    /// options are skipped. An unknown access model closes the node.
    pub(crate) fn imported(node: &str, x: Option<&Element>, items: usize) -> (NodeConfig, Vec<String>) {
        let (mut config, mut refused) = (NodeConfig::of(node), Vec::new());
        for field in x.into_iter().flat_map(Element::children) {
            let (var, value) = (field.attribute("var").unwrap_or_default(), field.child("value", ns::DATA).map(Element::text));
            let Some(value) = value.as_deref().map(str::trim).filter(|value| !value.is_empty()) else { continue };
            if config.set(node, &Field::new(FieldKind::TextSingle, var, value)).is_err() {
                if var == "pubsub#access_model" {
                    config.access = Access::Whitelist;
                }
                refused.push(var.to_owned());
            }
        }
        config.max_items = config.max_items.max(items.min(ITEMS_MAX as usize) as u32);
        (config, refused)
    }

    /// The configuration for a publication. The options configure a new node, and are preconditions for an `existing` one.
    pub(super) fn for_publishing(
        node: &str,
        existing: Option<NodeConfig>,
        x: Option<&Element>,
    ) -> Result<NodeConfig, StanzaError> {
        let unmet = |text: String| error(Condition::Conflict, "precondition-not-met", text);
        let mut config = existing.unwrap_or_else(|| NodeConfig::of(node));
        let form =
            x.map(|x| DataForm::submitted(x, PUBLISH_OPTIONS).or_else(|_| DataForm::submitted(x, NODE_CONFIG))).transpose()?;
        for field in form.iter().flat_map(|form| &form.fields) {
            if !config.set(node, field).map_err(|cause| unmet(cause.to_string()))? {
                return Err(unmet(format!("the option {} is not supported", field.var)));
            }
            if existing.is_some_and(|existing| existing != config) {
                return Err(unmet(format!("the node has another value for {}; configure it first", field.var)));
            }
        }
        Ok(config)
    }

    /// Returns false for an unknown field.
    fn set(&mut self, node: &str, field: &Field) -> Result<bool, FormError> {
        match field.var.strip_prefix("pubsub#").unwrap_or_default() {
            "access_model" => self.access = choice(field, if is_private(node) { &ACCESS[2..] } else { &ACCESS })?,
            "send_last_published_item" => self.last_item = choice(field, &LAST_ITEM)?,
            "itemreply" => self.names_publisher = choice(field, &ITEM_REPLY)?,
            "max_items" if is_private(node) || field.value()? == "max" => self.max_items = ITEMS_MAX,
            "max_items" => {
                let count = field.value()?.parse::<u64>().ok().filter(|count| *count > 0);
                let count = count.ok_or_else(|| FormError::forbidden(&field.var, "must be max or a number above 0"))?;
                self.max_items = count.min(ITEMS_MAX.into()) as u32;
            }
            name => return Ok(IGNORED.contains(&name)),
        }
        Ok(true)
    }

    /// The configuration form.
    pub fn to_form(self) -> DataForm {
        let max_items = if self.max_items == ITEMS_MAX { "max".to_owned() } else { self.max_items.to_string() };
        let always = |var, label| Field::new(FieldKind::Boolean, var, "1").label(label);
        DataForm::new(FormKind::Form, NODE_CONFIG)
            .field(list("pubsub#access_model", &ACCESS, self.access).label("Who may read the node"))
            .field(Field::new(FieldKind::TextSingle, "pubsub#max_items", &max_items).label("How many items the node keeps"))
            .field(list("pubsub#send_last_published_item", &LAST_ITEM, self.last_item).label("When to send the newest item"))
            .field(list("pubsub#itemreply", &ITEM_REPLY, self.names_publisher).label("Whom items name"))
            .field(always("pubsub#persist_items", "Store items (always on)"))
            .field(always("pubsub#notify_retract", "Announce removed items (always on)"))
            .field(always("pubsub#notify_delete", "Announce the node's deletion (always on)"))
    }
}

fn choice<T: Copy>(field: &Field, choices: &[(&str, T)]) -> Result<T, FormError> {
    let value = field.value()?;
    let names = || choices.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(" or ");
    let found = choices.iter().find(|(name, _)| *name == value);
    found.map(|(_, choice)| *choice).ok_or_else(|| FormError::forbidden(&field.var, format!("must be {}", names())))
}

fn list<T: PartialEq>(var: &str, choices: &[(&str, T)], chosen: T) -> Field {
    let values = choices.iter().filter(|(_, choice)| *choice == chosen).map(|(name, _)| (*name).to_owned());
    choices.iter().fold(Field::multi(FieldKind::ListSingle, var, values), |field, (name, _)| field.option(name, name))
}
