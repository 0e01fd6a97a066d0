//! A node's client-facing side of one shard. The edge sends the requests of its sessions to the home, and retries them until they
//! are answered. It applies the home's frames to its seats, and sends their stanzas to the sessions.

mod astray;
mod blocking;
pub mod driver;
mod fan_out;
mod lost_lines;
mod replies;
mod sessions;
mod shutdown;
pub mod signals;
mod taken;

use std::collections::BTreeMap;

use conclave_accounts::SessionRequest;
use conclave_accounts::features::pending::Taken;
use conclave_muc::Seats;
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Condition, Session, StanzaError, StanzaName};

use crate::delivery::EncodedFrame;
use crate::delivery::answer::{Answer, HomeReply};
use crate::delivery::request::{Request, RequestKind};
use crate::planted;
use astray::Astray;
use lost_lines::LostLines;
pub use replies::crowded;
pub use sessions::Sessions;
use signals::Held;
use taken::TakenReports;

/// The timeout of a request, in milliseconds. After it, the edge tells the session that the outcome is unknown.
pub const PATIENCE_MS: u64 = 4_500;

/// The number of log entries between two acknowledgements from the edge. An acknowledgement lets replicas drop the frames that it
/// covers.
const ACKNOWLEDGE_EVERY: u64 = 64;

/// Actions for the edge's driver, which must execute them in the order in which the edge emits them.
#[derive(Clone, PartialEq, Debug)]
pub enum EdgeOutput {
    /// Send a request to the home.
    Ask(Request),
    /// Tell the home that the edge has all frames up to an index.
    Acknowledge(u64),
    /// Tell the home that clients have taken pending messages.
    Taken(Vec<Taken>),
    /// Return an undeliverable user-to-user stanza to its sender.
    Bounce(Bounce),
    /// A request has been answered, or the edge has given up on it.
    Answered {
        /// The id of the session that made the request.
        session: u64,
        /// The number that the session gave the request.
        number: u64,
        /// The request's outcome; `None` if the outcome is unknown.
        verdict: Option<HomeReply>,
    },
}

/// A stanza between users that could not be delivered.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Bounce {
    /// The session that should have received the stanza.
    pub session: Session,
    /// The stanza's XML, as addressed to the receiver.
    pub stanza: Vec<u8>,
    /// Why the delivery failed.
    pub why: Undelivered,
}

/// Why a stanza could not be delivered to a session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Undelivered {
    /// The session's queue is full, because its client reads too slowly.
    Crowded,
    /// The session has ended.
    Gone,
    /// The session has ended, but another session of its account got the message too. The sender gets no error.
    CopyGone,
    /// The gateway cannot open a stream to the receiver's domain.
    NoServer,
    /// `s2s_push_only` keeps the stanza from the receiver's domain.
    PushOnly,
    /// The receiver is banned, or its domain is denied.
    Banned,
    /// The receiver's server would end the stream for a stanza of this size.
    TooLong,
}

impl Bounce {
    /// What becomes of a stanza that an ended session has not read; `None` if it is simply dropped.
    pub fn of_unread(session: &Session, unread: &Outgoing) -> Option<Bounce> {
        let (stanza, why) = match unread {
            Outgoing::Whole(stanza) => (stanza, Undelivered::Gone),
            Outgoing::Copy(stanza) if StanzaName::of(stanza) == Some(StanzaName::Message) => (stanza, Undelivered::CopyGone),
            Outgoing::Copy(_) | Outgoing::Stanza(_) => return None,
        };
        Some(Bounce { session: session.clone(), stanza: stanza.to_vec(), why })
    }
}

/// A gap before the frame that has just arrived. The edge must subscribe again to get the missing frames.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hole {
    /// The index of the last frame that the edge has.
    pub have: u64,
    /// The index that the frame after the gap names as its predecessor.
    pub previous: u64,
}

/// A node's client-facing side of one shard. `H` is the type of a handle to a session.
#[derive(Debug)]
pub struct Edge<H> {
    node: u32,
    rooms: BTreeMap<BareJid, Seats<H>>,
    /// `Some` while the edge is astray. It is cleared once the sessions have been told of their removal from the rooms.
    astray: Option<Astray<H>>,
    /// The index of the last applied frame; `None` before the first.
    have: Option<u64>,
    acknowledged: u64,
    /// The epoch of the last home that the edge subscribed to.
    epoch: u64,
    /// Whether the edge is subscribed to a home.
    is_subscribed: bool,
    /// The unanswered requests, keyed by a counter that gives their order of arrival.
    waiting: BTreeMap<u64, Waiting>,
    next: u64,
    held: Option<Held>,
    /// The keys of `waiting`, by session id and request number.
    places: BTreeMap<(u64, u64), u64>,
    /// The relayed IQs that still await a reply from another session. The key is the sender's session id and request number.
    relayed: BTreeMap<(u64, u64), Request>,
    reports: TakenReports<H>,
    lost_lines: LostLines,
}

