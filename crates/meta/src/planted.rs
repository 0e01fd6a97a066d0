//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

pub(crate) use switch::is;
#[cfg(debug_assertions)]
pub use switch::{names, plant};

switch::bugs! {
    enum Bug {
        /// Planted bug: a login creates a deleted account again.
        DeletedAccountReturns = "deleted-account-returns",
        /// Planted bug: a person who is renamed at the source gets a second account.
        SecondAccountOfSubject = "second-account-of-subject",
        /// Planted bug: the erasure of an account that was undone hits its next deletion.
        LateErasureHits = "late-erasure-hits",
        /// Planted bug: a group in the trash keeps an erased member, so its undo admits the next holder of that name.
        TrashedGroupKeepsMember = "trashed-group-keeps-member",
        /// Planted bug: a cluster from before the trash has none after its upgrade.
        UpgradeWithoutTrash = "upgrade-without-trash",
        /// Planted bug: the home mistakes a node's new incarnation for the old one.
        IncarnationIgnored = "incarnation-ignored",
        /// Planted bug: the entry that creates an invited account does not remove the invitation.
        InvitationStays = "invitation-stays",
    }
}
