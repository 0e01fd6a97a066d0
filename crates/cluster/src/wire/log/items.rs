//! The encoding of role and affiliation changes.

use conclave_muc::change::{self, Item, Mute};
use conclave_muc::{Affiliation, ClockTime, Expiry, Muted, Role};
use conclave_xmpp::{BareJid, Feature, Nick, Timestamp};

use super::configuration::{read_role, role};
use super::{Decoded, full_jid, lacks, proto};

pub(super) fn encode_item(item: &Item, level: u32) -> proto::Item {
    let item = match item {
        Item::Role { nick, role: given, reason, mute } => {
            let mute = mute.as_ref();
            proto::item::Item::Role(proto::RoleItem {
                nick: nick.to_string(),
                role: role(*given).into(),
                reason: reason.clone(),
                muted_until: mute.map(|mute| encode_end(mute.until)),
                had_voice: mute.is_some_and(|mute| mute.had_voice),
                also_muted: mute.iter().flat_map(|mute| &mute.others).map(Nick::to_string).collect(),
            })
        }
        Item::Mute { jid, muted, reason, roles } => proto::item::Item::Mute(proto::MuteItem {
            jid: jid.to_string(),
            until: muted.map(|muted| encode_end(muted.until)),
            had_voice: muted.is_some_and(|muted| muted.had_voice),
            reason: reason.clone(),
            roles: encode_roles(roles),
        }),
        Item::Affiliation { jid, affiliation, nick, reason, evicted, roles, until, is_of_team, keeps_wish } => {
            proto::item::Item::Affiliation(proto::AffiliationItem {
                jid: jid.to_string(),
                affiliation: encode_affiliation(*affiliation).into(),
                nick: nick.as_ref().map(Nick::to_string),
                reason: reason.clone(),
                evicted: evicted.as_ref().map(Nick::to_string),
                roles: encode_roles(roles),
                until: until.map(encode_end),
                is_of_team: *is_of_team,
                keeps_wish: *keeps_wish && Feature::LastingWishes.exists_at(level),
            })
        }
    };
    proto::Item { item: Some(item) }
}

pub(super) fn decode_item(item: proto::Item) -> Decoded<Item> {
    Ok(match item.item.ok_or_else(|| lacks("an item"))? {
        proto::item::Item::Role(item) => {
            let others = item.also_muted.iter().map(|nick| Nick::from_stored(nick)).collect();
            let had_voice = item.had_voice;
            let mute = item.muted_until.map(|until| Mute { until: decode_end(until), had_voice, others });
            Item::Role { nick: Nick::from_stored(&item.nick), role: read_role(item.role)?, reason: item.reason, mute }
        }
        proto::item::Item::Mute(item) => Item::Mute {
            jid: BareJid::from_stored(&item.jid),
            muted: item.until.map(|until| Muted { until: decode_end(until), had_voice: item.had_voice }),
            reason: item.reason,
            roles: item.roles.into_iter().map(decode_nick_role).collect::<Decoded<_>>()?,
        },
        proto::item::Item::Affiliation(item) => Item::Affiliation {
            jid: BareJid::from_stored(&item.jid),
            affiliation: decode_affiliation(item.affiliation)?,
            nick: item.nick.as_deref().map(Nick::from_stored),
            evicted: item.evicted.as_deref().map(Nick::from_stored),
            roles: item.roles.into_iter().map(decode_nick_role).collect::<Decoded<_>>()?,
            reason: item.reason,
            until: item.until.map(decode_end),
            is_of_team: item.is_of_team,
            keeps_wish: item.keeps_wish,
        },
    })
}

fn encode_end(end: Expiry) -> proto::End {
    proto::End { clock_ms: end.clock.0, shown_ms: end.shown.0 }
}

fn decode_end(end: proto::End) -> Expiry {
    Expiry { clock: ClockTime(end.clock_ms), shown: Timestamp(end.shown_ms) }
}

pub(super) fn encode_roles(roles: &[(Nick, Role)]) -> Vec<proto::NickRole> {
    roles.iter().map(|(nick, given)| proto::NickRole { nick: nick.to_string(), role: role(*given).into() }).collect()
}

pub(super) fn decode_nick_role(given: proto::NickRole) -> Decoded<(Nick, Role)> {
    Ok((Nick::from_stored(&given.nick), read_role(given.role)?))
}

pub(super) fn encode_moderation(moderation: &change::Moderation, level: u32) -> proto::Moderation {
    proto::Moderation {
        actor: moderation.actor.as_ref().map(encode_actor),
        items: moderation.items.iter().map(|item| encode_item(item, level)).collect(),
    }
}

pub(super) fn decode_moderation(moderation: proto::Moderation, is_noted: bool) -> Decoded<change::Moderation> {
    Ok(change::Moderation {
        actor: moderation.actor.map(decode_actor).transpose()?,
        items: moderation.items.into_iter().map(decode_item).collect::<Decoded<_>>()?,
        is_noted,
    })
}

pub(super) fn encode_actor(actor: &change::Actor) -> proto::Actor {
    proto::Actor { nick: actor.nick.as_ref().map(Nick::to_string), jid: actor.jid.to_string() }
}

pub(super) fn decode_actor(actor: proto::Actor) -> Decoded<change::Actor> {
    Ok(change::Actor { nick: actor.nick.as_deref().map(Nick::from_stored), jid: full_jid(&actor.jid)? })
}

pub(super) fn encode_affiliation(affiliation: Affiliation) -> proto::Affiliation {
    match affiliation {
        Affiliation::Outcast => proto::Affiliation::Outcast,
        Affiliation::None => proto::Affiliation::None,
        Affiliation::Member => proto::Affiliation::Member,
        Affiliation::Admin => proto::Affiliation::Admin,
        Affiliation::Owner => proto::Affiliation::Owner,
    }
}

pub(super) fn decode_affiliation(affiliation: i32) -> Decoded<Affiliation> {
    match proto::Affiliation::try_from(affiliation) {
        Ok(proto::Affiliation::Outcast) => Ok(Affiliation::Outcast),
        Ok(proto::Affiliation::None) => Ok(Affiliation::None),
        Ok(proto::Affiliation::Member) => Ok(Affiliation::Member),
        Ok(proto::Affiliation::Admin) => Ok(Affiliation::Admin),
        Ok(proto::Affiliation::Owner) => Ok(Affiliation::Owner),
        Ok(proto::Affiliation::Unspecified) | Err(_) => Err(lacks("a known affiliation")),
    }
}
