//! Status codes (§16.6), by name.

use conclave_xmpp::{Element, ns};

/// A code in `<status/>`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, PartialOrd, Ord)]
#[repr(u16)]
pub enum StatusCode {
    /// Everybody can see your full JID.
    RealJidsForAll = 100,
    /// The room now shows affiliates who are not in it.
    AbsentShown = 102,
    /// The room no longer shows affiliates who are not in it.
    AbsentHidden = 103,
    /// The configuration changed.
    Configured = 104,
    /// This presence is your own.
    Own = 110,
    /// Messages are logged publicly, or archived from now on.
    Logging = 170,
    /// Messages are no longer logged publicly, or no longer archived.
    NoLogging = 171,
    /// Everybody sees full JIDs from now on.
    NonAnonymous = 172,
    /// Only moderators see full JIDs from now on.
    SemiAnonymous = 173,
    /// You have created the room.
    Created = 201,
    /// The service has chosen or changed your nick.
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
