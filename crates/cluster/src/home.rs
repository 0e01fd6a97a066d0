//! The home of a shard: requests go in, proposals and frames come out.
//!
//! The rules judge the shard with everything in flight folded in. Sessions see only effects of committed entries. Answers that
//! are not logged wait for the entries that were proposed before them, and for a proof that this is still the home. So each room
//! has one order.

mod absent;
mod ahead;
mod answered;
mod asking;
mod barrier;
mod budgets;
mod deleted_accounts;
mod detached_sessions;
mod endings;
mod full_disk;
mod grace;
mod histories;
mod late_repeats;
mod letters;
mod lives;
mod lookups;
mod parked;
mod presences;
mod proposing;
mod questions;
mod reading;
mod refused;
mod resuming;
mod shared_whispers;
mod undelivered;
mod vcards;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use conclave_muc::archive::Revision;
use conclave_muc::room_pace::RoomPace;
use conclave_muc::voice_pace::VoicePace;
use conclave_muc::{Change, ClockTime, Context, Effect, Letter, Room};
use conclave_xmpp::{Attachment, BareJid, Session, Timestamp};

use crate::delivery::answer::{Answer, Verdict};
use crate::delivery::frame::Frame;
use crate::delivery::request::{Ask, Request};
use crate::edge::Bounce;
use crate::home::ahead::Ahead;
use crate::home::answered::Answered;
use crate::home::barrier::{Barrier, Soft};
use crate::home::questions::{RelayedIqs, Settled};
use crate::incarnation::Incarnation;
use crate::journal;
use crate::meta::lives::Lives;
use crate::planted::{self, Bug};
use crate::shard::entry::{ShardChange, ShardEntry};
use crate::shard::repeats::Holder;
use crate::shard::{Folded, Shard};
use absent::Absent;
use asking::Asking;
use deleted_accounts::DeletedAccounts;
use detached_sessions::DetachedSession;
use endings::Endings;
use grace::Grace;
use lookups::Lookups;
use presences::Presences;
use shared_whispers::SharedWhispers;

pub use lookups::LookingUp;

pub use parked::parking_notice;
pub use reading::Reading;
pub use refused::Refused;

/// Bytes of an entry, at most; the log takes 512 KiB.
pub const ENTRY_BYTES_MAX: usize = 500 * 1024;

/// Entries in flight, at most: proposed, and not committed. A home that has as many takes no more requests.
pub const IN_FLIGHT_MAX: usize = 1024;

/// Bytes in flight, at most.
pub const IN_FLIGHT_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Tasks for the replica's driver, which carries them out in this order.
#[derive(Clone, PartialEq, Debug)]
pub enum Output {
    /// Propose an entry to the log. Either the entry is committed, or this office is over.
    Propose(Vec<u8>),
    /// Find out whether this is still the home.
    Barrier,
    /// Send a frame to the edges that it concerns.
    Frame(Arc<Frame>),
    /// Send a stanza between users back to its sender.
    Bounce(Bounce),
    /// Take a letter of a room to its receiver.
    Letter(Box<Letter>),
    /// Tell meta that no room of this shard knows a deleted account any more: the account, and the number of its deletion.
    Cleared(BareJid, u64),
    /// Answer a question from the files of an archive, and say so by [`Home::was_read`].
    Read(Reading),
    /// Find the revisions of a message in the files of an archive, and say so by [`Home::looked_up`].
    LookUp(LookingUp),
}

/// The settings of the service that the home needs.
#[derive(Clone, Copy, Debug)]
pub struct HomeSettings {
    /// Milliseconds for which a detached session keeps its seat.
    pub grace_ms: u64,
    /// Sessions that an account may have.
    pub sessions_per_account_max: usize,
    /// The feature level of the cluster. The home writes only what all nodes of this level can read.
    pub feature_level: u32,
}

