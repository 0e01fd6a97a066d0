//! Ad-hoc commands (XEP-0050) that have at most one form, and so need no state between their steps.

use crate::{DataForm, Element, ns};

/// The text of the error for an action that [`CommandStep::of`] refuses.
pub const ACTIONS: &str = "the action must be execute, complete or cancel";

/// What a `<command/>` asks for.
#[derive(Clone, Copy, Debug)]
pub enum CommandStep<'a> {
    /// The client gives up.
    Cancel,
    /// The client begins the command.
    Begin,
    /// The client submits this form.
    Submit(&'a Element),
}

impl CommandStep<'_> {
    /// Reads a request. The error names the specific condition of a `bad-request` (§4.6).
    pub fn of(command: &Element) -> Result<CommandStep<'_>, &'static str> {
        match command.attribute("action").unwrap_or("execute") {
            "cancel" => Ok(CommandStep::Cancel),
            "execute" | "complete" | "next" => Ok(command.child("x", ns::DATA).map_or(CommandStep::Begin, CommandStep::Submit)),
            "prev" => Err("bad-action"),
            _ => Err("malformed-action"),
        }
    }
}

/// The payload of a result.
pub fn status(node: &str, session_id: &str, status: &str) -> Element {
    Element::new("command", ns::COMMANDS).with("node", node).with("sessionid", session_id).with("status", status)
}

/// The payload of a result that asks the client to fill in `form`.
pub fn executing(node: &str, session_id: &str, form: &DataForm) -> Element {
    let part = |name| Element::new(name, ns::COMMANDS);
    let actions = part("actions").with("execute", "complete").with_child(part("complete"));
    status(node, session_id, "executing").with_children([actions, form.to_element()])
}

/// The disco#info of a `command-node` or of the `command-list` (§2.3).
pub fn description(kind: &str, name: &str) -> Vec<Element> {
    let part = |name| Element::new(name, ns::DISCO_INFO);
    let identity = part("identity").with("category", "automation").with("type", kind).with("name", name);
    vec![identity, part("feature").with("var", ns::COMMANDS), part("feature").with("var", ns::DATA)]
}
