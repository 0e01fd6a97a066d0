//! Encodes effects as stanzas, once per view.

use conclave_xmpp::delay::delay;
use conclave_xmpp::{
    BareJid, Element, Encoded, Fragment, FullJid, Jid, Message as MessageStanza, Nick, StanzaName, StanzaWriter, Timestamp, ns,
};

use crate::affiliation::Affiliation;
use crate::change::Private;
use crate::effect::{GroupchatMessage, Shown, View, What};
use crate::features::versions::NamedVersions;
use crate::role::Role;
use crate::status::StatusCode;

/// The legacy namespace of hats (XEP-0317). Older web clients still use it.
const HATS_OLD: &str = "xmpp:prosody.im/protocol/hats:1";

/// About the size of a groupchat message without its addresses, its `id` and its content.
const MESSAGE_MARKUP_BYTES: usize = 240;

impl What {
    /// Whether the stanza differs between views.
    pub fn differs_by_view(&self) -> bool {
        matches!(self, What::Presence(_) | What::Absent { .. } | What::Versioned(..))
    }

    /// If this stanza is an occupant's presence, returns the occupant's nick. The sessions of that nick get [`View::Own`].
    pub fn shown_nick(&self) -> Option<&Nick> {
        match self {
            What::Presence(shown) => Some(&shown.occupant.nick),
            What::Versioned(what, _) => what.shown_nick(),
            _ => None,
        }
    }

    /// The addresses by which a receiver can block the sender (XEP-0191). Empty for broadcasts and for the room's own stanzas.
    pub fn sender(&self) -> &[Jid] {
        match self {
            What::Private { sender, .. } | What::Relayed { sender, .. } => sender,
            _ => &[],
        }
    }

    /// Encodes the stanza for one view, without its `to`.
    pub fn encode(&self, view: View) -> Encoded {
        self.encode_with(NamedVersions::default(), view)
    }

    fn encode_with(&self, versions: NamedVersions, view: View) -> Encoded {
        match self {
            What::Versioned(what, versions) => what.encode_with(*versions, view),
            What::Presence(shown) => presence(shown, versions, view),
            What::Absent { room, jid, id, affiliation, nick } => {
                let from = nick.as_ref().map_or_else(|| room.to_string(), |nick| room.with_nick(nick).to_string());
                let item = Element::new("item", ns::MUC_USER)
                    .with("affiliation", affiliation.as_str())
                    .with("role", Role::None.as_str())
                    .with_some("nick", nick.as_ref().map(|nick| nick.as_str()))
                    .with_some("jid", (view != View::Plain).then(|| jid.as_str()));
                let x = user().with_children(versions.elements(view)).with_child(item);
                writer(StanzaName::Presence, &from)
                    .attribute("type", "unavailable")
                    .element(&x)
                    .element(&occupant_id(id))
                    .finish()
            }
            What::Message { message, delayed } => groupchat(message, *delayed),
            What::Subject { room, set: None } => {
                let subject = Element::new("subject", ns::CLIENT);
                writer(StanzaName::Message, room.as_str()).attribute("type", "groupchat").element(&subject).finish()
            }
            What::Subject { set: Some(message), .. } => groupchat(message, true),
            What::Private { room, private, occupant_id, .. } => private_message(room, private, occupant_id),
            What::Notice { room, jid, affiliation, status, reason } => {
                let item = Element::new("item", ns::MUC_USER)
                    .with("jid", jid.as_str())
                    .with("affiliation", affiliation.as_str())
                    .with_children(reason.as_deref().map(reason_element));
                let x = user().with_children(status.map(StatusCode::to_element)).with_child(item);
                writer(StanzaName::Message, room.as_str()).element(&x).finish()
            }
            What::Codes { room, codes } => {
                let x = user().with_children(codes.iter().map(|code| code.to_element()));
                writer(StanzaName::Message, room.as_str()).attribute("type", "groupchat").element(&x).finish()
            }
            What::Result { room, id } => {
                writer(StanzaName::Iq, room.as_str()).attribute("id", id).attribute("type", "result").finish()
            }
            What::Stanza(stanza) | What::Relayed { stanza, .. } => stanza.clone(),
        }
    }
}

/// Builds the presence for a session's removal because of a technical problem (§11.1). The edge sends this presence itself if the
/// session lost its seat without being notified.
pub fn removed_untold(room: &BareJid, nick: &Nick) -> Encoded {
    removed(room, nick, StatusCode::Failure)
}

