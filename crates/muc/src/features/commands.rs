//! XEP-0050, ad-hoc commands: a client requests a command, fills in its form, and submits it. Each command is defined with its
//! feature, and listed here.
//!
//! The room keeps no state between the two steps. So a client may submit the form with its first request, and an execution
//! survives a failover.

use conclave_xmpp::{Condition, DataForm, Element, ErrorKind, IqKind, Limit, commands, keyed_hash, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Entry, Execution};
use crate::effect::Effect;
use crate::features::admin::Asker;
use crate::features::hat_commands;
use crate::refusal::Refusal;
use crate::request::{RoomIq, RoomRequest};
use crate::room::{Outcome, Room, RoomState};

/// The maximum length of a command's `sessionid`. It needs a limit because the client may choose it and the log stores it.
const SESSION_ID: Limit = Limit::chars("a sessionid", 200);

/// An ad-hoc command of a room.
pub(crate) struct Command {
    /// The command's `node` attribute.
    pub node: &'static str,
    /// The command's human-readable name.
    pub name: &'static str,
    /// The lowest affiliation that may run the command.
    pub for_whom: Affiliation,
    /// The `FORM_TYPE` of the command's data form.
    pub form_type: &'static str,
    pub run: Run,
}

/// Runs one step of a command. The second argument is the submitted form, or `None` if the client has not sent one yet.
pub(crate) type Run = fn(&Call, Option<&DataForm>) -> Result<Step, Refusal>;

/// All commands, in the order in which service discovery lists them.
const COMMANDS: &[Command] = &[
    hat_commands::CREATE,
    hat_commands::DESTROY,
    hat_commands::LIST,
    hat_commands::ASSIGN,
    hat_commands::UNASSIGN,
    hat_commands::LIST_ASSIGNED,
];

/// One request to run a command.
pub(crate) struct Call<'a> {
    pub existing: &'a RoomState,
    pub execution: Execution,
}

/// The outcome of one request to an ad-hoc command.
pub(crate) enum Step {
    /// Shows a form, which the client is to send back.
    Form(DataForm),
    /// The command is complete, with this result for the user.
    Show(Element),
    /// The command is complete, and changed nothing.
    Nothing,
    /// The command changes the room. Once the change is committed, [`completed`] builds the IQ result.
    Log(Change),
}

/// The commands that `asker` may run.
fn offered<'a>(asker: &'a Asker) -> impl Iterator<Item = &'static Command> + 'a {
    COMMANDS.iter().filter(|command| command.for_whom <= asker.authority)
}

fn find(node: &str, asker: &Asker) -> Result<&'static Command, Refusal> {
    let known = COMMANDS.iter().find(|command| command.node == node);
    let command = known.ok_or_else(|| Refusal::item_not_found("the room has no such command"))?;
    if command.for_whom > asker.authority {
        return Err(Refusal::forbidden("this command requires a higher affiliation").kind(ErrorKind::Cancel));
    }
    Ok(command)
}

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let RoomIq { existing, payload: asked, request, .. } = *iq;
    if iq.stanza.kind != IqKind::Set {
        return Err(Refusal::bad_request("a command must be sent in an IQ set"));
    }
    let asker = iq.asker();
    let node = asked.attribute("node").ok_or_else(|| Refusal::bad_request("the command has no node attribute"))?;
    let command = find(node, &asker)?;
    let execution = Execution { node: node.to_owned(), session_id: session_id(existing, asked, request)? };
    if is_cancelled(asked)? {
        return Ok(iq.result(Some(&execution.to_element("canceled"))));
    }
    // §3.5.1: only `action='cancel'` cancels a command. A form of type `cancel` counts as submitted.
    let form = asked.child("x", ns::DATA).map(|x| DataForm::submitted(x, command.form_type)).transpose();
    let form = form.map_err(|error| bad_payload(error.into()))?;
    let call = Call { existing, execution };
    let step = (command.run)(&call, form.as_ref()).map_err(bad_payload)?;
    let element = |status| call.execution.to_element(status);
    let result = match step {
        Step::Log(change) => return Ok(Outcome::Log(change)),
        // §3.4: every command has at most one form, so the only next action is `complete`.
        Step::Form(form) => commands::executing(node, &call.execution.session_id, &form),
        Step::Show(shown) => element("completed").with_child(shown),
        Step::Nothing => element("completed"),
    };
    Ok(iq.result(Some(&result)))
}

