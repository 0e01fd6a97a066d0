//! The rows of a room's list of requests to join.

use conclave_xmpp::{Element, Timestamp, ns};

use crate::JoinRequest;

/// A request to join that waits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListedRequest {
    /// The applicant's bare JID.
    pub jid: String,
    /// The nick that it wants.
    pub nick: String,
    /// Its text for the admins; may be empty.
    pub text: String,
    /// When it asked.
    pub asked: Timestamp,
    /// When the request expires.
    pub until: Timestamp,
}

impl ListedRequest {
    pub(crate) fn write(request: &JoinRequest) -> Element {
        Element::new("request", ns::MODERATION)
            .with("jid", request.jid.as_str())
            .with("nick", request.nick.as_str())
            .with("at", &request.asked.to_string())
            .with("until", &request.until.shown.to_string())
            .with_text(&request.text)
    }

    /// Reads the answer to [`super::ServiceRequest::ListRequests`].
    pub fn read(answer: &Element) -> Vec<ListedRequest> {
        let row = |request: &Element| {
            Some(ListedRequest {
                jid: request.attribute("jid")?.to_owned(),
                nick: request.attribute("nick")?.to_owned(),
                text: request.text(),
                asked: Timestamp::parse(request.attribute("at")?)?,
                until: Timestamp::parse(request.attribute("until")?)?,
            })
        };
        answer.children().filter(|child| child.is("request", ns::MODERATION)).filter_map(row).collect()
    }
}