/// The home of a shard, in one office.
#[derive(Debug)]
pub struct Home {
    me: Incarnation,
    office: u64,
    settings: HomeSettings,
    /// The index of this office's `Activate`, once it is committed. The home serves from there on.
    epoch: Option<u64>,
    ahead: Ahead,
    barrier: Barrier,
    pace: RoomPace,
    voice_pace: VoicePace,
    questions: RelayedIqs,
    /// The ids of parked sessions that share a nick, each with its node.
    parked: BTreeMap<u64, u32>,
    shared_whispers: SharedWhispers,
    presences: Presences,
    /// Questions to archives that are not answered yet: the id of the session, and the number of its request.
    reading: BTreeSet<(u64, u64)>,
    lookups: Lookups,
    /// When the home next searches for expired histories, by its own clock.
    next_trim: u64,
    grace: Grace,
    /// Bound sessions whose node has ended, in the order in which their graces began.
    detached_sessions: VecDeque<DetachedSession>,
    /// The next holders of sessions whose move is in flight.
    moving: BTreeMap<u64, Holder>,
    endings: Endings,
    /// The time of the next entry.
    time: Timestamp,
    /// The same moment by the clock that goes on from one home to the next.
    clock: ClockTime,
    /// The incarnations that live, as meta says.
    living: Lives,
    /// Attachments whose end was proposed.
    ending: BTreeSet<Attachment>,
    /// For each of them, the last entry that its node had acknowledged to this home. It is kept until the end is committed.
    last_heard: BTreeMap<Attachment, Option<u64>>,
    /// When this office began to serve.
    served_since: Timestamp,
    /// Edges that have missed frames for good, while the entry that removes their occupants is in flight.
    losing: BTreeSet<Incarnation>,
    /// Nodes that are taken for dead, and for which replicas still keep frames.
    absent: Absent,
    /// The last entry that each node has acknowledged.
    acknowledged: BTreeMap<u32, u64>,
    answered: Answered,
    deleted_accounts: DeletedAccounts,
    refused: Refused,
}

impl Home {
    /// Begins an office: proposes its `Activate`. `office` must differ from all others of this incarnation.
    pub fn begin(
        me: Incarnation,
        office: u64,
        settings: HomeSettings,
        shard: &Shard,
        (now, clock, rewinds): (Timestamp, ClockTime, bool),
        out: &mut Vec<Output>,
    ) -> Home {
        let mut home = Home {
            me,
            office,
            settings,
            epoch: None,
            ahead: Ahead::default(),
            barrier: Barrier::default(),
            pace: RoomPace::default(),
            voice_pace: VoicePace::default(),
            questions: RelayedIqs::default(),
            parked: BTreeMap::new(),
            shared_whispers: SharedWhispers::default(),
            presences: Presences::of(shard),
            reading: BTreeSet::new(),
            lookups: Lookups::default(),
            next_trim: 0,
            grace: Grace::default(),
            detached_sessions: VecDeque::new(),
            moving: BTreeMap::new(),
            endings: Endings::default(),
            time: if rewinds { now } else { shard.time.max(now) },
            clock,
            living: Lives::default(),
            ending: BTreeSet::new(),
            last_heard: BTreeMap::new(),
            served_since: Timestamp::default(),
            losing: BTreeSet::new(),
            absent: Absent::default(),
            acknowledged: BTreeMap::new(),
            answered: Answered::default(),
            deleted_accounts: DeletedAccounts::default(),
            refused: Refused::default(),
        };
        home.propose(ShardChange::Activate { home: me, office, rewinds }, None, out);
        home
    }

    /// Uses these settings from now on.
    pub fn set(&mut self, settings: HomeSettings) {
        self.settings = settings;
    }

    /// The epoch, once the home serves.
    pub fn epoch(&self) -> Option<u64> {
        self.epoch
    }

    /// The time of the next entry, unless the clock is later by then.
    pub fn time(&self) -> Timestamp {
        self.time
    }

    /// What the home has refused since the last call.
    pub fn take_refused(&mut self) -> Refused {
        std::mem::take(&mut self.refused)
    }

    /// The number of entries in flight.
    pub fn in_flight(&self) -> usize {
        self.ahead.len()
    }

    /// Whether there is room for another request.
    pub fn has_room(&self) -> bool {
        self.ahead.len() < IN_FLIGHT_MAX && self.ahead.bytes() < IN_FLIGHT_BYTES_MAX && self.barrier.len() < IN_FLIGHT_MAX
    }

    /// Judges a request of a session, which came by way of an edge. The home ignores edges whose incarnation does not live.
    pub fn request(&mut self, shard: &Shard, from: Incarnation, request: &Request, context: &Context, out: &mut Vec<Output>) {
        if !self.holds_back(from, request, context) {
            self.judge(shard, from, (request, None), context, out);
        }
    }

