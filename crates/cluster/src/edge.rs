//! A node's side of one shard. The edge sends the requests of its sessions to the home, and repeats them until they are answered.
//! It folds the home's frames into its seating, and sends their stanzas to the sessions.

mod astray;
pub mod driver;
mod replies;
mod sessions;
mod shutdown;

use std::collections::BTreeMap;

use conclave_accounts::sessions::SessionRequest;
use conclave_muc::{Audience, SeatChange, Seats, View};
use conclave_xmpp::{BareJid, Condition, Encoded, Session, StanzaError, StanzaName};

use crate::delivery::answer::{Answer, Verdict};
use crate::delivery::frame::Direct;
use crate::delivery::request::{Ask, Request};
use crate::delivery::{EncodedFrame, Part, Views};
use crate::planted;
use astray::Astray;
use replies::Reply;
pub use replies::crowded;
pub use sessions::Sessions;

/// Milliseconds for which an edge waits for the answer to a request. Then it tells the session itself that the outcome is
/// unknown.
pub const PATIENCE_MS: u64 = 4_500;

/// Entries after which an edge acknowledges its frames, so that replicas need not keep them.
const ACKNOWLEDGE_EVERY: u64 = 64;

/// Tasks for the edge's driver, which carries them out in this order.
#[derive(Clone, PartialEq, Debug)]
pub enum Output {
    /// Send a request to the home.
    Ask(Request),
    /// Tell the home that the edge has all frames up to an index.
    Acknowledge(u64),
    /// Send a stanza between users back to its sender.
    Bounce(Bounce),
    /// Note that a request is over.
    Answered {
        /// The session's id.
        session: u64,
        /// The request's number.
        number: u64,
        /// The outcome; `None` if it is unknown.
        verdict: Option<Verdict>,
    },
}

/// A stanza between users that the receiver did not take.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bounce {
    /// The receiver.
    pub session: Session,
    /// The stanza, as the receiver would have got it.
    pub stanza: Vec<u8>,
    /// Why the receiver did not take it.
    pub why: Undelivered,
}

/// Why a session did not take a stanza.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Undelivered {
    /// Its queue is full, because its client reads too slowly.
    Crowded,
    /// It has ended.
    Gone,
}

/// Frames are missing before the one that has just come. The edge has to attend again to get them.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hole {
    /// The entry of the last frame that the edge has.
    pub have: u64,
    /// The entry of the frame before the new one.
    pub previous: u64,
}

/// The edge's side of one shard.
#[derive(Debug)]
pub struct Edge<H> {
    node: u32,
    rooms: BTreeMap<BareJid, Seats<H>>,
    /// Set while frames are lost for good, and sessions have yet to be told that they were removed.
    astray: Option<Astray<H>>,
    /// The entry of the last frame that is folded; `None` before the first.
    have: Option<u64>,
    acknowledged: u64,
    /// The epoch of the last home that the edge attended.
    epoch: u64,
    /// Whether the edge attends a home.
    attends: bool,
    /// Unanswered requests, in the order in which they came.
    waiting: BTreeMap<u64, Waiting>,
    next: u64,
    /// The places in `waiting`, by session and number.
    places: BTreeMap<(u64, u64), u64>,
    /// IQs that the home has passed on to another session, which has yet to answer.
    relayed: BTreeMap<(u64, u64), Request>,
}

#[derive(Debug)]
struct Waiting {
    request: Request,
    since: u64,
    /// Whether frames were lost for good since then.
    has_missed_frames: bool,
}

impl<H: Clone> Edge<H> {
    /// The edge of a node, without any frame.
    pub fn new(node: u32) -> Edge<H> {
        Edge {
            node,
            rooms: BTreeMap::new(),
            astray: None,
            have: None,
            acknowledged: 0,
            epoch: 0,
            attends: false,
            waiting: BTreeMap::new(),
            next: 0,
            places: BTreeMap::new(),
            relayed: BTreeMap::new(),
        }
    }

    /// The entry of the last frame that is folded. The edge attends from there on.
    pub fn have(&self) -> Option<u64> {
        self.have
    }

