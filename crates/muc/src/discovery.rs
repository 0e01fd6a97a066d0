//! Handles requests to the MUC service's domain (XEP-0045 §6.1-6.3): for its features, its public rooms, or an unused room name.
//!
//! With the service's ad-hoc commands (XEP-0050), service admins destroy rooms and set affiliations without joining. The commands
//! and their fields use Prosody's names, because clients and scripts know those.
//!
//! The service keeps no state between the steps of a command, so a client may send the form with its first request. A command
//! becomes requests to rooms, and each room checks its request against its own state.

use conclave_xmpp::commands::{ACTIONS, CommandStep, description, executing, status};
use conclave_xmpp::{
    BareJid, Condition, Contacts, DataForm, Element, Encoded, ErrorKind, Field, FieldKind, FormKind, Iq, IqKind, Message,
    MessageKind, Presence, PresenceKind, Stanza, StanzaError, ns, result_set,
};

use crate::change::Destruction;
use crate::channel_search;
use crate::features::admin::REASON;
use crate::features::commands::given_session_id;
use crate::listing::{Listing, RoomPage, RoomQuery, page_asked};
use crate::refusal::Refusal;
use crate::request::Service;
use crate::service_request::ServiceRequest;

/// The maximum number of rooms that one command destroys. The node stops reading from the admin's session until the last room has
/// replied.
const ROOMS_MAX: usize = 100;

/// How the service replies to a stanza.
#[derive(Clone, PartialEq, Debug)]
pub enum ServiceReply {
    /// The reply is ready; `None` if the stanza gets no reply.
    Now(Option<Encoded>),
    /// The caller must run this query on the public rooms, and pass the resulting page to [`list`].
    Rooms(Box<RoomQuery>),
}

/// Replies to a stanza that is addressed to the MUC service. A request to list or search rooms instead yields a query for the
/// caller to run.
///
/// `name` is the reply if the client asks for a unique room name. It must be an unused, unguessable localpart.
pub fn reply(stanza: &Stanza, contacts: &Contacts, name: &str) -> ServiceReply {
    ServiceReply::Now(match stanza {
        Stanza::Iq(iq) if iq.is_request() => match answer(iq, contacts, name) {
            Ok(reply) => return reply,
            Err(error) => stanza.error_reply(&error),
        },
        Stanza::Presence(Presence { kind: PresenceKind::Available, payloads, .. })
            if payloads.iter().any(|x| x.is("x", ns::MUC)) =>
        {
            stanza.error_reply(
                &StanzaError::new(Condition::JidMalformed).text("a room address needs a localpart: room@service/nick"),
            )
        }
        Stanza::Message(Message { kind: MessageKind::Error, .. }) | Stanza::Iq(_) | Stanza::Presence(_) => None,
        Stanza::Message(_) => {
            stanza.error_reply(&StanzaError::new(Condition::ServiceUnavailable).text("messages must be addressed to a room"))
        }
    })
}

fn answer(iq: &Iq, contacts: &Contacts, name: &str) -> Result<ServiceReply, StanzaError> {
    let unavailable = || StanzaError::new(Condition::ServiceUnavailable);
    let asked = iq.payload().filter(|_| iq.kind == IqKind::Get).ok_or_else(unavailable)?;
    let rooms = |query| Ok(ServiceReply::Rooms(Box::new(query)));
    let payload = match (asked.name(), asked.namespace()) {
        ("query", ns::DISCO_INFO | ns::DISCO_ITEMS) if asked.attribute("node").is_some() => {
            return Err(StanzaError::new(Condition::ItemNotFound).text("the service has no such node"));
        }
        ("query", ns::DISCO_INFO) => Some(info(contacts)),
        ("query", ns::DISCO_ITEMS) => return rooms(RoomQuery::all(page_asked(asked.child("set", ns::RSM))?)),
        ("search", ns::CHANNEL_SEARCH) => match asked.child("x", ns::DATA) {
            Some(x) => match channel_search::read(asked, x)? {
                Some(query) => return rooms(query),
                None => Some(channel_search::nothing_found(asked)),
            },
            None => Some(channel_search::form()),
        },
        ("unique", ns::MUC_UNIQUE) => Some(Element::new("unique", ns::MUC_UNIQUE).with_text(name)),
        ("ping", ns::PING) => None,
        _ => return Err(unavailable()),
    };
    Ok(ServiceReply::Now(Some(iq.result(payload.as_ref()))))
}

