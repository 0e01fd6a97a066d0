//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

pub(crate) use switch::is;
#[cfg(debug_assertions)]
pub use switch::{names, plant};

switch::bugs! {
    enum Bug {
        /// Planted bug: the receiver's home delivers and archives the stanzas of a blocked sender.
        BlocklistIgnored = "blocklist-ignored",
        /// Planted bug: the node of the bookmarks is configured like any other, so contacts can read it.
        BookmarksShared = "bookmarks-shared",
        /// Planted bug: a session that moves to another node or incarnation loses its carbons.
        CarbonsForgotten = "carbons-forgotten",
        /// Planted bug: a retracted direct message stays in both archives, and is still delivered.
        DirectRetractionUnwiped = "direct-retraction-unwiped",
        /// Planted bug: a FAST token stays valid after its client has invalidated it.
        FastInvalidationLost = "fast-invalidation-lost",
        /// Planted bug: FAST tokens outlive a password change.
        FastSaltIgnored = "fast-salt-ignored",
        /// Planted bug: a sender's stanza id in the name of the receiver's archive is passed on.
        ForgedIdKept = "forged-id-kept",
        /// Planted bug: a file is shown inline with any type that its uploader gave.
        FileRunsAsPage = "file-runs-as-page",
        /// Planted bug: the file of a retracted message is still served.
        RetractedFileServed = "retracted-file-served",
        /// Planted bug: a lagging replica deletes the files whose slots it has yet to apply.
        FileSweptEarly = "file-swept-early",
        /// Planted bug: one archived message in eight reaches no session, and the sessions go on.
        MessageSkipped = "message-skipped",
        /// Planted bug: a restored shard uses envelope numbers that its receiver has heard already.
        NumbersReused = "numbers-reused",
        /// Planted bug: a session gets new messages while it still fetches its offline messages.
        OfflineOvertaken = "offline-overtaken",
        /// Planted bug: the home ignores a node that asks for a push to a sleeping session.
        ParkedPhonesGetNoPush = "parked-phones-get-no-push",
        /// Planted bug: one push of a roster or blocklist in four is not sent.
        PushSkipped = "push-skipped",
        /// Planted bug: the end of a shared team also removes a contact that the user has made or edited.
        TeamTakesOwnContact = "team-takes-own-contact",
        /// Planted bug: contacts are not told when a session ends without an unavailable presence.
        UnavailableUnsent = "unavailable-unsent",
        /// Planted bug: a client that acknowledges one message counts as having taken all in its queue.
        UnreadCountsAsTaken = "unread-counts-as-taken",
        /// Planted bug: a message that an ended session did not take is not delivered again.
        UntakenForgotten = "untaken-forgotten",
        /// Planted bug: a login from before a new password still binds and changes its account.
        OldLoginAccepted = "old-login-accepted",
        /// Planted bug: a login from before a new password still gets upload slots and pushes.
        OldLoginGrants = "old-login-grants",
        /// Planted bug: a registration from before a new password still gets pushes.
        OldLoginPushed = "old-login-pushed",
        /// Planted bug: each login gets the stored request of a banned address.
        BannedRequestShown = "banned-request-shown",
    }
}