    /// Whether frames are lost for good, and the frame of the entry that removes the edge's occupants has not come yet.
    pub fn is_astray(&self) -> bool {
        self.astray.is_some()
    }

    /// Whether the edge attends a home.
    pub fn attends(&self) -> bool {
        self.attends
    }

    /// How many requests are unanswered.
    pub fn unanswered(&self) -> usize {
        self.waiting.len()
    }

    /// Takes a request of a session. The edge sends it now, or as soon as there is a home. `now` is in milliseconds of this
    /// node's own clock.
    pub fn ask(&mut self, request: Request, now: u64, out: &mut Vec<Output>) {
        if let Ask::Session(SessionRequest::Unbind { session }) = &request.ask {
            self.forget_rebinding(session, out);
        }
        let key = (request.session.id, request.number);
        let place = self.next;
        self.next += 1;
        self.places.insert(key, place);
        self.waiting.insert(place, Waiting { request, since: now, has_missed_frames: false });
        if self.attends {
            self.send(place, out);
        }
    }

    /// Drops all requests of a session that has gone to another node. Its client sends them again there.
    pub fn let_go(&mut self, session: u64, out: &mut Vec<Output>) {
        self.relayed.retain(|(asker, _), _| *asker != session);
        for request in self.take_waiting(session, u64::MAX, |_| true) {
            out.push(Output::Answered { session, number: request.number, verdict: Some(Verdict::Moved) });
        }
    }

    /// A replica lets this edge attend, as the incarnation with the number `life`. The replica is the home if it names an
    /// `epoch`.
    pub fn joined(&mut self, epoch: Option<u64>, from: u64, reset: bool, life: u32, out: &mut Vec<Output>) {
        if reset {
            // An edge without any frame has no session to tell.
            if self.have.is_some() {
                self.astray.get_or_insert_with(Astray::new).take(&mut self.rooms);
                self.waiting.values_mut().for_each(|waiting| waiting.has_missed_frames = true);
            }
            self.rooms.clear();
            // Another replica may have sent later frames meanwhile. They must not be folded again.
            self.have = self.have.max(Some(from));
        }
        if let Some(astray) = &mut self.astray {
            astray.attends(life);
        }
        self.have = self.have.or(Some(from));
        let Some(epoch) = epoch else { return };
        self.epoch = epoch;
        self.attends = true;
        let places: Vec<u64> = self.waiting.keys().copied().collect();
        places.into_iter().for_each(|place| self.send(place, out));
    }

    /// The home is out of reach, or is the home no more. The answers to IQs that it has passed on may be lost, so their senders
    /// get an error.
    pub fn left(&mut self, sessions: &impl Sessions<Handle = H>, out: &mut Vec<Output>) {
        self.attends = false;
        for request in std::mem::take(&mut self.relayed).into_values() {
            give_up(&request, &StanzaError::wait("the connection to the room's server was lost; try again"), sessions, out);
            sessions.find(&request.session).inspect(|handle| sessions.settled(handle, request.number));
        }
    }

    /// Folds a frame into the seating, sends its stanzas in their order, and notes the requests that it answers. `previous` is
    /// the entry of the frame before it.
    pub fn deliver(
        &mut self,
        previous: u64,
        frame: &EncodedFrame,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<Output>,
    ) -> Result<(), Hole> {
        if let Some(index) = frame.index {
            let have = self.have.unwrap_or(previous);
            if index <= have {
                return Ok(());
            }
            if previous > have {
                return Err(Hole { have, previous });
            }
            self.have = Some(index);
            // Only in tests with bugs on purpose.
            if planted::loses_frame() {
                return Ok(());
            }
        }
        for (room, handle) in self.astray.iter_mut().flat_map(Astray::take_vacated) {
            sessions.seated(&handle, &room, false);
        }
        let unseated = self.hears_that_it_is_unseated(frame);
        let reply = self.judge_reply(frame, sessions);
        let unwanted = reply.filter(|reply| !reply.is_wanted);
        for (room, parts) in &frame.sections {
            let parts = parts.iter().filter(|part| unwanted.is_none_or(|reply| reply.in_room(part).is_none()));
            self.deliver_room(room, parts, frame.index.is_some(), sessions);
        }
        if unseated {
            self.begin_again(sessions);
        }
        self.deliver_direct(&frame.direct, reply, sessions, out);
        for answer in &frame.answers {
            self.answered(answer, sessions, out);
        }
        self.acknowledge(if frame.is_for_one() { 1 } else { ACKNOWLEDGE_EVERY }, out);
        Ok(())
    }

