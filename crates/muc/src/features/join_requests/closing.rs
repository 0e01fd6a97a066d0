//! How a request ends, and what the applicant is told.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Element, Encoded, StanzaName, StanzaWriter, ns};

use super::{JoinRequest, RequestChange, RequestOutcome};
use crate::affiliation::Affiliation;
use crate::change::Change;
use crate::clock::ClockTime;
use crate::room::{Room, RoomState};
use crate::status::StatusCode;

/// The message that tells an applicant the outcome of its request.
#[derive(Clone, PartialEq, Debug)]
pub struct OutcomeNotice {
    /// The applicant.
    pub to: BareJid,
    /// The message from the room.
    pub stanza: Encoded,
    /// The change to log once the message is on its way.
    pub told: Change,
}

pub(super) fn close(existing: &mut RoomState, jid: &BareJid, outcome: RequestOutcome) {
    let Some(request) = existing.join_requests.get(jid) else { return };
    debug_assert!(request.is_waiting(), "the request of {jid} is closed twice");

    // Only the admins needed the text.
    let closed = JoinRequest { text: String::new(), outcome: Some(outcome), ..JoinRequest::clone(request) };
    existing.join_requests.insert_mut(jid.clone(), Arc::new(closed));
}

/// Any affiliation answers a request, also that of the applicant's domain or group.
pub(super) fn close_by_affiliation(existing: &mut RoomState) {
    let applicants: Vec<BareJid> = existing.waiting_requests().map(|request| request.jid.clone()).collect();
    for jid in applicants {
        match existing.affiliation(&jid) {
            Affiliation::None => {}
            Affiliation::Outcast => close(existing, &jid, RequestOutcome::Declined),
            Affiliation::Member | Affiliation::Admin | Affiliation::Owner => close(existing, &jid, RequestOutcome::Approved),
        }
    }
}

/// When the home next has work with a request. A closed one is due at once.
pub(crate) fn next_end(existing: &RoomState) -> Option<ClockTime> {
    let due = |request: &Arc<JoinRequest>| if request.is_waiting() { request.until.clock } else { ClockTime(0) };
    existing.join_requests.values().map(due).min()
}

/// The change that closes an expired request.
pub(crate) fn expired(existing: &RoomState, now: ClockTime) -> Option<Change> {
    let request = existing.waiting_requests().find(|request| request.until.clock <= now)?;
    Some(Change::Request(RequestChange::Expired(request.jid.clone())))
}

impl Room {
    /// The message for the next applicant whose request is closed.
    pub fn outcome_notice(&self) -> Option<OutcomeNotice> {
        let existing = self.existing.as_deref()?;
        let (request, outcome) = existing.join_requests.values().find_map(|request| Some((request, request.outcome?)))?;

        // A ban reads like any other refusal, as it does at the door of a members-only room.
        let news = match outcome {
            RequestOutcome::Approved => "was approved",
            RequestOutcome::Declined | RequestOutcome::Deleted => "was declined",
            RequestOutcome::Expired => "has expired without an answer",
        };
        let body = Element::new("body", ns::CLIENT).with_text(&format!("Your request to join {} {news}.", self.jid()));

        let mut message = StanzaWriter::new(StanzaName::Message)
            .attribute("from", self.jid().as_str())
            .attribute("id", &existing.request_id(request))
            .element(&body);
        if outcome == RequestOutcome::Approved
            && let Some(x) = affiliation_news(existing, &request.jid)
        {
            message = message.element(&x);
        }

        let told = Change::Request(RequestChange::Dropped(request.jid.clone()));
        Some(OutcomeNotice { to: request.jid.clone(), stanza: message.finish(), told })
    }
}

/// §18.1: status 101 is for a user who is not in the room. An occupant has got its own presence.
fn affiliation_news(existing: &RoomState, jid: &BareJid) -> Option<Element> {
    let affiliation = existing.affiliation(jid);
    if affiliation < Affiliation::Member || !existing.governed_by(jid).is_empty() {
        return None;
    }

    let item = Element::new("item", ns::MUC_USER).with("affiliation", affiliation.as_str()).with("jid", jid.as_str());
    Some(Element::new("x", ns::MUC_USER).with_child(item).with_child(StatusCode::AffiliationChanged.to_element()))
}
