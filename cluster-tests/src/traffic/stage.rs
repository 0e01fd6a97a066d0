//! What all the people of a play share.

use std::collections::BTreeSet;

use tokio::sync::watch;
use tokio::time::Duration;

use super::Manner;
use super::backend::Guard;
use super::cast::Cast;
use crate::arena::doors::Doors;
use crate::judge::Phase;
use crate::traffic::recorder::Recorder;

/// The play, as all its people know it.
pub(super) struct Stage {
    /// The rooms and the people.
    pub cast: Cast,
    pub manner: Manner,
    /// The mean time between two acts of one person.
    pub pause: Duration,
    /// The addresses of the nodes.
    pub doors: Doors,
    pub recorder: Recorder,
    pub phase: watch::Receiver<Phase>,
    /// How far the people are.
    pub board: watch::Sender<Board>,
}

/// How far the people are. The lists have the indices of rooms and parts in the cast.
#[derive(Clone, Default, Debug)]
pub(super) struct Board {
    /// Rooms that are set up, so that others may enter.
    pub opened: BTreeSet<usize>,
    /// Parts that have been in all their rooms at the same time.
    pub arrived: BTreeSet<usize>,
    /// Parts that wait for nothing any more that they asked for before the finale.
    pub settled: BTreeSet<usize>,
    /// Parts that have put their rooms in order in the finale.
    pub restored: BTreeSet<usize>,
    /// Parts that have done what everybody must be able to do.
    pub shown: BTreeSet<usize>,
    /// Parts that have also done what owners must be able to do.
    pub proved: BTreeSet<usize>,
    /// Parts that ask for nothing more, and wait for nothing.
    pub quiet: BTreeSet<usize>,
    /// Sentences that say what did not work although it must.
    pub failed: Vec<String>,
}

impl Stage {
    pub fn guard(&self, room: usize) -> Guard {
        if self.manner.has_backend { Guard::of(&self.cast, room, self.manner.seed) } else { Guard::default() }
    }

    pub fn phase(&self) -> Phase {
        *self.phase.borrow()
    }

    /// Whether a room or a part is on one of the lists of the board.
    pub fn is_on(&self, list: impl Fn(&Board) -> &BTreeSet<usize>, part: usize) -> bool {
        list(&self.board.borrow()).contains(&part)
    }

    /// Whether all parts are on a list.
    pub fn are_all_on(&self, list: impl Fn(&Board) -> &BTreeSet<usize>) -> bool {
        list(&self.board.borrow()).len() >= self.cast.parts.len()
    }

    /// Puts a room or a part on a list.
    pub fn put(&self, list: impl Fn(&mut Board) -> &mut BTreeSet<usize>, at: usize) {
        self.board.send_if_modified(|board| list(board).insert(at));
    }
}
