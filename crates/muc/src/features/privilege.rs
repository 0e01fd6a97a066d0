//! What only a service admin's rights allow. The room decides an admin's request a second time, without those rights.

use conclave_xmpp::{BareJid, Iq, Presence, Stanza, ns};

use crate::change::{Change, Item};
use crate::config::{RoomConfig, short_name};
use crate::features::join;
use crate::features::join_requests::RequestChange;
use crate::occupant::Occupant;
use crate::request::{Context, RoomRequest, Service};
use crate::role::Role;
use crate::room::{Outcome, Room, RoomState};
use crate::sentences;

/// A request that the room would have refused to anybody but a service admin. Its texts suit the audit trail: they have no password,
/// token, message or reason.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PrivilegeUse {
    /// The admin.
    pub admin: BareJid,
    /// The room.
    pub room: BareJid,
    /// The name of the same action in the HTTP API, if it has one.
    pub action: &'static str,
    /// The action in words.
    pub sentence: String,
    /// What has changed, as `name="value"`.
    pub details: Vec<String>,
    /// Whether the admin only enters or reads. Clients repeat those requests by themselves.
    pub is_read: bool,
}

impl Context {
    fn without_privileges(&self) -> Context {
        let service = Service { admins_own_rooms: false, ..Service::clone(&self.service) };
        Context { service: service.into(), ..self.clone() }
    }
}

/// Whether a join that gives `role` would be refused, or give less, without the rights of a service admin.
pub(super) fn is_needed_to_join(room: &Room, stanza: &Presence, request: &RoomRequest, context: &Context, role: Role) -> bool {
    if !context.service.is_run_by(&request.session.jid.to_bare()) {
        return false;
    }

    match join::decide(room, stanza, request, &context.without_privileges()) {
        Ok(Outcome::Log(Change::Join(plain))) => plain.role < role,
        _ => true,
    }
}

/// The role below which no change of affiliation takes an occupant. A service admin stays in the room. It stays a moderator only
/// on a marked seat, because another seat would keep that role after the admin's rights.
pub(super) fn lowest_role(occupant: &Occupant, service: &Service) -> Role {
    if !service.is_run_by(&occupant.jid) {
        Role::None
    } else if occupant.is_privileged {
        occupant.role
    } else {
        occupant.role.min(Role::Participant)
    }
}

impl Room {
    /// Describes the request if its `outcome` rests on the rights of a service admin.
    pub fn privilege_used(&self, request: &RoomRequest, context: &Context, outcome: &Outcome) -> Option<PrivilegeUse> {
        let stanza = request.what.stanza().filter(|_| !context.service.admins.is_empty())?;
        let admin = request.session.jid.to_bare();
        let existing = self.existing.as_deref().filter(|_| context.service.is_run_by(&admin))?;

        let change = match outcome {
            Outcome::Log(change) | Outcome::Letters { first: Some(change), .. } => Some(change),
            Outcome::LogEach { changes, .. } => changes.first(),
            Outcome::Send(_) | Outcome::Archive(_) => None,
            _ => return None,
        };
        let (action, details) = match (change, stanza) {
            (Some(change), _) => described(existing, change)?,
            (None, Stanza::Iq(iq)) => (name_of_read(iq), Vec::new()),
            (None, _) => return None,
        };

        // A moderator's role is judged by the seat, so the second decision would accept it.
        let has_marked_seat = self.occupant_of(&request.session).is_some_and(|(_, occupant)| occupant.is_privileged);
        let is_privileged = match change {
            Some(Change::Join(join)) => join.is_privileged,
            Some(Change::Moderate(_) | Change::Retract(_)) if has_marked_seat => true,
            _ => self.decide_by_own_rules(request, &context.without_privileges()).is_err(),
        };

        let is_read = matches!(change, None | Some(Change::Join(_)));
        let room = self.jid();
        is_privileged.then(|| PrivilegeUse {
            admin,
            room: room.clone(),
            action,
            sentence: sentence(room, existing, change, action),
            details,
            is_read,
        })
    }
}