fn info(contacts: &Contacts) -> Element {
    let identity =
        Element::new("identity", ns::DISCO_INFO).with("category", "conference").with("type", "text").with("name", "Rooms");
    let features = [
        ns::MUC,
        ns::DISCO_INFO,
        ns::DISCO_ITEMS,
        ns::MUC_STABLE_ID,
        ns::MUC_UNIQUE,
        ns::RSM,
        ns::PING,
        ns::OCCUPANT_ID,
        ns::CHANNEL_SEARCH,
        ns::VCARD,
        ns::COMMANDS,
    ];
    let feature = |var| Element::new("feature", ns::DISCO_INFO).with("var", var);
    Element::new("query", ns::DISCO_INFO)
        .with_child(identity)
        .with_children(features.map(feature))
        .with_children(contacts.to_element())
}

/// Builds the IQ result for `stanza`, a request to list or search rooms. `query` comes from [`reply`], and `page` holds the rooms
/// that the query found.
pub fn list(stanza: &Stanza, query: &RoomQuery, page: &RoomPage) -> Option<Encoded> {
    let Stanza::Iq(iq) = stanza else { return None };
    let asked = iq.payload()?;
    let (name, item): (_, fn(&Listing) -> Element) = match asked.namespace() {
        ns::CHANNEL_SEARCH => ("result", channel_search::item),
        _ => ("query", disco_item),
    };
    // A partial list always has an RSM `<set/>`, so that the client can request the rest.
    let has_set = asked.child("set", ns::RSM).is_some() || page.rooms.len() < page.count;
    let set = has_set.then(|| {
        let ends = page.rooms.first().zip(page.rooms.last()).map(|(first, last)| (query.order.key(first), query.order.key(last)));
        let ends = ends.as_ref().map(|(first, last)| (&**first, &**last));
        result_set::set(ends, page.index, page.count)
    });
    let payload =
        Element::new(name, asked.namespace()).with_children(page.rooms.iter().map(|room| item(room))).with_children(set);
    Some(iq.result(Some(&payload)))
}

fn disco_item(room: &Listing) -> Element {
    Element::new("item", ns::DISCO_ITEMS).with("jid", room.jid.as_str()).with("name", &room.name)
}

/// The account that runs a command, and the service that it runs on.
#[derive(Debug)]
pub struct CommandCaller<'a> {
    /// The account that runs the command.
    pub account: &'a BareJid,
    /// The settings of the service.
    pub service: &'a Service,
    /// The domain of the MUC service.
    pub domain: &'a BareJid,
}

/// What the node must do to execute a command.
#[derive(Debug)]
pub struct CommandPlan {
    /// The requests that the node sends to rooms for the admin, one at a time. It stops when [`check_command_answer`] fails.
    pub requests: RoomRequests,
    /// The reply to the client if all requests succeed.
    pub result: Encoded,
}

/// Pairs of a room and the request to send to it.
pub type RoomRequests = Vec<(BareJid, ServiceRequest)>;

struct Command {
    /// The command's `node` attribute, which is also the FORM_TYPE of its form.
    node: &'static str,
    name: &'static str,
    fields: fn() -> Vec<Field>,
    read: fn(&DataForm, &CommandCaller) -> Result<RoomRequests, Refusal>,
}

const COMMANDS: &[Command] = &[
    Command { node: "http://prosody.im/protocol/muc#destroy", name: "Destroy rooms", fields: destroy_fields, read: destroy },
    Command {
        node: "http://prosody.im/protocol/muc#set-affiliation",
        name: "Set an affiliation",
        fields: affiliate_fields,
        read: affiliate,
    },
];

