//! The service mutes an account by its JID. Unlike a change of role, that also reaches a writer who has left.

use conclave_xmpp::BareJid;

use crate::affiliation::Affiliation;
use crate::change::{Actor, Change, Item, Moderation};
use crate::features::timed::Muted;
use crate::features::{admin, timed};
use crate::refusal::Refusal;
use crate::request::RoomIq;
use crate::role::Role;
use crate::room::Outcome;

/// Begins a mute, or replaces the expiry of the current one.
pub(crate) fn decide_mute(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let existing = iq.existing;
    let jid = existing.as_seated(&account(iq)?);
    let until = timed::end_of(iq.payload, iq.context)?.ok_or_else(|| Refusal::bad_request("a mute needs an expiry"))?;
    if existing.authority(&jid, &iq.context.service) >= Affiliation::Admin {
        return Err(Refusal::not_allowed("§9.7: admins and owners cannot be muted"));
    }
    timed::check_capacity(existing, &jid)?;

    let muted = Muted { until, had_voice: timed::had_voice(existing, &jid) };
    let voices = existing.occupants.of_account(&jid).filter(|occupant| occupant.role > Role::Visitor);
    let roles = voices.map(|occupant| (occupant.nick.clone(), Role::Visitor)).collect();
    Ok(logged(iq, Item::Mute { jid, muted: Some(muted), reason: admin::reason(iq.payload)?, roles }))
}

/// Ends a mute as its expiry would. Succeeds without a mute too, so that a retry is safe.
pub(crate) fn decide_unmute(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let account = account(iq)?;
    let Some(jid) = account.spellings().find(|jid| iq.existing.muted.contains_key(jid)) else { return Ok(iq.result(None)) };

    let roles = timed::regaining_voice(iq.existing, &jid).into_iter().map(|nick| (nick, Role::Participant)).collect();
    Ok(logged(iq, Item::Mute { jid, muted: None, reason: None, roles }))
}

fn account(iq: &RoomIq) -> Result<BareJid, Refusal> {
    iq.payload.attribute("jid").map(BareJid::from_stored).ok_or_else(|| Refusal::bad_request("a mute needs an account"))
}

fn logged(iq: &RoomIq, item: Item) -> Outcome {
    let actor = Actor { nick: None, jid: iq.request.session.jid.clone() };
    Outcome::Log(Change::Moderate(Moderation { actor: Some(actor), items: vec![item], is_noted: true }))
}