fn sentence(room: &BareJid, existing: &RoomState, change: Option<&Change>, action: &str) -> String {
    let verb = match (change, action) {
        (Some(Change::Moderate(moderation)), _) => return sentences::moderation(room, &moderation.items),
        (Some(Change::Configure(new)), _) if *new.config != *existing.config => {
            return sentences::configuration(room, &existing.config, &new.config);
        }
        (Some(Change::Configure(_)), _) => "submit the configuration of",
        (Some(Change::Join(_)), _) => "join",
        (Some(Change::Invite(_)), _) => "invite people into",
        (Some(Change::Request(_)), _) => "decline a request to join",
        (Some(Change::Retract(_)), _) => "retract a message in",
        (Some(Change::Destroy(_)), _) => "destroy",
        (Some(Change::Token(_)), _) => "change the invite tokens of",
        (Some(Change::VCard(_)), _) => "set the avatar of",
        (Some(_), _) => "change the hats in",
        (None, "list_messages") => "read the archive of",
        (None, "list_affiliations") => "read the affiliations of",
        (None, _) => "look at",
    };
    format!("{verb} the room {room}")
}

fn name_of_read(iq: &Iq) -> &'static str {
    match iq.payload().map(|payload| payload.namespace()) {
        Some(ns::MAM | ns::UNREAD) => "list_messages",
        Some(ns::MUC_ADMIN) => "list_affiliations",
        _ => "show_room",
    }
}

/// `None` for what any occupant does, and for what only the service does.
fn described(existing: &RoomState, change: &Change) -> Option<(&'static str, Vec<String>)> {
    Some(match change {
        Change::Join(_) => ("join_room", Vec::new()),
        Change::Moderate(moderation) => ("moderate_room", moderation.items.iter().map(of_item).collect()),
        Change::Invite(invitations) => {
            ("invite", invitations.remembered.iter().map(|invited| format!("jid={:?}", invited.invitee.as_str())).collect())
        }
        Change::Configure(new) => {
            let mut details = vec![format!("options={:?}", changed_options(&existing.config, &new.config))];
            details.extend(new.ranks.iter().flat_map(|ranks| &ranks.items).map(of_item));
            ("set_room_options", details)
        }
        Change::Retract(retraction) => ("retract_message", vec![format!("id={:?}", retraction.id)]),
        Change::Destroy(_) => ("destroy_room", Vec::new()),
        Change::Token(_) => ("change_invite_tokens", Vec::new()),
        Change::VCard(_) => ("set_room_avatar", Vec::new()),
        Change::Hat(_) => ("change_hats", Vec::new()),
        Change::Request(RequestChange::Declined { jid, .. }) => ("decline_request", vec![format!("jid={:?}", jid.as_str())]),

        Change::Admit(_) | Change::Leave(_) | Change::Presence(_) | Change::Rename(_) | Change::Reaffirm(_) => return None,
        Change::Message(_) | Change::Subject { .. } | Change::Private(_) => return None,
        Change::Register { .. } | Change::Unregister { .. } | Change::Request(_) => return None,

        Change::Announce(_) | Change::Create(_) => return None,
        Change::Import(_) | Change::ImportSubject(_) | Change::ImportDates(_) => return None,
        Change::TrimHistory(_) | Change::Trim(_) | Change::Unmute(_) => return None,
        Change::Detach { .. } | Change::Reattach { .. } | Change::Expire { .. } | Change::Lost { .. } => return None,
    })
}

fn of_item(item: &Item) -> String {
    match item {
        Item::Role { nick, role, .. } => format!("nick={:?} role={:?}", nick.as_str(), role.as_str()),
        Item::Mute { jid, muted, .. } => format!("jid={:?} muted={}", jid.as_str(), muted.is_some()),
        Item::Affiliation { jid, affiliation, .. } => format!("jid={:?} affiliation={:?}", jid.as_str(), affiliation.as_str()),
    }
}

fn changed_options(old: &RoomConfig, new: &RoomConfig) -> String {
    let changed = sentences::differing_fields(new, old);
    Vec::from_iter(changed.iter().map(|field| short_name(&field.var))).join(" ")
}
