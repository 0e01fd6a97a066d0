//! Tests of whole clusters under faults. They compare what the clients did and saw with what the service guarantees.
//!
//! A [`History`] has what the clients of a run did and saw, and the faults, line by line. The journal ([`judge::journal`]) is
//! what the nodes' logs hold at the end. Each numbered invariant has a checker ([`judge::checkers`]), which compares the two. A
//! checker knows no socket, no process, and no clock but that of the history. So the simulation has the same checkers as runs of
//! real processes.
//!
//! These types are for real processes. An [`Arena`](arena::Arena) is a cluster in which a run can break anything, and a
//! [`ProcessCluster`] wraps it for tests. A test drives a [`ClusterClient`] step by step. A [`traffic::speaker::Speaker`] talks by itself, and
//! writes down what it sees with a [`Recorder`].

pub mod arena;
pub mod command;
pub mod dice;
pub mod judge;
pub mod kubelet;
pub mod planted;
pub mod released;
pub mod simulation;
pub mod traffic;

pub use arena::cluster::ProcessCluster;
pub use judge::{Act, ActResult, Committed, Event, History, HistoryLine, InvariantVerdict, Judgement, RunJudgement, judge};
pub use traffic::client::ClusterClient;
pub use traffic::recorder::Recorder;

/// The checkers that need only the history and what a room has committed. Whole runs have more: see [`judge`](mod@judge).
pub const CHECKERS: [(&str, Checker); 4] = [
    ("I1 order", judge::checkers::i1_order::in_room),
    ("I2 gap-free, once", judge::checkers::i2_gap_free::in_room),
    ("I3 acknowledged is durable", judge::checkers::i3_durable::in_room),
    ("I4 at most once per send", judge::checkers::i4_at_most_once::in_room),
];

/// Compares the history of a run with what a room has committed.
pub type Checker = fn(&History, &Committed) -> InvariantVerdict;
