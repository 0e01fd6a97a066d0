//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

pub(crate) use switch::is;
#[cfg(debug_assertions)]
pub use switch::{names, plant};

switch::bugs! {
    enum Bug {
        /// Planted bug: a repeated import lifts a ban.
        ImportLiftsBan = "import-lifts-ban",
        /// Planted bug: a room erases what its limits once hid, although they have been raised since.
        ShownLinesErased = "shown-lines-erased",
        /// Planted bug: a private message goes to the wrong occupant: the one whose nick sorts next to the receiver's.
        WhisperAstray = "whisper-astray",
        /// Planted bug: the archive keeps the content of messages that were retracted.
        RetractionUnwiped = "retraction-unwiped",
        /// Planted bug: the end of the grace period removes a session that has come back in the meantime.
        ExpireStale = "expire-stale",
        /// Planted bug: a joining device takes over the detached seat of another device of its user.
        OtherDeviceReplaced = "other-device-replaced",
        /// Planted bug: a room without affiliations counts as unused, so a new group gets its messages.
        TeamTakesUsedRoom = "team-takes-used-room",
        /// Planted bug: any yes of the backend lets a join create the room.
        ViewerOwnsRoom = "viewer-owns-room",
        /// Planted bug: the backend's visitors get voice when the room stops being moderated.
        VisitorGainsVoice = "visitor-gains-voice",
        /// Planted bug: a login from before a new password still issues invite tokens.
        OldLoginIssuesTokens = "old-login-issues-tokens",
        /// Planted bug: an invite token admits people while its creator is under a sanction.
        SanctionedTokenAdmits = "sanctioned-token-admits",
    }
}
