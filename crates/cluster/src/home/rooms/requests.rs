//! The home decides each request of a session, and then logs it, answers it or relays it.

use std::sync::Arc;

use conclave_accounts::sessions::{self, BoundSession, BoundSessions, SessionChange, SessionRefusal, SessionRequest};
use conclave_muc::{Change, Context, Effect, Origin, Outcome, RequestBody, Room};
use conclave_xmpp::{Attachment, BareJid, Condition, Element, Encoded, Feature, Jid, Session, Stanza, StanzaError, Timestamp};

use super::lookups::Found;
use super::{ENTRY_BYTES_MAX, Home, HomeOutput, budgets, full_disk};
use crate::delivery::answer::{Answer, Verdict};
use crate::delivery::frame::Direct;
use crate::delivery::request::Request;
use crate::gateway;
use crate::home::barrier::Unlogged;
use crate::home::questions::Settled;
use crate::incarnation::Incarnation;
use crate::room_quota::{Claim, RoomCount};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

/// A request, and the attachment of its session.
#[derive(Clone, Copy)]
pub(super) struct Asking<'a> {
    pub request: &'a Request,
    pub at: Attachment,
}

impl Home {
    pub(super) fn ask_room(
        &mut self,
        shard: &Shard,
        (room, stanza): (&BareJid, &Arc<Stanza>),
        Found { revisions, counted }: Found,
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        let Asking { request, at } = asking;
        // Entry times must never decrease, even if the wall clock is set back. The room's rate limit still uses the unadjusted
        // `context.now`.
        self.time = self.time.max(context.now);
        let at_entry = Context { now: self.time, clock: self.clock, ..context.clone() };
        let judged = self.speculative_room(shard, room);

        let is_delivered = self.shared_whispers.bounces_in_vain(room, stanza, request);
        match judged.decide(&conclave_muc::RoomRequest { revisions, ..request.as_room_request(at, stanza.clone()) }, &at_entry) {
            Ok(Outcome::Send(_)) if is_delivered => self.done(asking, out),

            // This is a retry, and a newer request of the session is already logged. Executing it now would reorder the two.
            Ok(Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) if self.is_overtaken(shard, request) => {
                self.decline(room, &change, stanza, asking, out);
            }
            Ok(outcome) if context.disk_full && full_disk::adds_data(&outcome, &request.session, room) => {
                let error = self.refuse_for_disk();
                self.refuse(room, stanza, asking, &error, out);
            }
            Ok(Outcome::Log(_)) if judged.is_absent() && counted.is_none() && shard.quota.is_some() => {
                let creator = request.session.jid.to_bare();
                // An account at its limit gets one count at a time, so that it cannot fill the node's queue.
                let is_in_burst = shard.quota.as_ref().is_some_and(|quota| quota.has_pending(&creator));
                let budgets = context.service.budgets_of(&creator);
                let checked = if is_in_burst { shard.holdings.check_rooms(&creator, budgets) } else { Ok(()) };
                match checked {
                    Ok(()) => self.count_rooms(shard, room, asking, context, out),
                    Err(error) => self.refuse(room, stanza, asking, &error.by(room.domain()), out),
                }
            }
            Ok(outcome) => match self.check_pace(&judged, &outcome, stanza, &request.session, context) {
                Ok(()) => self.carry_out_within_budgets(shard, (&judged, stanza), (outcome, counted), asking, context, out),
                Err(error) => self.refuse_pace(room, stanza, asking, &error, out),
            },
            Err(refusal) => {
                let error = refusal.to_error(room);
                self.refused.note(&error);
                self.refuse(room, stanza, asking, &error, out);
            }
        }
        self.begin_barrier(out);
    }

    fn carry_out_within_budgets(
        &mut self,
        shard: &Shard,
        (judged, stanza): (&Room, &Stanza),
        (outcome, counted): (Outcome, Option<(RoomCount, Claim)>),
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        let (room, proposed) = (judged.jid(), self.ahead.proposed());
        let ((rooms, claim), asker) = (counted.unzip(), asking.request.session.jid.to_bare());
        match budgets::reserve(shard, judged, (&outcome, rooms.as_ref()), &asker, &context.service) {
            Ok(reserved) => {
                self.carry_out(shard, (room, stanza), outcome, asking, context, out);
                if self.ahead.proposed() > proposed {
                    self.ahead.keep(reserved, claim);
                }
            }
            Err(error) => self.refuse(room, stanza, asking, &error, out),
        }
    }