/// The presence that tells a session that the service is shutting down (§11.2).
pub fn removed_by_shutdown(room: &BareJid, nick: &Nick) -> Encoded {
    removed(room, nick, StatusCode::Shutdown)
}

/// The presence of a removed occupant, for callers that know only the room and the nick.
fn removed(room: &BareJid, nick: &Nick, why: StatusCode) -> Encoded {
    let x = user()
        .with_child(why.to_element())
        .with_child(
            Element::new("item", ns::MUC_USER).with("affiliation", Affiliation::None.as_str()).with("role", Role::None.as_str()),
        )
        .with_child(StatusCode::Own.to_element());
    let from = room.with_nick(nick).to_string();
    writer(StanzaName::Presence, &from).attribute("type", "unavailable").element(&x).finish()
}

fn writer(name: StanzaName, from: &str) -> StanzaWriter {
    StanzaWriter::new(name).attribute("from", from)
}

fn user() -> Element {
    Element::new("x", ns::MUC_USER)
}

fn reason_element(reason: &str) -> Element {
    Element::new("reason", ns::MUC_USER).with_text(reason)
}

/// Builds the `<occupant-id/>` element (XEP-0421).
pub(crate) fn occupant_id(id: &str) -> Element {
    Element::new("occupant-id", ns::OCCUPANT_ID).with("id", id)
}

fn groupchat(message: &GroupchatMessage, delayed: bool) -> Encoded {
    let occupant = message.nick.as_ref().map(|nick| message.room.with_nick(nick));
    let (room, id) = (message.room.as_str(), message.id.as_deref().unwrap_or(&message.stanza_id));
    let from = occupant.as_ref().map_or(room, |jid| jid.as_str());
    let bytes = MESSAGE_MARKUP_BYTES + from.len() + id.len() + message.content.as_str().len() + room.len();
    let writer = StanzaWriter::with_capacity(StanzaName::Message, bytes)
        .attribute("from", from)
        .attribute("id", id)
        .attribute("type", "groupchat")
        .attribute_some("xml:lang", message.lang.as_deref())
        .fragment(&message.content)
        .empty_element("stanza-id", ns::STANZA_ID, &[("id", &message.stanza_id), ("by", room)]);
    let writer =
        message.occupant_id.iter().fold(writer, |writer, id| writer.empty_element("occupant-id", ns::OCCUPANT_ID, &[("id", id)]));
    if delayed && !message.dated { writer.element(&delay(message.room.as_str(), message.time)).finish() } else { writer.finish() }
}

/// §7.5: the empty `<x/>` tells clients and message carbons that the sender is an occupant, not an account.
fn private_message(room: &BareJid, private: &Private, id: &str) -> Encoded {
    writer(StanzaName::Message, room.with_nick(&private.from).as_str())
        .attribute_some("id", private.id.as_deref())
        .attribute_some("type", private.kind.as_str())
        .attribute_some("xml:lang", private.lang.as_deref())
        .fragment(&private.content)
        .element(&user())
        .element(&occupant_id(id))
        .finish()
}

fn presence(shown: &Shown, versions: NamedVersions, view: View) -> Encoded {
    let from = shown.room.with_nick(&shown.occupant.nick);
    let writer = writer(StanzaName::Presence, from.as_str()).attribute_some("id", shown.id.as_deref());
    let writer = if shown.unavailable { writer.attribute("type", "unavailable") } else { writer };
    let writer = writer.attribute_some("xml:lang", shown.lang.as_deref());
    let writer =
        writer.fragment(&shown.presence).element(&user_element(shown, versions, view)).element(&occupant_id(&shown.occupant.id));
    shown.hats.iter().fold(writer, StanzaWriter::fragment).finish()
}

/// Builds the `<x/>` of a presence. Its children are, in order: the versions of the presence and affiliation lists, the status
/// codes, `<destroy/>`, the `<item/>` elements, and status 110.
fn user_element(shown: &Shown, versions: NamedVersions, view: View) -> Element {
    let own = view == View::Own;
    user()
        .with_children(versions.elements(view))
        .with_children(shown.codes.iter().map(|code| code.to_element()))
        .with_children(shown.destroyed.as_deref().map(|end| end.to_element(ns::MUC_USER)))
        .with_children(items(shown, view))
        .with_children(own.then(|| StatusCode::Own.to_element()))
}

