//! Tracks the current home of each shard, as this node's edges see it. Records when a home moves, and how long a shard has been
//! without one.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::sync::Notify;

use crate::locks::Locked;

#[derive(Debug)]
pub struct Homes {
    places: Mutex<BTreeMap<u16, HomeStatus>>,
    /// The changes of home that `next_moves` has not returned yet. Only the newest is kept for each shard.
    moves: Mutex<BTreeMap<u16, Move>>,
    moved: Notify,
}

#[derive(Clone, Copy, Debug)]
enum HomeStatus {
    At(u32),
    /// The edge is not subscribed to a home. Holds the home that it lost, or `None` if it has never had one.
    Nowhere(Option<Lost>),
}

/// The last home of an edge, and when the edge lost it.
#[derive(Clone, Copy, Debug)]
struct Lost {
    home: u32,
    at: Instant,
}

/// A report that the edge of `shard` lost its home, and has subscribed to a home again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Move {
    pub shard: u16,
    pub from: u32,
    /// The node of the new home. It may equal `from`.
    pub to: u32,
    /// When this node lost the old home.
    pub lost: Instant,
    /// How long the edge was without a home.
    pub pause: Duration,
}

impl Homes {
    pub fn new(shards: u16) -> Homes {
        let places = (0..shards).map(|shard| (shard, HomeStatus::Nowhere(None))).collect();
        Homes { places: Mutex::new(places), moves: Mutex::default(), moved: Notify::new() }
    }

    /// The id of the node that is the shard's home; `None` if this node's edge is not subscribed to a home.
    pub fn of(&self, shard: u16) -> Option<u32> {
        match self.places.locked().get(&shard)? {
            HomeStatus::At(node) => Some(*node),
            HomeStatus::Nowhere(_) => None,
        }
    }

    /// The shards that have had no reachable home for the duration `least` or longer.
    pub fn missing_for(&self, least: Duration) -> Vec<u16> {
        let missing = |place: &HomeStatus| match place {
            HomeStatus::At(_) => false,
            HomeStatus::Nowhere(lost) => lost.is_none_or(|lost| lost.at.elapsed() >= least),
        };
        self.places.locked().iter().filter(|(_, place)| missing(place)).map(|(shard, _)| *shard).collect()
    }

    /// Records which node is now the home for this node's edge of `shard`. `home` is `None` if the edge has lost its home.
    pub fn note(&self, shard: u16, home: Option<u32>) {
        let mut places = self.places.locked();
        let place = places.entry(shard).or_insert(HomeStatus::Nowhere(None));
        let before = *place;
        *place = match (home, before) {
            (Some(node), _) => HomeStatus::At(node),
            (None, HomeStatus::At(home)) => HomeStatus::Nowhere(Some(Lost { home, at: Instant::now() })),
            (None, nowhere) => nowhere,
        };
        drop(places);
        if let (Some(to), HomeStatus::Nowhere(Some(Lost { home: from, at }))) = (home, before) {
            self.moves.locked().insert(shard, Move { shard, from, to, lost: at, pause: at.elapsed() });
            self.moved.notify_one();
        }
    }

    /// Waits until at least one shard has a home again, and returns a `Move` for each such shard. Only one task may call this.
    /// Cancel-safe.
    pub async fn next_moves(&self) -> Vec<Move> {
        loop {
            let moves = std::mem::take(&mut *self.moves.locked());
            if !moves.is_empty() {
                return moves.into_values().collect();
            }
            self.moved.notified().await;
        }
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
        // The earlier moves are consumed, so `next_moves` waits until another move is recorded.
        let (next, ()) = tokio::join!(homes.next_moves(), async {
            homes.note(2, None);
            homes.note(2, Some(3));
        });
        assert_eq!((next.len(), next[0].shard, next[0].to), (1, 2, 3));
    }
}
