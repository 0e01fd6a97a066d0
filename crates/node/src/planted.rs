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
    pub(crate) enum Bug {
        /// The node acknowledges a client's stanza before the standby has recorded the stanza as handled.
        AcknowledgedUnkept = "acknowledged-unkept",
        /// A stanza is written to the client before the standby has it.
        WrittenUnkept = "written-unkept",
        /// A shard is told to forget the numbers of requests that the client may still retry, so it cannot detect those retries.
        FloorAhead = "floor-ahead",
        /// When a session moves to this node, the edges learn of the session only after its seats have moved.
        DeafAfterMove = "deaf-after-move",
        /// A session that moves to this node gets new stanzas before the older ones that it has missed.
        NewBeforeOld = "new-before-old",
        /// The journal lacks the presences that are held back for an inactive client.
        HeldUnkept = "held-unkept",
        /// A target node does not mirror to its standby the parked sessions that a stopping node has migrated to it.
        TargetWithoutStandby = "heir-unkept",
        /// A checkpoint does not wait until the archive is on disk.
        CheckpointAhead = "checkpoint-ahead",
        /// A client's archive queries do not wait for space in its outbound queue.
        PageTorn = "page-torn",
    }
}
