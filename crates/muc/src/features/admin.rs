//! The namespace muc#admin (§8, §9). An IQ get reads a list. The items of an IQ set become one atomic change.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Element, ErrorKind, IqKind, Limit, Nick, ns, result_set};

use crate::affiliation::Affiliation;
use crate::change::{Actor, Change, Item, Moderation};
use crate::clock::Expiry;
use crate::effect::Effect;
use crate::features::{affiliation_change, role_change, timed};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::{RoomIq, RoomRequest, Service};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::status::StatusCode;

/// The maximum number of `<item/>` elements in an admin request. They must all fit into one log entry.
pub(crate) const ITEMS_MAX: usize = 200;
const ITEMS: Limit = Limit::items("the request", ITEMS_MAX, "items");
/// How many items of one admin request may concern the same occupant. Each item is costly: it broadcasts the occupant's presence,
/// and may resend all other presences to the occupant. A legitimate request needs at most three: role, account affiliation and
/// domain affiliation.
const ITEMS_PER_OCCUPANT: Limit = Limit::items("the request", 4, "items that concern the same occupant");
/// The length limit of a `<reason/>`. The room may store the text with an affiliation, archive it, or broadcast it.
pub const REASON: Limit = Limit::chars("a reason", 1000);

/// The maximum number of affiliations in a room, including bans. They stay in memory while the room exists, and each list must
/// fit into one stanza.
const AFFILIATES_MAX: usize = 20_000;
/// How many of the `AFFILIATES_MAX` affiliations only admins and owners can add. Without this reserve, members could fill the
/// list with new members and leave no space for a ban.
const AFFILIATES_RESERVE: usize = 200;
/// The maximum total bytes of the JIDs, nicks and reasons in a room's affiliations. A reply that lists the affiliations must fit
/// into a session's queue.
const AFFILIATES_BYTES_MAX: usize = 2 * 1024 * 1024;
/// How much of [`AFFILIATES_BYTES_MAX`] only admins and owners can use, in bytes.
const AFFILIATES_BYTES_RESERVE: usize = 128 * 1024;

/// The sender of an admin request. Its affiliation always counts, but it has a role only while it is in the room.
pub(crate) struct Asker<'a> {
    pub jid: BareJid,
    pub authority: Affiliation,
    pub occupant: Option<&'a Occupant>,
    /// How the changes that it makes name it.
    pub actor: Actor,
    /// Whether the request comes from the MUC service itself. The service acts as a moderator without joining the room.
    pub is_the_service: bool,
    /// The service's settings, which say whether service admins have owner rights in the room.
    pub service: &'a Service,
}

impl Asker<'_> {
    pub fn role(&self) -> Role {
        if self.is_the_service {
            return Role::Moderator;
        }
        self.occupant.map_or(Role::None, |occupant| occupant.role)
    }
}

/// The session that sent a request, with its rights in the room.
pub(crate) fn asker<'a>(room: &'a Room, existing: &RoomState, request: &RoomRequest, service: &'a Service) -> Asker<'a> {
    let jid = request.session.jid.to_bare();
    let occupant = room.occupant_of(&request.session).map(|(_, occupant)| occupant.as_ref());
    let actor = Actor { nick: occupant.map(|occupant| occupant.nick.clone()), jid: request.session.jid.clone() };
    let is_the_service = room.is_asked_by_its_service(request);
    Asker { authority: existing.authority(&jid, service), jid, occupant, actor, is_the_service, service }
}

pub(crate) fn decide(iq: &RoomIq) -> Result<Outcome, Refusal> {
    let asker = iq.asker();
    let items: Vec<&Element> = iq.payload.children().filter(|child| child.is("item", ns::MUC_ADMIN)).collect();
    if iq.stanza.kind == IqKind::Get {
        return Ok(iq.result(Some(&list(iq.existing, &asker, &items, iq.payload.child("set", ns::RSM))?)));
    }
    if items.is_empty() {
        return Err(bad_item("the request must have at least one item"));
    }
    let ends = items.iter().map(|item| timed::end_of(item, iq.context)).collect::<Result<Vec<_>, _>>()?;
    let items: Vec<_> = items.into_iter().zip(ends).collect();
    let Judged { news, repeated } = judge(iq.room, &asker, &items).map_err(RefusedSet::repeating_items)?;
    Ok(Outcome::Log(if news.items.is_empty() { Change::Reaffirm(repeated) } else { Change::Moderate(news) }))
}

/// The `<item/>` elements of an admin request, after they have passed all checks.
struct Judged {
    /// The admin items that the room applies and announces, that is, all except those in `repeated`.
    news: Moderation,
    /// The items that set an affiliation to its current value.
    repeated: Vec<Item>,
}

/// Why an admin IQ set is refused, and which of its items are at fault.
struct RefusedSet<'a> {
    why: Refusal,
    /// The offending items; empty if the request as a whole is refused.
    items: Vec<&'a Element>,
}

