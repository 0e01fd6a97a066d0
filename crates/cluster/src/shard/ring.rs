//! The newest frames of a shard. Every replica keeps them for edges that have missed some, and for sessions that resume.
//!
//! The ring is indexed by the receivers of each frame. Thousands of sessions resume at once, and none of them should read the
//! frames of the others.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use conclave_muc::{Audience, Effect, SeatChange, Seated};
use conclave_xmpp::{Jid, Session};

use crate::delivery::frame::{Direct, Frame, Routed};
use crate::planted::{self, Bug};

/// The maximum number of frames with which an edge catches up. At 200 messages a second, that covers about 80 seconds.
const FRAMES_MAX: usize = 16_384;

/// The maximum weight of those frames in a shard without sessions, in bytes. It is also the least memory of a ring.
const WEIGHT_MAX: usize = 8 * 1024 * 1024;

/// The frames that each session of the shard adds to the ring's bound. After a crash, each session resumes, or leaves and joins.
const FRAMES_PER_SESSION: usize = 2;

/// The memory for those frames, in bytes.
const WEIGHT_PER_SESSION: usize = 4 * 1024;

/// The maximum number of sessions that add to the bounds. They add 256 MiB.
const SESSIONS_MAX: usize = 65_536;

/// The minimum number of frames that the ring keeps, even if all edges have acknowledged them. It is a safety margin, because the
/// home may not notice that an edge's connection has broken.
const FRAMES_MIN: usize = 256;

/// How long the ring keeps acknowledged frames for resumable sessions, in milliseconds.
///
/// A session that resumes on another node needs all frames after the index in its journal. The holder updates that index only
/// once a second. So the session may need frames that the holder has already acknowledged.
pub const JOURNAL_LAG_MS: u64 = 5_000;

/// A shard's newest frames, in log order. No frame after the log index `floor` is missing.
#[derive(Debug, Default)]
pub struct Ring {
    frames: VecDeque<Kept>,
    weight: usize,
    /// The ring has the frames of all entries after this index.
    floor: u64,
    /// The log indexes of the frames for each session's full JID, and of those for each room as a whole.
    by_receiver: BTreeMap<Jid, VecDeque<u64>>,
    /// How many of the oldest frames [`Ring::compact_next`] has passed, and what they weigh now.
    compacted: usize,
    compacted_weight: usize,
    /// No frame after this index lacks a stanza.
    whole_after: u64,
    /// The memory for the frames of a shard without sessions, if that is above `WEIGHT_MAX`.
    pub(crate) bytes_max: usize,
    /// The weight of all frames so far, with their lists.
    sent: u64,
    /// An edge can catch up with the frames from this value of `sent` on.
    resent_from: u64,
}

#[derive(Debug)]
struct Kept {
    index: u64,
    frame: Arc<Frame>,
    weight: usize,
    /// `Ring::sent` before this frame.
    sent_before: u64,
    /// The id of the newcomer whose stanzas were removed from the frame.
    lacks: Option<u64>,
}

impl Ring {
    /// Creates an empty ring that will hold the frames of the entries after the log index `floor`.
    pub fn starting_after(floor: u64) -> Ring {
        Ring { floor, ..Ring::default() }
    }

    /// Adds the next frame. `sessions` is the number of sessions that use the shard.
    pub fn push(&mut self, frame: Arc<Frame>, sessions: usize) {
        let (index, weight, sessions) = (frame.index.unwrap_or(self.floor), frame.weight(), sessions.min(SESSIONS_MAX));
        each_receiver(&frame, |receiver| {
            let indexes = self.by_receiver.entry(receiver.clone()).or_default();
            indexes.extend((indexes.back() != Some(&index)).then_some(index));
        });
        self.weight += weight;
        let (sent_before, bytes_max, for_sessions) = (self.sent, self.bytes_max.max(WEIGHT_MAX), sessions * WEIGHT_PER_SESSION);
        self.sent += (weight + frame.weight_of_lists()) as u64;
        self.resent_from = self.sent.saturating_sub((WEIGHT_MAX + for_sessions) as u64).min(sent_before);
        self.frames.push_back(Kept { index, frame, weight, sent_before, lacks: None });
        let frames_max = bytes_max / (WEIGHT_MAX / FRAMES_MAX) + sessions * FRAMES_PER_SESSION;
        let frames_max = if planted::is(Bug::RingTooShort) { 4 } else { frames_max };
        while self.frames.len() > frames_max {
            self.drop_first();
        }
        while self.weight > bytes_max + for_sessions && self.frames.len() > 1 {
            if self.weight - self.compacted_weight > bytes_max && self.compacted + 1 < self.frames.len() {
                self.compact_next();
            } else {
                self.drop_first();
            }
        }

        debug_assert!(self.compacted < self.frames.len(), "the newest frame is compacted");
        debug_assert!(self.compacted_weight <= self.weight);
        debug_assert!(self.compacted > 0 || self.compacted_weight == 0, "weight is counted without a compacted frame");
    }

