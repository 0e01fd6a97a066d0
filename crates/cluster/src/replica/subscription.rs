//! Decides whether an edge may subscribe, and which of its missed frames it gets.

use std::sync::Arc;

use conclave_meta::Incarnation;

use super::Replica;
use crate::delivery::frame::Frame;
use crate::home::{Home, HomeOutput};
use crate::planted::{self, Bug};
use crate::wire::delivery::Subscribe;

/// A replica's response to an edge that subscribes.
#[derive(Clone, PartialEq, Debug)]
pub enum Subscription {
    /// This replica is not the home, or does not serve as the home yet.
    NotHome,
    /// This node's copy of meta does not list the edge's incarnation as live. The copy may lag, so a retry may succeed.
    Unknown,
    /// The edge has missed frames that are not in this home's ring. Another replica may still have them.
    Missing,
    /// The subscription is accepted.
    Joined {
        /// The epoch of the current activation; `None` if this replica is not the home.
        epoch: Option<u64>,
        /// The stream carries only the frames after this log index.
        from: u64,
        /// True if the edge has missed frames that it can no longer get. It must then discard its state of the shard's rooms.
        reset: bool,
        /// The frames that the edge has missed. They are sent before any new frame.
        frames: Vec<Arc<Frame>>,
    },
}

impl Replica {
    /// Handles the subscription of an edge.
    pub fn subscribe(&mut self, edge: Incarnation, subscribe: &Subscribe, out: &mut Vec<HomeOutput>) -> Subscription {
        let after = subscribe.after;
        let at_home = !subscribe.away_from_home;
        if at_home {
            if self.serves().is_none() {
                return Subscription::NotHome;
            }
            if !self.living.contains(edge) {
                return Subscription::Unknown;
            }
        }

        let former =
            subscribe.lives.iter().filter(|number| **number != edge.number).map(|number| Incarnation { number: *number, ..edge });
        let Replica { shard, home, .. } = self;
        let epoch = home.as_ref().filter(|_| at_home).and_then(Home::epoch);
        let missed: Option<(u64, Vec<Arc<Frame>>)> =
            after.and_then(|after| Some((after, shard.ring.since(after, edge.node)?.cloned().collect())));
        if missed.is_none()
            && !planted::is(Bug::GapPullOff)
            && at_home
            && after.is_some()
            && !subscribe.asked_others
            && shard.matters_to(edge.node)
        {
            return Subscription::Missing;
        }

        // The home must remove the occupants of an astray edge only once. `hears` checks whether the frames for the edge already
        // contain that removal.
        let hears = |frames: &Vec<Arc<Frame>>| frames.iter().any(|frame| frame.unseated == Some(edge));
        let is_lost = match &missed {
            Some((_, frames)) => subscribe.astray && !hears(frames),
            None => after.is_some() && !(subscribe.astray && hears(&shard.ring.all_of(edge.node).1)),
        };

        if let Some(home) = home.as_mut().filter(|_| at_home && is_lost) {
            home.lost(shard, former.clone(), edge, out);
        }

        let subscription = match missed {
            Some((from, frames)) => Subscription::Joined { epoch, from, reset: false, frames },
            None => {
                // The home may have removed this edge's occupants earlier, without the edge learning of it. Send every frame that
                // the ring has for the edge, because one of them may carry that removal.
                let (from, frames) = match after.filter(|_| at_home) {
                    Some(_) => shard.ring.all_of(edge.node),
                    None => (shard.applied(), Vec::new()),
                };
                Subscription::Joined { epoch, from, reset: true, frames }
            }
        };

        if let Some(home) = home
            && let Subscription::Joined { from, .. } = &subscription
        {
            home.acknowledged(edge.node, *from);
            if at_home {
                // Move the seats from the node's earlier incarnations to this edge. `home.lost` must run first, to remove the
                // occupants who missed frames. Otherwise those occupants would get new stanzas before the notice of their
                // removal.
                former.for_each(|former| home.moved(shard, former, edge, out));
                let first = subscribe.lives.iter().copied().fold(edge.number, u32::min);
                home.note_restart(Incarnation { number: first, ..edge });
                home.note_subscription(shard, edge.node, out);
            }
        }
        subscription
    }
}