    fn carry_out(
        &mut self,
        shard: &Shard,
        (room, stanza): (&BareJid, &Stanza),
        outcome: Outcome,
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        let Asking { request, at } = asking;
        match outcome {
            Outcome::Log(change) => self.log_room(shard, room, change, stanza, asking, out),
            Outcome::LogEach { changes, reply } => {
                if changes.into_iter().all(|change| self.change_room(shard, room, None, change, out)) {
                    self.answer(room, vec![Effect::answer(&request.session, reply)], asking, out);
                } else {
                    self.refuse_size(room, stanza, asking, out);
                }
            }
            Outcome::AskModerators { by, effects } => match self.voice_pace.count(&by, context.now) {
                Ok(()) => self.answer(room, effects, asking, out),
                Err(error) => self.refuse_pace(room, stanza, asking, &error, out),
            },
            Outcome::Letters { first, letters } => self.send_letters(shard, (room, stanza), (first, letters), asking, out),
            Outcome::Send(effects) => self.answer(room, effects, asking, out),
            Outcome::Ask(chosen) => {
                let iq = self.redirected(shard, (room, stanza), &chosen).unwrap_or(*chosen);
                let question = Effect::answer(&iq.asked, iq.stanza.clone());
                let (is_new, given_up) = self.questions.ask(room, iq, request.number, at);
                let answer = Answer { session: request.session.id, number: request.number, verdict: Verdict::Relayed };
                let question = is_new.then_some(question).into_iter().collect();
                self.push_soft(room.clone(), question, vec![(answer, at)], Some((request.session.clone(), at)));
                self.settle(given_up, out);
            }
            Outcome::Answered { asked, id, answer, .. } => {
                let settled = self.questions.answered(room, &asked, &id);
                self.settle(settled.map(|settled| Settled { reply: Some(answer), ..settled }), out);
                self.done(asking, out);
            }
            Outcome::Archive(query) => self.read(query, asking, out),
            Outcome::LookUp(lookup) => self.look_up(lookup, asking, context),
            Outcome::Nothing => self.done(asking, out),
        }
    }

    pub(super) fn log_room(
        &mut self,
        shard: &Shard,
        room: &BareJid,
        change: Change,
        stanza: &Stanza,
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
    ) {
        if !self.change_room(shard, room, Some(origin(asking)), change, out) {
            self.refuse_size(room, stanza, asking, out);
        }
    }

    /// Removes a session from all rooms of the shard.
    ///
    /// This logs one entry per room. These entries lack the request's number, so the home cannot recognise a retry. A late retry
    /// could therefore undo a newer join. To prevent that, the home ignores the request once a later request of the session is
    /// logged.
    pub(super) fn leave_all(
        &mut self,
        shard: &Shard,
        presence: &[Element],
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        let Asking { request, at } = asking;
        let context = &Context { now: context.now.max(self.time), clock: self.clock, ..context.clone() };
        self.time = context.now;
        if self.is_overtaken(shard, request) {
            return self.done(asking, out);
        }
        let mut rooms = shard.rooms_by_session.get(&request.session.jid).cloned().unwrap_or_default();
        rooms.extend(self.ahead.rooms().map(|room| room.jid().clone()));
        for room in rooms {
            let Request { session, number, floor, .. } = request.clone();
            let what = RequestBody::Gone { presence: presence.to_vec() };
            let asked = conclave_muc::RoomRequest { session, attachment: at, number, floor, what, revisions: None };
            if let Ok(Outcome::Log(change)) = self.speculative_room(shard, &room).decide(&asked, context) {
                self.change_room(shard, &room, None, change, out);
            }
        }
        self.done(asking, out);
    }