    /// The edge has all its frames up to an index. The entries since the last frame do not concern it.
    pub fn nothing_until(&mut self, index: u64, out: &mut Vec<Output>) {
        if self.have < Some(index) {
            self.have = Some(index);
            self.acknowledge(ACKNOWLEDGE_EVERY, out);
        }
    }

    /// When `tick` has to answer the next request, if no home answers it before.
    pub fn patience_ends_at(&self) -> Option<u64> {
        let oldest = self.waiting.values().find(|waiting| !waiting.request.ask.is_repeated_until_answered());
        oldest.map(|waiting| waiting.since + PATIENCE_MS)
    }

    /// Answers the sessions whose requests no home has answered in time.
    pub fn tick(&mut self, now: u64, sessions: &impl Sessions<Handle = H>, out: &mut Vec<Output>) {
        let late = |waiting: &Waiting| waiting.since + PATIENCE_MS <= now && !waiting.request.ask.is_repeated_until_answered();
        let late: Vec<u64> = self.waiting.iter().filter(|(_, waiting)| late(waiting)).map(|(place, _)| *place).collect();
        for place in late {
            let Some(Waiting { request, .. }) = self.waiting.remove(&place) else { continue };
            self.places.remove(&(request.session.id, request.number));
            let text = "the room's servers are currently unreachable; it is not known whether the request was carried out";
            give_up(&request, &StanzaError::wait(text), sessions, out);
        }
    }

    fn send(&mut self, place: u64, out: &mut Vec<Output>) {
        let Some(waiting) = self.waiting.get(&place) else { return };
        let mut request = waiting.request.clone();
        let session = request.session.id;
        let lowest = self.places.range((session, 0)..=(session, u64::MAX)).next();
        request.floor = lowest.map_or(request.number, |((_, number), _)| *number).min(request.floor);
        out.push(Output::Ask(request));
    }

    fn deliver_direct(&self, all: &[Direct], reply: Option<Reply>, sessions: &impl Sessions<Handle = H>, out: &mut Vec<Output>) {
        for direct in all {
            let of_reply = reply.and_then(|reply| {
                let (asker, bytes) = reply.outside(direct)?;
                Some((asker, Encoded::of_receiver(bytes, asker.jid.as_str())?, reply.is_wanted))
            });
            if let Some((asker, stanza, is_wanted)) = of_reply {
                sessions.find(asker).filter(|_| is_wanted).inspect(|handle| sessions.send(handle, &stanza));
                continue;
            }
            match direct {
                // The session is on another node, whose edge gets this stanza, too.
                Direct::Stanza { node, .. } if *node != self.node && *node != Direct::NO_NODE => {}
                Direct::Stanza { session, node, bytes } => {
                    let send = if Direct::are_copies(all) { Sessions::send_copy } else { Sessions::send_whole };
                    let why = match sessions.find(session) {
                        Some(handle) if send(sessions, &handle, bytes) => continue,
                        Some(_) => Undelivered::Crowded,
                        // The stanza waits in the ring until the session is resumed, or the home gives it back.
                        None if *node == Direct::NO_NODE => continue,
                        None => Undelivered::Gone,
                    };
                    out.push(Output::Bounce(Bounce { session: session.clone(), stanza: bytes.clone(), why }));
                }
                Direct::Replaced(session) => sessions.find(session).iter().for_each(|handle| sessions.replaced(handle)),
                Direct::Ended(session) => sessions.find(session).iter().for_each(|handle| sessions.ended(handle)),
                Direct::Moved { session, moves } => {
                    sessions.find(session).iter().for_each(|handle| sessions.moved(handle, *moves))
                }
            }
        }
    }

