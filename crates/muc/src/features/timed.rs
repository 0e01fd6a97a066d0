//! Timed bans and mutes.
//!
//! XEP-0045 has neither, so a muc#admin item gives its expiry in our own element: `<ends xmlns='urn:conclave:moderation:1'
//! after='7200'/>`. `after` is in seconds; alternatively, `at` is a timestamp (XEP-0082). The room includes the element when it
//! lists bans or roles. An item without the element never expires.
//!
//! When a ban expires, the affiliation becomes `none`: a former member regains neither its membership nor its reserved nick. When
//! a mute expires, a former moderator becomes a participant.

use conclave_xmpp::{BareJid, Element, Nick, Timestamp, ns};

use crate::affiliation::Affiliation;
use crate::change::{Change, Item, Mute, Unmute};
use crate::clock::{ClockTime, Expiry};
use crate::effect::Effect;
use crate::features::join_requests::closing;
use crate::features::{affiliation_change, guard, role_change};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::Context;
use crate::role::Role;
use crate::room::{Room, RoomState};
use crate::status::StatusCode;

/// The maximum duration of a timed ban or mute, in seconds: a year. A longer one may as well be permanent.
const SECONDS_MAX: u64 = 366 * 86_400;

/// The maximum number of timed mutes per room. It is limited because each new mute rewrites the room's whole stored list.
const MUTED_MAX: usize = 500;

/// The timed mute of an account.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Muted {
    /// When the mute expires.
    pub until: Expiry,
    /// Whether the account had voice before the mute. A moderated room gives non-members no voice by default, so their voice must
    /// be restored explicitly when the mute expires.
    pub had_voice: bool,
}

/// Whether an `<item/>` of a muc#admin request has an expiry.
pub(crate) fn has_end(item: &Element) -> bool {
    item.child("ends", ns::MODERATION).is_some()
}

/// Parses and validates the expiry in an `<item/>` of a muc#admin request.
pub(crate) fn end_of(item: &Element, context: &Context) -> Result<Option<Expiry>, Refusal> {
    let Some(ends) = item.child("ends", ns::MODERATION) else { return Ok(None) };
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
    Ok(Some(Expiry { clock: context.clock.plus(milliseconds), shown: context.now.plus(milliseconds) }))
}

/// Sets the expiry of a ban or a mute. `item` is an already validated item of a muc#admin request. `existing` is the room with
/// the request's earlier items applied.
pub(crate) fn limit(existing: &RoomState, item: &mut Item, end: Expiry) -> Result<(), Refusal> {
    match item {
        Item::Affiliation { affiliation: Affiliation::Outcast, until, .. } => *until = Some(end),
        Item::Role { nick, role: Role::Visitor, mute, .. } => {
            let occupant =
                existing.occupants.get(nick).ok_or_else(|| Refusal::item_not_found("no occupant has that nickname"))?;
            check_capacity(existing, &occupant.jid)?;
            *mute =
                Some(Mute { until: end, had_voice: had_voice(existing, &occupant.jid), others: other_voices(existing, nick) });
        }
        _ => return Err(Refusal::bad_request("only a ban or a mute can have an expiry time")),
    }
    Ok(())
}

/// Refuses to mute a further account if the room's list is full.
pub(crate) fn check_capacity(existing: &RoomState, jid: &BareJid) -> Result<(), Refusal> {
    if !existing.muted.contains_key(jid) && existing.muted.size() >= MUTED_MAX {
        let text = format!("this room has too many timed mutes ({MUTED_MAX}); wait until some expire, or ban some users");
        return Err(Refusal::not_acceptable(text));
    }
    Ok(())
}

/// Whether the account has voice, or had it before its current timed mute. Voice by a membership or by the option `guests` does not
/// count, because those can end during the mute.
pub(crate) fn had_voice(existing: &RoomState, jid: &BareJid) -> bool {
    let is_member_or_guest = existing.affiliation(jid) == Affiliation::Member || existing.config.guest_role(jid).is_some();
    let mut voices = existing.occupants.of_account(jid).filter(|occupant| occupant.role > Role::Visitor);
    let has_own_voice = voices.any(|occupant| !(is_member_or_guest && has_voice_by_default(existing, occupant)));

    has_own_voice || existing.muted.get(jid).is_some_and(|muted| muted.had_voice)
}

fn has_voice_by_default(existing: &RoomState, occupant: &Occupant) -> bool {
    guard::default_role(existing, occupant, existing.affiliation(&occupant.jid)) > Role::Visitor
}

