//! The home decides each stanza to a room, and then logs it, answers it or relays it.

use std::sync::Arc;

use conclave_accounts::vcard;
use conclave_muc::consent::Guard;
use conclave_muc::events::EventKind;
use conclave_muc::service_request::post::is_post;
use conclave_muc::{Change, Context, Effect, Origin, Outcome, PrivilegeUse, RequestBody, Room, What};
use conclave_xmpp::{BareJid, Element, Session, Stanza, StanzaError};

use super::questions::{Settled, bounced_iq};
use super::trashed_messages::trashed_target;
use super::{Rooms, budgets, join_requests};
use crate::delivery::answer::HomeReply;
use crate::delivery::request::Request;
use crate::home::Notice;
use crate::home::accounts::{Accounts, Decided, LinkNote};
use crate::home::ahead::RequestId;
use crate::home::answers::{Asking, origin};
use crate::home::barrier::Unlogged;
use crate::home::consultations;
use crate::home::context::HomeContext;
use crate::home::full_disk;
use crate::home::lookups::Found;
use crate::home::teams::AttachedTeams;
use crate::room_quota::{Claim, RoomCount};
use crate::shard::entry::ShardChange;
use crate::unsaved::size_of_outcome;
use crate::wire::log;

/// A stanza to a room, and what the home has found out for it.
pub(in crate::home) struct ToRoom<'a> {
    pub room: &'a BareJid,
    pub stanza: &'a Arc<Stanza>,
    pub found: Found,
}

/// A stanza that its room has accepted, and that must still fit the budgets of its sender.
struct Accepted<'a> {
    /// The speculative room that decided.
    judged: &'a Room,
    stanza: &'a Stanza,
    outcome: Outcome,
    /// The rooms of all shards, if the stanza creates one.
    counted: Option<(RoomCount, Claim)>,
    privilege: Option<PrivilegeUse>,
    links: Vec<LinkNote>,
}

impl Rooms {
    pub fn ask_room(
        &mut self,
        home: &mut HomeContext,
        accounts: &mut Accounts,
        sent: ToRoom<'_>,
        asking: Asking<'_>,
        context: &Context,
    ) {
        let Asking { request, at } = asking;
        if let Some(id) = trashed_target(request) {
            return self.ask_trashed_room(home, accounts, id, sent, asking, context);
        }

        let ToRoom { room, stanza, found } = sent;
        let Found { revisions, counted, verdict } = found;
        if let Some(id) = bounced_iq(room, stanza, &request.session) {
            self.fail_bounced_iq(home, room, id);
            return home.done(asking);
        }

        // The sender's node has heard of a new domain before this one.
        if !context.service.domains.has_accounts && context.service.domains.is_foreign(room) {
            let error = StanzaError::wait("the room's domain is new, and not all nodes know it yet; try again");
            return home.refuse(room, stanza, asking, &error);
        }

        let Ok(verdict) = verdict.transpose() else {
            return refuse_without_verdict(home, room, stanza, asking, &consultations::unanswered());
        };

        // Entry times must never decrease, even if the wall clock is set back. The room's rate limit still uses the unadjusted
        // `context.now`.
        home.advance_time(context.now);

        let at_entry = Context { now: home.shared.time, clock: home.shared.clock, ..context.clone() };
        let judged = home.speculative_room(room);

        let is_delivered = self.shared_whispers.bounces_in_vain(room, stanza, request);
        let guard = Guard { verdict, ..home.guard(room) };
        let asked = conclave_muc::RoomRequest { revisions, guard, ..request.as_room_request(at, stanza.clone()) };

        let teams = AttachedTeams { teams: &home.shared.directory.teams, room: &judged };
        let decided = judged.decide(&asked, &at_entry).and_then(|outcome| teams.check(outcome));
        match decided.and_then(|outcome| join_requests::within_quotas(home, outcome, &context.service)) {
            Ok(Outcome::Send(_)) if is_delivered => home.done(asking),
            Ok(Outcome::Send(_)) if is_post(stanza) => home.answer_retried_post(room, stanza, &asked, asking, &at_entry),

            // This is a retry, and a newer request of the session is already logged. Executing it now would reorder the two.
            Ok(Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) if home.is_overtaken(request) => {
                home.decline(room, &change, stanza, asking);
            }
            Ok(Outcome::Consult(_)) if home.is_overtaken(request) => home.refuse_late(room, stanza, asking),
            Ok(outcome) if context.disk_full && full_disk::adds_data(outcome.if_allowed(), &request.session, room) => {
                let error = home.refuse_for_disk();
                home.refuse(room, stanza, asking, &error);
            }
            Ok(Outcome::Log(_)) if judged.is_absent() && counted.is_none() && home.shard.quota.is_some() => {
                let creator = request.session.jid.to_bare();
                // An account at its limit gets one count at a time, so that it cannot fill the node's queue.
                let is_in_burst = home.shard.quota.as_ref().is_some_and(|quota| quota.has_pending(&creator));
                let budgets = context.service.budgets_of(&creator);
                let checked = if is_in_burst { home.shard.holdings.check_rooms(&creator, budgets) } else { Ok(()) };
                match checked {
                    Ok(()) => home.count_rooms(room, asking, context),
                    Err(error) => home.refuse(room, stanza, asking, &error.by(room.domain())),
                }
            }
            Ok(outcome) => match self.check_pace(&judged, outcome.if_allowed(), stanza, &asked, context) {
                Ok(()) => {
                    let privilege = judged.privilege_used(&asked, &at_entry, &outcome);
                    let looked_up = asked.revisions.as_ref();
                    let decided =
                        Decided { room: &judged, requester: &request.session.jid, stanza, outcome: &outcome, looked_up };
                    let links = decided.link_notes(context);

                    let accepted = Accepted { judged: &judged, stanza, outcome, counted, privilege, links };
                    self.carry_out_within_budgets(home, accounts, accepted, asking, context)
                }
                Err(error) => self.refuse_pace(home, room, stanza, asking, &error),
            },
            Err(refusal) => {
                let error = refusal.to_error(room);
                home.shared.refused.note(&error);
                home.refuse(room, stanza, asking, &error);
            }
        }

        if let Some(verdict) = asked.guard.verdict {
            home.shared.lookups.keep_verdict(request.session.id, verdict);
        }
        home.begin_barrier();
    }

