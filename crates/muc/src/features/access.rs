//! Who may see a room's talk from outside: its archive, its subject in discovery, and copies of messages that mention them.

use crate::affiliation::Affiliation;
use crate::refusal::Refusal;
use crate::request::{Context, Request};
use crate::room::{Existing, Room};

/// Somebody who wants to see the talk.
#[derive(Clone, Copy)]
pub(crate) enum Viewer {
    /// A session in the room, or an admin of the service. Neither has a password to show.
    Admitted,
    /// Anybody else, with this affiliation.
    Outside(Affiliation),
}

impl Viewer {
    pub(crate) fn of(room: &Room, existing: &Existing, request: &Request, context: &Context) -> Viewer {
        let jid = request.session.jid.to_bare();
        let is_admitted = room.occupant_of(&request.session).is_some() || context.service.is_run_by(&jid);
        if is_admitted { Viewer::Admitted } else { Viewer::Outside(existing.affiliation(&jid)) }
    }
}

/// XEP-0313 §6.1.2: only those who could enter now. Only a join carries a password, so a password keeps out those who have not
/// joined. Owners pass, because the configuration form shows it to them.
pub(crate) fn check(existing: &Existing, viewer: Viewer) -> Result<(), Refusal> {
    match viewer {
        Viewer::Outside(Affiliation::Outcast) => Err(Refusal::forbidden("you are banned from this room")),
        Viewer::Outside(Affiliation::None) if existing.config.members_only => {
            Err(Refusal::forbidden("only members may read the archive of this room"))
        }
        Viewer::Outside(affiliation) if affiliation < Affiliation::Owner && existing.config.secret.is_some() => {
            Err(Refusal::forbidden("this room is password-protected: join it before you read its archive"))
        }
        Viewer::Outside(_) | Viewer::Admitted => Ok(()),
    }
}
