//! Shows the configuration of a node as data forms.

use std::collections::BTreeSet;

use conclave_xmpp::{DataForm, Field, FieldKind, FormKind};

use super::NodeConfig;
use super::config::ITEMS_MAX;
use super::options::{ACCESS, GROUPS_FIELD, ITEM_REPLY, LAST_ITEM, NODE_CONFIG, access_models};
use crate::AccountData;

const METADATA: &str = "http://jabber.org/protocol/pubsub#meta-data";
/// A form offers this many of the roster's groups, so that it fits the client's queue. A submission may name any other.
const OFFERED_GROUPS_MAX: usize = 100;

impl NodeConfig {
    /// The form that the owner fills in (XEP-0060 §8.2.2).
    pub(super) fn to_form(&self, node: &str, data: &AccountData) -> DataForm {
        let mut form = DataForm::new(FormKind::Form, NODE_CONFIG);
        form.fields.push(list("pubsub#access_model", &access_models(node), self.access).label("Who may read the node"));
        form.fields.extend(self.basic_fields());

        let in_roster: BTreeSet<_> = data.contacts.entries().iter().flat_map(|(_, contact)| contact.groups.iter()).collect();
        let offered: BTreeSet<_> = in_roster.into_iter().take(OFFERED_GROUPS_MAX).chain(self.groups.iter()).collect();
        form.fields.push(offered.into_iter().fold(self.groups_field(), |field, group| field.option(group, group)));
        form.fields.extend(self.further_fields());
        form
    }

    /// The submission that restores this configuration. It omits the further options that have their defaults, as the
    /// previous release does: an import compares its result with the export of a home.
    pub(crate) fn to_submission(&self) -> DataForm {
        let defaults = NodeConfig::of("").further_fields();
        let mut form = DataForm::new(FormKind::Submit, NODE_CONFIG).field(self.access_field());
        form.fields.extend(self.basic_fields());
        form.fields.extend((!self.groups.is_empty()).then(|| self.groups_field()));
        form.fields.extend(self.further_fields().into_iter().filter(|field| !defaults.contains(field)));
        only_values(form)
    }

    /// What service discovery tells a reader of the node (§5.4). The names of roster groups are private.
    pub(crate) fn to_metadata(&self) -> DataForm {
        let mut form = DataForm::new(FormKind::Result, METADATA).field(self.access_field());
        form.fields.extend(self.text_fields().into_iter().filter(|field| field.value() != Ok("")));
        only_values(form)
    }

    fn access_field(&self) -> Field {
        list("pubsub#access_model", &ACCESS, self.access)
    }

    fn groups_field(&self) -> Field {
        Field::multi(FieldKind::ListMulti, GROUPS_FIELD, self.groups.iter().map(ToString::to_string))
            .label("The groups that the access model roster admits")
    }

    fn basic_fields(&self) -> [Field; 6] {
        let max_items = Some(self.max_items).filter(|count| *count != ITEMS_MAX);
        [
            number_or_max("pubsub#max_items", max_items).label("How many items the node keeps"),
            list("pubsub#send_last_published_item", &LAST_ITEM, self.last_item).label("When to send the newest item"),
            list("pubsub#itemreply", &ITEM_REPLY, self.names_publisher).label("Whom items name"),
            boolean("pubsub#persist_items", self.persists).label("Store items"),
            boolean("pubsub#notify_retract", self.notifies_retract).label("Announce retracted items"),
            boolean("pubsub#notify_delete", self.notifies_delete).label("Announce the node's deletion"),
        ]
    }

    fn further_fields(&self) -> Vec<Field> {
        let mut fields = vec![
            number_or_max("pubsub#item_expire", self.expire_seconds).label("After how many seconds an item expires"),
            boolean("pubsub#deliver_payloads", self.delivers_payloads).label("Send payloads with events"),
        ];
        fields.extend(self.text_fields());
        fields
    }

    fn text_fields(&self) -> [Field; 3] {
        [
            Field::new(FieldKind::TextSingle, "pubsub#title", &self.title).label("Title"),
            Field::new(FieldKind::TextSingle, "pubsub#description", &self.description).label("Description"),
            Field::new(FieldKind::TextSingle, "pubsub#type", &self.payload_type).label("The type of the payloads"),
        ]
    }
}

fn only_values(mut form: DataForm) -> DataForm {
    for field in &mut form.fields {
        (field.kind, field.label, field.options) = Default::default();
    }
    form
}

fn boolean(var: &str, is_on: bool) -> Field {
    Field::new(FieldKind::Boolean, var, if is_on { "1" } else { "0" })
}

fn number_or_max(var: &str, number: Option<u32>) -> Field {
    Field::new(FieldKind::TextSingle, var, &number.map_or_else(|| "max".to_owned(), |number| number.to_string()))
}

fn list<T: PartialEq>(var: &str, choices: &[(&str, T)], chosen: T) -> Field {
    let values = choices.iter().filter(|(_, choice)| *choice == chosen).map(|(name, _)| (*name).to_owned());
    choices.iter().fold(Field::multi(FieldKind::ListSingle, var, values), |field, (name, _)| field.option(name, name))
}