    fn judge(
        &mut self,
        shard: &Shard,
        from: Incarnation,
        (request, revisions): (&Request, Option<Vec<Revision>>),
        context: &Context,
        out: &mut Vec<Output>,
    ) {
        if self.epoch.is_none() || !self.living.contains(from) {
            return;
        }
        if self.declines_deleted(shard, from, request, out) {
            return;
        }
        let asking = Asking { request, at: from.attachment() };
        let (session, number) = (request.session.id, request.number);
        let is_answered = self.barrier.answers(from.node, session, number) || self.answered.has(from.node, session, number);
        // Leaving is judged again even if it was answered. The edge may have repeated an earlier request before it, such as a
        // join, and that was judged again, too.
        let is_answered = is_answered && !matches!(request.ask, Ask::LeaveRooms(_));
        if self.has_moved_away(shard, asking) {
            return self.tell(asking, Verdict::Moved, out);
        }
        if is_answered || self.reading.contains(&(session, number)) {
            return;
        }
        if self.ahead.has(session, number) {
            // The receiver's shard knows no moves of the sender, so the entry's answer may go to the sender's former node.
            if matches!(request.ask, Ask::User(..)) && self.settings.feature_level >= journal::SINCE_LEVEL {
                self.done(asking, out);
            }
            return;
        }
        if shard.repeats.find(session, number).is_some() && !planted::is(Bug::DuplicateCheckOff) {
            // The request is in the log already. The edge gets its frame in any case, because it attends from its last frame on.
            return self.done(asking, out);
        }
        if matches!(request.ask, Ask::Room(..) | Ask::LeaveRooms(_) | Ask::Resume(_)) {
            // The session has a connection again, has ended, or goes to another node.
            self.parked.remove(&session);
        }
        match &request.ask {
            Ask::Room(_, stanza) if parked::says_parked(stanza) => self.note_parked(shard, asking, out),
            Ask::Room(room, stanza) => match self.account_asked(shard, (room, stanza), &request.session, context) {
                Some(account) => self.tell(asking, Verdict::AskAccount(account), out),
                None => self.ask_room(shard, (room, stanza), revisions, asking, context, out),
            },
            Ask::LeaveRooms(presence) => self.leave_all(shard, presence, asking, context, out),
            Ask::User(_, stanza) if context.disk_full && full_disk::is_message(stanza) => {
                let error = self.refuse_for_disk();
                self.answer_user(stanza.error_reply(&error), asking, out);
            }
            Ask::User(to, stanza) => self.ask_user(shard, to, stanza, asking, context.now, out),
            Ask::Session(asked) => self.ask_session(shard, asked, asking, context.now, out),
            Ask::VCardOf(account) => self.tell(asking, Verdict::VCard(self.vcard_of(shard, account)), out),
            Ask::SetVCard(Some(_)) if context.disk_full => self.tell(asking, Verdict::Declined, out),
            Ask::SetVCard(vcard) => self.set_vcard(shard, vcard.clone(), asking, out),
            Ask::Resume(resume) => self.resume(shard, *resume, asking, out),
            Ask::EdgeEnds => self.edge_ends(shard, asking, out),
            Ask::Unreadable => self.tell(asking, Verdict::Unreadable, out),
            Ask::Listings => self.tell(asking, Verdict::Listings(shard.listings()), out),
            Ask::RoomPage(query) => self.tell(asking, Verdict::RoomPage(shard.room_page(query)), out),
            Ask::Rooms(one) => self.tell(asking, Verdict::Rooms(shard.room_lines_at(one.as_ref(), context.now)), out),
            Ask::Search(search) => self.tell(asking, Verdict::Found(shard.found(search, context.now)), out),
            Ask::Sessions(which) => self.tell(asking, Verdict::Sessions(shard.bound(which)), out),
            Ask::EndSessions(sessions) => self.end_sessions(shard, sessions, asking, out),
        }
    }

    /// Answers a request without carrying it out, because a later one of the same session makes it superfluous.
    pub fn superseded(&mut self, from: Incarnation, request: &Request, out: &mut Vec<Output>) {
        if self.epoch.is_some() {
            self.done(Asking { request, at: from.attachment() }, out);
        }
    }