    /// Drops old frames that all edges have, that is, frames up to index `acknowledged`. A frame stays unless it is at least
    /// `kept_ms` older than the newest acknowledged frame.
    pub fn trim(&mut self, acknowledged: u64, kept_ms: u64) {
        let Some(last) = self.frames.range(..self.count_until(acknowledged)).next_back().map(|kept| kept.frame.time) else {
            return;
        };
        let can_go = |kept: &Kept| kept.index <= acknowledged && kept.frame.time.plus(kept_ms) <= last;
        while self.frames.len() > FRAMES_MIN && self.frames.front().is_some_and(can_go) {
            self.drop_first();
        }
    }

    /// Whether the ring has every stanza that `session` was sent after `index`.
    pub(crate) fn covers(&self, session: &Session, index: u64) -> bool {
        (index >= self.floor || planted::is(Bug::RingTooShort))
            && self.kept_for(&session.jid, index).all(|kept| kept.lacks != Some(session.id))
    }

    /// The frames after `index` that name a session's full JID, or that concern a room as a whole.
    pub(crate) fn of_receiver<'a>(&'a self, receiver: &Jid, index: u64) -> impl Iterator<Item = &'a Frame> + use<'a> {
        self.kept_for(receiver, index).map(|kept| &*kept.frame)
    }

    /// The frames for `node` of all entries after `index`; `None` if the ring does not reach back that far.
    pub fn since(&self, index: u64, node: u32) -> Option<impl Iterator<Item = &Arc<Frame>>> {
        let frames = self.frames.range(self.count_until(index)..).map(|kept| &kept.frame);
        (index >= self.edge_floor() || planted::is(Bug::RingTooShort)).then_some(frames.filter(move |frame| frame.concerns(node)))
    }

    /// Returns the lowest log index from which an edge can catch up, and all later frames for `node`.
    pub fn all_of(&self, node: u32) -> (u64, Vec<Arc<Frame>>) {
        let floor = self.edge_floor();
        (floor, self.since(floor, node).into_iter().flatten().cloned().collect())
    }

    /// An edge needs whole frames, and no more than its stream can buffer.
    fn edge_floor(&self) -> u64 {
        let too_heavy = self.frames.partition_point(|kept| kept.sent_before < self.resent_from);
        let left_out = too_heavy.max(self.frames.len().saturating_sub(FRAMES_MAX));
        self.frames.range(..left_out).next_back().map_or(self.floor, |kept| kept.index).max(self.whole_after)
    }

    fn count_until(&self, index: u64) -> usize {
        self.frames.partition_point(|kept| kept.index <= index)
    }

    fn kept_for<'a>(&'a self, receiver: &Jid, after: u64) -> impl Iterator<Item = &'a Kept> + use<'a> {
        let indexes =
            self.by_receiver.get(receiver).map(|indexes| indexes.range(indexes.partition_point(|index| *index <= after)..));
        indexes.into_iter().flatten().filter_map(|index| self.frames.get(self.count_until(index - 1)))
    }

    /// A join can be heavy with the newcomer's own stanzas, such as the presences of absent members. Without them only the newcomer
    /// cannot resume from before its join; without the frame nobody can.
    fn compact_next(&mut self) {
        let kept = &mut self.frames[self.compacted];
        if let Some(newcomer) = newcomer_of(&kept.frame) {
            leave_out(Arc::make_mut(&mut kept.frame), &newcomer);
            let weight = kept.frame.weight();
            self.weight = self.weight + weight - kept.weight;
            (kept.weight, kept.lacks, self.whole_after) = (weight, Some(newcomer.id), kept.index);
        }
        self.compacted += 1;
        self.compacted_weight += kept.weight;
    }

    fn drop_first(&mut self) {
        let Some(Kept { index, frame, weight, .. }) = self.frames.pop_front() else { return };
        each_receiver(&frame, |receiver| {
            let Some(indexes) = self.by_receiver.get_mut(receiver) else { return };
            if indexes.front() == Some(&index) {
                indexes.pop_front();
            }
            if indexes.is_empty() {
                self.by_receiver.remove(receiver);
            }
        });
        self.weight -= weight;
        self.floor = index;
        if self.compacted > 0 {
            self.compacted -= 1;
            self.compacted_weight -= weight;
        }
    }
}

