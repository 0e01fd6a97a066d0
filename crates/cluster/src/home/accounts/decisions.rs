//! Logs the decisions about accounts. The rules are in `conclave_accounts`.

use std::collections::BTreeMap;

use conclave_accounts::byte_rate::{ByteRate, Excess};
use conclave_accounts::features::push::PushId;
use conclave_accounts::sessions::relayed;
use conclave_accounts::{
    AccountIq, AccountStep, Circumstances, Decision, Delivery, Payloads, QueryOutcome, RemoteStanza, Serial,
};
use conclave_muc::{Context, Origin};
use conclave_xmpp::{BareJid, Condition, Jid, Stanza, StanzaError};

use super::account_queries::Query;
use super::requests::{Asking, origin};
use super::{ENTRY_BYTES_MAX, Home, HomeOutput};
use crate::planted::{self, Bug};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;
use crate::wire::account_steps;

/// The home puts further work into a new entry when one has this many bytes. Even the longest stanza still fits beside them.
pub(super) const BATCH_BYTES: usize = 32 * 1024;
/// The most bytes that an entry takes besides its steps: its header, and a request's JID and id.
const HEADER_BYTES_MAX: usize = 8 * 1024;
/// The offline messages that one account may fetch. Each delivery is logged, and a client that never acknowledges them can fetch
/// the same ones again and again.
const OFFLINE_BYTES_PER_MINUTE: u64 = 4 * 1024 * 1024;

/// What the sessions of each account have made this home log and send. The nodes count only the stanzas that clients send, but
/// one presence can go to thousands of contacts.
#[derive(Debug, Default)]
pub(super) struct Charges {
    rates: BTreeMap<BareJid, ByteRate>,
    per_minute: u64,
    offline: BTreeMap<BareJid, ByteRate>,
}

impl Charges {
    pub fn forget_rested(&mut self, now: u64) {
        self.rates.retain(|_, rate| !rate.is_rested(self.per_minute, now));
        self.offline.retain(|_, rate| !rate.is_rested(OFFLINE_BYTES_PER_MINUTE, now));
    }

    /// Counts a delivery of offline messages. Returns false if they must wait for a later presence.
    pub fn allows_offline(&mut self, account: &BareJid, bytes: u64, now: u64) -> bool {
        self.offline.entry(account.clone()).or_default().count_bytes(bytes, OFFLINE_BYTES_PER_MINUTE, now).is_ok()
    }
}

pub(super) fn too_large() -> StanzaError {
    StanzaError::new(Condition::PolicyViolation)
        .text(format!("the resulting change exceeds the maximum of {ENTRY_BYTES_MAX} bytes"))
}

impl Home {
    /// Begins a decision. The caller must log or drop it before the home proposes anything else.
    pub(super) fn decision(&self, shard: &Shard, disk_full: bool) -> Decision {
        let at = Circumstances {
            now: self.time,
            clock: self.clock.0,
            serial: Serial { epoch: self.epoch.unwrap_or(0), entry: self.ahead.proposed(), part: 0 },
            index: shard.applied + self.ahead.len() as u64 + 1,
            node: self.me.node,
            disk_full,
            directory: self.directory.clone(),
        };
        Decision::new(self.ahead.sessions(shard).clone(), at)
    }

    /// Logs a decision that no request waits for.
    pub(super) fn decide(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>, rule: impl FnOnce(&mut Decision)) {
        let mut decision = self.decision(shard, false);
        rule(&mut decision);
        self.log_decision(decision, None, out);
    }

    /// Proposes the steps of a decision. Returns false if they are too large, and nothing was proposed.
    pub(super) fn log_decision(&mut self, decision: Decision, origin: Option<Origin>, out: &mut Vec<HomeOutput>) -> bool {
        let Decision { state, steps, .. } = decision;
        if steps.is_empty() {
            return true;
        }
        if !self.propose_steps(steps.clone(), origin.clone(), out) && !self.propose_in_parts(&steps, origin, out) {
            return false;
        }
        self.ahead.replace_sessions(state);
        for step in &steps {
            if let AccountStep::State(session, _, state) = step
                && state.is_fetching
            {
                self.fetch_offline(session.jid.to_bare(), out);
            }
        }
        true
    }

    fn propose_steps(&mut self, steps: Vec<AccountStep>, origin: Option<Origin>, out: &mut Vec<HomeOutput>) -> bool {
        let request = origin.as_ref().map(|origin| (origin.session.id, origin.number));
        self.propose(ShardChange::Account { origin, steps }, request, out)
    }

    /// Proposes a decision with more presences and events than one entry holds. They go ahead in entries of their own, and the last
    /// entry makes all changes. If the home crashes in between, the request is retried, and sends them again.
    fn propose_in_parts(&mut self, steps: &[AccountStep], origin: Option<Origin>, out: &mut Vec<HomeOutput>) -> bool {
        let (sending, changes): (Vec<_>, Vec<_>) = steps.iter().cloned().partition(AccountStep::only_sends);
        // An empty entry goes first. It releases the waiting queries, whose results are older than the events.
        let (mut parts, mut bytes) = (vec![Vec::new()], BATCH_BYTES);
        for step in sending {
            let weight = step.weight();
            match parts.last_mut().filter(|_| bytes < BATCH_BYTES) {
                Some(part) => part.push(step),
                None => {
                    parts.push(vec![step]);
                    bytes = 0;
                }
            }
            bytes += weight;
        }
        let fits = |steps: &Vec<AccountStep>| account_steps::encode(steps).len() + HEADER_BYTES_MAX <= ENTRY_BYTES_MAX;
        parts.iter().chain([&changes]).all(fits)
            && parts.into_iter().all(|part| self.propose_steps(part, None, out))
            && self.propose_steps(changes, origin, out)
    }

