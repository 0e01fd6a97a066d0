//! A file is older than the room that it returns to, and older than the accounts. What it says must not undo a later decision.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Element, Jid, Timestamp, ns};

use super::RoomHead;
use crate::Affiliation;
use crate::config::RoomConfig;
use crate::planted::{self, Bug};
use crate::request::Service;

/// What has been decided since a room's file was written.
#[derive(Clone, Copy)]
pub struct LaterDecisions<'a> {
    /// The room as it is now, unless no import has finished it yet.
    pub present: Option<&'a RoomHead>,
    /// When the last account of a name was erased.
    pub erasure_of: &'a dyn Fn(&BareJid) -> Option<Timestamp>,
}

impl LaterDecisions<'_> {
    /// For an operator who wants the file as it is.
    pub const NONE: LaterDecisions<'static> = LaterDecisions { present: None, erasure_of: &|_| None };

    /// The affiliations of `file`, with the present bans and without the rights of deleted accounts. Adds each to `held_back`.
    pub(super) fn items(&self, file: &RoomHead, held_back: &mut Vec<String>) -> Vec<Element> {
        let present = by_jid(self.present.map_or(&[], |head| &head.items));
        let mut items = Vec::new();

        for item in &file.items {
            let Some(jid) = jid_of(item).filter(|jid| self.is_stale(jid, file.time)) else {
                items.push(item.clone());
                continue;
            };

            let own = present.get(&jid).copied();
            if rank_of(item) > own.map_or(Affiliation::None, rank_of).max(Affiliation::None) {
                held_back.push(format!("{jid} as {}, because an account of that name was deleted", rank_of(item).as_str()));
                items.extend(own.cloned());
            } else {
                items.push(item.clone());
            }
        }

        let wanted = by_jid(&file.items);
        let is_lifted = |(jid, ban): &(&BareJid, &&Element)| !wanted.get(*jid).is_some_and(|item| outlasts(item, ban));
        let bans = present.iter().filter(|(_, item)| rank_of(item) == Affiliation::Outcast && !planted::is(Bug::ImportLiftsBan));
        let kept: BTreeMap<_, _> = bans.filter(is_lifted).collect();

        held_back.extend(kept.keys().map(|jid| format!("the end of the ban of {jid}")));
        items.retain(|item| jid_of(item).is_none_or(|jid| !kept.contains_key(&jid)));
        items.extend(kept.into_values().map(|ban| Element::clone(ban)));
        items
    }

    /// A file without a time may be of any age.
    fn is_stale(&self, jid: &BareJid, written: Option<Timestamp>) -> bool {
        (self.erasure_of)(jid).is_some_and(|erased| written.is_none_or(|written| written <= erased))
    }
}

/// Keeps each option of `present` that `file` would open, and adds it to `held_back`.
pub(super) fn keep_closed(file: &mut RoomConfig, present: &RoomConfig, service: &Service, held_back: &mut Vec<String>) {
    let is_site_only = |config: &RoomConfig| config.site_only.unwrap_or(service.site_only_rooms);
    let mut holds = |opens: bool, option: &str| {
        held_back.extend(opens.then(|| format!("the file's `{option}`, which opens the room")));
        opens
    };

    if holds(present.members_only && !file.members_only, "membersonly") {
        file.members_only = true;
    }
    if holds(present.secret.is_some() && file.secret != present.secret, "roomsecret") {
        file.secret.clone_from(&present.secret);
    }
    if holds(is_site_only(present) && !is_site_only(file), "siteonly") {
        file.site_only = present.site_only;
    }
    if holds(file.guests > present.guests, "guests") {
        file.guests = present.guests;
    }
    if holds(present.archive_since_membership && !file.archive_since_membership, "archivesincemembership") {
        file.archive_since_membership = true;
    }
    if holds(present.moderated && !file.moderated, "moderatedroom") {
        file.moderated = true;
    }

    for (is_on, was_on, option) in [
        (&mut file.public, present.public, "publicroom"),
        (&mut file.non_anonymous, present.non_anonymous, "whois"),
        (&mut file.allow_invites, present.allow_invites, "allowinvites"),
        (&mut file.shows_occupants, present.shows_occupants, "showoccupants"),
    ] {
        *is_on &= !holds(*is_on && !was_on, option);
    }
}

/// Who has more rights in `after` than in `before`, as in `romeo@example.org (member)`.
pub fn gains(before: &[Element], after: &[Element]) -> Vec<String> {
    let [before, after] = [before, after].map(by_jid);
    let rank =
        |items: &BTreeMap<BareJid, &Element>, jid: &BareJid| items.get(jid).map_or(Affiliation::None, |item| rank_of(item));

    let named = after.keys().chain(before.keys().filter(|jid| !after.contains_key(*jid)));
    let risen = named.filter(|jid| rank(&after, jid) > rank(&before, jid));
    let described = |jid: &BareJid| match rank(&after, jid) {
        Affiliation::None => format!("{jid} (no longer banned)"),
        rank => format!("{jid} ({})", rank.as_str()),
    };
    risen.map(described).collect()
}

/// Whether `item` is a ban that lasts at least as long as `ban`.
fn outlasts(item: &Element, ban: &Element) -> bool {
    let end = |item: &Element| {
        let end = item.child("ends", ns::MODERATION).and_then(|end| Timestamp::parse(end.attribute("at")?));
        end.unwrap_or(Timestamp(u64::MAX))
    };
    rank_of(item) == Affiliation::Outcast && end(item) >= end(ban)
}

fn by_jid(items: &[Element]) -> BTreeMap<BareJid, &Element> {
    items.iter().filter_map(|item| Some((jid_of(item)?, item))).collect()
}

/// Another server may not have prepared the address.
fn jid_of(item: &Element) -> Option<BareJid> {
    Some(Jid::parse(item.attribute("jid")?).ok()?.to_bare())
}

fn rank_of(item: &Element) -> Affiliation {
    item.attribute("affiliation").and_then(Affiliation::parse).unwrap_or(Affiliation::None)
}