    fn carry_out_within_budgets(
        &mut self,
        home: &mut HomeContext,
        accounts: &mut Accounts,
        accepted: Accepted<'_>,
        asking: Asking<'_>,
        context: &Context,
    ) {
        let Accepted { judged, stanza, outcome, counted, privilege, links } = accepted;
        let room = judged.jid();
        let asker = asking.request.session.jid.to_bare();
        let (count, claim) = counted.unzip();
        let proposed = home.shared.ahead.proposed();
        let owner_action = judged.owner_action(&asking.request.session, &outcome);

        match budgets::reserve(home.shard, judged, &outcome, count.as_ref(), &asker, &context.service) {
            Ok(reserved) => {
                let bytes = size_of_outcome(&outcome);
                let admitted = home.admit_write(asking, bytes, |home| {
                    accounts.post_links(home, &links).map(|()| self.carry_out(home, room, stanza, outcome, asking, context))
                });
                if let Err(error) | Ok(Err(error)) = admitted {
                    return home.refuse(room, stanza, asking, &error);
                }

                if home.shared.ahead.proposed() > proposed {
                    home.shared.ahead.keep(reserved, claim);
                }
                if let Some(used) = privilege {
                    self.privilege_uses.note(home, used);
                }
                if let Some(action) = owner_action {
                    home.pass_on([Notice::OwnerActed(Box::new(action))]);
                }
            }
            Err(error) => home.refuse(room, stanza, asking, &error),
        }
    }

    fn carry_out(
        &mut self,
        home: &mut HomeContext,
        room: &BareJid,
        stanza: &Stanza,
        outcome: Outcome,
        asking: Asking<'_>,
        context: &Context,
    ) {
        let Asking { request, at } = asking;
        match outcome {
            Outcome::Log(change) => {
                if !self.change_room(home, room, Some(origin(asking)), change) {
                    home.refuse_size(room, stanza, asking);
                }
            }
            Outcome::LogEach { changes, reply } => {
                if changes.into_iter().all(|change| self.change_room(home, room, None, change)) {
                    home.answer(room, vec![Effect::answer(&request.session, reply)], asking);
                } else {
                    home.refuse_size(room, stanza, asking);
                }
            }
            Outcome::AskModerators { by, effects } => match self.voice_pace.count(&by, context.now) {
                Ok(()) => home.answer(room, effects, asking),
                Err(error) => self.refuse_pace(home, room, stanza, asking, &error),
            },
            Outcome::Letters { first, letters } => self.send_letters(home, room, stanza, first, letters, asking),
            Outcome::Send(effects) => home.answer(room, effects, asking),
            Outcome::Ask(chosen) => {
                let iq = self.redirected(home, room, stanza, &chosen).unwrap_or(*chosen);
                let question =
                    Effect::to_session(&iq.asked, What::Relayed { stanza: iq.stanza.clone(), sender: iq.sender.clone() });
                let (is_new, given_up) = self.questions.ask(room, iq, request.number, at);
                let answer = asking.answer(HomeReply::Relayed);
                let question = is_new.then_some(question).into_iter().collect();
                let asker = Some((request.session.clone(), at));
                home.queue(Unlogged {
                    room: Some((room.clone(), question)),
                    answers: vec![answer],
                    asker,
                    ..Unlogged::default()
                });
                self.settle(home, given_up);
            }
            Outcome::Answered { asked, id, answer, .. } => {
                let settled = self.questions.answered(room, &asked, &id);
                self.settle(home, settled.map(|settled| Settled { reply: Some(answer), ..settled }));
                home.done(asking);
            }
            Outcome::Archive(query) => self.read(home, query, asking),
            Outcome::LookUp(lookup) => home.look_up(lookup, asking, context),
            Outcome::Consult(consultation) => {
                if let Err(error) = home.consult(consultation.question, asking, context) {
                    refuse_without_verdict(home, room, stanza, asking, &error);
                }
            }
            Outcome::Nothing => home.done(asking),
        }
    }

