//! Requests that only the service itself can make, on behalf of operators (see `service_request`). A client that sends one gets
//! `service-unavailable`.

use conclave_xmpp::{Element, Iq, ns};

use crate::affiliation::Affiliation;
use crate::features::{affiliation_change, announcement, create, idle, import, invitation, role_change};
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq, RoomRequest};
use crate::role::Role;
use crate::room::{Outcome, Room};

/// The feature level that this module's requests require. Older nodes cannot read their log entries.
const SINCE: u32 = 3;

pub(crate) fn decide(
    room: &Room,
    iq: &Iq,
    asked: &Element,
    request: &RoomRequest,
    context: &Context,
) -> Result<Outcome, Refusal> {
    if matches!(asked.name(), "head" | "begin-import") {
        context.check_level(crate::moving::SINCE_LEVEL)?;
        import::check_no_kept_archive(room, context)?;
    }
    if matches!(asked.name(), "create" | "begin-import") {
        return create::decide_whole(room, asked, request, context);
    }
    let existing = room.visible_to(&request.session, context)?;
    let iq = &RoomIq { room, existing, stanza: iq, payload: asked, request, context };
    match asked.name() {
        "affiliations" | "occupants" => Ok(iq.result(Some(&Element::new("query", ns::MUC_ADMIN).with_children(list(iq)?)))),
        "head" => Ok(import::head(iq)),
        "import" => import::decide_messages(iq),
        "import-subject" => import::decide_subject(iq),
        "say" => announcement::decide(iq),
        "invite" => invitation::decide(iq),
        "destroy" => idle::destroy(room, asked, context),
        _ => Err(Refusal::service_unavailable("the room does not support this request")),
    }
}

/// Lists all affiliations, or all occupants, in one consistent reply.
fn list(iq: &RoomIq) -> Result<Vec<Element>, Refusal> {
    let asker = iq.asker();
    let lists: Result<Vec<_>, _> = match iq.payload.name() {
        "occupants" => {
            let roles = [Role::Moderator, Role::Participant, Role::Visitor];
            roles.into_iter().map(|role| role_change::list(iq.existing, &asker, role)).collect()
        }
        _ => {
            let ranks = [Affiliation::Owner, Affiliation::Admin, Affiliation::Member, Affiliation::Outcast];
            ranks.into_iter().map(|rank| affiliation_change::list(iq.existing, &asker, rank)).collect()
        }
    };
    Ok(lists?.into_iter().flatten().collect())
}

/// Refuses the request if the cluster's feature level is too low: older nodes could not read the request's log entry.
pub(crate) fn check_level(context: &Context) -> Result<(), Refusal> {
    context.check_level(SINCE)
}