/// Plans the response to a stanza for the service; `None` if the stanza is not about commands. `fresh_id` becomes the `sessionid`
/// if the client sent none.
pub fn plan_command(stanza: &Stanza, caller: &CommandCaller, fresh_id: &str) -> Option<Result<CommandPlan, StanzaError>> {
    let Stanza::Iq(iq) = stanza else { return None };
    let asked = iq.payload()?;
    let node = asked.attribute("node").unwrap_or_default();
    let shown = |content: Vec<Element>| {
        let query = Element::new("query", asked.namespace()).with("node", node).with_children(content);
        CommandPlan { requests: Vec::new(), result: iq.result(Some(&query)) }
    };
    let plan = match (iq.kind, asked.name(), asked.namespace()) {
        (IqKind::Set, "command", ns::COMMANDS) => caller.find(node).and_then(|command| command.run(iq, asked, caller, fresh_id)),
        (IqKind::Get, "query", ns::DISCO_ITEMS) if node == ns::COMMANDS => Ok(shown(caller.items())),
        (IqKind::Get, "query", ns::DISCO_INFO) if node == ns::COMMANDS => Ok(shown(description("command-list", "Commands"))),
        (IqKind::Get, "query", ns::DISCO_INFO) if COMMANDS.iter().any(|command| command.node == node) => {
            caller.find(node).map(|command| shown(description("command-node", command.name)))
        }
        _ => return None,
    };
    Some(plan.map_err(|refusal| refusal.to_error(caller.domain)))
}

/// Checks a room's reply, and turns a refusal into the error of the ad-hoc command. `done` is the number of rooms in which the
/// command has already succeeded.
pub fn check_command_answer(room: &BareJid, answer: &[u8], done: usize) -> Result<(), StanzaError> {
    let answer = Stanza::from_text(answer).ok();
    if matches!(answer, Some(Stanza::Iq(Iq { kind: IqKind::Result, .. }))) {
        return Ok(());
    }
    let error = answer.iter().flat_map(Stanza::payloads).find(|payload| payload.is("error", ns::CLIENT));
    let others = if done == 0 { "" } else { "; the command was carried out for the rooms before this one" };
    let Some(error) = error else { return Err(StanzaError::wait(format!("{room}: the outcome is not known{others}"))) };
    let condition = StanzaError::condition_of(error);
    let why = error.child("text", ns::STANZA_ERRORS).map_or_else(|| condition.as_str().to_owned(), Element::text);
    // Do not pass on a room's `gone` error: the client would conclude that the service itself has moved.
    let condition = if condition == Condition::Gone { Condition::ItemNotFound } else { condition };
    Err(StanzaError::new(condition).text(format!("{room}: {why}{others}")))
}

impl CommandCaller<'_> {
    fn find(&self, node: &str) -> Result<&'static Command, Refusal> {
        match COMMANDS.iter().find(|command| command.node == node) {
            None => Err(Refusal::item_not_found("the service has no such command")),
            Some(command) if self.service.is_run_by(self.account) => Ok(command),
            Some(_) => {
                Err(Refusal::forbidden("only service admins with rights in all rooms may run this command")
                    .kind(ErrorKind::Cancel))
            }
        }
    }

    /// The disco items for the commands that the account may run (XEP-0050 §2.2).
    fn items(&self) -> Vec<Element> {
        let item = Element::new("item", ns::DISCO_ITEMS).with("jid", self.domain.as_str());
        let offered = COMMANDS.iter().filter(|_| self.service.is_run_by(self.account));
        offered.map(|command| item.clone().with("node", command.node).with("name", command.name)).collect()
    }

    fn room(&self, text: &str) -> Result<BareJid, Refusal> {
        let room = address(text)?.spelt_like([self.domain.as_str()]).to_bare();
        let room = Some(room)
            .filter(|room| room.local().is_some() && room.check_strict().is_ok() && room.domain() == self.domain.domain());
        room.ok_or_else(|| Refusal::bad_request(format!("\"{text}\" is not a room address on {}", self.domain)))
    }
}

