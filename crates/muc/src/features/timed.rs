//! Bans and losses of voice that end by themselves.
//!
//! The standard has none, so an item of muc#admin names its end in an element of our own:
//! `<ends xmlns='urn:conclave:moderation:1' after='7200'/>` counts in seconds, and `at` takes a time (XEP-0082). The lists have the
//! element, too. An item without it lasts.
//!
//! A ban ends in the affiliation `none`: a former member gets back neither its membership nor its reserved nick. A moderator that
//! lost its voice comes back as a participant.

use conclave_xmpp::{BareJid, Element, Nick, Timestamp, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Item, Moderation, Mute, Unmute};
use crate::clock::{ClockTime, End};
use crate::effect::Effect;
use crate::features::role_change;
use crate::refusal::Refusal;
use crate::request::Context;
use crate::role::Role;
use crate::room::{Existing, Room};
use crate::status::Status;

/// The maximum duration of a timed ban or mute, in seconds: a year. A longer one may as well be permanent.
const SECONDS_MAX: u64 = 366 * 86_400;

/// Accounts of a room that have no voice for a time, at most. The room writes them all again when one is added.
const MUTED_MAX: usize = 500;

/// An account whose voice a moderator took for a time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Muted {
    /// When that time is over.
    pub until: End,
    /// Whether it had a voice before. A moderated room gives one only to members, so the end has to give back any other.
    pub had_voice: bool,
}

/// Whether an item names an end.
pub(crate) fn has_end(item: &Element) -> bool {
    item.child("ends", ns::MODERATION).is_some()
}

/// The end that an item names.
pub(crate) fn end_of(item: &Element, context: &Context) -> Result<Option<End>, Refusal> {
    let Some(ends) = item.child("ends", ns::MODERATION) else { return Ok(None) };
    context.check_level(4)?;
    let milliseconds = match (ends.attribute("after"), ends.attribute("at")) {
        (Some(seconds), None) => seconds.parse().ok().map(|seconds: u64| seconds.saturating_mul(1000)),
        (None, Some(at)) => Timestamp::parse(at).map(|at| at.0.saturating_sub(context.now.0)),
        _ => None,
    };
    let milliseconds = milliseconds
        .ok_or_else(|| Refusal::bad_request("`ends` must have either `after` (whole seconds) or `at` (a timestamp)"))?;
    if milliseconds == 0 || milliseconds > SECONDS_MAX * 1000 {
        return Err(Refusal::too_much("a ban or mute must expire in the future, and within a year"));
    }
    Ok(Some(End { clock: context.clock.plus(milliseconds), shown: context.now.plus(milliseconds) }))
}

/// Gives a judged item its end. `existing` is the room as the items before this one leave it.
pub(crate) fn limit(existing: &Existing, item: &mut Item, end: End) -> Result<(), Refusal> {
    match item {
        Item::Affiliation { affiliation: Affiliation::Outcast, until, .. } => *until = Some(end),
        Item::Role { nick, role: Role::Visitor, mute, .. } => {
            let is_muted = existing.occupants.get(nick).is_some_and(|occupant| existing.muted.contains_key(&occupant.jid));
            if !is_muted && existing.muted.size() >= MUTED_MAX {
                return Err(Refusal::not_acceptable(
                    "this room has too many timed mutes; wait until some expire, or ban some users",
                ));
            }
            *mute = Some(Mute { until: end, had_voice: had_voice(existing, nick), others: other_voices(existing, nick) });
        }
        _ => return Err(Refusal::bad_request("only a ban or a mute can have an expiry time")),
    }
    Ok(())
}

/// Whether the account has a voice, or had one before a moderator took it for a time.
fn had_voice(existing: &Existing, nick: &Nick) -> bool {
    let Some(jid) = existing.occupants.get(nick).map(|occupant| &occupant.jid) else { return false };
    let speaks = || existing.occupants.values().any(|occupant| occupant.jid == *jid && occupant.role > Role::Visitor);
    existing.muted.get(jid).is_some_and(|muted| muted.had_voice) || speaks()
}

