//! Bugs that are planted on purpose, one at a time, to prove that the tests find them. Release builds have none.

#[cfg(debug_assertions)]
mod switch;

#[cfg(debug_assertions)]
pub(crate) use switch::is;
#[cfg(debug_assertions)]
pub use switch::{NoSuchBug, VARIABLE, names, plant, plant_by_environment, weed};

/// A bug that can be planted in this crate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Bug {
    /// The client is told that a stanza is handled before the keeper knows.
    AcknowledgedUnkept,
    /// A stanza is written to the client before the keeper has it.
    WrittenUnkept,
    /// A shard is told to forget requests that the client may send again.
    FloorAhead,
    /// The edges learn of a session that arrives only after its seats have moved.
    DeafAfterMove,
    /// A session that arrives gets new stanzas before those that it has missed.
    NewBeforeOld,
    /// The journal lacks the presences that are held back for a client that sleeps.
    HeldUnkept,
    /// The journal of an heir lacks the sessions that wait there for their clients.
    HeirUnkept,
    /// A checkpoint does not wait until the archive is on disk.
    CheckpointAhead,
    /// The queries of a client do not wait for room in its queue.
    PageTorn,
}

/// All bugs, by name.
#[cfg(debug_assertions)]
const BUGS: &[(&str, Bug)] = &[
    ("acknowledged-unkept", Bug::AcknowledgedUnkept),
    ("written-unkept", Bug::WrittenUnkept),
    ("floor-ahead", Bug::FloorAhead),
    ("deaf-after-move", Bug::DeafAfterMove),
    ("new-before-old", Bug::NewBeforeOld),
    ("held-unkept", Bug::HeldUnkept),
    ("heir-unkept", Bug::HeirUnkept),
    ("checkpoint-ahead", Bug::CheckpointAhead),
    ("page-torn", Bug::PageTorn),
];

/// Whether this bug is planted. In a release build this is always false, and the compiler drops the code of the bugs.
#[cfg(not(debug_assertions))]
pub(crate) const fn is(_: Bug) -> bool {
    false
}
