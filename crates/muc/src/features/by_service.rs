//! Requests that only the service itself can make, on behalf of operators (see `service_request`). A client that sends one gets
//! `service-unavailable`.

use conclave_xmpp::{Element, Iq, ns};

use crate::affiliation::Affiliation;
use crate::features::{admin, affiliation_change, announcement, create, idle, invitation, role_change};
use crate::refusal::Refusal;
use crate::request::{Context, RoomRequest};
use crate::role::Role;
use crate::room::{Existing, Outcome, Room, answer};

/// The feature level from which nodes can read the log entries of these requests.
const SINCE: u32 = 3;

pub(crate) fn decide(
    room: &Room,
    iq: &Iq,
    asked: &Element,
    request: &RoomRequest,
    context: &Context,
) -> Result<Outcome, Refusal> {
    if asked.name() == "create" {
        return create::decide_whole(room, asked, request, context);
    }
    let existing = room.visible_to(&request.session, context)?;
    match asked.name() {
        "affiliations" | "occupants" => {
            let items = list(room, existing, asked, request, context)?;
            Ok(answer(request, iq.result(Some(&Element::new("query", ns::MUC_ADMIN).with_children(items)))))
        }
        "say" => announcement::decide(existing, iq, asked, request, context),
        "invite" => invitation::decide(room, existing, iq, asked, request, context),
        "destroy" => idle::destroy(room, asked, context),
        _ => Err(Refusal::service_unavailable("the room does not support this request")),
    }
}

/// Lists all affiliations, or all occupants, in one consistent reply.
fn list(
    room: &Room,
    existing: &Existing,
    asked: &Element,
    request: &RoomRequest,
    context: &Context,
) -> Result<Vec<Element>, Refusal> {
    let asker = admin::asker(room, existing, request, &context.service);
    let lists: Result<Vec<_>, _> = match asked.name() {
        "occupants" => {
            let roles = [Role::Moderator, Role::Participant, Role::Visitor];
            roles.into_iter().map(|role| role_change::list(existing, &asker, role)).collect()
        }
        _ => {
            let ranks = [Affiliation::Owner, Affiliation::Admin, Affiliation::Member, Affiliation::Outcast];
            ranks.into_iter().map(|rank| affiliation_change::list(existing, &asker, rank)).collect()
        }
    };
    Ok(lists?.into_iter().flatten().collect())
}

/// Refuses the request if older nodes could not read its log entry.
pub(crate) fn check_level(context: &Context) -> Result<(), Refusal> {
    context.check_level(SINCE)
}