impl RefusedSet<'_> {
    /// Converts this to a `Refusal` whose error stanza echoes the offending items (§8.4).
    fn repeating_items(self) -> Refusal {
        if self.items.is_empty() {
            return self.why;
        }
        self.why.repeating(Element::new("query", ns::MUC_ADMIN).with_children(self.items.into_iter().cloned()))
    }
}

impl From<Refusal> for RefusedSet<'_> {
    fn from(why: Refusal) -> Self {
        RefusedSet { why, items: Vec::new() }
    }
}

/// Checks admin items that the room built itself, for example from a form or an invitation. Such items have no expiry time.
pub(crate) fn decide_items(room: &Room, asker: &Asker, items: &[&Element]) -> Result<Moderation, Refusal> {
    let lasting: Vec<_> = items.iter().map(|item| (*item, None)).collect();
    judge(room, asker, &lasting).map(|judged| judged.news).map_err(|refused| refused.why)
}

/// Checks the items in order, each against a copy of the room with the earlier items applied. The sender keeps the rights that it
/// had before the request. Checking continues after a refused item, so that the error can list all offending items.
fn judge<'a>(room: &Room, asker: &Asker, items: &[(&'a Element, Option<Expiry>)]) -> Result<Judged, RefusedSet<'a>> {
    ITEMS.check_len(items.len()).map_err(Refusal::from)?;
    let mut concerned = BTreeMap::new();
    let mut applied = room.clone();
    let mut moderation = Moderation { actor: Some(asker.actor.clone()), items: Vec::new(), is_noted: true };
    let mut repeated = Vec::new();
    let mut refused: Option<RefusedSet> = None;

    let mut accept = |item: Item, applied: &mut Room| -> Result<(), Refusal> {
        count_occupants(&item, &mut concerned)?;
        apply(applied, &Moderation { items: vec![item.clone()], actor: moderation.actor.clone(), is_noted: false });
        moderation.items.push(item);
        Ok(())
    };

    for (element, end) in items {
        let Some(existing) = applied.existing.as_deref() else { break };
        if let Some(removal) = affiliation_change::without_duplicate(existing, asker, element)? {
            accept(removal, &mut applied)?;
        }

        let Some(existing) = applied.existing.as_deref() else { break };
        match decide_item(existing, asker, element, *end) {
            Ok(item) if affiliation_change::is_no_news(existing, &item) => repeated.push(item),
            Ok(item) => accept(item, &mut applied)?,
            Err(why) => refused.get_or_insert_with(|| why.into()).items.push(element),
        }
    }
    if let Some(refused) = refused {
        return Err(refused);
    }
    check_whole(room, &applied)?;
    Ok(Judged { news: moderation, repeated })
}

/// Increments `counts` for each occupant that `item` affects. Fails if a count exceeds `ITEMS_PER_OCCUPANT`.
fn count_occupants(item: &Item, counts: &mut BTreeMap<Nick, usize>) -> Result<(), Refusal> {
    let nicks: Vec<&Nick> = match item {
        Item::Role { nick, mute, .. } => std::iter::once(nick).chain(mute.iter().flat_map(|mute| &mute.others)).collect(),
        Item::Mute { roles, .. } | Item::Affiliation { roles, .. } => roles.iter().map(|(nick, _)| nick).collect(),
    };
    for nick in nicks {
        let count = counts.entry(nick.clone()).or_default();
        *count += 1;
        ITEMS_PER_OCCUPANT.check_len(*count)?;
    }
    Ok(())
}

/// Checks the room as it would be after the whole request: its affiliations must fit their limits, and an owner must remain.
fn check_whole(before: &Room, after: &Room) -> Result<(), Refusal> {
    let (before, after) = (before.existing.as_deref(), after.existing.as_deref());
    let size = |room: Option<&RoomState>| room.map_or(0, |existing| existing.affiliates.size());
    // An older version may have stored more affiliations than the limit. In such a room, refuse only changes that raise the
    // count.
    if size(after) > AFFILIATES_MAX.max(size(before)) {
        return Err(Refusal::not_acceptable(format!("a room may have at most {AFFILIATES_MAX} affiliations; remove some first")));
    }
    let bytes = |room: Option<&RoomState>| room.map_or(0, |existing| existing.derived.index.bytes);
    if bytes(after) > AFFILIATES_BYTES_MAX.max(bytes(before)) {
        return Err(Refusal::not_acceptable(format!(
            "a room's affiliation lists may have at most {AFFILIATES_BYTES_MAX} bytes of JIDs, nicknames and reasons; remove some entries first"
        )));
    }
    // Refuse only a request that removes the last owner. A room may already have none, for example after an account deletion, and
    // its admins must still be able to moderate.
    if before.is_some_and(has_owner) && !after.is_some_and(has_owner) {
        return Err(Refusal::conflict("§10.4: a room must keep an owner"));
    }
    Ok(())
}

fn has_owner(existing: &RoomState) -> bool {
    existing.derived.index.owners > 0
}

