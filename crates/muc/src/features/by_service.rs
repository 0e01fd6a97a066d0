//! Requests that only the service itself can make, on behalf of operators (see `service_request`). A client that sends one gets
//! `service-unavailable`.

use std::ops::Bound;

use conclave_xmpp::{BareJid, Element, Fragment, Iq, Nick, ns};

use crate::affiliation::Affiliation;
use crate::features::{
    account_mute, affiliation_change, announcement, archive, create, idle, import, invitation, join_requests, membership_dates,
    occupant_avatar, offline_copies, preview, role_change, service_retraction, teams,
};
use crate::refusal::Refusal;
use crate::request::{Context, RoomIq, RoomRequest};
use crate::room::{Outcome, Room, answer};
use crate::service_request::ListedSeat;

pub(crate) fn decide(
    room: &Room,
    iq: &Iq,
    asked: &Element,
    request: &RoomRequest,
    context: &Context,
) -> Result<Outcome, Refusal> {
    if matches!(asked.name(), "head" | "begin-import") {
        import::check_no_kept_archive(room, context)?;
    }
    if matches!(asked.name(), "create" | "begin-import") {
        return create::decide_whole(room, asked, request, context);
    }
    let existing = room.visible_to(&request.session, context)?;
    let iq = &RoomIq { room, existing, stanza: iq, payload: asked, request, context };
    match asked.name() {
        "affiliations" => Ok(affiliations(iq)),
        "occupants" => Ok(page(iq, occupants(iq))),
        "check-for-team" => teams::decide_check(iq),
        "adopt-members" => Ok(teams::decide_adoption(iq)),
        "preview" => preview::decide(iq),
        "search" => archive::decide_search(iq),
        "retract" => service_retraction::decide(iq),
        "head" => Ok(import::head(iq)),
        "import" => import::decide_messages(iq),
        "import-subject" => import::decide_subject(iq),
        "import-dates" => membership_dates::decide_import(iq),
        "import-wish" => offline_copies::decide_import(iq),
        "say" | "say-as" | "post" => announcement::decide(iq),
        "mute" => account_mute::decide_mute(iq),
        "unmute" => account_mute::decide_unmute(iq),
        "avatar" => Ok(occupant_avatar::decide(iq)),
        "invite" => invitation::decide(iq),
        "approve" | "decline" => join_requests::answering::decide_for_service(iq),
        "destroy" => idle::destroy(room, asked, context),
        _ => Err(Refusal::service_unavailable("the room does not support this request")),
    }
}

/// Replies with the first of `rows`.
fn page(iq: &RoomIq, rows: impl Iterator<Item = Element>) -> Outcome {
    iq.result(Some(&Element::new("query", ns::MUC_ADMIN).with_children(rows.take(rows_max(iq)))))
}

fn rows_max(iq: &RoomIq) -> usize {
    iq.payload.attribute("max").and_then(|max| max.parse().ok()).unwrap_or(usize::MAX)
}

fn affiliations(iq: &RoomIq) -> Outcome {
    let start = iq.payload.attribute("after").map(BareJid::from_stored).map_or(Bound::Unbounded, Bound::Excluded);
    let later = iq.existing.affiliates.range((start, Bound::Unbounded));
    let listed = later.filter(|(_, affiliate)| affiliate.affiliation != Affiliation::None);

    let mut query = String::new();
    Element::new("query", ns::MUC_ADMIN).write_start(&mut query, ns::CLIENT);
    for (jid, affiliate) in listed.take(rows_max(iq)) {
        affiliation_change::write_listed(&mut query, jid, affiliate);
    }
    query.push_str("</query>");

    answer(iq.request, iq.stanza.result_of(&Fragment::from_stored(&query)))
}

fn occupants(iq: &RoomIq) -> impl Iterator<Item = Element> {
    let existing = iq.existing;
    let after = Nick::from_stored(iq.payload.attribute("after").unwrap_or_default());
    let wants_seats = iq.payload.attribute("seats").is_some();

    existing.occupants.after(after).map(move |occupant| {
        let seats = occupant.seats.iter().filter(|_| wants_seats);
        role_change::listed(existing, occupant).with_children(seats.map(ListedSeat::write))
    })
}