    /// Removes a session from all rooms of the shard.
    ///
    /// This logs one entry per room. These entries lack the request's number, so the home cannot recognise a retry. A late retry
    /// could therefore undo a newer join. To prevent that, the home ignores the request once a later request of the session is
    /// logged.
    pub fn leave_all(&mut self, home: &mut HomeContext, presence: &[Element], asking: Asking<'_>, context: &Context) {
        let Asking { request, at } = asking;
        let context = &Context { now: context.now.max(home.shared.time), clock: home.shared.clock, ..context.clone() };
        home.shared.time = context.now;
        if home.is_overtaken(request) {
            return home.done(asking);
        }

        let mut rooms = home.shard.rooms_by_session.get(&request.session.jid).cloned().unwrap_or_default();
        rooms.extend(home.shared.ahead.rooms().map(|room| room.jid().clone()));
        for room in rooms {
            let Request { session, login_version, number, floor, .. } = request.clone();
            let what = RequestBody::Gone { presence: presence.to_vec() };
            let asked = conclave_muc::RoomRequest {
                session,
                login_version,
                stream: None,
                attachment: at,
                number,
                floor,
                what,
                revisions: None,
                guard: home.guard(&room),
            };
            if let Ok(Outcome::Log(change)) = home.speculative_room(&room).decide(&asked, context) {
                self.change_room(home, &room, None, change);
            }
        }
        home.done(asking);
    }

    /// Counts a stanza against the rate limit of its room.
    fn check_pace(
        &mut self,
        room: &Room,
        outcome: &Outcome,
        stanza: &Stanza,
        asked: &conclave_muc::RoomRequest,
        context: &Context,
    ) -> Result<(), StanzaError> {
        // It was counted before its question.
        if asked.guard.verdict.is_some() {
            return Ok(());
        }

        let mut costs = room.costs(outcome, stanza, &asked.session.jid.to_bare(), &context.service).into_iter().flatten();
        costs.try_for_each(|cost| self.pace.count(room.jid(), cost, context.service.room_messages_per_second, context.now))
    }

    fn refuse_pace(&mut self, home: &mut HomeContext, room: &BareJid, stanza: &Stanza, asking: Asking<'_>, error: &StanzaError) {
        home.shared.refused.pace += 1;
        home.refuse(room, stanza, asking, error);
    }

    /// If `stanza` asks for an occupant's vCard, returns that occupant's account. `None` means that the room handles the stanza.
    pub fn account_asked(
        &self,
        home: &HomeContext,
        room: &BareJid,
        stanza: &Stanza,
        asker: &Session,
        context: &Context,
    ) -> Option<BareJid> {
        let iq = vcard::request(stanza)?;
        home.speculative_room(room).account_asked(iq, asker, context)
    }

    /// Proposes a change of a room. Returns false if the entry is too long and was not proposed.
    pub fn change_room(&mut self, home: &mut HomeContext, room: &BareJid, origin: Option<Origin>, change: Change) -> bool {
        let request = origin.as_ref().map(RequestId::of_origin);
        let mut change = log::as_logged(change, room, home.shared.settings.feature_level);
        if home.backend_settings().events.has(EventKind::MessageSent) {
            change.store_for_feed();
        }

        let proposed = home.propose(ShardChange::Room { room: room.clone(), origin, change: change.clone() }, request);
        if proposed {
            home.shared.ahead.change_room(home.shard, room, &change, home.shared.time, home.shared.settings.feature_level);
            home.shared.ahead.room(room).inspect(|changed| self.voice_pace.settle(changed, &change));
        }
        proposed
    }
}

fn refuse_without_verdict(home: &mut HomeContext, room: &BareJid, stanza: &Stanza, asking: Asking<'_>, error: &StanzaError) {
    home.shared.refused.no_verdict += 1;
    home.refuse(room, stanza, asking, error);
}
