//! Role changes by moderators: kick (§8.2), voice (§8.3-8.4), moderator (§9.6-9.7), and the lists of roles (§8.5, §9.8).
//! [`apply`] is also used to remove an occupant who is banned or loses membership.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Nick, ns};

use crate::affiliation::Affiliation;
use crate::change::{Actor, Item};
use crate::effect::{Effect, SeatChange, Shown};
use crate::features::admin::{self, Asker};
use crate::features::{join, leave, presence, timed};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::role::Role;
use crate::room::RoomState;
use crate::status::StatusCode;

pub(crate) fn decide(existing: &RoomState, asker: &Asker, item: &Element, role: Role) -> Result<Item, Refusal> {
    let nick = admin::nick(item)?.ok_or_else(|| Refusal::bad_request("§8: a role change must name a nickname"))?;
    if asker.role() != Role::Moderator {
        return Err(Refusal::forbidden("§8: only moderators may change roles"));
    }
    let target = existing.occupants.get(&nick).ok_or_else(|| Refusal::item_not_found("§8: no occupant has that nickname"))?;
    // A submitted list may repeat unchanged roles (§9.8). Such items need no rank check, unless they set an expiry.
    if role != target.role || timed::has_end(item) {
        check_rank(existing, asker, target, role)?;
    }
    // A timed mute affects all occupants of the target's account, so the moderator must be allowed to mute each of them.
    if role == Role::Visitor && timed::has_end(item) {
        existing.occupants_of(&target.jid).iter().try_for_each(|other| check_rank(existing, asker, other, role))?;
    }
    Ok(Item::Role { nick, role, reason: admin::reason(item)?, mute: None })
}

fn check_rank(existing: &RoomState, asker: &Asker, target: &Occupant, role: Role) -> Result<(), Refusal> {
    let rank = existing.authority(&target.jid, asker.service);
    if rank > asker.authority {
        return Err(Refusal::not_allowed("§8.2: you cannot moderate an occupant with a higher affiliation"));
    }
    if rank >= Affiliation::Admin && role != Role::None && role != Role::Moderator {
        return Err(Refusal::not_allowed("§9.7: admins and owners are always moderators"));
    }
    let gives_or_takes = (target.role == Role::Moderator) != (role == Role::Moderator);
    if gives_or_takes && asker.authority < Affiliation::Admin {
        return Err(Refusal::forbidden("§9: only admins and owners may grant or revoke the moderator role"));
    }
    Ok(())
}

/// Lists the occupants that have `role`. Moderators may read the list. Admins and owners may read it even without joining.
pub(crate) fn list(existing: &RoomState, asker: &Asker, role: Role) -> Result<Vec<Element>, Refusal> {
    if asker.role() != Role::Moderator && asker.authority < Affiliation::Admin {
        return Err(Refusal::forbidden("§8.5: only moderators may read role lists"));
    }
    Ok(existing.occupants.with_role(role).map(|occupant| listed(existing, occupant)).collect())
}

pub(crate) fn listed(existing: &RoomState, occupant: &Occupant) -> Element {
    let jid = occupant.seats.last().map(|seat| seat.session.jid.as_str());
    Element::new("item", ns::MUC_ADMIN)
        .with("affiliation", existing.affiliation(&occupant.jid).as_str())
        .with_some("jid", jid)
        .with("nick", occupant.nick.as_str())
        .with("role", occupant.role.as_str())
        .with_children(existing.muted.get(&occupant.jid).map(|muted| timed::element(muted.until.shown)))
}

/// Gives an occupant a role. `Role::None` removes the occupant from the room, with the status code `why_removed`.
pub(crate) fn apply(
    room: &BareJid,
    existing: &mut RoomState,
    (nick, role, why_removed): (&Nick, Role, StatusCode),
    reason: &Option<String>,
    actor: Option<&Actor>,
) -> Vec<Effect> {
    let Some(occupant) = existing.occupants.get(nick).cloned() else { return Vec::new() };
    let (actor, reason) = (actor.cloned(), reason.clone());
    if role == Role::None {
        return leave::depart(
            existing,
            Shown { codes: vec![why_removed], actor, reason, ..Shown::leaving(room, existing, &occupant) },
        );
    }
    let changed = with_role(existing, &occupant, role);
    let mut effects = presence::announce(existing, Shown { actor, reason, ..Shown::of(room, existing, &changed) }, occupant.role);
    effects.extend(moderator_view(room, existing, &changed, occupant.role));
    effects
}

/// Changes the occupant's role in the room's state, and returns the updated occupant.
fn with_role(existing: &mut RoomState, occupant: &Occupant, role: Role) -> Arc<Occupant> {
    let assigned_voice = occupant.assigned_voice.filter(|_| role == occupant.role);
    let changed = Arc::new(Occupant { role, assigned_voice, ..occupant.clone() });
    existing.occupants.insert(changed.clone());
    changed
}

/// Resends the other occupants' presences to `occupant` when it gains or loses the moderator role. That role decides whether the
/// presences show real JIDs.
fn moderator_view(room: &BareJid, existing: &RoomState, occupant: &Occupant, former: Role) -> Vec<Effect> {
    let moderator = occupant.role == Role::Moderator;
    if moderator == (former == Role::Moderator) {
        return Vec::new();
    }
    let mut effects = vec![Effect::Seat(SeatChange::Moderator(occupant.nick.clone(), moderator))];
    if !existing.config.non_anonymous {
        effects.extend(occupant.seats.iter().flat_map(|seat| join::occupant_list(room, existing, &occupant.nick, &seat.session)));
    }
    effects
}
