//! Decides who may read a room's messages without being an occupant. This covers the archive, the subject in service discovery,
//! forwarded mentions and activity notices.

use conclave_xmpp::BareJid;

use crate::affiliation::Affiliation;
use crate::features::teams::RoomTeams;
use crate::features::{guests, listed};
use crate::refusal::Refusal;
use crate::request::{Context, RoomRequest};
use crate::room::{Room, RoomState};

/// A user who wants to read the room's messages.
#[derive(Clone, Copy)]
pub(crate) enum Viewer {
    /// An occupant or a service admin. Both may read the messages even if the room has a password.
    Admitted,
    /// A user who is neither an occupant nor a service admin, with its affiliation in the room.
    Outside(Affiliation),
    /// Such a user, for whom a backend reads. Only a ban and members-only apply.
    VouchedFor(Affiliation),
    /// A guest, if the room admits none.
    Barred,
    /// Any other user, if joins are guarded or a block list has it. Not even an owner can join without the backend.
    Unapproved,
}

/// What decides, beside the room's state, whether a member without a seat may read.
#[derive(Clone, Copy)]
pub struct AbsenceSettings<'a> {
    /// The groups to which the room is attached.
    pub teams: &'a dyn RoomTeams,
    /// Whether a backend decides the room's joins.
    pub guards_joins: bool,
}

impl AbsenceSettings<'_> {
    /// Whether the room may send `member` something that it has not asked for.
    pub(crate) fn lets_read(self, existing: &RoomState, member: &BareJid) -> bool {
        check(existing, Viewer::absent(existing, member, self)).is_ok()
    }
}

impl Viewer {
    fn absent(existing: &RoomState, member: &BareJid, terms: AbsenceSettings) -> Viewer {
        let is_of_team = existing.affiliates.get(member).is_some_and(|affiliate| affiliate.is_of_team);
        if terms.guards_joins {
            Viewer::Unapproved
        } else if member.has_guest_name() && existing.config.guests.is_none() {
            Viewer::Barred
        } else if is_of_team && terms.teams.name_for(member).is_none() {
            // The account has left the group, and the room has yet to follow.
            Viewer::Outside(Affiliation::None)
        } else {
            Viewer::Outside(existing.affiliation(member))
        }
    }

    pub(crate) fn of(room: &Room, existing: &RoomState, request: &RoomRequest, context: &Context) -> Viewer {
        let jid = request.session.jid.to_bare();
        if existing.config.bars(&jid, &context.service) {
            return Viewer::Barred;
        }
        let is_admitted = room.occupant_of(&request.session).is_some() || context.service.is_run_by(&jid);
        if is_admitted {
            Viewer::Admitted
        } else if request.guard.is_vouched_for {
            Viewer::VouchedFor(existing.affiliation(&jid))
        } else if request.guard.joins || listed::check(room, &jid, &context.service).is_err() {
            Viewer::Unapproved
        } else {
            Viewer::Outside(existing.affiliation(&jid))
        }
    }
}

/// Checks that `viewer` may read the room's messages. Only users who could join now may do so (XEP-0313 §6.1.2).
///
/// A password can only be given in a join, so a room with a password refuses non-occupants. Owners are exempt, because they can
/// see the password in the configuration form.
pub(crate) fn check(existing: &RoomState, viewer: Viewer) -> Result<(), Refusal> {
    match viewer {
        Viewer::Barred => Err(guests::barred()),
        Viewer::Unapproved => Err(Refusal::forbidden("join this room before you read its archive")),
        Viewer::Outside(Affiliation::Outcast) | Viewer::VouchedFor(Affiliation::Outcast) => {
            Err(Refusal::forbidden("you are banned from this room"))
        }
        Viewer::Outside(Affiliation::None) | Viewer::VouchedFor(Affiliation::None) if existing.config.members_only => {
            Err(Refusal::forbidden("only members may read the archive of this room"))
        }
        Viewer::Outside(affiliation) if affiliation < Affiliation::Owner && existing.config.secret.is_some() => {
            Err(Refusal::forbidden("this room is password-protected: join it before you read its archive"))
        }
        Viewer::Outside(_) | Viewer::VouchedFor(_) | Viewer::Admitted => Ok(()),
    }
}