    /// Sends a stanza to the currently bound sessions of `to`. The stanza goes through the log, so it arrives exactly once even
    /// if connections break. A bare chat state (such as "typing") is relayed without the log.
    pub(super) fn ask_user(
        &mut self,
        shard: &Shard,
        to: &Jid,
        stanza: &Stanza,
        asking: Asking<'_>,
        now: Timestamp,
        out: &mut Vec<HomeOutput>,
    ) {
        let request = asking.request;
        self.time = self.time.max(now);
        let is_chat_state = matches!(stanza, Stanza::Message(message) if message.is_only_chat_state());
        let stores_messages = self.settings.has(Feature::AccountData);
        if stores_messages && !is_chat_state && matches!(stanza, Stanza::Message(_)) {
            return self.receive_message(shard, (to, stanza), asking, out);
        }
        let mut receivers = self.ahead.sessions(shard).receivers(&request.session, to, stanza);
        receivers.retain(|receiver| !receiver.is_orphaned());
        if receivers.is_empty() {
            let error = BoundSessions::unreachable(stanza).filter(|_| !(stores_messages && is_chat_state));
            return self.answer_user(error, asking, out);
        }
        let bytes = sessions::relayed(&request.session.jid, stanza).for_receiver(to.as_str());
        if is_chat_state {
            let typing =
                |receiver: BoundSession| (direct(receiver.session, receiver.attachment, bytes.clone()), receiver.attachment);
            return self.tell_directly(receivers.into_iter().map(typing).collect(), asking, out);
        }
        if self.is_overtaken(shard, request) {
            let error = StanzaError::wait("the stanza was not delivered, and the original error was lost; send it again");
            return self.answer_user(stanza.error_reply(&error), asking, out);
        }
        let to = receivers.into_iter().map(|receiver| receiver.session).collect();
        let change = ShardChange::User { origin: origin(asking), to, stanza: bytes };
        if !self.propose(change, Some((request.session.id, request.number)), out) {
            self.refused.size += 1;
            let error = StanzaError::new(Condition::PolicyViolation)
                .text(format!("the stanza exceeds the maximum of {ENTRY_BYTES_MAX} bytes"));
            self.answer_user(stanza.error_reply(&error), asking, out);
        }
    }

    pub(super) fn answer_user(&mut self, reply: Option<Encoded>, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let Asking { request, at } = asking;
        let bytes = |reply: Encoded| reply.for_receiver(request.sender().as_str());
        let direct = reply.map(|reply| (direct(request.session.clone(), at, bytes(reply)), at));
        self.tell_directly(direct.into_iter().collect(), asking, out);
    }

    fn tell_directly(&mut self, direct: Vec<(Direct, Attachment)>, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let Asking { request, at } = asking;
        let answer = Answer { session: request.session.id, number: request.number, verdict: Verdict::Done };
        let asker = Some((request.session.clone(), at));
        let unlogged = Unlogged { direct, answers: vec![(answer, at)], asker, ..Unlogged::default() };
        self.barrier.push(unlogged, self.ahead.proposed());
        self.begin_barrier(out);
    }

    pub(super) fn ask_session(
        &mut self,
        shard: &Shard,
        asked: &SessionRequest,
        asking: Asking<'_>,
        now: Timestamp,
        out: &mut Vec<HomeOutput>,
    ) {
        let at = asking.at;
        self.time = self.time.max(now);
        let mut asked = asked.clone();
        match &mut asked {
            // Several nodes may bind the gateway's session at once. A later one must not depose the first.
            SessionRequest::Bind { session, .. }
                if gateway::is_own(&session.jid) && self.gateway(shard).is_some_and(|holder| holder != *session) =>
            {
                return self.tell(asking, Verdict::Replaced, out);
            }
            SessionRequest::Bind { attachment, .. } | SessionRequest::Rebind { attachment, .. } => *attachment = at,
            SessionRequest::Resumable { .. } if !self.settings.has(Feature::SessionMoves) => {
                return self.tell(asking, Verdict::Unreadable, out);
            }
            SessionRequest::Unbind { .. } | SessionRequest::Presence { .. } | SessionRequest::Resumable { .. } => {}
        }
        let options = if let SessionRequest::Bind { options, .. } = asked { options } else { None };
        match self.ahead.sessions(shard).decide(&asked, self.settings.sessions_per_account_max) {
            // The options prove that the cluster has their feature level, even if this home has not heard of it yet.
            Ok(Some(change)) if options.is_some() => {
                let mut decision = self.decision(shard, false);
                decision.change_binding(change, options);
                self.log_decision(decision, Some(origin(asking)), out);
            }
            Ok(Some(change)) => _ = self.change_sessions(shard, Some(origin(asking)), change, out),
            Ok(None) => self.done(asking, out),
            Err(SessionRefusal::TooMany) => self.tell(asking, Verdict::TooManySessions, out),
            Err(SessionRefusal::Behind(id)) => self.tell(asking, Verdict::Behind(id), out),
            Err(SessionRefusal::Expired) => self.tell(asking, Verdict::Missed, out),
            Err(SessionRefusal::Replaced) => self.tell(asking, Verdict::Replaced, out),
        }
    }