#[derive(Debug)]
struct Waiting {
    request: Request,
    since: u64,
    /// Whether the edge has permanently missed frames while this request was waiting.
    has_missed_frames: bool,
}

impl<H: Clone> Edge<H> {
    /// Creates an edge on `node` that has received no frames yet.
    pub fn new(node: u32) -> Edge<H> {
        Edge {
            node,
            rooms: BTreeMap::new(),
            astray: None,
            have: None,
            acknowledged: 0,
            epoch: 0,
            is_subscribed: false,
            waiting: BTreeMap::new(),
            next: 0,
            held: None,
            places: BTreeMap::new(),
            relayed: BTreeMap::new(),
            reports: TakenReports::new(),
            lost_lines: LostLines::default(),
        }
    }

    /// The index of the last applied frame. The edge subscribes to the frames after it.
    pub fn have(&self) -> Option<u64> {
        self.have
    }

    /// Whether the edge has permanently missed frames, and still waits for the frame that removes its occupants.
    pub fn is_astray(&self) -> bool {
        self.astray.is_some()
    }

    /// Whether the edge is subscribed to a home.
    pub fn is_subscribed(&self) -> bool {
        self.is_subscribed
    }

    /// How many requests are unanswered.
    pub fn unanswered(&self) -> usize {
        self.waiting.len()
    }

    /// Queues a request of a session. The edge sends it now, or as soon as it has a home. `now` is this node's monotonic time in
    /// milliseconds.
    pub fn ask(&mut self, request: Request, now: u64, out: &mut Vec<EdgeOutput>) {
        if let RequestKind::Session(SessionRequest::Unbind { session }) = &request.kind {
            self.forget_rebinding(session, out);
        }

        self.release(out);
        let place = self.queue(request, now);
        self.send_from(place, out);
    }

    /// Drops all requests of a session that has moved to another node. The client resends its stanzas to that node.
    pub fn let_go(&mut self, session: u64, out: &mut Vec<EdgeOutput>) {
        self.relayed.retain(|(asker, _), _| *asker != session);
        for request in self.take_waiting(session, u64::MAX, |_| true) {
            out.push(EdgeOutput::Answered { session, number: request.number, verdict: Some(HomeReply::Moved) });
        }
    }

    /// Handles a replica's acceptance of the subscription. `life` is the number of the edge's incarnation. `epoch` is `None` if
    /// the replica is not the home.
    pub fn subscribed(&mut self, epoch: Option<u64>, from: u64, reset: bool, life: u32, out: &mut Vec<EdgeOutput>) {
        if reset {
            // Go astray only if the edge has received a frame before. Otherwise it has no occupants to remove.
            if self.have.is_some() {
                self.astray.get_or_insert_with(Astray::new).take(&mut self.rooms);
                self.waiting.values_mut().for_each(|waiting| waiting.has_missed_frames = true);
            }
            self.rooms.clear();
            // Never lower `have`, the index of the newest frame received. Another replica may already have sent frames newer than
            // `from`, and those must not be applied twice.
            self.have = self.have.max(Some(from));
        }

        if let Some(astray) = &mut self.astray {
            astray.note_subscription(life);
        }

        self.have = self.have.or(Some(from));
        let Some(epoch) = epoch else { return };

        self.epoch = epoch;
        self.is_subscribed = true;

        self.reports.repeat();
        self.reports.send(out);

        self.held = None;
        self.send_from(0, out);
    }

    /// Handles the loss of the home, which is unreachable or no longer leads. Sessions that await the reply to a relayed IQ get
    /// an error, because the reply may be lost.
    pub fn unsubscribed(&mut self, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        self.is_subscribed = false;
        for request in std::mem::take(&mut self.relayed).into_values() {
            give_up(&request, &StanzaError::wait("the connection to the room's server was lost; try again"), sessions, out);
            sessions.find(&request.session).inspect(|handle| sessions.settled(handle, request.number));
        }
    }

    /// Applies a frame to the seats, sends its stanzas in order, and completes the requests that it answers. `previous` is the
    /// index of the preceding frame.
    pub fn deliver(
        &mut self,
        previous: u64,
        frame: &EncodedFrame,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<EdgeOutput>,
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
            // A deliberate bug that tests can switch on, to check that they detect a lost frame.
            if planted::loses_frame() {
                return Ok(());
            }
        }

        for (room, handle) in self.astray.iter_mut().flat_map(Astray::take_vacated) {
            sessions.seated(&handle, &room, None);
        }