    /// Takes an entry that the log has committed and the shard has folded, and lets out what waited for it. Returns false if the
    /// entry ends this office.
    #[must_use]
    pub fn committed(
        &mut self,
        shard: &Shard,
        index: u64,
        entry: &ShardEntry,
        folded: &Folded,
        now: u64,
        out: &mut Vec<Output>,
    ) -> bool {
        let ours = match entry.change {
            ShardChange::Activate { home, office, .. } if home == self.me && office == self.office => {
                (self.epoch, self.served_since) = (Some(index), entry.time);
                self.begin_graces(shard, shard.rooms.keys(), 0, now);
                self.await_clients(shard.sessions.iter(), None, now);
                shard.rooms.values().for_each(|room| self.endings.note(room));
                true
            }
            // Another home has begun after this one, so this office is over. An `Activate` from before this office means nothing.
            ShardChange::Activate { .. } if self.epoch.is_some() => return false,
            ShardChange::Activate { .. } => false,
            // The log has refused an earlier proposal of this office. All later ones were decided as if that were committed.
            _ if self.epoch == Some(entry.epoch) && folded.void => return false,
            _ => self.epoch == Some(entry.epoch),
        };
        if ours {
            self.ahead.land();
        }
        out.extend(folded.frame.clone().map(Output::Frame));
        if let ShardChange::Lost(attachment) = &entry.change {
            self.losing.remove(&Incarnation::of(*attachment));
        }
        if let ShardChange::Room { room, change: Change::Moderate(_), .. } = &entry.change {
            shard.rooms.get(room).into_iter().for_each(|room| self.endings.note(room));
        }
        if let ShardChange::Room { room, change: Change::Private(private), .. } = &entry.change {
            shard.rooms.get(room).into_iter().for_each(|room| self.shared_whispers.note(room, private));
        }
        if let ShardChange::Ended(attachment) = entry.change {
            self.parked.retain(|_, node| *node != attachment.node());
            self.begin_graces(shard, folded.rooms.iter(), index, now);
            let had = self.last_heard.get(&attachment).copied().unwrap_or(Some(index));
            let bound = shard.sessions.of_attachment(attachment);
            self.await_clients(bound.iter().filter_map(|session| shard.sessions.get(session)), had, now);
            self.give_back(shard, attachment, index, out);
        }
        if let ShardChange::Resumed { session, .. } = &entry.change
            && self.moving.get(&session.id).copied() == shard.repeats.holder(session.id)
        {
            self.moving.remove(&session.id);
        }
        if ours {
            out.extend(letters::to_mentioned(shard, folded));
        }
        for room in &folded.rooms {
            let seats = || shard.rooms.get(room).into_iter().flat_map(Room::seats);
            let is_there = |asked: &Session| seats().any(|(_, seat)| seat.session == *asked && seat.detached.is_none());
            let settled = self.questions.changed(room, is_there);
            self.settle(settled, out);
        }
        self.note_availability(shard, &entry.change, out);
        self.announce_availability(shard, out);
        self.release(shard, out);
        true
    }

    /// An edge attends by a new stream. IQs for its sessions may be lost with the old one.
    pub fn attends(&mut self, shard: &Shard, node: u32, out: &mut Vec<Output>) {
        self.answered.attends(node);
        let node_of = |room: &BareJid, session: &Session| {
            let seat = shard.seating.get(room).and_then(|seats| seats.get(session));
            seat.map(|at| Incarnation::of(*at).node)
        };
        let settled = self.questions.reconnected(|room, session| node_of(room, session) == Some(node));
        self.settle(settled, out);
    }

    /// A node has all its frames up to an index.
    pub fn acknowledged(&mut self, node: u32, index: u64) {
        self.acknowledged.insert(node, index);
    }

    /// Vacates the seats whose grace is over, ends bans whose time is over, and takes the next steps for deleted accounts. `now` is
    /// in milliseconds of the home's own clock. `time` is the time of the calendar, for entries that no session asks for. `clock`
    /// is the same moment by the shard's clock, which tells how long bans last.
    pub fn tick(&mut self, shard: &Shard, now: u64, (time, clock): (Timestamp, ClockTime), out: &mut Vec<Output>) {
        (self.time, self.clock) = (self.time.max(time), clock);
        self.announce_availability(shard, out);
        self.end_detached_sessions(shard, now, out);
        self.absent.tick(now, self.settings.grace_ms);
        self.clear_deleted_accounts(shard, now, out);
        self.end_what_is_over(shard, out);
        self.give_up_lookups(shard, now, out);
        while self.has_room()
            && let Some(seat) = self.grace.over(now)
        {
            let still =
                |room: &Room| room.detached().any(|detached| detached.session == seat.session && detached.since == seat.since);
            if shard.rooms.get(&seat.room).is_some_and(still) || planted::is(Bug::ExpireStale) {
                let change = Change::Expire { session: seat.session, since: seat.since };
                self.change_room(shard, &seat.room, None, change, out);
            }
        }
    }

    /// Whether [`Home::tick`] has nothing to do for so many milliseconds, unless something happens.
    pub fn can_rest(&self, ms: u64) -> bool {
        let waits = !self.grace.is_empty() || !self.detached_sessions.is_empty() || self.absent.nodes().next().is_some();
        let ends_soon = self.endings.next().is_some_and(|end| end <= self.clock.plus(ms));
        self.in_flight() == 0
            && !waits
            && !ends_soon
            && self.deleted_accounts.is_empty()
            && self.lookups.is_empty()
            && self.presences.is_empty()
    }

