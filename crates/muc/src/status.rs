//! Status codes (§16.6), by name.

use conclave_xmpp::{Element, ns};

/// A code in `<status/>`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, PartialOrd, Ord)]
#[repr(u16)]
pub enum StatusCode {
    /// Tells a joining user that all occupants can see that user's full JID.
    RealJidsForAll = 100,
    /// The recipient's affiliation has changed while it was not in the room.
    AffiliationChanged = 101,
    /// The room now shows affiliated users who have not joined.
    AbsentShown = 102,
    /// The room no longer shows affiliated users who have not joined.
    AbsentHidden = 103,
    /// The configuration changed.
    Configured = 104,
    /// The presence refers to its recipient (self-presence).
    Own = 110,
    /// The room's messages are logged publicly, or the room has started to archive them.
    Logging = 170,
    /// Messages are no longer logged publicly, or no longer archived.
    NoLogging = 171,
    /// Everybody sees full JIDs from now on.
    NonAnonymous = 172,
    /// Only moderators see full JIDs from now on.
    SemiAnonymous = 173,
    /// The recipient's join has created the room.
    Created = 201,
    /// The service has chosen or changed the recipient's nick.
    NickAssigned = 210,
    /// The occupant is banned.
    Banned = 301,
    /// The occupant changes its nick.
    NickChanged = 303,
    /// The occupant is kicked.
    Kicked = 307,
    /// The occupant is removed because its affiliation changed.
    AffiliationLost = 321,
    /// The occupant is removed because the room is now for members only.
    MembersOnly = 322,
    /// The occupant is removed because the service is shutting down.
    Shutdown = 332,
    /// The occupant is removed because of a technical problem.
    Failure = 333,
}

impl StatusCode {
    /// `<status code='…'/>`.
    pub fn to_element(self) -> Element {
        Element::new("status", ns::MUC_USER).with("code", &(self as u16).to_string())
    }
}
