//! Changes of affiliations: ban (§9.1-9.2), member (§9.3-9.5), admin and owner (§10.3-10.8). They share one code path.

use std::sync::Arc;

use conclave_xmpp::element::escape_attribute;
use conclave_xmpp::{BareJid, Condition, Element, Feature, Nick, ns};

use crate::affiliation::{Affiliate, Affiliation};
use crate::change::{Actor, Change, Item, Moderation};
use crate::config::RoomConfig;
use crate::effect::{Audience, Effect, Shown, What};
use crate::features::admin::{self, Asker};
use crate::features::{domain_members, guard, leave, nickname, presence, privilege, role_change, timed};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::Service;
use crate::role::Role;
use crate::room::RoomState;
use crate::status::StatusCode;

pub(crate) fn decide(existing: &RoomState, asker: &Asker, item: &Element, affiliation: Affiliation) -> Result<Item, Refusal> {
    // Check the sender's rights first. Otherwise the errors below would tell an unauthorized sender which nicks are in the room.
    asker.authority.may_change(Affiliation::None, Affiliation::None)?;
    let jid = existing.as_listed(&target(existing, item, asker.service)?);
    if affiliation == Affiliation::Outcast {
        check_ban(asker, &jid)?;
    }
    // This check uses the target's stored affiliation, and ignores any rights that it has as a service admin. `check_ban` above
    // has already refused a ban of a service admin.
    asker.authority.may_change(existing.affiliation(&jid), affiliation)?;
    check_domain(&jid, affiliation)?;
    let nick = nick_after(existing, asker, item, &jid, affiliation)?;
    // If the affiliation stays the same and the item gives no reason, the earlier reason stays.
    let unchanged = existing.affiliates.get(&jid).filter(|affiliate| affiliate.affiliation == affiliation);
    let reason = admin::reason(item)?.or_else(|| unchanged.and_then(|affiliate| affiliate.reason.clone()));
    Ok(with_consequences(existing, asker.service, jid, affiliation, nick, reason))
}

/// An older version may have stored the target of `item` in two spellings. The second record must go, or it would outlast the change.
pub(crate) fn without_duplicate(existing: &RoomState, asker: &Asker, item: &Element) -> Result<Option<Item>, Refusal> {
    let Some(Ok(jid)) = item.attribute("affiliation").map(|_| target(existing, item, asker.service)) else { return Ok(None) };
    let mut listed = jid.spellings().filter(|spelling| existing.affiliates.contains_key(spelling));
    let Some(duplicate) = listed.nth(1) else { return Ok(None) };

    asker.authority.may_change(existing.affiliation(&duplicate), Affiliation::None)?;
    Ok(Some(with_consequences(existing, asker.service, duplicate, Affiliation::None, None, None)))
}

/// Whether an item changes nothing and needs no announcement.
///
/// Some clients set a user's affiliation to `none` before inviting the user. Announcing that would report the loss of a
/// membership that never existed.
///
/// Exception: if the user is in the room, an unchanged affiliation other than `none` is still announced. Other servers resend the
/// user's presence in that case, and clients wait for it.
pub(crate) fn is_no_news(existing: &RoomState, item: &Item) -> bool {
    let Item::Affiliation { affiliation, evicted, roles, .. } = item else { return false };
    let has_role = |(nick, role): &(Nick, Role)| existing.occupants.get(nick).is_some_and(|occupant| occupant.role == *role);
    let shows_nobody = roles.is_empty() || (*affiliation == Affiliation::None && roles.iter().all(has_role));
    is_stored(existing, item) && evicted.is_none() && shows_nobody
}

/// Whether the room already has the record that `item` would store.
pub(crate) fn is_stored(existing: &RoomState, item: &Item) -> bool {
    let Some((jid, after)) = record(existing, item) else { return false };
    existing.affiliates.get(jid).map_or(after.affiliation == Affiliation::None, |before| **before == after)
}

/// The record that an affiliation item stores, and whose it is.
fn record<'a>(existing: &RoomState, item: &'a Item) -> Option<(&'a BareJid, Affiliate)> {
    let Item::Affiliation { ref jid, affiliation, ref nick, ref reason, until, is_of_team, keeps_wish, .. } = *item else {
        return None;
    };
    let continued = existing.affiliates.get(jid).filter(|_| affiliation >= Affiliation::Member);

    // Only the member sets its wish, which ends with its nick or its membership.
    let wants_copies = continued.is_some_and(|former| former.wants_copies && (keeps_wish || former.nick == *nick));
    let since = continued.and_then(|former| former.since);

    let (nick, reason) = (nick.clone(), reason.clone());
    Some((jid, Affiliate { affiliation, nick, reason, until, is_of_team, is_of_domain: false, wants_copies, since }))
}