fn is_cancelled(asked: &Element) -> Result<bool, Refusal> {
    match asked.attribute("action") {
        None | Some("execute" | "complete" | "next") => Ok(false),
        Some("cancel") => Ok(true),
        Some("prev") => Err(Refusal::bad_request("the command has no previous step").specifically("bad-action", ns::COMMANDS)),
        Some(other) => {
            let text = format!("unknown action \"{other}\"; use execute, complete, next, prev or cancel");
            Err(Refusal::bad_request(text).specifically("malformed-action", ns::COMMANDS))
        }
    }
}

/// Adds the condition `bad-payload` to a `bad-request` refusal (XEP-0050 §4.4).
fn bad_payload(refusal: Refusal) -> Refusal {
    match refusal.condition() {
        Condition::BadRequest => refusal.specifically("bad-payload", ns::COMMANDS),
        _ => refusal,
    }
}

/// The `sessionid` that the client sent, or else a new, unique one (XEP-0050 §4.1).
fn session_id(existing: &RoomState, asked: &Element, request: &RoomRequest) -> Result<String, Refusal> {
    match given_session_id(asked)? {
        Some(id) => Ok(id.to_owned()),
        None => {
            let asked = format!("command {} {}", request.session.id, request.number);
            Ok(hex::encode(&keyed_hash(&existing.occupant_key, &asked)[..8]))
        }
    }
}

/// The `sessionid` that the client sent, if any.
pub(crate) fn given_session_id(asked: &Element) -> Result<Option<&str>, Refusal> {
    let id = asked.attribute("sessionid").unwrap_or_default();
    SESSION_ID.check(id).map_err(|long| Refusal::bad_request(long.to_string()).specifically("bad-sessionid", ns::COMMANDS))?;
    Ok(Some(id).filter(|id| !id.is_empty()))
}

impl Execution {
    fn to_element(&self, status: &str) -> Element {
        commands::status(&self.node, &self.session_id, status)
    }
}

/// The IQ result with status `completed`, for the client whose command led to `entry`.
pub(crate) fn completed(room: &Room, execution: &Execution, entry: &Entry) -> Option<Effect> {
    room.result_with(entry, &execution.to_element("completed"))
}

/// The disco#items list of the commands that `asker` may run in the room (XEP-0050 §2.2).
pub(crate) fn items(room: &Room, asker: &Asker) -> Element {
    let item = |command: &Command| {
        Element::new("item", ns::DISCO_ITEMS)
            .with("jid", room.jid().as_str())
            .with("node", command.node)
            .with("name", command.name)
    };
    Element::new("query", ns::DISCO_ITEMS).with("node", ns::COMMANDS).with_children(offered(asker).map(item))
}

/// The disco#info of the command list or of one command (XEP-0050 §2.2); `None` if `node` names neither.
pub(crate) fn info(node: &str, asker: &Asker) -> Option<Result<Element, Refusal>> {
    let described = |kind: &str, name: &str, features: &[&str]| {
        let identity =
            Element::new("identity", ns::DISCO_INFO).with("category", "automation").with("type", kind).with("name", name);
        let feature = |var: &&str| Element::new("feature", ns::DISCO_INFO).with("var", var);
        Element::new("query", ns::DISCO_INFO).with("node", node).with_child(identity).with_children(features.iter().map(feature))
    };
    if node == ns::COMMANDS {
        return Some(Ok(described("command-list", "Commands", &[ns::COMMANDS])));
    }
    COMMANDS.iter().find(|command| command.node == node)?;
    Some(find(node, asker).map(|command| described("command-node", command.name, &[ns::COMMANDS, ns::DATA])))
}
