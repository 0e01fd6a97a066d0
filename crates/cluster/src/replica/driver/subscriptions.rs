//! A replica accepts the subscriptions of edges, sends frames to those edges, and disconnects them.

use conclave_meta::Incarnation;

use super::{KnownLeader, Queued, ReplicaDriver, ReplicaDriverOutput};
use crate::delivery::frame::Frame;
use crate::delivery::{EncodedFrame, SharedFrame};
use crate::planted::{self, Bug};
use crate::replica::Subscription;
use crate::wire::delivery::{Subscribe, ToEdge};

/// How long the home waits before it tells an idle edge the log index, in milliseconds. Usually a frame tells it sooner.
const POSITION_DELAY_MS: u64 = 1000;
/// An edge that is this many entries behind is told at the next tick. The smallest ring holds twice as many of the largest entries.
const POSITION_LAG_ENTRIES: u64 = 8;

#[derive(Debug)]
pub(super) struct Subscriber {
    edge: Incarnation,
    pub stream_id: u64,
    /// The index up to which all frames were sent to the edge.
    last: u64,
    /// When a tick first saw entries after `last`, in monotonic milliseconds.
    behind_since: Option<u64>,
    /// True if the edge uses this replica as the home; false if the edge only receives frames from it.
    pub at_home: bool,
}

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    pub(super) fn subscribe(&mut self, edge: Incarnation, subscribe: &Subscribe, stream_id: u64) {
        let at_home = !subscribe.away_from_home;
        match self.replica.subscribe(edge, subscribe, &mut self.decided) {
            Subscription::NotHome => self.refuse(stream_id, ToEdge::NotHome { home: self.known_home() }),
            // This node's replica of meta does not know yet that the edge's node is alive. Redirect the edge back to this node,
            // so that it retries here.
            Subscription::Unknown => self.refuse(stream_id, ToEdge::NotHome { home: Some(self.me.node) }),
            Subscription::Missing => self.refuse(stream_id, ToEdge::Missing),
            Subscription::Joined { epoch, from, reset, frames } => {
                self.out.push_back(ReplicaDriverOutput::Say { stream_id, said: ToEdge::Joined { epoch, from, reset } });
                let last = if planted::is(Bug::MissedFramesSkipped) { self.replica.shard().applied() } else { from };
                let mut subscriber = Subscriber { edge, stream_id, last, behind_since: None, at_home };
                for frame in frames {
                    let prepared = SharedFrame::new(EncodedFrame::of(&frame));
                    self.out.extend(subscriber.takes(&frame).map(|previous| say(&subscriber, previous, &prepared)));
                }
                let former = |other: &mut Subscriber| other.edge.node == edge.node && other.at_home == at_home;
                self.out
                    .extend(self.subscribers.extract_if(.., former).map(|former| ReplicaDriverOutput::Close(former.stream_id)));
                self.subscribers.push(subscriber);
            }
        }
    }

    fn refuse(&mut self, stream_id: u64, said: ToEdge) {
        self.out.extend([ReplicaDriverOutput::Say { stream_id, said }, ReplicaDriverOutput::Close(stream_id)]);
    }

    /// Answers the subscriptions in `early`. They wait there for as long as this replica is about to become the home.
    pub(super) fn let_in_the_early(&mut self) {
        if !self.is_about_to_serve() {
            for Queued { edge, stream_id, message: subscribe } in std::mem::take(&mut self.early) {
                self.subscribe(edge, &subscribe, stream_id);
            }
        }
    }

    pub(super) fn is_about_to_serve(&self) -> bool {
        self.replica.is_home() && self.replica.serves().is_none()
    }

    pub(super) fn has_subscriber(&self, stream_id: u64) -> bool {
        self.subscribers.iter().any(|subscriber| subscriber.stream_id == stream_id)
    }

    /// Sends a frame to the edges that it concerns. If there is no such edge, the frame is not encoded.
    pub(super) fn send(&mut self, frame: &Frame) {
        let mut prepared = None;
        for subscriber in self.subscribers.iter_mut().filter(|subscriber| frame.concerns(subscriber.edge.node)) {
            if let Some(previous) = subscriber.takes(frame) {
                let prepared = prepared.get_or_insert_with(|| SharedFrame::new(EncodedFrame::of(frame)));
                self.out.push_back(say(subscriber, previous, prepared));
            }
        }
    }

    /// Tells idle edges the applied log index, so that they know they have missed nothing. An edge is idle if the latest entries
    /// had no frame for it.
    pub(super) fn say_positions(&mut self, now: u64) {
        let applied = self.replica.shard().applied();
        for subscriber in self.subscribers.iter_mut().filter(|subscriber| subscriber.last < applied) {
            let is_due = now >= *subscriber.behind_since.get_or_insert(now) + POSITION_DELAY_MS;
            // An edge that is away from the home may need the index before the home accepts it.
            if is_due || applied - subscriber.last >= POSITION_LAG_ENTRIES || !subscriber.at_home {
                subscriber.advance(applied);
                self.out.push_back(ReplicaDriverOutput::Say { stream_id: subscriber.stream_id, said: ToEdge::Position(applied) });
            }
        }
    }

    pub(super) fn owes_position(&self) -> bool {
        self.subscribers.iter().any(|subscriber| subscriber.behind_since.is_some())
    }

    /// Disconnects the edges that use this replica as the home, so that they look for the new home. Other edges stay connected
    /// and keep receiving frames.
    pub(super) fn send_away(&mut self) {
        let home = self.known_home();
        let stream_ids: Vec<u64> = self.subscribers.extract_if(.., |edge| edge.at_home).map(|edge| edge.stream_id).collect();
        stream_ids.into_iter().for_each(|stream_id| self.refuse(stream_id, ToEdge::NotHome { home }));
    }

    fn known_home(&self) -> Option<u32> {
        match self.leader {
            KnownLeader::Other(node) => Some(node),
            KnownLeader::Us(_) => Some(self.me.node),
            KnownLeader::Nobody => None,
        }
    }
}

impl Subscriber {
    fn advance(&mut self, index: u64) {
        self.last = index;
        self.behind_since = None;
    }

    /// Records that the edge gets `frame`, and returns the index of the edge's previous frame.
    ///
    /// Returns `None` if the edge already has `frame`. Also returns `None` for an unlogged frame, unless the edge uses this
    /// replica as the home.
    fn takes(&mut self, frame: &Frame) -> Option<u64> {
        let previous = self.last;
        match frame.index {
            Some(index) if index <= previous => None,
            Some(index) => {
                self.advance(index);
                Some(previous)
            }
            None => self.at_home.then_some(previous),
        }
    }
}

fn say<O>(to: &Subscriber, previous: u64, frame: &std::sync::Arc<SharedFrame>) -> ReplicaDriverOutput<O> {
    ReplicaDriverOutput::Say { stream_id: to.stream_id, said: ToEdge::Frame { previous, frame: frame.narrowed_to(to.edge.node) } }
}