fn check_ban(asker: &Asker, jid: &BareJid) -> Result<(), Refusal> {
    if jid.is_same(&asker.jid) {
        return Err(Refusal::conflict("§9.1: you cannot ban yourself"));
    }
    if asker.service.is_run_by(jid) {
        return Err(Refusal::not_allowed("§9.1: this user is a service admin, who may join every room"));
    }
    Ok(())
}

/// Builds the item for an affiliation change, including the new roles of the affected occupants. A ban gives them the role
/// `None`, which removes them.
pub(crate) fn with_consequences(
    existing: &RoomState,
    service: &Service,
    jid: BareJid,
    affiliation: Affiliation,
    nick: Option<Nick>,
    reason: Option<String>,
) -> Item {
    let bearer = nick.as_ref().and_then(|nick| nickname::other_bearer(existing, &jid, nick));
    let evicted = bearer.map(|bearer| bearer.nick.clone());
    let mut after = existing.clone();
    domain_members::revoke(&mut after, &jid, affiliation);
    after.set_affiliate(&jid, Affiliate { nick: nick.clone(), ..Affiliate::plain(affiliation) });
    let role = |occupant: Arc<Occupant>| {
        let (old, new) = (existing.affiliation(&occupant.jid), after.affiliation(&occupant.jid));
        let role = timed::role_of(existing, &occupant.jid, role_after(&after, &occupant, old, new));
        let role = if after.is_hidden_from(&occupant.jid, service) { Role::None } else { role };
        let role = role.max(privilege::lowest_role(&occupant, service));
        (occupant.nick.clone(), role)
    };
    let roles = after.governed_by(&jid).into_iter().map(role).collect();

    // Clients resubmit whole member lists. That must not turn a group's membership into the account's own.
    let is_of_team = affiliation == Affiliation::Member && existing.is_team_member(&jid);
    let keeps_wish = nick.is_some() && existing.derived.index.wishes.contains(&jid) && service.has(Feature::LastingWishes);
    Item::Affiliation { jid, affiliation, nick, reason, evicted, roles, until: None, is_of_team, keeps_wish }
}

/// Builds a change that removes an affiliation or a ban. The actor is the service, not a user. `roles` are the new roles of the
/// affected occupants.
pub(crate) fn revocation(jid: &BareJid, reason: &str, roles: Vec<(Nick, Role)>) -> Change {
    let (jid, reason) = (jid.clone(), Some(reason.to_owned()));
    let item = Item::Affiliation {
        jid,
        affiliation: Affiliation::None,
        nick: None,
        reason,
        evicted: None,
        roles,
        until: None,
        is_of_team: false,
        keeps_wish: false,
    };
    Change::Moderate(Moderation { actor: None, items: vec![item], is_noted: false })
}

/// The role after a change of affiliation (§5.1.2). It moves to the new affiliation's default, but a demotion never raises it,
/// and a promotion never lowers it. An unchanged affiliation keeps it.
fn role_after(existing: &RoomState, occupant: &Occupant, old: Affiliation, new: Affiliation) -> Role {
    let (role, usual) = (occupant.role, guard::default_role(existing, occupant, new));
    match new.cmp(&old) {
        std::cmp::Ordering::Less => role.min(usual),
        std::cmp::Ordering::Equal => role,
        std::cmp::Ordering::Greater => role.max(usual),
    }
}

/// The account or domain that an item names by its JID, or by the nick of an occupant.
fn target(existing: &RoomState, item: &Element, service: &Service) -> Result<BareJid, Refusal> {
    if let Some(jid) = item.attribute("jid") {
        // §10.3: a full JID is reduced to its bare JID.
        return service.address(jid).map(|jid| jid.to_bare()).map_err(|e| Refusal::new(Condition::JidMalformed, e.to_string()));
    }
    let nick = admin::nick(item)?.ok_or_else(|| Refusal::bad_request("an item must have a jid or a nick"))?;
    let occupant = existing.occupants.get(&nick).ok_or_else(|| Refusal::item_not_found("no occupant has that nickname"))?;
    Ok(occupant.jid.clone())
}

