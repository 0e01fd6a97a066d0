//! The owner creates, configures, purges and deletes nodes (XEP-0060 §8).

use conclave_xmpp::{BareJid, Condition, Element, Limit, StanzaError, ns};

use super::{NodeConfig, error, events, no_node, node_of, operation, publishing, subscribers, unsupported};
use crate::features::{bad_request, bookmarks};
use crate::query::AccountQuery;
use crate::{AccountData, AccountIq, AccountStep, DataChange, Decision, QueryOutcome};

/// OMEMO takes one node for each device that an account has ever had.
pub(crate) const NODES: Limit = Limit::items("an account", 256, "nodes");

/// The old bookmark node is a view, which always exists and cannot be configured.
fn existing(data: &AccountData, node: &str) -> Result<NodeConfig, StanzaError> {
    data.nodes.get(node).cloned().or((node == ns::BOOKMARKS_OLD).then(|| NodeConfig::of(node))).ok_or_else(|| no_node(node))
}

/// §8.1.
pub(super) fn create(
    decision: &mut Decision,
    account: &BareJid,
    create: &Element,
    form: Option<&Element>,
) -> Result<(), StanzaError> {
    create.attribute("node").ok_or_else(|| error(Condition::NotAcceptable, "nodeid-required", "a new node must have a name"))?;
    let node = node_of(create)?;
    if decision.data(account).nodes.get(node).is_some() {
        return Err(StanzaError::new(Condition::Conflict).text(format!("the node {node:?} exists already")));
    }
    let config = NodeConfig::of(node);
    match form {
        Some(form) => configure(decision, account, node, &config, form),
        None => store(decision, account, node, &config),
    }
}

fn configure(
    decision: &mut Decision,
    account: &BareJid,
    node: &str,
    before: &NodeConfig,
    form: &Element,
) -> Result<(), StanzaError> {
    let config = before.clone().configured(node, form)?;
    store(decision, account, node, &config)?;

    if before.persists && !config.persists {
        trim(decision, account, node, 0);
    }
    if config.bytes() > before.bytes() {
        publishing::check_storage(decision, account)?;
    }
    Ok(())
}

/// Creates a node, or changes its configuration.
pub(crate) fn store(decision: &mut Decision, account: &BareJid, node: &str, config: &NodeConfig) -> Result<(), StanzaError> {
    let data = decision.data(account);
    if node == ns::BOOKMARKS_OLD || data.nodes.get(node) == Some(config) {
        return Ok(());
    }
    if data.nodes.get(node).is_none() {
        let is_full = |long: conclave_xmpp::TooLong| error(Condition::NotAllowed, "max-nodes-exceeded", long.to_string());
        NODES.check_len(data.nodes.entries().len() + 1).map_err(is_full)?;
        decision.check_disk()?;
    }
    decision.change(account, DataChange::Node(node.into(), Some(config.clone())));
    trim(decision, account, node, config.max_items);
    subscribers::cancel_unauthorized(decision, account);
    Ok(())
}

pub(super) fn trim(decision: &mut Decision, account: &BareJid, node: &str, kept: u32) {
    if decision.data(account).items.under(node).len() > kept as usize {
        decision.push(AccountStep::Trim(account.clone(), node.into(), kept));
    }
}

/// §8.2.1 and §8.3.
pub(super) fn get(query: &AccountQuery) -> Result<QueryOutcome, StanzaError> {
    let operation = operation(query.payload)?;
    let (node, config) = match operation.name() {
        "configure" => node_of(operation).and_then(|node| Ok((Some(node), existing(&query.data, node)?)))?,
        "default" => (None, NodeConfig::of("")),
        _ => return Err(unsupported(operation)),
    };

    let form = config.to_form(node.unwrap_or_default(), &query.data);
    let result = Element::new(operation.name(), ns::PUBSUB_OWNER).with_some("node", node).with_child(form.to_element());
    query.result(&Element::new("pubsub", ns::PUBSUB_OWNER).with_child(result))
}

/// §8.2.4, §8.4 and §8.5.
pub(super) fn set(decision: &mut Decision, request: &AccountIq, pubsub: &Element) -> Result<Option<Element>, StanzaError> {
    let (account, operation) = (&request.account, operation(pubsub)?);
    if !matches!(operation.name(), "configure" | "purge" | "delete") {
        return Err(unsupported(operation));
    }
    let node = node_of(operation)?;
    let config = existing(&decision.data(account), node)?;
    match operation.name() {
        "configure" => {
            let form = operation.child("x", ns::DATA).ok_or_else(|| bad_request("<configure/> must contain a form"))?;
            configure(decision, account, node, &config, form)?;
        }
        // A client that has moved to the new bookmark node may clean up the old one. That must not delete the bookmarks.
        _ if node == ns::BOOKMARKS_OLD => {}
        name => {
            let notifies = if name == "delete" { config.notifies_delete } else { config.notifies_retract };
            if notifies {
                events::notify(decision, account, node, &Element::new(name, ns::CLIENT).with("node", node).to_string());
            }

            trim(decision, account, node, 0);
            if name == "delete" {
                decision.change(account, DataChange::Node(node.into(), None));
            }
            bookmarks::note_change(decision, account, node);
        }
    }
    Ok(None)
}
