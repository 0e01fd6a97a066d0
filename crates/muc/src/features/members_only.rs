//! XEP-0045 §7.2.6: members-only rooms.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Field, FieldKind, Nick};

use crate::affiliation::Affiliation;
use crate::config::{ConfigField, RoomConfig, show_boolean, unknown_choice};
use crate::effect::{Effect, Shown};
use crate::features::{leave, site_only};
use crate::occupant::Occupant;
use crate::refusal::Refusal;
use crate::request::Service;
use crate::role::Role;
use crate::room::RoomState;
use crate::status::StatusCode;

pub(crate) const FIELD: ConfigField = ConfigField {
    var: "muc#roomconfig_membersonly",
    needs: None,
    show: |var, config| show_boolean(var, "Only members may join", config.members_only),
    set: |config, field, _| {
        config.members_only = field.boolean()?;
        Ok(())
    },
};

pub(crate) const ALLOW_INVITES: ConfigField = ConfigField {
    var: "muc#roomconfig_allowinvites",
    needs: None,
    show: |var, config| show_boolean(var, "Members may invite others, who then become members", config.allow_invites),
    set: |config, field, _| {
        config.allow_invites = field.boolean()?;
        Ok(())
    },
};

/// An older name for [`ALLOW_INVITES`], which clients still send.
pub(crate) const ALLOW_MEMBER_INVITES: ConfigField = ConfigField {
    var: "{http://prosody.im/protocol/muc}roomconfig_allowmemberinvites",
    show: |var, config| show_boolean(var, "Members may invite others", config.allow_invites),
    ..ALLOW_INVITES
};

pub(crate) const MEMBER_LIST: ConfigField = ConfigField {
    var: "muc#roomconfig_getmemberlist",
    needs: None,
    show: |var, config| {
        let values = config.member_list.iter().map(|role| role.as_str().to_owned());
        let field = Field::multi(FieldKind::ListMulti, var, values).label("Who may read the member list");
        field.option("Moderators", "moderator").option("Participants", "participant").option("Visitors", "visitor")
    },
    set: |config, field, _| {
        let role = |value: &String| Role::parse(value).filter(|role| *role != Role::None);
        config.member_list.clear();
        for value in &field.values {
            let role = role(value).ok_or_else(|| unknown_choice(field, "moderator, participant, visitor"))?;
            if !config.member_list.contains(&role) {
                config.member_list.push(role);
            }
        }
        Ok(())
    },
};

/// Refuses non-members, including outcasts, if the room is members-only for them.
pub(crate) fn check(existing: &RoomState, jid: &BareJid, authority: Affiliation, service: &Service) -> Result<(), Refusal> {
    if authority > Affiliation::None || !existing.config.is_members_only_for(jid, service) {
        return Ok(());
    }

    let refusal = match existing.config.members_only {
        _ if existing.config.takes_requests => {
            Refusal::registration_required("§7.2.6: you must be a member of this room; register with it to ask its admins")
        }
        true => Refusal::registration_required("§7.2.6: this room is for members only"),
        false => site_only::refusal(),
    };
    Err(refusal.at_the_door())
}

/// §10.2: the occupants that must leave under `config`, because it is members-only for them, or closed to guests.
pub(crate) fn excluded(existing: &RoomState, config: &RoomConfig, service: &Service) -> impl Iterator<Item = Nick> {
    let is_excluded = |occupant: &&Arc<Occupant>| {
        let needs_membership = config.is_members_only_for(&occupant.jid, service);
        config.bars(&occupant.jid, service)
            || (needs_membership && existing.authority(&occupant.jid, service) <= Affiliation::None)
    };
    existing.occupants.values().filter(is_excluded).map(|occupant| occupant.nick.clone())
}

/// Removes the occupants `nicks` from the room, with status 322 (the room has become members-only).
pub(crate) fn remove(room: &BareJid, existing: &mut RoomState, nicks: &[Nick]) -> Vec<Effect> {
    let leaving: Vec<_> = nicks.iter().filter_map(|nick| existing.occupants.get(nick)).cloned().collect();
    let remove = |occupant: &Arc<Occupant>| {
        let shown = Shown { codes: vec![StatusCode::MembersOnly], ..Shown::leaving(room, existing, occupant) };
        leave::depart(existing, shown)
    };
    leaving.iter().flat_map(remove).collect()
}