/// A whole domain can be a member or an outcast, but not an admin or owner. An account's own affiliation overrides that of its
/// domain.
fn check_domain(jid: &BareJid, affiliation: Affiliation) -> Result<(), Refusal> {
    if jid.local().is_none() && affiliation > Affiliation::Member {
        return Err(Refusal::not_allowed("§5.2: only accounts can be admins or owners"));
    }
    Ok(())
}

/// Returns the account's reserved nick after the change.
///
/// If the item has a JID, its `nick` attribute sets the reservation, and an empty value releases it (§9.5). Otherwise the
/// attribute only identifies the occupant.
fn nick_after(
    existing: &RoomState,
    asker: &Asker,
    item: &Element,
    jid: &BareJid,
    affiliation: Affiliation,
) -> Result<Option<Nick>, Refusal> {
    if affiliation < Affiliation::Member {
        return Ok(None);
    }
    let given = item.attribute("nick").filter(|_| item.attribute("jid").is_some());
    match given {
        None => return Ok(nickname::own_reserved(existing, jid).cloned()),
        Some("") => return Ok(None),
        Some(_) => {}
    }
    let Some(nick) = admin::nick(item)?.map(|nick| nick.as_read()) else { return Ok(None) };
    nickname::check_new(Some(existing), jid, &nick)?;
    if nickname::is_reserved_for_others(existing, jid, &nick) {
        return Err(Refusal::conflict("§9.5: this nickname is reserved by another user"));
    }
    let bearer = nickname::other_bearer(existing, jid, &nick);
    if bearer.is_some_and(|bearer| existing.authority(&bearer.jid, asker.service) > asker.authority) {
        return Err(Refusal::not_allowed("§8.2: the user with this nickname has a higher affiliation"));
    }
    Ok(Some(nick))
}

/// Whether a user with the affiliation `rank` may read `list`. Admins and owners may read the lists of their own affiliation and
/// below. In a members-only, non-anonymous room, members may read the member, admin and owner lists. The configuration may open
/// the member list to further roles.
pub(crate) fn may_read(config: &RoomConfig, rank: Affiliation, role: Role, list: Affiliation) -> bool {
    let by_rank = rank >= Affiliation::Admin && list <= rank;
    let by_membership = rank >= Affiliation::Member && config.members_only && config.non_anonymous && list > Affiliation::None;
    let by_role = list == Affiliation::Member && config.member_list.contains(&role);
    by_rank || by_membership || by_role
}

/// One `<item/>` for each account or domain that has `affiliation`. Fails if `asker` may not read that list.
pub(crate) fn list(existing: &RoomState, asker: &Asker, affiliation: Affiliation) -> Result<Vec<Element>, Refusal> {
    if affiliation == Affiliation::None {
        return Err(Refusal::bad_request("users without an affiliation cannot be listed"));
    }
    if !may_read(&existing.config, asker.authority, asker.role(), affiliation) {
        return Err(Refusal::forbidden("§9: you are not allowed to read this list"));
    }
    let of_list = existing.affiliates.iter().filter(|(_, affiliate)| affiliate.affiliation == affiliation);
    Ok(of_list.map(|(jid, affiliate)| listed(jid, affiliate)).collect())
}

pub(crate) fn listed(jid: &BareJid, affiliate: &Affiliate) -> Element {
    let reason = affiliate.reason.as_deref().map(|reason| Element::new("reason", ns::MUC_ADMIN).with_text(reason));
    Element::new("item", ns::MUC_ADMIN)
        .with("affiliation", affiliate.affiliation.as_str())
        .with("jid", jid.as_str())
        .with_some("nick", affiliate.nick.as_ref().map(Nick::as_str))
        .with_children(reason)
        .with_children(affiliate.until.map(|until| timed::element(until.shown)))
}

/// Appends [`listed`] to a list in its namespace. A list has thousands of items, so the usual one is written without an element.
pub(crate) fn write_listed(out: &mut String, jid: &BareJid, affiliate: &Affiliate) {
    if affiliate.nick.is_some() || affiliate.reason.is_some() || affiliate.until.is_some() {
        return listed(jid, affiliate).write(out, ns::MUC_ADMIN);
    }

    out.extend(["<item affiliation='", affiliate.affiliation.as_str(), "' jid='"]);
    escape_attribute(out, jid.as_str());
    out.push_str("'/>");
}