/// The other nicks under which the same account has a voice.
fn other_voices(existing: &Existing, nick: &Nick) -> Vec<Nick> {
    let Some(muted) = existing.occupants.get(nick) else { return Vec::new() };
    let others = existing.occupants.values().filter(|other| other.jid == muted.jid && other.nick != *nick);
    others.filter(|other| other.role > Role::Visitor).map(|other| other.nick.clone()).collect()
}

/// The effective role of a user who would have `role`: without voice during a timed mute.
pub(crate) fn role_of(existing: &Existing, jid: &BareJid, role: Role) -> Role {
    if role == Role::Participant && existing.muted.contains_key(jid) { Role::Visitor } else { role }
}

/// When the ban of an account ends, or that of its whole domain.
pub(crate) fn ban_end(existing: &Existing, jid: &BareJid) -> Option<End> {
    existing.affiliate_of(jid)?.until
}

/// The end as lists show it.
pub(crate) fn element(end: Timestamp) -> Element {
    Element::new("ends", ns::MODERATION).with("at", &end.to_string())
}

/// A moderator has given a role. The last word on the voice of an account counts. A kick is no such word, and neither is a role
/// that the occupant has already: any moderator may repeat that.
pub(crate) fn note_role(existing: &mut Existing, nick: &Nick, role: Role, mute: Option<&Mute>) {
    let Some(occupant) = existing.occupants.get(nick).cloned() else { return };
    if let Some(mute) = mute {
        existing.muted.insert_mut(occupant.jid.clone(), Muted { until: mute.until, had_voice: mute.had_voice });
    } else if role != Role::None && role != occupant.role {
        existing.muted.remove_mut(&occupant.jid);
    }
}

impl Room {
    /// When the next ban or loss of voice ends by itself.
    pub fn next_end(&self) -> Option<ClockTime> {
        let existing = self.existing.as_deref()?;
        let ban = existing.index.ban_ends.first().map(|(end, _)| *end);
        ban.into_iter().chain(existing.muted.values().map(|muted| muted.until.clock)).min()
    }

    /// The change that lifts an expired ban or mute; `None` if none has expired.
    pub fn ended(&self, now: ClockTime) -> Option<Change> {
        let existing = self.existing.as_deref()?;
        if let Some((_, jid)) = existing.index.ban_ends.first().filter(|(end, _)| *end <= now) {
            return Some(lifted(jid));
        }
        let (jid, _) = existing.muted.iter().find(|(_, muted)| muted.until.clock <= now)?;
        Some(unmuted(existing, jid))
    }
}

/// Nobody who is banned is in the room, so no role changes.
fn lifted(jid: &BareJid) -> Change {
    let item = Item::Affiliation {
        jid: jid.clone(),
        affiliation: Affiliation::None,
        nick: None,
        reason: Some("the time of the ban is over".to_owned()),
        evicted: None,
        roles: Vec::new(),
        until: None,
    };
    Change::Moderate(Moderation { actor: None, items: vec![item], is_noted: false })
}

/// An account that had no voice gets one only if everybody of its affiliation has one now.
pub(crate) fn unmuted(existing: &Existing, jid: &BareJid) -> Change {
    let had_voice = existing.muted.get(jid).is_some_and(|muted| muted.had_voice);
    let has_voice = had_voice || existing.default_role(existing.affiliation(jid)) > Role::Visitor;
    let silent = existing.occupants.values().filter(|occupant| occupant.jid == *jid && occupant.role == Role::Visitor);
    let heard = silent.filter(|_| has_voice).map(|occupant| occupant.nick.clone()).collect();
    Change::Unmute(Unmute { jid: jid.clone(), heard })
}

pub(crate) fn apply(room: &mut Room, unmute: &Unmute) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    existing.muted.remove_mut(&unmute.jid);
    let give = |nick| role_change::apply(&address, existing, (nick, Role::Participant, Status::Kicked), &None, None);
    unmute.heard.iter().flat_map(give).collect()
}
