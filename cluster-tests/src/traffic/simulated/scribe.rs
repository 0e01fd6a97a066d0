//! Writes the history of a simulation. No two lines have the same time: the later line gets a microsecond more.

use crate::judge::{Event, FaultLine, FaultStage, History, HistoryLine, Phase};
use crate::simulation::FaultNote;

#[derive(Default)]
pub(crate) struct Scribe {
    lines: Vec<HistoryLine>,
    at: u64,
}

impl Scribe {
    /// Writes a line. `now` is in milliseconds of the simulation.
    pub fn write(&mut self, now: u64, session: &str, node: u32, room: &str, event: Event) {
        self.at = (self.at + 1).max(now * 1000);
        self.lines.push(HistoryLine { at: self.at, session: session.to_owned(), node, room: room.to_owned(), event });
    }

    /// The time of the last line, in milliseconds of the simulation.
    pub fn now(&self) -> u64 {
        self.at / 1000
    }

    pub fn phase(&mut self, now: u64, phase: Phase) {
        self.write(now, "runner", 0, "", Event::Phase { phase });
    }

    /// Writes down what was done to the nodes.
    pub fn faults(&mut self, now: u64, notes: Vec<FaultNote>) {
        for FaultNote { number, fault, ended } in notes {
            let class = format!("{fault:?}");
            let line =
                |stage: FaultStage| Event::Fault(FaultLine { fault: number, class: class.clone(), stage, detail: class.clone() });
            let stages = if ended { &[FaultStage::Ended][..] } else { &[FaultStage::Begun, FaultStage::Felt] };
            for stage in stages {
                self.write(now, "injector", 0, "", line(*stage));
            }
        }
    }

    pub fn history(self) -> History {
        History { lines: self.lines }
    }
}