    /// Decides a session's stanza to its own account or to another user, or its query to an account of this shard.
    pub(super) fn ask_accounts(
        &mut self,
        shard: &Shard,
        stanza: &Stanza,
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        let session = &asking.request.session;
        self.time = self.time.max(context.now);
        if let Stanza::Iq(iq) = stanza
            && let Some(request) = AccountIq::of(&session.jid, iq).filter(AccountIq::is_query)
            && !self.directory.domains.is_remote(&request.account)
        {
            // The entry has no origin. Otherwise a retry of the query would count as done, and get no result.
            self.decide(shard, out, |decision| decision.note_query(session, &request));
            if planted::is(Bug::ResultStale)
                && let Ok(QueryOutcome::Reply(result)) =
                    shard.sessions.query(&request, &*self.directory, &Payloads::new(&|_| None), self.time)
            {
                return self.answer_user(Some(result), asking, out);
            }
            self.query(Query::OfSession(request), asking);
            return self.begin_barrier(out);
        }
        let mut decision = self.decision(shard, context.disk_full);
        let decided = decision.outbound(session, stanza).and_then(|()| self.count_registration(shard, &decision));
        if decided.is_ok()
            && let Some(Excess::Refused(error)) = self.charge(session.jid.to_bare(), stanza, &decision, context)
        {
            self.refused.budget += 1;
            return self.answer_user(error, asking, out);
        }
        self.conclude(shard, decided.map(|()| decision), stanza, asking, out);
    }

    /// Decides a message that has not passed the outbox: one from a room, a bounce, or one from a session of an earlier feature
    /// level.
    pub(super) fn receive_message(
        &mut self,
        shard: &Shard,
        (to, stanza): (&Jid, &Stanza),
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
    ) {
        let sender = &asking.request.session.jid;
        let from: Jid = if sender.domain() == to.domain() { sender.clone().into() } else { sender.to_bare().into() };
        let mut decision = self.decision(shard, false);
        let decided = decision.inbound(&from, to, stanza, &relayed(sender, stanza));
        self.conclude(shard, decided.map(|()| decision), stanza, asking, out);
    }

    /// Decides a stanza from or to a remote address.
    pub(super) fn ask_remote(
        &mut self,
        shard: &Shard,
        remote: &RemoteStanza,
        asking: Asking<'_>,
        context: &Context,
        out: &mut Vec<HomeOutput>,
    ) {
        self.time = self.time.max(context.now);
        if let (Some(id), Stanza::Iq(answer)) = (PushId::answered_by(remote), &remote.stanza) {
            self.take_push_answer(shard, id, answer, out);
            return self.done(asking, out);
        }
        if let Some(request) = remote.account_iq().filter(AccountIq::is_query) {
            self.query(Query::OfSession(request), asking);
            return self.begin_barrier(out);
        }
        let mut decision = self.decision(shard, context.disk_full);
        let decided = decision.remote(remote);
        // A short probe or subscription can bring many presences and items.
        let posts = self.directory.domains.is_remote(&remote.from)
            && !matches!(remote.stanza, Stanza::Message(_))
            && decision.steps.iter().any(|step| matches!(step, AccountStep::Post(..)));
        if posts && let Some(Excess::Refused(error)) = self.charge(remote.from.to_bare(), &remote.stanza, &decision, context) {
            self.refused.budget += 1;
            return self.answer_user(error, asking, out);
        }
        self.conclude(shard, decided.map(|()| decision), &remote.stanza, asking, out);
    }

    fn charge(&mut self, account: BareJid, stanza: &Stanza, decision: &Decision, context: &Context) -> Option<Excess> {
        let per_minute = Some(context.service.budgets_of(&account).bytes_per_minute).filter(|limit| *limit > 0)?;
        self.charges.per_minute = per_minute;
        let counted =
            self.charges.rates.entry(account).or_default().count(stanza, decision.weight() as u64, per_minute, self.clock.0);
        counted.err().map(|wait_ms| Excess::of(stanza.clone(), per_minute, wait_ms))
    }

    /// Logs a decision, or answers its request.
    pub(super) fn conclude(
        &mut self,
        shard: &Shard,
        decided: Result<Decision, StanzaError>,
        stanza: &Stanza,
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
    ) {
        let error = match decided {
            Ok(decision) => match &decision.steps[..] {
                [] => return self.done(asking, out),
                [AccountStep::Send(_, Delivery::Reply, result)] => return self.answer_user(Some(result.clone()), asking, out),
                _ if self.is_overtaken(shard, asking.request) => {
                    StanzaError::wait("the stanza was not delivered, and the original error was lost; send it again")
                }
                _ => {
                    if self.log_decision(decision, Some(origin(asking)), out) {
                        return;
                    }
                    too_large()
                }
            },
            Err(error) => error,
        };
        self.refused.note(&error);
        self.answer_user(stanza.error_reply(&error), asking, out);
    }
}