/// Calls `note` with the full JID of each session that `frame` names, and with each room in which it may concern others too.
fn each_receiver<'a>(frame: &'a Frame, mut note: impl FnMut(&Jid)) {
    let mut last = None;
    let mut note = |receiver: &'a Jid| {
        if last.replace(receiver) != Some(receiver) {
            note(receiver);
        }
    };
    for section in &frame.sections {
        let were_jids_shown = section.before.as_ref().map(Seated::real_jids_for_all);
        for routed in &section.effects {
            match &routed.effect {
                Effect::Send { to: Audience::Session(session), .. }
                | Effect::List { to: session, .. }
                | Effect::Seat(SeatChange::Taken { session, .. }) => note(&session.jid),
                Effect::Seat(SeatChange::Left(jid)) => note(jid),
                // A session of that occupant had its seat before, or takes it in this frame.
                Effect::Send { to: Audience::Occupant(nick), .. } if section.before.is_some() => {
                    section.before.iter().flat_map(|before| before.jids_of(nick)).for_each(|jid| note(jid));
                }
                // Each join and each resumption repeats this for the session's edge.
                Effect::Seat(SeatChange::RealJidsForAll(shown)) if were_jids_shown == Some(*shown) => {}
                _ => note(&section.room),
            }
        }
    }
    for direct in &frame.direct {
        match direct {
            Direct::Stanza { session, .. } => note(&session.jid),
            Direct::Spliced(spliced) => spliced.to.iter().for_each(|(session, _)| note(&session.jid)),
            Direct::Profile(..) | Direct::Replaced(_) | Direct::Ended(_) | Direct::HoldsPending(_) | Direct::Moved { .. } => {}
        }
    }
}

/// The session that takes a seat in `frame`, if it gets stanzas of its own.
fn newcomer_of(frame: &Frame) -> Option<Session> {
    let effects = &frame.sections.first()?.effects;
    let session = effects.iter().find_map(|routed| match &routed.effect {
        Effect::Seat(SeatChange::Taken { session, .. }) => Some(session),
        _ => None,
    })?;
    effects.iter().any(|routed| is_only_for(routed, session)).then(|| session.clone())
}

/// Removes the stanzas that only `newcomer` gets. Its seat stays, so [`each_receiver`] finds the same receivers as before.
fn leave_out(frame: &mut Frame, newcomer: &Session) {
    for section in &mut frame.sections {
        section.effects.retain(|routed| !is_only_for(routed, newcomer));
        section.effects.shrink_to_fit();
    }
}

fn is_only_for(routed: &Routed, session: &Session) -> bool {
    matches!(&routed.effect, Effect::Send { to: Audience::Session(to), .. } | Effect::List { to, .. } if to == session)
}

#[cfg(test)]
mod tests {
    use conclave_muc::{Effect, SeatChange};
    use conclave_xmpp::{Attachment, FullJid, Nick, StanzaName, StanzaWriter};

    use super::*;

    fn frame(index: u64) -> Arc<Frame> {
        Arc::new(Frame { nodes: vec![1 + (index % 2) as u32], ..Frame::of_entry(index, conclave_xmpp::Timestamp(index)) })
    }

