//! The moderation log: the latest changes of roles and affiliations, which admins and owners may read. A client requests it with
//! `<moderations xmlns='urn:conclave:moderation:1'/>`.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, IqKind, Nick, Timestamp, ns};

use crate::affiliation::Affiliation;
use crate::change::{Actor, Entry, Item, Moderation};
use crate::effect::Effect;
use crate::features::{admin, affiliation_change, timed};
use crate::lazy_queue::QueueItem;
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};

/// The maximum number of records in a room's moderation log. It is small because the log stays in memory. It is large enough for
/// all changes of one request.
const KEPT_MAX: usize = 200;

/// One moderation action.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Moderated {
    /// The action's sequence number in the room's moderation log, starting at 1.
    pub number: u64,
    /// When the room decided the moderation action.
    pub time: Timestamp,
    /// The moderator or admin who acted.
    pub actor: Actor,
    /// The account or domain whose role or affiliation changed.
    pub jid: BareJid,
    /// The nick of the occupant whose role changed.
    pub nick: Option<Nick>,
    /// The new role or affiliation.
    pub given: Granted,
    /// The reason that the moderator or admin gave.
    pub reason: Option<String>,
    /// When a timed ban or mute expires.
    pub until: Option<Timestamp>,
}

/// The role or affiliation that a moderation action assigned.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Granted {
    /// A new role. `Role::None` means that the occupant was kicked.
    Role(Role),
    /// A new affiliation. `Affiliation::Outcast` means a ban.
    Affiliation(Affiliation),
}

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    if iq.stanza.kind != IqKind::Get {
        return Err(Refusal::bad_request("the moderation log is read-only"));
    }
    if iq.asker().authority < Affiliation::Admin {
        return Err(Refusal::forbidden("only admins and owners may read the moderation log"));
    }
    let list =
        Element::new("moderations", ns::MODERATION).with_children(iq.existing.moderated.iter().map(|one| one.to_element()));
    Ok(iq.result(Some(&list)))
}

impl QueueItem for Moderated {
    fn time(&self) -> Timestamp {
        self.time
    }
}

impl Moderated {
    /// The action's id: its sequence number in fixed-width hexadecimal, so that ids sort chronologically.
    pub fn id(&self) -> String {
        format!("{:016x}", self.number)
    }

    fn to_element(&self) -> Element {
        let item = Element::new("item", ns::MUC_ADMIN)
            .with("jid", self.jid.as_str())
            .with_some("nick", self.nick.as_ref().map(Nick::as_str));
        let item = match self.given {
            Granted::Role(role) => item.with("role", role.as_str()),
            Granted::Affiliation(affiliation) => item.with("affiliation", affiliation.as_str()),
        };
        let reason = self.reason.as_deref().map(|reason| Element::new("reason", ns::MUC_ADMIN).with_text(reason));
        Element::new("moderation", ns::MODERATION)
            .with("id", &self.id())
            .with("at", &self.time.to_string())
            .with("by", self.actor.jid.to_bare().as_str())
            .with_some("nick", self.actor.nick.as_ref().map(Nick::as_str))
            .with_child(item.with_children(reason).with_children(self.until.map(timed::element)))
    }
}

/// Applies changes of roles and affiliations. Also adds them to the moderation log if `moderation.is_noted` is set. Entries from
/// before feature level 4 never set that flag.
pub(crate) fn apply(room: &mut Room, moderation: &Moderation, entry: &Entry) -> Vec<Effect> {
    let address = room.jid().clone();
    let actor = moderation.actor.as_ref().filter(|_| moderation.is_noted);
    let (Some(actor), Some(existing)) = (actor, room.existing.as_deref_mut()) else { return admin::apply(room, moderation) };
    let mut last = last_number(existing);
    let mut effects = Vec::new();
    for item in &moderation.items {
        let news = news(existing, item, |jid, given| {
            let (number, time, actor) = (last + 1, entry.time, actor.clone());
            Moderated { number, time, actor, jid, nick: None, given, reason: None, until: None }
        });
        if let Some(news) = news {
            last = news.number;
            existing.moderated.enqueue_mut(Arc::new(news));
        }
        // The next item may repeat or undo this one. So apply this item now, before the next is compared with the room.
        effects.extend(admin::apply_item(&address, existing, item, Some(actor)));
    }
    drop_oldest(existing);
    effects
}

/// Records that an admin has declined the request of `jid` to join.
pub(crate) fn note_decline(existing: &mut RoomState, jid: &BareJid, actor: &Actor, time: Timestamp) {
    let number = last_number(existing) + 1;
    existing.moderated.enqueue_mut(Arc::new(Moderated {
        number,
        time,
        actor: actor.clone(),
        jid: jid.clone(),
        nick: None,
        given: Granted::Affiliation(Affiliation::None),
        reason: Some("the request to join was declined".to_owned()),
        until: None,
    }));
    drop_oldest(existing);
}

/// The moderation log never drops its newest record, so no number is reused.
fn last_number(existing: &RoomState) -> u64 {
    existing.moderated.iter().last().map_or(0, |last| last.number)
}

fn drop_oldest(existing: &mut RoomState) {
    while existing.moderated.len() > KEPT_MAX {
        existing.moderated.dequeue_mut();
    }
}

/// The moderation log's record for `item`; `None` if `item` changes nothing. Clients often resubmit unchanged items (§9.8).
fn news(existing: &RoomState, item: &Item, begin: impl FnOnce(BareJid, Granted) -> Moderated) -> Option<Moderated> {
    match item {
        Item::Role { nick, role, reason, mute } => {
            let occupant = existing.occupants.get(nick)?;
            let until = mute.as_ref().map(|mute| mute.until);
            let is_new =
                occupant.role != *role || until.is_some() && until != existing.muted.get(&occupant.jid).map(|muted| muted.until);
            let (nick, reason, until) = (Some(nick.clone()), reason.clone(), until.map(|until| until.shown));
            is_new.then(|| Moderated { nick, reason, until, ..begin(occupant.jid.clone(), Granted::Role(*role)) })
        }
        Item::Mute { jid, muted, reason, roles } => {
            let has_voice = muted.is_none() && (!roles.is_empty() || has_voice_unmuted(existing, jid));
            let role = if has_voice { Role::Participant } else { Role::Visitor };
            let nick = roles.first().map(|(nick, _)| nick.clone());
            let until = muted.map(|muted| muted.until.shown);
            Some(Moderated { nick, reason: reason.clone(), until, ..begin(jid.clone(), Granted::Role(role)) })
        }
        Item::Affiliation { jid, affiliation, nick, reason, until, .. } => {
            let is_new = !affiliation_change::is_stored(existing, item);
            let (nick, reason, until) = (nick.clone(), reason.clone(), until.map(|until| until.shown));
            is_new.then(|| Moderated { nick, reason, until, ..begin(jid.clone(), Granted::Affiliation(*affiliation)) })
        }
    }
}

/// Whether an account has voice after an unmute that changes no role. For an absent account, its next join counts.
fn has_voice_unmuted(existing: &RoomState, jid: &BareJid) -> bool {
    let present = existing.occupants.of_account(jid).map(|occupant| occupant.role).max();
    present.unwrap_or_else(|| existing.entry_role(jid, existing.affiliation(jid))) > Role::Visitor
}