/// Applies an affiliation change. The room announces it with the presences of the affected occupants, or with a message if there
/// are none. If the change reserves a nick that another account is using, that occupant is removed first.
///
/// The new affiliation is stored before any presence is built. So even the presence of a removed occupant shows it.
pub(crate) fn apply(room: &BareJid, existing: &mut RoomState, item: &Item, actor: Option<&Actor>) -> Vec<Effect> {
    let Item::Affiliation { affiliation, reason, evicted, roles, .. } = item else { return Vec::new() };
    let Some((jid, affiliate)) = record(existing, item) else { return Vec::new() };
    let mut effects = evicted.as_ref().map(|nick| evict(room, existing, nick)).unwrap_or_default();
    let former = existing.affiliates.get(jid).cloned();
    let revoked = domain_members::revoke(existing, jid, *affiliation);
    existing.set_affiliate(jid, affiliate);

    for revoked in revoked {
        effects.extend(show_absent(room, existing, &revoked.account, revoked.former.as_deref()));
    }
    if roles.is_empty() {
        effects.push(notice(room, existing, jid, *affiliation, reason.clone()));
        effects.extend(show_absent(room, existing, jid, former.as_deref()));
    }
    // §9.1 and §9.4 have different status codes for a ban and for a lost affiliation.
    let removed = if *affiliation == Affiliation::Outcast { StatusCode::Banned } else { StatusCode::AffiliationLost };
    for (nick, role) in roles {
        effects.extend(role_change::apply(room, existing, (nick, *role, removed), reason, actor));
    }
    effects
}

/// §5.2.2: broadcasts a presence for an absent user after a change of its affiliation. Does nothing unless the room is configured
/// to show absent users. `former` is the user's record before the change.
pub(crate) fn show_absent(room: &BareJid, existing: &RoomState, jid: &BareJid, former: Option<&Affiliate>) -> Vec<Effect> {
    let is_present = || !existing.governed_by(jid).is_empty();
    // A `jid` without a local part is a whole domain. A domain cannot join a room, so no presence is sent for it.
    if !existing.config.presence_broadcast.none || jid.local().is_none() || is_present() {
        return Vec::new();
    }
    let shown = |affiliate: &&Affiliate| affiliate.affiliation > Affiliation::None;
    let now = existing.affiliates.get(jid).map(Arc::as_ref).filter(shown);
    // Occupants may still list the absent user under a formerly reserved nick. Send a presence that removes that nick.
    let is_gone = |former: &&Affiliate| now.is_none_or(|now| former.nick.is_some() && former.nick != now.nick);
    let left_with = if now.is_some() { Affiliation::None } else { existing.affiliation(jid) };
    let gone = former.filter(shown).filter(is_gone).map(|former| (left_with, former.nick.clone()));
    let now = now.map(|now| (now.affiliation, now.nick.clone()));
    let show = |(affiliation, nick)| {
        let what = presence::absent(room, existing, jid, affiliation, nick);
        Effect::Send { to: presence::absent_audience(&what), what }
    };
    gone.into_iter().chain(now).map(show).collect()
}

/// §7.10: removes the occupant whose nick is now reserved for another account. The presence names no actor.
fn evict(room: &BareJid, existing: &mut RoomState, nick: &Nick) -> Vec<Effect> {
    let Some(bearer) = existing.occupants.get(nick).cloned() else { return Vec::new() };
    let reason = Some("This nickname is reserved".to_owned());
    leave::depart(existing, Shown { codes: vec![StatusCode::Kicked], reason, ..Shown::leaving(room, existing, &bearer) })
}

fn notice(room: &BareJid, existing: &RoomState, jid: &BareJid, affiliation: Affiliation, reason: Option<String>) -> Effect {
    let status = match affiliation {
        Affiliation::Outcast => Some(StatusCode::Banned),
        Affiliation::None if existing.default_role(Affiliation::None) == Role::None => Some(StatusCode::AffiliationLost),
        _ => None,
    };
    let what = What::Notice { room: room.clone(), jid: jid.clone(), affiliation, status, reason };
    Effect::Send { to: Audience::RealJidViewers, what }
}
