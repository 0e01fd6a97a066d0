//! An application's backend beside the people in the rooms. It reads the feed of events, and answers the questions of guarded rooms.
//! While faults come and go, it fails too.

pub(crate) mod questions;
pub(crate) mod reader;

use tokio::sync::watch;

use super::cast::Cast;
use super::kind::TrafficKind;
use super::recorder::Recorder;
use crate::judge::{Act, BackendEvent, Event, Phase};

/// What the backend must allow in a room.
#[derive(Clone, Copy, Default)]
pub(crate) struct Guard {
    pub joins: bool,
    pub messages: bool,
}

/// The rooms of a cast take these in turn. Each cast has two rooms or more.
const GUARDS: [Guard; 4] = [
    Guard { joins: true, messages: true },
    Guard { joins: true, messages: false },
    Guard { joins: false, messages: true },
    Guard { joins: false, messages: false },
];

impl Guard {
    /// The guard of the room with this index. The seed chooses the room that begins.
    pub fn of(cast: &Cast, room: usize, seed: u64) -> Guard {
        let busy = cast.rooms.iter().filter(|room| room.kind != TrafficKind::Fresh).count();
        let turn = (room + seed as usize % busy) % busy;
        GUARDS[turn % GUARDS.len()]
    }

    /// Whether the room strips the text by which a person would recognise the answer.
    pub fn strips(self, act: &Act) -> bool {
        self.messages && matches!(act, Act::Presence { .. } | Act::Retract { .. })
    }
}

/// What both halves of the backend know of the run.
#[derive(Clone)]
pub(crate) struct BackendContext {
    pub seed: u64,
    pub recorder: Recorder,
    pub phase: watch::Receiver<Phase>,
}

impl BackendContext {
    pub fn record(&self, node: u32, event: BackendEvent) {
        self.recorder.record("backend", node, "", Event::Backend(event));
    }

    /// The time of the history.
    fn now(&self) -> u64 {
        self.recorder.time_of(std::time::Instant::now())
    }

    fn may_fail(&self) -> bool {
        *self.phase.borrow() == Phase::Safety
    }

    /// Waits for this time, or until the faults end.
    async fn stall(&self, milliseconds: u64) {
        let mut phase = self.phase.clone();
        let healed = phase.wait_for(|phase| *phase > Phase::Safety);
        let _ = tokio::time::timeout(std::time::Duration::from_millis(milliseconds), healed).await;
    }
}
