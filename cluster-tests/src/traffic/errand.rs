//! Errands are acts that a person must do in a fixed order, besides what its dice choose.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tokio::time::{Duration, Instant};

use super::stage::{Board, Stage};
use crate::judge::{Act, Event};

/// If a person can do none of its errands for this time, it gives one up.
const READY_LIMIT: Duration = Duration::from_secs(20);

/// One act that a person has to do.
#[derive(Clone, Debug)]
pub(super) struct Errand {
    /// The index of the room.
    pub room: usize,
    pub act: Act,
    /// How often the person tries the act.
    pub tries: u32,
    /// Whether it must succeed.
    pub must: bool,
}

/// The errands of a person that wait, and those that are under way. In each room, one errand comes after the other.
pub(super) struct Errands {
    waiting: VecDeque<Errand>,
    /// By the names of their sends.
    under_way: BTreeMap<String, Errand>,
    /// When an errand last began or ended.
    progress: Instant,
}

impl Errands {
    pub fn none() -> Errands {
        Errands { waiting: VecDeque::new(), under_way: BTreeMap::new(), progress: Instant::now() }
    }

    /// Adds several acts in one room.
    pub fn add(&mut self, room: usize, acts: Vec<Act>, tries: u32, must: bool) {
        if self.is_done() {
            self.progress = Instant::now();
        }
        self.waiting.extend(acts.into_iter().map(|act| Errand { room, act, tries, must }));
    }

    pub fn is_done(&self) -> bool {
        self.waiting.is_empty() && self.under_way.is_empty()
    }

    /// Whether no errand is left in a room.
    pub fn are_done_in(&self, room: usize) -> bool {
        self.waiting.iter().chain(self.under_way.values()).all(|errand| errand.room != room)
    }

    /// Drops the errands in a room that the person has lost, except those that must succeed.
    pub fn drop_those_in(&mut self, room: usize) {
        self.waiting.retain(|errand| errand.room != room || errand.must);
    }

    /// Takes the first errand that the person can do now. If the person can do none for too long, the first errand is given up.
    pub fn take_ready(&mut self, stage: &Stage, is_ready: impl Fn(&Errand) -> bool) -> Option<Errand> {
        let mut rooms: BTreeSet<usize> = self.under_way.values().map(|errand| errand.room).collect();
        let at = self.waiting.iter().position(|errand| rooms.insert(errand.room) && is_ready(errand));
        let errand = at.and_then(|at| self.waiting.remove(at));
        if errand.is_some() {
            self.progress = Instant::now();
        } else if self.under_way.is_empty() && self.progress.elapsed() > READY_LIMIT {
            self.progress = Instant::now();
            if let Some(errand) = self.waiting.pop_front().filter(|errand| errand.must) {
                complain(stage, &errand, "it was not in the room");
            }
        }
        errand
    }

    /// Notes that an errand is under way. `send` is the name of its send.
    pub fn begin(&mut self, send: String, errand: Errand) {
        self.under_way.insert(send, errand);
    }

    /// Takes the outcome of a send. An errand that has failed may be tried again.
    pub fn settled(&mut self, event: &Event, stage: &Stage) {
        let (send, error) = match event {
            Event::Ok { send, .. } => (send, None),
            Event::Refused { send, error } => (send, Some(error.as_str())),
            Event::Unknown { send } => (send, Some("no answer")),
            _ => return,
        };
        let Some(mut errand) = self.under_way.remove(send) else { return };
        self.progress = Instant::now();
        let Some(error) = error else { return };
        errand.tries = errand.tries.saturating_sub(1);
        match errand.tries {
            0 if errand.must => complain(stage, &errand, error),
            0 => {}
            _ => self.waiting.push_front(errand),
        }
    }
}

fn complain(stage: &Stage, errand: &Errand, why: &str) {
    let what = format!("{:?} in {}: {why}", errand.act, stage.cast.rooms[errand.room].local);
    stage.board.send_modify(|board: &mut Board| board.failed.push(what));
}

#[cfg(test)]
mod tests {
    use tokio::sync::watch;

    use super::*;
    use crate::judge::ActResult;
    use crate::judge::Phase;
    use crate::traffic::recorder::Recorder;
    use crate::traffic::{Manner, Profile};

    fn stage() -> Stage {
        let dir = tempfile::tempdir().expect("a directory");
        Stage {
            manner: Manner { profile: Profile::Chat, resumes: false, has_backend: false, seed: 1, rate: 12, kept: None },
            cast: Profile::Chat.cast(),
            pause: Duration::from_secs(1),
            doors: Default::default(),
            recorder: Recorder::to(&dir.path().join("history.jsonl")).expect("a file"),
            phase: watch::channel(Phase::Setting).1,
            board: watch::Sender::default(),
        }
    }

    fn refused(send: &str) -> Event {
        Event::Refused { send: send.to_owned(), error: "wait resource-constraint".to_owned() }
    }

    #[test]
    fn one_thing_at_a_time_is_done_in_each_room() {
        let (stage, mut errands) = (stage(), Errands::none());
        errands.add(0, vec![Act::Ping, Act::Leave], 1, true);
        errands.add(1, vec![Act::Ping], 1, true);
        let first = errands.take_ready(&stage, |_| true).expect("something to do");
        errands.begin("s1".to_owned(), first);
        let second = errands.take_ready(&stage, |_| true).expect("something to do in the other room");
        assert_eq!((second.room, second.act.clone()), (1, Act::Ping));
        errands.begin("s2".to_owned(), second);
        assert!(errands.take_ready(&stage, |_| true).is_none());
        errands.settled(&Event::Ok { send: "s1".to_owned(), answer: ActResult::Joined { joined: true } }, &stage);
        assert_eq!(errands.take_ready(&stage, |_| true).map(|errand| errand.act), Some(Act::Leave));
        assert!(!errands.is_done() && !errands.are_done_in(1));
    }

    #[test]
    fn what_fails_is_tried_again_and_in_the_end_told() {
        let (stage, mut errands) = (stage(), Errands::none());
        errands.add(0, vec![Act::Ping], 2, true);
        for send in ["s1", "s2"] {
            assert!(!errands.is_done());
            let errand = errands.take_ready(&stage, |_| true).expect("something to do");
            errands.begin(send.to_owned(), errand);
            errands.settled(&refused(send), &stage);
        }
        assert!(errands.is_done());
        assert_eq!(stage.board.borrow().failed, ["Ping in talk1: wait resource-constraint"]);
    }
}