    /// Tells the node of each of `sessions` to end that session. The session then leaves its rooms and unbinds by itself.
    pub(super) fn end_sessions(&mut self, shard: &Shard, sessions: &[Session], asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let bound = sessions.iter().filter_map(|session| shard.sessions.get(session));
        // A detached session has no node that could end it, so the home unbinds it directly.
        for waiting in bound.clone().filter(|bound| bound.is_detached()) {
            let change = SessionChange::Unbound { session: waiting.session.clone() };
            self.change_sessions(shard, None, change, out);
        }
        let told = bound.map(|bound| (Direct::Ended(bound.session.clone()), bound.attachment)).collect();
        self.tell_directly(told, asking, out);
    }

    /// Counts a stanza against the rate limit of its room.
    fn check_pace(
        &mut self,
        room: &Room,
        outcome: &Outcome,
        stanza: &Stanza,
        sender: &Session,
        context: &Context,
    ) -> Result<(), StanzaError> {
        let mut costs = room.costs(outcome, stanza, &sender.jid.to_bare(), &context.service).into_iter().flatten();
        costs.try_for_each(|cost| self.pace.count(room.jid(), cost, context.service.room_messages_per_second, context.now))
    }

    fn refuse_pace(
        &mut self,
        room: &BareJid,
        stanza: &Stanza,
        asking: Asking<'_>,
        error: &StanzaError,
        out: &mut Vec<HomeOutput>,
    ) {
        self.refused.pace += 1;
        self.refuse(room, stanza, asking, error, out);
    }

    pub(super) fn refuse_size(&mut self, room: &BareJid, stanza: &Stanza, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        self.refused.size += 1;
        self.refuse(room, stanza, asking, &super::decisions::too_large(), out);
    }

    pub(super) fn refuse(
        &mut self,
        room: &BareJid,
        stanza: &Stanza,
        asking: Asking<'_>,
        error: &StanzaError,
        out: &mut Vec<HomeOutput>,
    ) {
        let request = asking.request;
        let reply = stanza.error_reply(error).map(|reply| Effect::answer(&request.session, reply));
        self.answer(room, reply.into_iter().collect(), asking, out);
    }

    pub(super) fn answer(&mut self, room: &BareJid, effects: Vec<Effect>, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        let Asking { request, at } = asking;
        let answer = Answer { session: request.session.id, number: request.number, verdict: Verdict::Done };
        self.push_soft(room.clone(), effects, vec![(answer, at)], Some((request.session.clone(), at)));
        self.begin_barrier(out);
    }

    pub(super) fn done(&mut self, asking: Asking<'_>, out: &mut Vec<HomeOutput>) {
        self.tell(asking, Verdict::Done, out);
    }

    pub(super) fn tell(&mut self, asking: Asking<'_>, verdict: Verdict, out: &mut Vec<HomeOutput>) {
        let Asking { request, at } = asking;
        let answer = Answer { session: request.session.id, number: request.number, verdict };
        let unlogged = Unlogged { answers: vec![(answer, at)], ..Unlogged::default() };
        self.barrier.push(unlogged, self.ahead.proposed());
        self.begin_barrier(out);
    }
}

pub(super) fn direct(session: Session, at: Attachment, bytes: Vec<u8>) -> Direct {
    Direct::Stanza { session, node: Incarnation::of(at).node, bytes }
}

pub(super) fn origin(Asking { request, at }: Asking<'_>) -> Origin {
    let (iq, presence) = match request.kind.stanza() {
        Some(Stanza::Iq(iq)) => (iq.head.id.clone(), None),
        Some(Stanza::Presence(presence)) => (None, presence.head.id.clone()),
        Some(Stanza::Message(_)) | None => (None, None),
    };
    Origin { session: request.session.clone(), attachment: at, number: request.number, floor: request.floor, iq, presence }
}
