//! Service discovery (XEP-0045 §6.4-6.6 and §7.12): what a client can learn about a room without joining it.

use conclave_xmpp::{Element, Iq, IqKind, ns, result_set};

use crate::config::{ConfigField, show_boolean};
use crate::features::{archive, commands, nickname, room_info};
use crate::refusal::Refusal;
use crate::request::{RoomIq, RoomRequest};
use crate::room::{Outcome, Room, RoomState};

/// §7.12: the disco node that returns the client's own reserved nick.
const OWN_NICK: &str = "x-roomuser-item";

/// The maximum number of occupants on one page of a disco#items result. A page must fit into one stanza.
const PAGE_OCCUPANTS_MAX: usize = 200;

pub(crate) const OCCUPANTS: ConfigField = ConfigField {
    var: "muc#roomconfig_showoccupants",
    needs: None,
    show: |var, config| show_boolean(var, "Non-occupants may see who is in the room", config.shows_occupants),
    set: |config, field, _| {
        config.shows_occupants = field.boolean()?;
        Ok(())
    },
};

pub(crate) fn info(iq: &RoomIq) -> Result<Outcome, Refusal> {
    check_get(iq.stanza)?;
    let payload = match iq.payload.attribute("node") {
        None if iq.existing.is_hidden_from(&iq.request.session.jid, &iq.context.service) => of_hidden_room(),
        None => of_room(iq),
        Some(OWN_NICK) => own_nick(iq.existing, iq.request),
        Some(node) => {
            let of_command = commands::info(node, &iq.asker());
            // The error must be `service-unavailable`, because a query for allowable traffic (§18.1.1) takes this branch. For
            // that query, the error means that the room allows all extensions.
            of_command.ok_or_else(|| Refusal::service_unavailable("the room has no such node"))??
        }
    };
    Ok(iq.result(Some(&payload)))
}

/// §6.6: refuses a non-occupant's discovery request to an occupant. XEP-0045 prescribes `bad-request` for it.
pub(crate) fn check_occupant(iq: &Iq, is_occupant: bool) -> Result<(), Refusal> {
    let is_discovery = iq.payload().is_some_and(|query| matches!(query.namespace(), ns::DISCO_INFO | ns::DISCO_ITEMS));
    if is_discovery && iq.is_request() && !is_occupant {
        return Err(Refusal::bad_request("§6.6: only occupants may query another occupant's features"));
    }
    Ok(())
}

/// §6.5: answers disco#items. If the room has `shows_occupants` set, the reply lists the occupants whose presence the room
/// broadcasts; otherwise it is empty. A query for the XEP-0050 disco node gets the ad-hoc commands instead.
pub(crate) fn items(iq: &RoomIq) -> Result<Outcome, Refusal> {
    check_get(iq.stanza)?;
    let items = match iq.payload.attribute("node") {
        None => occupants(iq.room, iq.existing, iq.payload)?,
        Some(ns::COMMANDS) => commands::items(iq.room, &iq.asker()),
        Some(_) => return Err(Refusal::service_unavailable("the room has no such node")),
    };
    Ok(iq.result(Some(&items)))
}

fn occupants(room: &Room, existing: &RoomState, query: &Element) -> Result<Element, Refusal> {
    let config = &existing.config;
    let shown = existing.occupants.values().filter(|occupant| config.presence_broadcast.shows(occupant.role));
    let shown: Vec<_> = shown.filter(|_| config.shows_occupants).collect();
    let item = |nick| Element::new("item", ns::DISCO_ITEMS).with("jid", room.jid().with_nick(nick).as_str());
    let page = result_set::page(&shown, |occupant| occupant.nick.as_str(), query.child("set", ns::RSM), PAGE_OCCUPANTS_MAX);
    let page = page.map_err(|error| Refusal::bad_request(error.text.unwrap_or_default()))?;
    let items = page.items.iter().map(|occupant| item(&occupant.nick));
    Ok(Element::new("query", ns::DISCO_ITEMS).with_children(items).with_children(page.set))
}

fn check_get(iq: &Iq) -> Result<(), Refusal> {
    if iq.kind == IqKind::Get { Ok(()) } else { Err(Refusal::bad_request("a service discovery request must be an IQ get")) }
}

/// The reply that tells a user its reserved nick, which may differ from the nick that it currently uses.
fn own_nick(existing: &RoomState, request: &RoomRequest) -> Element {
    let identity = |name: &str| {
        Element::new("identity", ns::DISCO_INFO).with("category", "conference").with("name", name).with("type", "text")
    };
    let nick = nickname::own_reserved(existing, &request.session.jid.to_bare());
    let query = Element::new("query", ns::DISCO_INFO).with("node", OWN_NICK);
    query.with_children(nick.map(|nick| identity(nick.as_str())))
}

fn of_room(iq: &RoomIq) -> Element {
    let RoomIq { room, existing, request, context, .. } = *iq;
    let identity = Element::new("identity", ns::DISCO_INFO)
        .with("category", "conference")
        .with("type", "text")
        .with("name", &room.name_of(existing));
    let feature = |var: &str| Element::new("feature", ns::DISCO_INFO).with("var", var);
    let served = SERVED.into_iter().chain(archive::features(existing).iter().copied()).chain(EXTENSIONS);
    Element::new("query", ns::DISCO_INFO)
        .with_child(identity)
        .with_children(served.chain(kind_of_room(existing)).map(feature))
        .with_child(room_info::form(room, existing, request, context).to_element())
}

/// What a stranger learns of a site-only room: enough to join it with a token.
fn of_hidden_room() -> Element {
    let identity = Element::new("identity", ns::DISCO_INFO).with("category", "conference").with("type", "text");
    let features = SERVED.into_iter().chain(EXTENSIONS).chain(["muc_hidden", "muc_membersonly"]);
    let features = features.map(|var| Element::new("feature", ns::DISCO_INFO).with("var", var));

    Element::new("query", ns::DISCO_INFO).with_child(identity).with_children(features)
}

/// The disco features that every room advertises.
const SERVED: [&str; 11] = [
    ns::MUC,
    ns::DISCO_INFO,
    ns::DISCO_ITEMS,
    ns::MUC_STABLE_ID,
    ns::MUC_SELF_PING,
    ns::MUC_REQUEST,
    ns::PING,
    ns::RSM,
    ns::REGISTER,
    ns::OCCUPANT_ID,
    ns::STANZA_ID,
];

/// Further disco features of every room. They follow those of the archive.
const EXTENSIONS: [&str; 10] = [
    ns::RETRACT,
    ns::MODERATE,
    ns::MODERATE_OLD,
    ns::INVITE_TOKENS,
    ns::VCARD,
    ns::COMMANDS,
    ns::HATS,
    ns::MODERATION,
    ns::PRESENCE_VERSIONS,
    ns::AFFILIATION_VERSIONS,
];

/// §16.3: the disco features that describe the room type, such as `muc_public` or `muc_hidden`.
fn kind_of_room(existing: &RoomState) -> [&'static str; 6] {
    let config = &existing.config;
    let either = |is: bool, yes, no| if is { yes } else { no };
    [
        either(config.public, "muc_public", "muc_hidden"),
        either(config.persistent, "muc_persistent", "muc_temporary"),
        either(config.members_only, "muc_membersonly", "muc_open"),
        either(config.non_anonymous, "muc_nonanonymous", "muc_semianonymous"),
        either(config.moderated, "muc_moderated", "muc_unmoderated"),
        either(config.secret.is_some(), "muc_passwordprotected", "muc_unsecured"),
    ]
}
