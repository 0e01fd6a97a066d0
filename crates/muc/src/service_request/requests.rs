//! The rows of a room's list of requests to join.

use conclave_xmpp::{BareJid, Element, Timestamp, ns};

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

/// The request that an operator answers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NamedRequest {
    /// The applicant.
    pub jid: BareJid,
    /// When it asked, in Unix seconds. With this, the answer cannot hit a later request of the same name.
    pub asked: Option<u64>,
}

impl From<BareJid> for NamedRequest {
    fn from(jid: BareJid) -> NamedRequest {
        NamedRequest { jid, asked: None }
    }
}

impl NamedRequest {
    pub(crate) fn write(&self, answer: Element) -> Element {
        answer.with("jid", self.jid.as_str()).with_some("asked", self.asked.map(|asked| asked.to_string()).as_deref())
    }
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