/// The other nicks of the account that uses `nick`. Only nicks with voice are returned.
fn other_voices(existing: &RoomState, nick: &Nick) -> Vec<Nick> {
    let Some(muted) = existing.occupants.get(nick) else { return Vec::new() };
    let others = existing.occupants.of_account(&muted.jid).filter(|other| other.nick != *nick);
    others.filter(|other| other.role > Role::Visitor).map(|other| other.nick.clone()).collect()
}

/// Returns `Visitor` if `role` is `Participant` and `jid` is under a timed mute. Otherwise returns `role`.
pub(crate) fn role_of(existing: &RoomState, jid: &BareJid, role: Role) -> Role {
    if role == Role::Participant && existing.muted.contains_key(jid) { Role::Visitor } else { role }
}

/// When the ban of an account, or of its domain, expires; `None` if there is no timed ban.
pub(crate) fn ban_end(existing: &RoomState, jid: &BareJid) -> Option<Expiry> {
    existing.affiliate_of(jid)?.until
}

/// The `<ends/>` element, which shows in a list item when a timed ban or mute expires.
pub(crate) fn element(end: Timestamp) -> Element {
    Element::new("ends", ns::MODERATION).with("at", &end.to_string())
}

/// Starts or lifts a timed mute when a moderator sets the role of `nick`.
///
/// If `mute` is `None`, a change of role lifts the mute, but a kick does not. Setting the current role again does not lift it
/// either, because that request skips the check of the moderator's rank.
pub(crate) fn note_role(existing: &mut RoomState, nick: &Nick, role: Role, mute: Option<&Mute>) {
    let Some(occupant) = existing.occupants.get(nick).cloned() else { return };
    if let Some(mute) = mute {
        existing.muted.insert_mut(occupant.jid.clone(), Muted { until: mute.until, had_voice: mute.had_voice });
    } else if role != Role::None && role != occupant.role {
        existing.muted.remove_mut(&occupant.jid);
    }
}

impl Room {
    /// When the next timed ban or mute expires, or a request to join is due.
    pub fn next_end(&self) -> Option<ClockTime> {
        let existing = self.existing.as_deref()?;
        let ban = existing.derived.index.ban_ends.first().map(|(end, _)| *end);
        ban.into_iter().chain(existing.muted.values().map(|muted| muted.until.clock)).chain(closing::next_end(existing)).min()
    }

    /// The change that ends an expired ban, request to join or mute; `None` if none has expired.
    pub fn ended(&self, now: ClockTime) -> Option<Change> {
        let existing = self.existing.as_deref()?;
        if let Some((_, jid)) = existing.derived.index.ban_ends.first().filter(|(end, _)| *end <= now) {
            // Lifting a ban changes no roles (hence `Vec::new()`), because a banned user is not in the room.
            return Some(affiliation_change::revocation(jid, "the time of the ban is over", Vec::new()));
        }
        if let Some(change) = closing::expired(existing, now) {
            return Some(change);
        }
        let (jid, _) = existing.muted.iter().find(|(_, muted)| muted.until.clock <= now)?;
        Some(unmuted(existing, jid))
    }
}

/// The change that ends a timed mute.
pub(crate) fn unmuted(existing: &RoomState, jid: &BareJid) -> Change {
    Change::Unmute(Unmute { jid: jid.clone(), heard: regaining_voice(existing, jid) })
}

/// The nicks that get voice when a timed mute ends. They do if the account had voice before the mute, or if its current
/// affiliation has voice by default. A role that the backend has assigned outranks both.
pub(crate) fn regaining_voice(existing: &RoomState, jid: &BareJid) -> Vec<Nick> {
    let had_voice = existing.muted.get(jid).is_some_and(|muted| muted.had_voice);
    let silent = existing.occupants.of_account(jid).filter(|occupant| occupant.role == Role::Visitor);
    let heard =
        silent.filter(|occupant| occupant.assigned_voice.unwrap_or(had_voice || has_voice_by_default(existing, occupant)));
    heard.map(|occupant| occupant.nick.clone()).collect()
}

pub(crate) fn apply(room: &mut Room, unmute: &Unmute) -> Vec<Effect> {
    let address = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    existing.muted.remove_mut(&unmute.jid);
    let give = |nick| role_change::apply(&address, existing, (nick, Role::Participant, StatusCode::Kicked), &None, None);
    unmute.heard.iter().flat_map(give).collect()
}