impl Command {
    fn run(&self, iq: &Iq, asked: &Element, caller: &CommandCaller, fresh_id: &str) -> Result<CommandPlan, Refusal> {
        let id = given_session_id(asked)?.unwrap_or(fresh_id);
        let step = CommandStep::of(asked).map_err(|name| Refusal::bad_request(ACTIONS).specifically(name, ns::COMMANDS))?;
        let (requests, said) = match step {
            CommandStep::Cancel => (Vec::new(), status(self.node, id, "canceled")),
            CommandStep::Begin => {
                let form = DataForm {
                    title: Some(self.name.to_owned()),
                    fields: (self.fields)(),
                    ..DataForm::new(FormKind::Form, self.node)
                };
                (Vec::new(), executing(self.node, id, &form))
            }
            CommandStep::Submit(x) => {
                let read = DataForm::submitted(x, self.node).map_err(Refusal::from).and_then(|form| (self.read)(&form, caller));
                (read.map_err(|refusal| refusal.specifically("bad-payload", ns::COMMANDS))?, status(self.node, id, "completed"))
            }
        };
        Ok(CommandPlan { requests, result: iq.result(Some(&said)) })
    }
}

fn destroy_fields() -> Vec<Field> {
    vec![
        blank(FieldKind::JidMulti, "rooms", "Rooms to destroy").required(),
        blank(FieldKind::TextSingle, "reason", "Reason"),
        blank(FieldKind::JidSingle, "alternate", "Alternate room"),
    ]
}

fn destroy(form: &DataForm, caller: &CommandCaller) -> Result<RoomRequests, Refusal> {
    let rooms = form.get("rooms")?.map(|field| field.values.as_slice()).unwrap_or_default();
    if !(1..=ROOMS_MAX).contains(&rooms.len()) {
        return Err(Refusal::bad_request(format!("the field \"rooms\" must have 1 to {ROOMS_MAX} addresses")));
    }
    let alternate = optional(form, "alternate")?.as_deref().map(address).transpose()?;
    let end = Destruction { alternate, password: None, reason: optional(form, "reason")?, tombstone_until: None };
    REASON.check(end.reason.as_deref().unwrap_or_default())?;
    let request = ServiceRequest::Destroy { end, idle_days: None };
    rooms.iter().map(|room| Ok((caller.room(room)?, request.clone()))).collect()
}

fn affiliate_fields() -> Vec<Field> {
    let list = blank(FieldKind::ListSingle, "affiliation", "Affiliation").required();
    vec![
        blank(FieldKind::JidSingle, "room", "Room").required(),
        blank(FieldKind::JidSingle, "jid", "Account or domain").required(),
        ["owner", "admin", "member", "none", "outcast"].into_iter().fold(list, |list, name| list.option(name, name)),
        blank(FieldKind::TextSingle, "reason", "Reason"),
    ]
}

fn affiliate(form: &DataForm, caller: &CommandCaller) -> Result<RoomRequests, Refusal> {
    let required = |var| optional(form, var)?.ok_or_else(|| Refusal::bad_request(format!("the field \"{var}\" needs a value")));
    let (room, jid) = (caller.room(&required("room")?)?, address(&required("jid")?)?);
    let (affiliation, reason) = (required("affiliation")?, optional(form, "reason")?);
    Ok(vec![(room, ServiceRequest::Affiliate { jid, affiliation, reason, seconds: None, nick: None })])
}

fn blank(kind: FieldKind, var: &str, label: &str) -> Field {
    Field::multi(kind, var, []).label(label)
}

fn optional(form: &DataForm, var: &str) -> Result<Option<String>, Refusal> {
    Ok(form.get(var)?.map(Field::value).transpose()?.filter(|value| !value.is_empty()).map(str::to_owned))
}

fn address(text: &str) -> Result<BareJid, Refusal> {
    BareJid::parse_lenient(text).map_err(|error| Refusal::bad_request(format!("\"{text}\" is not a bare JID: {error}")))
}
