//! Announcements: groupchat messages that the service sends on behalf of operators. They come from the room's bare JID, or
//! from a nick, without which some clients do not show them. With the reserved nick of an account, they count as its messages.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Fragment, Limit, Nick};

use crate::archive::Sender;
use crate::change::{Announcement, Change, Entry};
use crate::effect::{Audience, Effect, GroupchatMessage, What};
use crate::features::{history, message, nickname, post_ids, subject};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::service_request::post::{Post, receipt};
use crate::state::Subject;

/// The limit for an announcement's id. Even at four bytes per character, the id fits the byte limit of a stanza's `id` attribute.
pub const ID: Limit = Limit::chars("a message id", 255);

/// Decides a request to broadcast an announcement. If a recent announcement in this room had the same id, the request is a retry:
/// it succeeds, but nothing is broadcast.
pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let post = Post::read(iq.payload);

    let id = post.id.as_deref().filter(|id| !id.is_empty());
    if let Some(id) = id {
        ID.check(id)?;
        if let Some(original) = post_ids::find(iq.existing, id) {
            return Ok(iq.result(original.stanza_id.map(receipt).as_ref()));
        }
        post_ids::check_capacity(iq.existing, iq.context)?;
    }

    let content = content(&post)?;
    message::check_size(&content, iq.context)?;

    Ok(Outcome::Log(Change::Announce(Announcement {
        nick: nick(iq, &post)?,
        id: id.map(Into::into),
        content,
        from: post.from.as_ref().map(|account| iq.existing.as_seated(account)),
        // §8.1: a message with a body does not change the subject.
        subject: post.subject.clone().filter(|_| post.body.is_none()),
        retry_window: Some(post_ids::retry_window(iq.context)),
    })))
}

fn content(post: &Post) -> Result<Fragment, Refusal> {
    if post.body.as_ref().is_some_and(|body| body.trim().is_empty()) {
        return Err(Refusal::bad_request("the message has no text"));
    }
    subject::SUBJECT.check(post.subject.as_deref().unwrap_or_default())?;

    let payloads = post.payloads();
    if payloads.is_empty() {
        return Err(Refusal::bad_request("the message needs a body, a JSON payload or a subject"));
    }
    Ok(Fragment::of(&payloads))
}

fn nick(iq: &RoomIq, post: &Post) -> Result<Option<Nick>, Refusal> {
    match (&post.from, &post.nick) {
        (None, None) => Ok(None),
        (None, Some(asked)) => free_nick(iq, asked).map(Some),
        (Some(account), None) => reserved_nick(iq.existing, account).map(Some),
        (Some(_), Some(_)) => Err(Refusal::bad_request("a message with `from` has the account's reserved nick; omit `nick`")),
    }
}

fn reserved_nick(existing: &RoomState, account: &BareJid) -> Result<Nick, Refusal> {
    nickname::own_reserved(existing, account).cloned().ok_or_else(|| {
        Refusal::not_acceptable(format!("{account} has no reserved nick in this room; set its affiliation with a nick first"))
    })
}

/// Checks the nick like that of a newcomer, so that an announcement cannot pass for a user's message.
fn free_nick(iq: &RoomIq, asked: &str) -> Result<Nick, Refusal> {
    let nick = Nick::parse(asked).map_err(nickname::refusal)?.as_read();
    let service = iq.request.session.jid.to_bare();
    nickname::check_new(None, &service, &nick)?;

    let is_used = nickname::other_bearer(iq.existing, &service, &nick).is_some();
    if is_used || nickname::is_reserved_for_others(iq.existing, &service, &nick) {
        return Err(Refusal::conflict(format!("a user has or has reserved the nick \"{nick}\"; choose another one")));
    }
    Ok(nick)
}

pub(crate) fn apply(room: &mut Room, announcement: &Announcement, entry: &Entry) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };

    let author = announcement.from.as_ref().map(|account| existing.occupant_id(account));
    // No account has this id, so a user who takes the nick later cannot correct or retract the message.
    let of_nick = || announcement.nick.as_ref().map(|nick| existing.occupant_id_of(address.with_nick(nick).as_str()));
    let occupant_id = author.clone().or_else(of_nick);
    let message = Arc::new(GroupchatMessage {
        room: address,
        nick: announcement.nick.clone(),
        occupant_id,
        id: announcement.id.clone(),
        stanza_id: existing.stanza_id(entry, true, author.as_deref()),
        lang: None,
        content: announcement.content.clone(),
        time: entry.time,
        dated: false,
    });

    post_ids::note(existing, announcement, &message.stanza_id);
    match announcement.subject.as_deref() {
        Some(text) => existing.subject = Some(Subject { message: message.clone(), text: text.into() }),
        None => history::keep(existing, message.clone()),
    }

    let result = match announcement.retry_window {
        Some(_) => room.result_with(entry, &receipt(&message.stanza_id)),
        None => room.result(entry),
    };
    room.end_if_empty();

    let broadcast = Effect::Send { to: Audience::Everyone, what: What::Message { message, delayed: false } };
    std::iter::once(broadcast).chain(result).collect()
}

/// The archive's sender of an announcement from an account, which need not be in the room.
pub(crate) fn sender(existing: &RoomState, change: &Change) -> Option<Sender> {
    let Change::Announce(Announcement { from: Some(account), .. }) = change else { return None };
    Some(Sender {
        jid: account.clone(),
        session: None,
        affiliation: existing.literal_affiliation(account),
        role: existing.occupants.of_account(account).map(|occupant| occupant.role).max().unwrap_or(Role::None),
        shown: existing.config.non_anonymous,
    })
}
