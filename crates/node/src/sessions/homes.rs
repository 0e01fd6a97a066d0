//! Which homes the edges of this node attend, since when a shard has had none, and which homes have moved.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::Notify;

/// One place for each shard.
#[derive(Debug)]
pub struct Homes {
    places: Mutex<BTreeMap<u16, Place>>,
    /// Moves that nobody has taken yet. A newer move of the same shard replaces the older one.
    moves: Mutex<BTreeMap<u16, Move>>,
    moved: Notify,
}

#[derive(Clone, Copy, Debug)]
enum Place {
    At(u32),
    /// The edge attends no home.
    Nowhere(Option<Lost>),
}

/// The last home that an edge attended, and when it was lost.
#[derive(Clone, Copy, Debug)]
struct Lost {
    home: u32,
    at: Instant,
}

/// A shard has a home again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Move {
    pub shard: u16,
    /// The old home.
    pub from: u32,
    /// The new home. It may be the old one.
    pub to: u32,
    /// When this node lost the old home.
    pub lost: Instant,
    /// For how long this node attended no home.
    pub pause: Duration,
}

impl Homes {
    /// `shards` shards, whose homes are not known yet.
    pub fn new(shards: u16) -> Homes {
        let places = (0..shards).map(|shard| (shard, Place::Nowhere(None))).collect();
        Homes { places: Mutex::new(places), moves: Mutex::default(), moved: Notify::new() }
    }

    /// The home of a shard, if its edge attends one.
    pub fn of(&self, shard: u16) -> Option<u32> {
        match self.places().get(&shard)? {
            Place::At(node) => Some(*node),
            Place::Nowhere(_) => None,
        }
    }

    /// Shards whose edges have attended no home for at least this long.
    pub fn missing_for(&self, least: Duration) -> Vec<u16> {
        let missing = |place: &Place| match place {
            Place::At(_) => false,
            Place::Nowhere(lost) => lost.is_none_or(|lost| lost.at.elapsed() >= least),
        };
        self.places().iter().filter(|(_, place)| missing(place)).map(|(shard, _)| *shard).collect()
    }

    /// Notes that the edge of a shard attends this home now, or none any more.
    pub fn note(&self, shard: u16, home: Option<u32>) {
        let mut places = self.places();
        let place = places.entry(shard).or_insert(Place::Nowhere(None));
        let before = *place;
        *place = match (home, before) {
            (Some(node), _) => Place::At(node),
            (None, Place::At(home)) => Place::Nowhere(Some(Lost { home, at: Instant::now() })),
            (None, nowhere) => nowhere,
        };
        drop(places);
        if let (Some(to), Place::Nowhere(Some(Lost { home: from, at }))) = (home, before) {
            self.moves().insert(shard, Move { shard, from, to, lost: at, pause: at.elapsed() });
            self.moved.notify_one();
        }
    }

    /// Waits until shards have found a home again, and takes these moves. One task may do so. Cancel-safe.
    pub async fn next_moves(&self) -> Vec<Move> {
        loop {
            let moves = std::mem::take(&mut *self.moves());
            if !moves.is_empty() {
                return moves.into_values().collect();
            }
            self.moved.notified().await;
        }
    }

    fn places(&self) -> MutexGuard<'_, BTreeMap<u16, Place>> {
        self.places.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn moves(&self) -> MutexGuard<'_, BTreeMap<u16, Move>> {
        self.moves.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_home_that_is_missing_for_a_moment_is_not_missing_for_long() {
        let homes = Homes::new(2);
        assert_eq!(homes.missing_for(Duration::from_secs(60)), [0, 1]);
        homes.note(0, Some(3));
        homes.note(1, Some(2));
        homes.note(1, None);
        homes.note(1, None);
        assert_eq!((homes.of(0), homes.of(1)), (Some(3), None));
        assert_eq!(homes.missing_for(Duration::ZERO), [1]);
        assert!(homes.missing_for(Duration::from_secs(60)).is_empty());
    }

    #[tokio::test]
    async fn a_move_names_both_homes_and_the_first_home_of_a_shard_is_no_move() {
        let homes = Homes::new(3);
        for shard in 0..3 {
            homes.note(shard, Some(1));
        }
        for shard in 0..2 {
            homes.note(shard, None);
            homes.note(shard, Some(2));
        }
        let moves = homes.next_moves().await;
        assert_eq!(moves.iter().map(|moved| (moved.shard, moved.from, moved.to)).collect::<Vec<_>>(), [(0, 1, 2), (1, 1, 2)]);
        // They are taken now, and the next one wakes the task that waits.
        let (next, ()) = tokio::join!(homes.next_moves(), async {
            homes.note(2, None);
            homes.note(2, Some(3));
        });
        assert_eq!((next.len(), next[0].shard, next[0].to), (1, 2, 3));
    }
}