    fn indexes(ring: &Ring, after: u64, node: u32) -> Option<Vec<u64>> {
        Some(ring.since(after, node)?.filter_map(|frame| frame.index).collect())
    }

    #[test]
    fn an_edge_gets_its_frames_or_is_told_that_some_are_gone() {
        let mut ring = Ring::starting_after(9);
        (10..20).for_each(|index| ring.push(frame(index), 0));
        assert_eq!(indexes(&ring, 9, 1).unwrap(), [10, 12, 14, 16, 18]);
        assert_eq!(indexes(&ring, 13, 2).unwrap(), [15, 17, 19]);
        assert_eq!(indexes(&ring, 13, 3).unwrap(), []);
        assert_eq!(indexes(&ring, 30, 1).unwrap(), []);
        assert_eq!(indexes(&ring, 8, 1), None);
    }

    #[test]
    fn it_is_bounded_and_what_all_have_goes_first() {
        let mut ring = Ring::starting_after(0);
        (1..=FRAMES_MAX as u64 + 10).for_each(|index| ring.push(frame(index), 0));
        assert_eq!(indexes(&ring, 9, 1), None);
        assert!(indexes(&ring, 10, 1).is_some());
        ring.trim(1000, 100);
        assert!(indexes(&ring, 900, 1).is_some() && indexes(&ring, 899, 1).is_none());
        ring.trim(1000, 0);
        assert_eq!(indexes(&ring, 999, 1), None);
        assert!(indexes(&ring, 1000, 1).is_some());
        ring.trim(u64::MAX, 0);
        assert_eq!(ring.frames.len(), FRAMES_MIN);

        let heavy = |index| {
            let session = conclave_xmpp::Session { jid: conclave_xmpp::FullJid::parse("a@b/c").unwrap(), id: 1 };
            let direct = vec![crate::delivery::frame::Direct::Stanza { session, node: 1, bytes: vec![0; WEIGHT_MAX / 4] }];
            Arc::new(Frame { direct, ..Frame::of_entry(index, Default::default()) })
        };
        let mut ring = Ring::starting_after(0);
        (1..=10).for_each(|index| ring.push(heavy(index), 0));
        assert_eq!(ring.frames.len(), 3);
        ring.bytes_max = 2 * WEIGHT_MAX;
        (11..=20).for_each(|index| ring.push(heavy(index), 0));
        assert_eq!((ring.frames.len(), ring.all_of(1).0), (7, 17), "a larger ring sends an edge no more");
    }

    #[test]
    fn a_crowd_fills_a_bounded_ring_and_each_session_reads_only_its_own_frames() {
        let session = |id| Session { jid: FullJid::parse(&format!("a@b/{id}")).unwrap(), id };
        let long = StanzaWriter::new(StanzaName::Message).attribute("id", &"x".repeat(WEIGHT_MAX / 4)).finish();
        let (mut ring, room) = (Ring::starting_after(0), session(0).jid.to_bare());
        for id in 1..=5_000 {
            let (mut frame, nick, attachment) = (Frame::clone(&frame(id)), Nick::parse("n").unwrap(), Attachment::default());
            let taken = SeatChange::Taken { session: session(id), attachment, nick, moderator: false, versioned: false };
            let effects = vec![Effect::Seat(taken), Effect::answer(&session(id), long.clone())];
            frame.add(room.clone(), effects, (None, &mut Default::default()), None);
            ring.push(Arc::new(frame), 1);
        }
        assert!(ring.frames.iter().map(|kept| kept.frame.weight()).sum::<usize>() <= WEIGHT_MAX + WEIGHT_PER_SESSION);
        assert!(ring.floor > 0 && ring.by_receiver.len() == ring.frames.len());
        assert_eq!([0, 4_997, 4_998].map(|id| ring.covers(&session(id), 4_000)), [true, false, true]);
        assert_eq!((ring.of_receiver(&room, 0).count(), ring.of_receiver(&session(4_998).jid, 0).count()), (0, 1));
        assert_eq!((indexes(&ring, 4_996, 1), ring.all_of(1).0), (None, 4_997), "an edge gets no compacted frame");
    }
}