    /// The barrier that the home asked for has passed or failed.
    pub fn barrier_ended(&mut self, shard: &Shard, passed: bool, out: &mut Vec<Output>) {
        self.barrier.ended(passed);
        self.release(shard, out);
    }

    /// The room with everything in flight folded in. The rules judge this one.
    fn judged(&self, shard: &Shard, room: &BareJid) -> Room {
        let ahead = self.ahead.room(room).filter(|_| !planted::is(Bug::JudgedByCommitted));
        ahead.map_or_else(|| shard.at(room), |ahead| ahead.clone().knowing(shard.sessions.generations()))
    }

    fn push_soft(
        &mut self,
        room: BareJid,
        effects: Vec<Effect>,
        answers: Vec<(Answer, Attachment)>,
        asker: Option<(Session, Attachment)>,
    ) {
        let soft = Soft { room: Some((room, effects)), answers, asker, ..Soft::default() };
        self.barrier.push(soft, self.ahead.proposed());
    }

    /// Answers the requests whose questions are settled. If such a request has an answer already, the edge drops this one.
    fn settle(&mut self, settled: impl IntoIterator<Item = Settled>, out: &mut Vec<Output>) {
        for Settled { asker, at, number, reply } in settled {
            let answer = Answer { session: asker.id, number, verdict: reply.map_or(Verdict::Done, Verdict::Reply) };
            let soft = Soft { answers: vec![(answer, at)], ..Soft::default() };
            self.barrier.push(soft, self.ahead.proposed());
        }
        self.begin_barrier(out);
    }

    /// Begins the grace of all sessions that were detached by the entry at `from`, or by a later one.
    fn begin_graces<'a>(&mut self, shard: &Shard, rooms: impl Iterator<Item = &'a BareJid>, from: u64, now: u64) {
        if planted::is(Bug::DetachEndless) {
            return;
        }
        let until = now + self.settings.grace_ms;
        for jid in rooms {
            let Some(room) = shard.rooms.get(jid) else { continue };
            for detached in room.detached().filter(|detached| detached.since >= from) {
                let at = shard.seating.get(jid).and_then(|seats| seats.get(&detached.session));
                at.into_iter().for_each(|at| self.absent.gone(Incarnation::of(*at).node));
                self.grace.begin(grace::Seat { until, room: jid.clone(), session: detached.session, since: detached.since });
            }
        }
    }

    fn begin_barrier(&mut self, out: &mut Vec<Output>) {
        if self.barrier.begin(self.ahead.proposed()) {
            out.push(Output::Barrier);
        }
    }

    fn release(&mut self, shard: &Shard, out: &mut Vec<Output>) {
        while let Some(mut soft) = self.barrier.pop(self.ahead.committed()) {
            out.extend(soft.cleared.take().map(|(account, number)| Output::Cleared(account, number)));
            out.extend(soft.reading.take().map(|reading| Output::Read(reading.of_committed(shard))));
            out.extend(soft.looking_up.take().map(|asked| Output::LookUp(asked.of_committed(shard))));
            out.extend(std::mem::take(&mut soft.letters).into_iter().map(Box::new).map(Output::Letter));
            if let (Some((session, after)), Some((answer, _))) = (soft.catching_up.take(), soft.answers.first_mut()) {
                answer.verdict = resuming::caught_up(shard, &session, after);
            }
            for (answer, at) in &soft.answers {
                self.answered.note(Incarnation::of(*at).node, answer.session, answer.number);
            }
            let frame = soft_frame(shard, soft);
            if !frame.nodes.is_empty() {
                out.push(Output::Frame(Arc::new(frame)));
            }
        }
        self.begin_barrier(out);
    }
}

/// The frame goes to the sessions that sit in the room now, not to those that sat there when the answer was decided.
fn soft_frame(shard: &Shard, soft: Soft) -> Frame {
    let mut frame = Frame::default();
    if let Some((room, effects)) = soft.room {
        let seats = shard.seating.get(&room);
        let asker = soft.asker.as_ref().map(|(session, at)| (session, *at));
        frame.add_soft(room, effects, seats, asker);
    }
    for (direct, attachment) in soft.direct {
        frame.concern(attachment);
        frame.direct.push(direct);
    }
    for (answer, attachment) in soft.answers {
        frame.answers.push(answer);
        frame.concern(attachment);
    }
    frame
}