/// Checks that the affiliation lists have space for `members` new entries, without using the space reserved for admins. Call this
/// when users become members without an admin, for example by invite token.
pub(crate) fn check_places(existing: &RoomState, members: usize) -> Result<(), Refusal> {
    let is_long = existing.derived.index.bytes > AFFILIATES_BYTES_MAX - AFFILIATES_BYTES_RESERVE;
    if is_long || existing.affiliates.size() + members > AFFILIATES_MAX - AFFILIATES_RESERVE {
        return Err(Refusal::not_acceptable("this room's affiliation lists are so large that only its admins can add entries"));
    }
    Ok(())
}

/// The refusal of a malformed item. Its type is `cancel`, because a retry would not help.
fn bad_item(text: impl Into<std::borrow::Cow<'static, str>>) -> Refusal {
    Refusal::bad_request(text).kind(ErrorKind::Cancel)
}

fn decide_item(existing: &RoomState, asker: &Asker, item: &Element, end: Option<Expiry>) -> Result<Item, Refusal> {
    let mut decided = match (item.attribute("role"), item.attribute("affiliation")) {
        (Some(role), None) => {
            let role = Role::parse(role).ok_or_else(|| Refusal::bad_request(format!("unknown role \"{role}\"")))?;
            role_change::decide(existing, asker, item, role)?
        }
        (None, Some(affiliation)) => affiliation_change::decide(existing, asker, item, parse_affiliation(affiliation)?)?,
        _ => return Err(bad_item("an item must have either a role or an affiliation")),
    };
    if let Some(end) = end {
        timed::limit(existing, &mut decided, end)?;
    }
    Ok(decided)
}

fn parse_affiliation(text: &str) -> Result<Affiliation, Refusal> {
    Affiliation::parse(text)
        .ok_or_else(|| Refusal::bad_request(format!("unknown affiliation \"{text}\"; use owner, admin, member, outcast or none")))
}

pub(crate) fn reason(item: &Element) -> Result<Option<String>, Refusal> {
    let reason = item.child("reason", ns::MUC_ADMIN).map(Element::text).filter(|reason| !reason.is_empty());
    REASON.check(reason.as_deref().unwrap_or_default())?;
    Ok(reason)
}

pub(crate) fn nick(item: &Element) -> Result<Option<Nick>, Refusal> {
    item.attribute("nick").map(Nick::parse).transpose().map_err(super::nickname::refusal)
}

/// Answers an admin's request for a role list or an affiliation list. `set` is the request's paging element (XEP-0059), if any.
fn list(existing: &RoomState, asker: &Asker, items: &[&Element], set: Option<&Element>) -> Result<Element, Refusal> {
    let [item] = items else { return Err(bad_item("a list request must have exactly one item")) };
    let mut listed = match (item.attribute("role"), item.attribute("affiliation")) {
        (Some(role), None) => {
            let role = Role::parse(role).filter(|role| *role != Role::None);
            role_change::list(existing, asker, role.ok_or_else(|| Refusal::bad_request("that role cannot be listed"))?)?
        }
        (None, Some(affiliation)) => affiliation_change::list(existing, asker, parse_affiliation(affiliation)?)?,
        _ => return Err(bad_item("an item must have either a role or an affiliation")),
    };
    let query = Element::new("query", ns::MUC_ADMIN);
    if set.is_none() {
        return Ok(query.with_children(listed));
    }

    let key = if item.attribute("role").is_some() { "nick" } else { "jid" };
    listed.sort_by(|one, other| one.attribute(key).cmp(&other.attribute(key)));
    let page = result_set::page(&listed, |item| item.attribute(key).unwrap_or_default(), set, usize::MAX);
    let page = page.map_err(|error| Refusal::bad_request(error.text.unwrap_or_default()))?;
    Ok(query.with_children(page.items.iter().cloned()).with_children(page.set))
}

pub(crate) fn apply(room: &mut Room, moderation: &Moderation) -> Vec<Effect> {
    let jid = room.jid().clone();
    let Some(existing) = room.existing.as_deref_mut() else { return Vec::new() };
    let actor = moderation.actor.as_ref();
    moderation.items.iter().flat_map(|item| apply_item(&jid, existing, item, actor)).collect()
}

pub(crate) fn apply_item(room: &BareJid, existing: &mut RoomState, item: &Item, actor: Option<&Actor>) -> Vec<Effect> {
    match item {
        Item::Role { nick, role, reason, mute } => {
            timed::note_role(existing, nick, *role, mute.as_ref());
            let nicks = std::iter::once(nick).chain(mute.iter().flat_map(|mute| &mute.others));
            nicks.flat_map(|nick| role_change::apply(room, existing, (nick, *role, StatusCode::Kicked), reason, actor)).collect()
        }
        Item::Mute { jid, muted, reason, roles } => {
            match muted {
                Some(muted) => existing.muted.insert_mut(jid.clone(), *muted),
                None => _ = existing.muted.remove_mut(jid),
            }
            let changes = roles.iter().map(|(nick, role)| (nick, *role, StatusCode::Kicked));
            changes.flat_map(|change| role_change::apply(room, existing, change, reason, actor)).collect()
        }
        Item::Affiliation { .. } => affiliation_change::apply(room, existing, item, actor),
    }
}
