//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[cfg(debug_assertions)]
mod all_crates;
#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

#[cfg(debug_assertions)]
pub use all_crates::{NoSuchBug, VARIABLE, names, plant, plant_by_environment, weed};
#[cfg(all(test, debug_assertions))]
pub(crate) use all_crates::{Proof, assert_found};
pub(crate) use switch::is;

switch::bugs! {
    enum Bug {
        /// Planted bug: an imported LDAP account belongs to whoever logs in first.
        ImportUnbound = "import-unbound",
        /// Planted bug: a command gives a name of the directory to a local account.
        LocalBesideDirectory = "local-beside-directory",
        /// Planted bug: the planner takes the space of every node for unlimited.
        CapacityIgnored = "capacity-ignored",
        /// Planted bug: a checkpoint does not wait until the archive is on disk.
        CheckpointAhead = "checkpoint-ahead",
        /// Planted bug: a node has no ceiling, so restores, fetches and new replicas evict.
        CopiesEvict = "copies-evict",
        /// Planted bug: a repair takes nothing from a peer's damaged segment, and replicas never compare their archives.
        DamagedCopiesIgnored = "damaged-copies-ignored",
        /// Planted bug: a lowered `archive_bytes_max` evicts at once.
        EvictsAtOnce = "evicts-at-once",
        /// Planted bug: an eviction leaves no row in the audit trail.
        EvictionUnrecorded = "eviction-unrecorded",
        /// Planted bug: a node deletes segments as soon as their messages are hidden.
        HiddenSegmentsDeleted = "hidden-segments-deleted",
        /// Planted bug: a backup counts as whole although it lacks messages.
        IncompleteBackupKept = "incomplete-backup-kept",
        /// Planted bug: a new node at the address of a stopped one removes it, although it may have the last copy.
        LastCopyGivenUp = "last-copy-given-up",
        /// Planted bug: an uploaded file stays only on the node that took it.
        FileUncopied = "file-uncopied",
        /// Planted bug: a replica goes although those that stay have not read their copies.
        GoesUnscrubbed = "goes-unscrubbed",
        /// Planted bug: a client's archive queries do not wait for space in its outbound queue.
        PageTorn = "page-torn",
        /// Planted bug: after a restore, new messages get the log indexes of undone ones.
        RestoreReusesIndexes = "restore-reuses-indexes",
        /// Planted bug: a node with a low score keeps its homes, and stays ready.
        ScoresIgnored = "scores-ignored",
        /// Planted bug: a backup counts as whole although the uploaded files did not fit.
        UnfitFilesUncounted = "unfit-files-uncounted",
        /// Planted bug: a replica counts as whole although it lacks archived messages or files.
        WholeByLogAlone = "whole-by-log-alone",
        /// Planted bug: an upload slot outlives a lockout.
        OldSlotAccepted = "old-slot-accepted",
    }
}
