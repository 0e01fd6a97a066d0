//! The ad-hoc commands of the domain, with which a user invites a person to create an account (XEP-0401).

use conclave_xmpp::commands::{ACTIONS, CommandStep, description, executing, status};
use conclave_xmpp::{
    BareJid, Condition, DataForm, Element, ErrorKind, Field, FieldKind, FormError, FormKind, Head, Iq, IqKind, Presence,
    PresenceKind, Stanza, StanzaError, Timestamp, ns,
};

use super::administration::AdminCommand;
use super::bad_request;

const INVITE: &str = "urn:xmpp:invite#invite";
const CREATE: &str = "urn:xmpp:invite#create-account";
const COMMANDS: [(&str, &str); 2] = [(INVITE, "Invite a contact"), (CREATE, "Invite to create an account")];

/// What the node does about a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum InvitationPlan {
    /// Send a result with this payload.
    Reply(Element),
    /// Create an invitation.
    Invite {
        /// The name that the new account must have.
        name: Option<String>,
        /// Whether the inviter and the new account become contacts.
        subscribes: bool,
        /// The payload of the result, which lacks the [`result_form`].
        result: Element,
    },
}

/// The payload of an IQ that lists, describes or runs commands.
pub fn request(iq: &Iq) -> Option<&Element> {
    iq.payload().filter(|asked| match (iq.kind, asked.name(), asked.namespace(), asked.attribute("node")) {
        (IqKind::Set, "command", ns::COMMANDS, _)
        | (IqKind::Get, "query", ns::DISCO_ITEMS, Some(ns::COMMANDS))
        | (IqKind::Get, "query", ns::DISCO_INFO, Some(ns::COMMANDS | INVITE | CREATE)) => true,
        (IqKind::Get, "query", ns::DISCO_INFO, _) => AdminCommand::of(asked).is_some(),
        _ => false,
    })
}

/// Plans the answer to a [`request`]. `fresh_id` becomes the `sessionid` if the client sent none.
pub fn plan(asked: &Element, domain: &str, may_invite: bool, fresh_id: &str) -> Result<InvitationPlan, StanzaError> {
    let node = asked.attribute("node").unwrap_or_default();
    let item = |(node, name)| Element::new("item", ns::DISCO_ITEMS).with("jid", domain).with("node", node).with("name", name);
    let shown = match (asked.namespace(), COMMANDS.into_iter().find(|(known, _)| *known == node)) {
        (ns::DISCO_ITEMS, _) => COMMANDS.into_iter().filter(|_| may_invite).map(item).collect(),
        (ns::DISCO_INFO, None) => description("command-list", "Commands"),
        (_, None) => return Err(StanzaError::new(Condition::ItemNotFound).text("the server has no such command")),
        _ if !may_invite => {
            return Err(StanzaError::new(Condition::Forbidden).kind(ErrorKind::Cancel).text("only admins may invite here"));
        }
        (ns::DISCO_INFO, Some((_, name))) => description("command-node", name),
        _ => return run(asked, node, asked.attribute("sessionid").unwrap_or(fresh_id)),
    };
    Ok(InvitationPlan::Reply(Element::new("query", asked.namespace()).with("node", node).with_children(shown)))
}

/// The form that gives the inviter its link (§5.1).
pub fn result_form(uri: &str, landing_url: Option<&str>, expiry: Timestamp) -> Element {
    let mut form = DataForm::new(FormKind::Result, "urn:xmpp:invite#invitation")
        .field(Field::new(FieldKind::TextSingle, "uri", uri).label("Link"));
    if let Some(url) = landing_url {
        form = form.field(Field::new(FieldKind::TextSingle, "landing-url", url).label("Link for a browser"));
    }
    form.field(Field::new(FieldKind::TextSingle, "expire", &expiry.to_string()).label("Valid until")).to_element()
}

/// The presences that make two accounts contacts, in order, each with its sender. Both approve in advance (RFC 6121 §3.4), so
/// neither user is asked.
pub fn introductions<'a>(one: &'a BareJid, other: &'a BareJid) -> Vec<(&'a BareJid, Stanza)> {
    let presence = |kind, to: &BareJid| {
        Stanza::Presence(Presence { head: Head { to: Some(to.clone().into()), ..Head::default() }, kind, payloads: Vec::new() })
    };
    let both = |kind| [(one, presence(kind, other)), (other, presence(kind, one))];
    [PresenceKind::Subscribed, PresenceKind::Subscribe].into_iter().flat_map(both).collect()
}

fn run(asked: &Element, node: &str, id: &str) -> Result<InvitationPlan, StanzaError> {
    let specific = |name| Element::new(name, ns::COMMANDS);
    let (name, subscribes) = match CommandStep::of(asked).map_err(|name| bad_request(ACTIONS).detail(specific(name)))? {
        CommandStep::Cancel => return Ok(InvitationPlan::Reply(status(node, id, "canceled"))),
        _ if node == INVITE => (None, true),
        CommandStep::Begin => return Ok(InvitationPlan::Reply(executing(node, id, &form()))),
        CommandStep::Submit(x) => submitted(x).map_err(|error| bad_request(error.to_string()).detail(specific("bad-payload")))?,
    };
    Ok(InvitationPlan::Invite { name, subscribes, result: status(node, id, "completed") })
}

fn form() -> DataForm {
    DataForm::new(FormKind::Form, CREATE)
        .field(Field::multi(FieldKind::TextSingle, "username", []).label("Username (if empty, the invited person chooses)"))
        .field(Field::new(FieldKind::Boolean, "roster-subscription", "0").label("Become contacts"))
}

fn submitted(x: &Element) -> Result<(Option<String>, bool), FormError> {
    let form = DataForm::submitted(x, CREATE)?;
    let name = form.get("username")?.map(Field::value).transpose()?.filter(|name| !name.is_empty());
    let subscribes = form.get("roster-subscription")?.map(Field::boolean).transpose()?;
    Ok((name.map(str::to_owned), subscribes == Some(true)))
}
