//! Announcements: groupchat messages that the service sends on behalf of operators. They come from the room's bare JID, or
//! from a nick, without which some clients do not show them.

use std::sync::Arc;

use conclave_xmpp::{Condition, Element, Feature, Fragment, Limit, Nick, ns};

use crate::change::{Announcement, Change, Entry};
use crate::effect::{Audience, Effect, GroupchatMessage, What};
use crate::features::{by_service, history, message, nickname};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::room::{Outcome, Room};

/// How many ids of recent announcements a room keeps, so that it does not broadcast a retried announcement twice. Senders retry
/// within seconds or minutes.
const REMEMBERED_MAX: usize = 64;

/// The limit for an announcement's id. Even at four bytes per character, the id fits the byte limit of a stanza's `id` attribute.
pub const ID: Limit = Limit::chars("a message id", 255);

/// Decides a request to broadcast an announcement. If a recent announcement in this room had the same id, the request is a retry:
/// it succeeds, but nothing is broadcast.
pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    by_service::check_level(iq.context)?;
    let id = iq.payload.attribute("id").filter(|id| !id.is_empty());
    ID.check(id.unwrap_or_default())?;
    if id.is_some_and(|id| iq.existing.announced.iter().any(|said| said == id)) {
        return Ok(iq.result(None));
    }
    let text = iq.payload.text();
    if text.trim().is_empty() {
        return Err(Refusal::bad_request("the message has no text"));
    }
    let content = Fragment::of([&Element::new("body", ns::CLIENT).with_text(&text)]);
    message::check_size(&content, iq.context)?;
    let nick = iq.payload.attribute("nick").map(|asked| free_nick(iq, asked)).transpose()?;
    Ok(Outcome::Log(Change::Announce(Announcement { nick, id: id.map(Into::into), content })))
}

/// Checks the nick like that of a newcomer, so that an announcement cannot pass for a user's message.
fn free_nick(iq: &RoomIq, asked: &str) -> Result<Nick, Refusal> {
    iq.context.check_level(Feature::AnnouncementNicks)?;
    let nick = Nick::parse(asked).map_err(nickname::refusal)?.as_read();
    let service = iq.request.session.jid.to_bare();
    nickname::check_new(None, &service, &nick)?;

    let is_used = nickname::other_bearer(iq.existing, &service, &nick).is_some();
    if is_used || nickname::is_reserved_for_others(iq.existing, &service, &nick) {
        return Err(Refusal::new(
            Condition::Conflict,
            format!("a user has or has reserved the nick \"{nick}\"; choose another one"),
        ));
    }
    Ok(nick)
}

pub(crate) fn apply(room: &mut Room, announcement: &Announcement, entry: &Entry) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    // No account has this id, so a user who takes the nick later cannot correct or retract the message.
    let occupant_id = announcement.nick.as_ref().map(|nick| existing.occupant_id_of(address.with_nick(nick).as_str()));
    let message = Arc::new(GroupchatMessage {
        room: address,
        nick: announcement.nick.clone(),
        occupant_id,
        id: announcement.id.clone(),
        stanza_id: existing.stanza_id(entry, true, None),
        lang: None,
        content: announcement.content.clone(),
        time: entry.time,
        dated: false,
    });
    if let Some(id) = &announcement.id {
        existing.announced.enqueue_mut(id.clone());
        if existing.announced.len() > REMEMBERED_MAX {
            existing.announced.dequeue_mut();
        }
    }
    history::keep(existing, message.clone());
    vec![Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } }]
}