/// The `<item/>` elements of a presence. A view with real JIDs has one for each session of the occupant; the plain view has just
/// one.
fn items(shown: &Shown, view: View) -> Vec<Element> {
    match view {
        View::Plain => vec![item(shown, None, view)],
        View::RealJids | View::Own => shown.occupant.jids().map(|jid| item(shown, Some(jid), view)).collect(),
    }
}

fn item(shown: &Shown, jid: Option<&FullJid>, view: View) -> Element {
    let affiliation: Affiliation = shown.affiliation;
    Element::new("item", ns::MUC_USER)
        .with("affiliation", affiliation.as_str())
        .with("role", shown.role.as_str())
        .with_some("jid", jid.map(|jid| jid.as_str()))
        .with_some("nick", shown.new_nick.as_ref().map(|nick| nick.as_str()))
        .with_children(actor(shown, view))
        .with_children(shown.reason.as_deref().map(reason_element))
}

/// Builds the `<actor/>` of an item. Only viewers who may see real JIDs get the actor's JID. The affected occupant never gets it.
fn actor(shown: &Shown, view: View) -> Option<Element> {
    let actor = shown.actor.as_ref()?;
    let jid = (view == View::RealJids).then(|| actor.jid.as_str());
    let nick = actor.nick.as_ref().map(|nick| nick.as_str());
    if nick.is_none() && jid.is_none() {
        return None;
    }
    Some(Element::new("actor", ns::MUC_USER).with_some("nick", nick).with_some("jid", jid))
}

/// The content of a presence, without elements that only a room may send.
pub(crate) fn cleaned(payloads: &[Element]) -> Fragment {
    Fragment::of(payloads.iter().filter(|payload| !is_server_only(payload) && !is_stanza_id(payload)))
}

/// Returns the content of a groupchat or private message, without the elements that only a room may send. A `<stanza-id/>` is
/// removed only if it claims to come from the room's service (XEP-0359 §4).
pub(crate) fn cleaned_message(stanza: &MessageStanza) -> Fragment {
    let service = stanza.head.to.as_ref().map(Jid::domain);
    let forged = |payload: &Element| {
        let by = payload.attribute("by").and_then(|by| Jid::parse_lenient(by.trim()).ok());
        is_stanza_id(payload) && by.is_none_or(|by| Some(by.spelt_like(service).domain()) == service)
    };
    let passes = |payload: &&Element| is_senders_stamp(stanza, payload) || !(is_server_only(payload) || forged(payload));
    Fragment::of(stanza.payloads.iter().filter(passes))
}

/// §7.9: whether `payload` is a `<delay/>` that the sender may include in its message. The delay must have a `from` other than
/// the room or its service. Always false in a subject change, because only the room timestamps a subject (§7.2.15).
pub(crate) fn is_senders_stamp(stanza: &MessageStanza, payload: &Element) -> bool {
    let room = stanza.head.to.as_ref().map(Jid::to_bare);
    let is_the_rooms = |from: Jid| room.as_ref().is_some_and(|room| from.to_bare() == *room || from.as_str() == room.domain());
    payload.is("delay", ns::DELAY)
        && payload.attribute("stamp").and_then(Timestamp::parse).is_some()
        && payload.attribute("from").is_some_and(|from| Jid::parse_lenient(from.trim()).is_ok_and(|from| !is_the_rooms(from)))
        && !stanza.is_subject()
}

fn is_stanza_id(payload: &Element) -> bool {
    payload.is("stanza-id", ns::STANZA_ID)
}

/// Whether this element may come only from a room, an archive or a server. Examples are status codes, items, delays and carbon
/// copies. A client could forge them.
fn is_server_only(payload: &Element) -> bool {
    match payload.namespace() {
        ns::MUC
        | ns::MUC_USER
        | ns::MUC_ADMIN
        | ns::MUC_OWNER
        | ns::OCCUPANT_ID
        | HATS_OLD
        | ns::ADDRESS
        | ns::DELAY
        | ns::DELAY_OLD => true,
        ns::CLIENT => payload.name() == "error",
        namespace => ["urn:xmpp:mam:", "urn:xmpp:carbons:", "urn:xmpp:hats:"].iter().any(|family| namespace.starts_with(family)),
    }
}
