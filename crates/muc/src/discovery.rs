//! Handles requests to the MUC service's domain (XEP-0045 §6.1-6.3): for its features, its public rooms, or an unused room name.

pub mod commands;

use conclave_xmpp::{
    Condition, Contacts, Element, Encoded, Iq, IqKind, Message, MessageKind, Presence, PresenceKind, Stanza, StanzaError, ns,
    result_set,
};

use crate::channel_search;
use crate::listing::{Listing, RoomPage, RoomQuery, page_asked};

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
