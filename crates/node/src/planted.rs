//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[cfg(debug_assertions)]
mod all_crates;
#[path = "../../testkit/include/planted_switch.rs"]
mod switch;

#[cfg(debug_assertions)]
pub(crate) use all_crates::is;
#[cfg(debug_assertions)]
pub use all_crates::{NoSuchBug, VARIABLE, names, plant, plant_by_environment, weed};
#[cfg(not(debug_assertions))]
pub(crate) use switch::is;

switch::bugs! {
    enum Bug {
        /// Planted bug: the node acknowledges a client's stanza before the standby has recorded the stanza as handled.
        AcknowledgedUnkept = "acknowledged-unkept",
        /// Planted bug: a stanza is written to the client before the standby has it.
        WrittenUnkept = "written-unkept",
        /// Planted bug: a shard is told to forget request numbers too early, so it cannot detect a client's retries.
        FloorAhead = "floor-ahead",
        /// Planted bug: when a session moves to this node, the edges learn of the session only after its seats have moved.
        DeafAfterMove = "deaf-after-move",
        /// Planted bug: a session that moves to this node gets new stanzas before the older ones that it has missed.
        NewBeforeOld = "new-before-old",
        /// Planted bug: the journal lacks the presences that are held back for an inactive client.
        HeldUnkept = "held-unkept",
        /// Planted bug: a target node takes over parked sessions from a stopping node, but does not mirror them to its standby.
        TargetWithoutStandby = "heir-unkept",
        /// Planted bug: a checkpoint does not wait until the archive is on disk.
        CheckpointAhead = "checkpoint-ahead",
        /// Planted bug: a client's archive queries do not wait for space in its outbound queue.
        PageTorn = "page-torn",
    }
}