    fn deliver_room<'a>(
        &mut self,
        room: &BareJid,
        parts: impl Iterator<Item = &'a Part>,
        logged: bool,
        sessions: &impl Sessions<Handle = H>,
    ) {
        let mut seats = self.rooms.remove(room).unwrap_or_default();
        for part in parts {
            match part {
                // Do not seat a session again until it has been told that it was removed.
                Part::Seat(SeatChange::Taken { session, .. }) if self.is_to_hear(room, session) => {}
                Part::Seat(change) => {
                    let (former, is_here) = match change {
                        SeatChange::Left(jid) => (seats.find(jid), false),
                        SeatChange::Taken { session, attachment, .. } => (seats.get(session), attachment.node() == self.node),
                        SeatChange::Moderator(..) | SeatChange::RealJidsForAll(_) => (None, false),
                    };
                    former.into_iter().for_each(|handle| sessions.seated(handle, room, false));
                    let find = |session: &Session| sessions.find(session).filter(|_| is_here);
                    seats.fold(change, |session| find(session).inspect(|handle| sessions.seated(handle, room, true)));
                }
                // The session was at another node then.
                Part::Send { only: Some(node), .. } if *node != self.node => {}
                Part::Send { to, shown_nick, views, .. } => {
                    if let Audience::Session(session) = to
                        && seats.get(session).is_none()
                    {
                        // The session has no seat here. It still gets answers, and the notice that it was removed. If that notice
                        // has yet to come, a logged frame brings the session nothing else before it than IQs.
                        let found = sessions.find(session).zip(views.single());
                        let lacks = logged && self.is_to_hear(room, session);
                        if let Some((handle, stanza)) = found.filter(|(_, stanza)| !lacks || stanza.name == StanzaName::Iq) {
                            sessions.send(&handle, stanza);
                        }
                        continue;
                    }
                    seats.each(to, shown_nick.as_ref(), |handle, view| send_to(Some(handle), views, view, sessions));
                }
            }
        }
        if !seats.is_empty() {
            self.rooms.insert(room.clone(), seats);
        }
    }

    fn is_to_hear(&self, room: &BareJid, session: &Session) -> bool {
        self.astray.as_ref().is_some_and(|astray| astray.believes(room, session))
    }

    /// Whether this is the frame of the entry that removes the last occupants of this edge.
    fn hears_that_it_is_unseated(&mut self, frame: &EncodedFrame) -> bool {
        let unseated = frame.unseated.filter(|unseated| unseated.node == self.node);
        let heard = self.astray.as_mut().zip(unseated).map(|(astray, unseated)| astray.hears(frame, unseated.number));
        heard.unwrap_or(false)
    }

    /// Tells the sessions that the entry's frame has not told: they had lost their seats in frames that this edge missed.
    fn begin_again(&mut self, sessions: &impl Sessions<Handle = H>) {
        for (session, handle, farewell) in self.astray.take().into_iter().flat_map(Astray::untold) {
            // A session that has ended needs no notice.
            if sessions.find(&session).is_some() {
                sessions.send(&handle, &farewell);
            }
        }
    }

    fn answered(&mut self, answer: &Answer, sessions: &impl Sessions<Handle = H>, out: &mut Vec<Output>) {
        let Answer { session, number, mut verdict } = answer.clone();
        let key = (session, number);
        let waiting = self.places.remove(&key).and_then(|place| self.waiting.remove(&place));
        let request = match (waiting, &verdict) {
            (Some(waiting), Verdict::Relayed) => {
                if let Some((handle, iq)) = sessions.find(&waiting.request.session).zip(waiting.request.ask.stanza()) {
                    sessions.asked(&handle, number, iq);
                }
                self.relayed.insert(key, waiting.request);
                None
            }
            // The request was repeated before its first answer came.
            (None, Verdict::Relayed) => return,
            (Some(waiting), _) => Some(waiting.request),
            (None, _) => match self.relayed.remove(&key) {
                Some(request) => {
                    sessions.find(&request.session).inspect(|handle| sessions.settled(handle, number));
                    Some(request)
                }
                // The session has had an answer, if only that the outcome is unknown.
                None => return,
            },
        };
        match (&mut verdict, request) {
            (Verdict::CaughtUp { upto, stanzas }, Some(request)) => {
                sessions.find(&request.session).iter().for_each(|handle| sessions.caught_up(handle, std::mem::take(stanzas)));
                self.nothing_until(*upto, out);
            }
            (Verdict::Reply(reply), Some(request)) => replies::relay(&request, reply, sessions),
            (_, Some(request)) if matches!(request.ask, Ask::LeaveRooms(_)) => self.forget_before(&request, sessions, out),
            (Verdict::Unreadable, Some(request)) => {
                let error =
                    StanzaError::new(Condition::InternalServerError).text("the room's server could not decode the request");
                return give_up(&request, &error, sessions, out);
            }
            _ => {}
        }
        out.push(Output::Answered { session, number, verdict: Some(verdict) });
    }

    /// Drops the requests of a session to be bound again, because the session ends. A repeat after its end would bind it for
    /// ever.
    fn forget_rebinding(&mut self, of: &Session, out: &mut Vec<Output>) {
        let is_rebinding = |ask: &Ask| matches!(ask, Ask::Session(SessionRequest::Rebind { .. }));
        for request in self.take_waiting(of.id, u64::MAX, is_rebinding) {
            out.push(Output::Answered { session: of.id, number: request.number, verdict: None });
        }
    }

    /// Gives up what a session asked before it left all rooms. The home has decided these requests, and their answers are lost. A
    /// repeat would be carried out after the session has left.
    fn forget_before(&mut self, gone: &Request, sessions: &impl Sessions<Handle = H>, out: &mut Vec<Output>) {
        let is_of_node = |ask: &Ask| ask.is_repeated_until_answered() && !matches!(ask, Ask::LeaveRooms(_));
        for request in self.take_waiting(gone.session.id, gone.number, |ask| !is_of_node(ask)) {
            let text = "the response was lost before you left; it is not known whether the request was carried out";
            give_up(&request, &StanzaError::wait(text), sessions, out);
        }
    }

    /// Takes out those unanswered requests of a session that have a number below `below` and for which `which` is true.
    fn take_waiting(&mut self, session: u64, below: u64, which: impl Fn(&Ask) -> bool) -> Vec<Request> {
        let places: Vec<((u64, u64), u64)> =
            self.places.range((session, 0)..(session, below)).map(|(key, place)| (*key, *place)).collect();
        let mut taken = Vec::new();
        for (key, place) in places {
            if self.waiting.get(&place).is_some_and(|waiting| which(&waiting.request.ask)) {
                self.places.remove(&key);
                taken.extend(self.waiting.remove(&place).map(|waiting| waiting.request));
            }
        }
        taken
    }

    fn acknowledge(&mut self, every: u64, out: &mut Vec<Output>) {
        let have = self.have.unwrap_or(0);
        if have >= self.acknowledged + every {
            self.acknowledged = have;
            out.push(Output::Acknowledge(have));
        }
    }
}

fn send_to<H: Clone>(handle: Option<&H>, views: &Views, view: View, sessions: &impl Sessions<Handle = H>) {
    if let Some((handle, stanza)) = handle.zip(views.get(view)) {
        sessions.send(handle, stanza);
    }
}

fn give_up<H: Clone>(request: &Request, error: &StanzaError, sessions: &impl Sessions<Handle = H>, out: &mut Vec<Output>) {
    let reply = request.ask.stanza().and_then(|stanza| stanza.error_reply(error));
    if let Some((handle, reply)) = sessions.find(&request.session).zip(reply) {
        sessions.send(&handle, &reply);
        request.ask.stanza().inspect(|stanza| sessions.gave_up(&handle, stanza));
    }
    out.push(Output::Answered { session: request.session.id, number: request.number, verdict: None });
}
