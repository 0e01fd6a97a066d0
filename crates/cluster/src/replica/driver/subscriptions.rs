//! The edges that attend a replica: it lets them in, sends them frames, and sends them away.

use super::{Leader, Output, ReplicaDriver};
use crate::delivery::frame::Frame;
use crate::delivery::{EncodedFrame, SharedFrame};
use crate::incarnation::Incarnation;
use crate::planted::{self, Bug};
use crate::replica::Attendance;
use crate::wire::delivery::{Attend, ToEdge};

/// An edge that attends.
#[derive(Debug)]
pub(super) struct Subscriber {
    edge: Incarnation,
    pub stream_id: u64,
    /// The last entry up to which the edge has everything.
    last: u64,
    /// Whether the edge attends this replica as the home, and not just for frames.
    pub at_home: bool,
}

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    pub(super) fn attend(&mut self, edge: Incarnation, attend: &Attend, stream_id: u64) {
        let at_home = !attend.away_from_home;
        match self.replica.attend(edge, attend, &mut self.decided) {
            Attendance::NotHome => self.refuse(stream_id, ToEdge::NotHome { home: self.known_home() }),
            // Meta will say in a moment that the edge lives. The edge asks again.
            Attendance::Unknown => self.refuse(stream_id, ToEdge::NotHome { home: Some(self.me.node) }),
            Attendance::Missing => self.refuse(stream_id, ToEdge::Missing),
            Attendance::Joined { epoch, from, reset, frames } => {
                self.out.push_back(Output::Say { stream_id, said: ToEdge::Joined { epoch, from, reset } });
                let last = if planted::is(Bug::MissedFramesSkipped) { self.replica.shard().applied() } else { from };
                let mut subscriber = Subscriber { edge, stream_id, last, at_home };
                for frame in frames {
                    let prepared = SharedFrame::new(EncodedFrame::of(&frame));
                    self.out.extend(subscriber.takes(&frame).map(|previous| say(&subscriber, previous, &prepared)));
                }
                let former = |other: &mut Subscriber| other.edge.node == edge.node && other.at_home == at_home;
                self.out.extend(self.subscribers.extract_if(.., former).map(|former| Output::Close(former.stream_id)));
                self.subscribers.push(subscriber);
            }
        }
    }

    fn refuse(&mut self, stream_id: u64, said: ToEdge) {
        self.out.extend([Output::Say { stream_id, said }, Output::Close(stream_id)]);
    }

    /// Answers the edges that came early, once it is clear whether this replica serves as the home.
    pub(super) fn let_in_the_early(&mut self) {
        if !self.is_about_to_serve() {
            for (edge, attend, stream_id) in std::mem::take(&mut self.early) {
                self.attend(edge, &attend, stream_id);
            }
        }
    }

    pub(super) fn is_about_to_serve(&self) -> bool {
        self.replica.is_home() && self.replica.serves().is_none()
    }

    /// Whether an edge attends by this stream.
    pub(super) fn has_subscriber(&self, stream_id: u64) -> bool {
        self.subscribers.iter().any(|subscriber| subscriber.stream_id == stream_id)
    }

    /// Sends a frame to the edges that it concerns. It is encoded only if there are any.
    pub(super) fn send(&mut self, frame: &Frame) {
        let mut prepared = None;
        for subscriber in self.subscribers.iter_mut().filter(|subscriber| frame.concerns(subscriber.edge.node)) {
            if let Some(previous) = subscriber.takes(frame) {
                let prepared = prepared.get_or_insert_with(|| SharedFrame::new(EncodedFrame::of(frame)));
                self.out.push_back(say(subscriber, previous, prepared));
            }
        }
    }

    /// Tells edges that they have everything, if the latest entries did not concern them.
    pub(super) fn say_positions(&mut self) {
        let applied = self.replica.shard().applied();
        for subscriber in self.subscribers.iter_mut().filter(|subscriber| subscriber.last < applied) {
            subscriber.last = applied;
            self.out.push_back(Output::Say { stream_id: subscriber.stream_id, said: ToEdge::Position(applied) });
        }
    }

    /// Ends the streams of edges that attend the home, so that they look for another one. Edges that only take frames stay.
    pub(super) fn send_away(&mut self) {
        let home = self.known_home();
        let stream_ids: Vec<u64> = self.subscribers.extract_if(.., |edge| edge.at_home).map(|edge| edge.stream_id).collect();
        stream_ids.into_iter().for_each(|stream_id| self.refuse(stream_id, ToEdge::NotHome { home }));
    }

    fn known_home(&self) -> Option<u32> {
        match self.leader {
            Leader::Other(node) => Some(node),
            Leader::Us(_) => Some(self.me.node),
            Leader::Nobody => None,
        }
    }
}

impl Subscriber {
    /// The entry before this frame, if the edge is to get the frame. It does not get a frame that it has already. Frames that are
    /// not logged go only to edges that attend the home.
    fn takes(&mut self, frame: &Frame) -> Option<u64> {
        let previous = self.last;
        match frame.index {
            Some(index) if index <= previous => None,
            Some(index) => {
                self.last = index;
                Some(previous)
            }
            None => self.at_home.then_some(previous),
        }
    }
}

fn say<O>(to: &Subscriber, previous: u64, frame: &std::sync::Arc<SharedFrame>) -> Output<O> {
    Output::Say { stream_id: to.stream_id, said: ToEdge::Frame { previous, frame: frame.narrowed_to(to.edge.node) } }
}