        for handle in frame.seats_lost.iter().filter_map(|session| sessions.find(session)) {
            sessions.lost_seat(&handle);
        }

        let unseated = self.hears_that_it_is_unseated(frame);
        let reply = self.judge_reply(frame, sessions);
        let unwanted = reply.filter(|reply| !reply.is_wanted);
        for (room, parts) in &frame.sections {
            let parts = parts.iter().filter(|part| unwanted.is_none_or(|reply| reply.in_room(part).is_none()));
            if planted::doubles_frame(frame.index) {
                self.deliver_room(room, parts.clone().filter(|part| part.is_message()), true, sessions, out);
            }
            self.deliver_room(room, parts, frame.index.is_some(), sessions, out);
        }

        if unseated {
            self.begin_again(sessions);
        }

        self.deliver_direct(&frame.direct, reply, sessions, out);
        self.watch_holders(frame, sessions, out);
        for answer in &frame.answers {
            self.answered(answer, sessions, out);
        }

        self.acknowledge(if frame.is_for_one() { 1 } else { ACKNOWLEDGE_EVERY }, out);
        Ok(())
    }

    /// Advances the edge to `index`, past entries that do not concern this edge.
    pub fn nothing_until(&mut self, index: u64, out: &mut Vec<EdgeOutput>) {
        if self.have < Some(index) {
            self.have = Some(index);
            self.acknowledge(ACKNOWLEDGE_EVERY, out);
        }
    }

    /// The time at which the oldest request times out; `None` if no request can time out. The caller must call `tick` then.
    pub fn patience_ends_at(&self) -> Option<u64> {
        let oldest = self.waiting.values().find(|waiting| !waiting.request.kind.is_repeated_until_answered());
        oldest.map(|waiting| waiting.since + PATIENCE_MS)
    }

    /// Gives up on the requests that have timed out, and sends their sessions an error.
    pub fn tick(&mut self, now: u64, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        let late = |waiting: &Waiting| waiting.since + PATIENCE_MS <= now && !waiting.request.kind.is_repeated_until_answered();
        let late: Vec<u64> = self.waiting.iter().filter(|(_, waiting)| late(waiting)).map(|(place, _)| *place).collect();
        for place in late {
            let Some(Waiting { request, .. }) = self.waiting.remove(&place) else { continue };
            self.places.remove(&(request.session.id, request.number));
            let owner =
                if matches!(request.kind, RequestKind::AccountStanza(_) | RequestKind::Remote(_)) { "account" } else { "room" };
            let text =
                format!("the {owner}'s servers are currently unreachable; it is not known whether the request was carried out");
            give_up(&request, &StanzaError::wait(text), sessions, out);
            self.give_up_later_lines(&request, now, sessions, out);
        }
    }

    /// Adds a request to the unanswered ones, and returns its key in `waiting`.
    fn queue(&mut self, request: Request, now: u64) -> u64 {
        let key = (request.session.id, request.number);
        let place = self.next;
        self.next += 1;
        self.places.insert(key, place);
        self.waiting.insert(place, Waiting { request, since: now, has_missed_frames: false });
        place
    }

    /// Sends the unanswered requests from `place` on, if the edge has a home.
    fn send_from(&self, place: u64, out: &mut Vec<EdgeOutput>) {
        if !self.is_subscribed {
            return;
        }

        for (_, waiting) in self.waiting.range(place..) {
            let mut request = waiting.request.clone();
            let session = request.session.id;
            let lowest = self.places.range((session, 0)..=(session, u64::MAX)).next();
            request.floor = lowest.map_or(request.number, |((_, number), _)| *number).min(request.floor);
            out.push(EdgeOutput::Ask(request));
        }
    }

    /// Whether `frame` ends the astray state. An astray edge waits for frames that remove this node's occupants from their rooms.
    /// The state ends with the last such frame.
    fn hears_that_it_is_unseated(&mut self, frame: &EncodedFrame) -> bool {
        let unseated = frame.unseated.filter(|unseated| unseated.node == self.node);
        let heard = self.astray.as_mut().zip(unseated).map(|(astray, unseated)| astray.hears(frame, unseated.number));
        heard.unwrap_or(false)
    }

    /// Ends the astray state. Some sessions may have missed the frame that removed them from a room, so this tells them now.
    fn begin_again(&mut self, sessions: &impl Sessions<Handle = H>) {
        for (session, handle, farewell) in self.astray.take().into_iter().flat_map(Astray::untold) {
            // Send the removal presence only if the session still exists.
            if sessions.find(&session).is_some() {
                sessions.lost_seat(&handle);
                sessions.send(&handle, &farewell);
            }
        }
    }

    fn answered(&mut self, answer: &Answer, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        let Answer { session, number, mut verdict } = answer.clone();
        let key = (session, number);
        let waiting = self.places.remove(&key).and_then(|place| self.waiting.remove(&place));
        let request = match (waiting, &verdict) {
            (Some(waiting), HomeReply::Relayed) => {
                if let Some((handle, iq)) = sessions.find(&waiting.request.session).zip(waiting.request.kind.stanza()) {
                    sessions.asked(&handle, number, iq);
                }
                self.relayed.insert(key, waiting.request);
                None
            }
            // A duplicate answer: the request was retried before its first answer arrived.
            (None, HomeReply::Relayed) => return,
            (Some(waiting), _) => Some(waiting.request),
            (None, _) => match self.relayed.remove(&key) {
                Some(request) => {
                    sessions.find(&request.session).inspect(|handle| sessions.settled(handle, number));
                    Some(request)
                }
                // The request is no longer pending: its session already got an answer or a timeout error.
                None => return,
            },
        };

        match (&mut verdict, request) {
            (HomeReply::CaughtUp { upto, stanzas }, Some(request)) => {
                if let Some(handle) = sessions.find(&request.session) {
                    sessions.caught_up(&handle, blocking::unblocked(std::mem::take(stanzas), &handle, sessions));
                }
                self.nothing_until(*upto, out);
            }
            (HomeReply::Reply(reply), Some(request)) => replies::relay(&request, reply, sessions),
            (_, Some(request)) if matches!(request.kind, RequestKind::LeaveRooms(_)) => {
                self.forget_before(&request, sessions, out)
            }
            (HomeReply::Unreadable, Some(request)) => {
                let error =
                    StanzaError::new(Condition::InternalServerError).text("the room's server could not decode the request");
                return give_up(&request, &error, sessions, out);
            }
            _ => {}
        }
        out.push(EdgeOutput::Answered { session, number, verdict: Some(verdict) });
    }

    /// Drops the pending `Rebind` requests of an ending session. Otherwise the edge could retry one after the session's `Unbind`,
    /// and the session would stay bound forever.
    fn forget_rebinding(&mut self, of: &Session, out: &mut Vec<EdgeOutput>) {
        let is_rebinding = |kind: &RequestKind| matches!(kind, RequestKind::Session(SessionRequest::Rebind { .. }));
        for request in self.take_waiting(of.id, u64::MAX, is_rebinding) {
            out.push(EdgeOutput::Answered { session: of.id, number: request.number, verdict: None });
        }
    }

    /// Gives up on a session's unanswered requests from before `gone`, its request to leave all rooms.
    ///
    /// The home answers in order and has now answered `gone`, so the earlier answers must be lost. The edge does not retry,
    /// because a retry would take effect after the session has left. Stanzas to accounts do not depend on seats, so they stay.
    fn forget_before(&mut self, gone: &Request, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        let is_of_node = |kind: &RequestKind| kind.is_repeated_until_answered() && !matches!(kind, RequestKind::LeaveRooms(_));
        for request in self.take_waiting(gone.session.id, gone.number, |kind| {
            !is_of_node(kind) && !matches!(kind, RequestKind::AccountStanza(_))
        }) {
            let text = "the response was lost before you left; it is not known whether the request was carried out";
            give_up(&request, &StanzaError::wait(text), sessions, out);
        }
    }

    /// Removes and returns unanswered requests of `session`. It takes a request if its number is less than `below` and `which`
    /// accepts its kind.
    fn take_waiting(&mut self, session: u64, below: u64, which: impl Fn(&RequestKind) -> bool) -> Vec<Request> {
        let places: Vec<((u64, u64), u64)> =
            self.places.range((session, 0)..(session, below)).map(|(key, place)| (*key, *place)).collect();
        let mut taken = Vec::new();

        for (key, place) in places {
            if self.waiting.get(&place).is_some_and(|waiting| which(&waiting.request.kind)) {
                self.places.remove(&key);
                taken.extend(self.waiting.remove(&place).map(|waiting| waiting.request));
            }
        }
        taken
    }

    fn acknowledge(&mut self, every: u64, out: &mut Vec<EdgeOutput>) {
        let have = self.have.unwrap_or(0);
        if have >= self.acknowledged + every {
            self.acknowledged = have;
            out.push(EdgeOutput::Acknowledge(have));
        }
    }
}

fn give_up<H: Clone>(request: &Request, error: &StanzaError, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
    if let Some((handle, stanza)) =
        sessions.find(&request.session).zip(request.kind.stanza().filter(|stanza| stanza.may_be_answered()))
    {
        replies::refuse(request, error, &handle, sessions);
        sessions.gave_up(&handle, stanza);
    }
    out.push(EdgeOutput::Answered { session: request.session.id, number: request.number, verdict: None });
}
