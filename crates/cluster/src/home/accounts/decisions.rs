//! Logs the decisions about accounts. The rules are in `conclave_accounts`.

use std::collections::BTreeMap;

use conclave_accounts::byte_rate::{ByteRate, Excess};
use conclave_accounts::features::push::PushId;
use conclave_accounts::{
    AccountIq, AccountStep, Circumstances, Decision, Delivery, Payloads, QueryOutcome, RemoteStanza, Serial, SessionChange,
};
use conclave_muc::{Context, Origin};
use conclave_xmpp::{BareJid, Stanza, StanzaError};

use super::Accounts;
use super::bookkeeping::Rider;
use super::queries::Query;
use crate::home::ahead::RequestId;
use crate::home::answers::{Asking, origin};
use crate::home::context::HomeContext;
use crate::home::proposals::too_large;
use crate::home::{ENTRY_BYTES_MAX, Notice};
use crate::planted::{self, Bug};
use crate::shard::entry::ShardChange;
use crate::unsaved::size_of_stanza;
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

    /// Whether `account` may fetch another page of offline messages.
    pub fn allows_page(&self, account: &BareJid, now: u64) -> bool {
        let mut rate = self.offline.get(account).copied().unwrap_or_default();
        rate.count_bytes(OFFLINE_BYTES_PER_MINUTE, OFFLINE_BYTES_PER_MINUTE, now).is_ok()
    }

    /// Counts a delivery of offline messages. Returns false if they must wait for a later presence.
    pub fn allows_offline(&mut self, account: &BareJid, bytes: u64, now: u64) -> bool {
        self.offline.entry(account.clone()).or_default().count_bytes(bytes, OFFLINE_BYTES_PER_MINUTE, now).is_ok()
    }
}

impl Accounts {
    /// Begins a decision. The caller must log or drop it before the home proposes anything else.
    pub fn decision(&self, home: &HomeContext, disk_full: bool) -> Decision {
        let at = Circumstances {
            now: home.shared.time,
            clock: home.shared.clock.0,
            serial: Serial { epoch: home.shared.epoch.unwrap_or(0), entry: home.shared.ahead.proposed(), part: 0 },
            index: home.shard.applied + home.shared.ahead.len() as u64 + 1,
            node: home.shared.me.node,
            disk_full,
            feature_level: home.shared.settings.feature_level,
            directory: home.shared.directory.clone(),
        };
        Decision::new(home.speculative_accounts().clone(), at)
    }

    /// Logs a decision that no request waits for.
    pub(super) fn decide(&mut self, home: &mut HomeContext, rule: impl FnOnce(&mut Decision)) {
        let mut decision = self.decision(home, false);
        rule(&mut decision);
        self.log_decision(home, decision, None);
    }

    /// Proposes the steps of a decision, and the held bookkeeping. Returns false if the steps are too large, and none was proposed.
    pub fn log_decision(&mut self, home: &mut HomeContext, decision: Decision, origin: Option<Origin>) -> bool {
        home.shared.refused.dropped += decision.dropped;
        if decision.steps.is_empty() {
            return true;
        }

        let rider = self.take_rider(home);
        if !self.propose_with_rider(home, &decision, &rider, origin) {
            return false;
        }

        home.shared.refused.seats += decision.seat_counts;
        home.pass_on(decision.reports.valid.into_iter().map(Box::new).map(Notice::AbuseReported));

        let steps = decision.steps;
        self.traces.note_steps(&steps);
        for step in &steps {
            if let AccountStep::State(session, _, state) = step
                && state.is_fetching
            {
                self.fetch_offline(home, session.jid.to_bare());
            }
        }
        true
    }

    fn propose_with_rider(&mut self, home: &mut HomeContext, decision: &Decision, rider: &Rider, origin: Option<Origin>) -> bool {
        let mut both = decision.clone();
        rider.add_to(&mut both);
        if self.propose_steps(home, both.steps, origin.clone()) {
            home.shared.ahead.replace_sessions(both.state);
            return true;
        }

        // Bookkeeping must not cause a refusal, so it follows in an entry of its own.
        let fits_alone = !rider.is_empty() && self.propose_steps(home, decision.steps.clone(), origin.clone());
        let is_proposed = fits_alone || self.propose_in_parts(home, &decision.steps, origin);
        if is_proposed {
            home.shared.ahead.replace_sessions(decision.state.clone());
        }

        self.decide(home, |decision| rider.add_to(decision));
        is_proposed
    }

    fn propose_steps(&mut self, home: &mut HomeContext, steps: Vec<AccountStep>, origin: Option<Origin>) -> bool {
        let request = origin.as_ref().map(RequestId::of_origin);
        home.propose(ShardChange::Account { origin, steps }, request)
    }

    /// Proposes a decision with more presences and events than one entry holds. They go ahead in entries of their own, and the last
    /// entry makes all changes. If the home crashes in between, the request is retried, and sends them again.
    fn propose_in_parts(&mut self, home: &mut HomeContext, steps: &[AccountStep], origin: Option<Origin>) -> bool {
        let (sending, changes): (Vec<_>, Vec<_>) = steps.iter().cloned().partition(AccountStep::only_sends);
        // An empty entry goes first. It releases the waiting queries, whose results are older than the events.
        let mut parts = vec![Vec::new()];
        let mut bytes = BATCH_BYTES;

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
            && parts.into_iter().all(|part| self.propose_steps(home, part, None))
            && self.propose_steps(home, changes, origin)
    }

    /// Decides a session's stanza to its own account or to another user, or its query to an account of this shard.
    pub fn ask_accounts(&mut self, home: &mut HomeContext, stanza: &Stanza, asking: Asking<'_>, context: &Context) {
        let session = &asking.request.session;
        home.advance_time(context.now);
        if let Stanza::Iq(iq) = stanza
            && let Some(request) = AccountIq::of(&session.jid, iq).filter(AccountIq::is_query)
            && !home.shared.directory.domains.is_remote(&request.account)
        {
            // The session has expired while its node was taken for dead, and has missed pushes. The edge retries this query
            // before the rebind that ends the session.
            if request.account == session.jid.to_bare() && home.shared.ahead.sessions(home.shard).get(session).is_none() {
                let error = StanzaError::wait("your session has ended; log in again");
                return home.answer_user(stanza.error_reply(&error), asking);
            }

            // The entry has no origin. Otherwise a retry of the query would count as done, and get no result.
            self.decide(home, |decision| decision.note_query(session, &request));
            if planted::is(Bug::ResultStale)
                && let Ok(QueryOutcome::Reply(result)) =
                    home.shard.sessions.query(&request, &*home.shared.directory, &Payloads::new(&|_| None), home.shared.time)
            {
                return home.answer_user(Some(result), asking);
            }

            return self.query(home, Query::OfSession(request), asking);
        }

        let mut decision = self.decision(home, context.disk_full);
        decision.login_version = asking.request.login_version;
        let decided = decision.outbound(session, stanza).and_then(|()| self.count_registration(home, &decision));
        if decided.is_ok()
            && let Some(Excess::Refused(error)) = self.charge(home, session.jid.to_bare(), stanza, &decision, context)
        {
            home.shared.refused.budget += 1;
            return home.answer_user(error, asking);
        }

        // This follows the charge, because the size of a report must not fail its block.
        self.abuse_reports.post(&mut decision, &home.shared.directory, home.shared.clock.0);
        home.shared.refused.skipped_reports += decision.reports.skipped;
        self.conclude(home, decided.map(|()| decision), stanza, asking);
    }

    /// Decides a stanza from or to a remote address.
    pub fn ask_remote(&mut self, home: &mut HomeContext, remote: &RemoteStanza, asking: Asking<'_>, context: &Context) {
        home.advance_time(context.now);
        if let Some(id) = PushId::answered_by(remote)
            && let Stanza::Iq(answer) = &remote.stanza
        {
            self.take_push_answer(home, id, answer);
            return home.done(asking);
        }

        if let Some(request) = remote.account_iq().filter(AccountIq::is_query) {
            return self.query(home, Query::OfSession(request), asking);
        }

        let mut decision = self.decision(home, context.disk_full);
        let decided = decision.remote(remote);
        // A short probe or subscription can bring many presences and items.
        let posts = home.shared.directory.domains.is_remote(&remote.from)
            && !matches!(remote.stanza, Stanza::Message(_))
            && decision.steps.iter().any(|step| matches!(step, AccountStep::Post(..)));
        if posts
            && let Some(Excess::Refused(error)) = self.charge(home, remote.from.to_bare(), &remote.stanza, &decision, context)
        {
            home.shared.refused.budget += 1;
            return home.answer_user(error, asking);
        }
        self.conclude(home, decided.map(|()| decision), &remote.stanza, asking);
    }

    fn charge(
        &mut self,
        home: &mut HomeContext,
        account: BareJid,
        stanza: &Stanza,
        decision: &Decision,
        context: &Context,
    ) -> Option<Excess> {
        let per_minute = Some(context.service.budgets_of(&account).bytes_per_minute).filter(|limit| *limit > 0)?;
        self.charges.per_minute = per_minute;

        let counted = self.charges.rates.entry(account).or_default().count(
            stanza,
            decision.weight() as u64,
            per_minute,
            home.shared.clock.0,
        );
        counted.err().map(|wait_ms| Excess::of(stanza.clone(), per_minute, wait_ms))
    }

    /// Logs a decision, or answers its request.
    pub(super) fn conclude(
        &mut self,
        home: &mut HomeContext,
        decided: Result<Decision, StanzaError>,
        stanza: &Stanza,
        asking: Asking<'_>,
    ) {
        let error = match decided {
            Ok(decision) => match &decision.steps[..] {
                [] => {
                    home.shared.refused.dropped += decision.dropped;
                    return home.done(asking);
                }
                [AccountStep::Send(_, Delivery::Reply, result)] => return home.answer_user(Some(result.clone()), asking),
                _ if home.is_overtaken(asking.request) => {
                    StanzaError::wait("the stanza was not delivered, and the original error was lost; send it again")
                }
                _ => {
                    let bytes = size_of_stanza(stanza, &decision.steps);
                    match home.admit_write(asking, bytes, |home| self.log_decision(home, decision, Some(origin(asking)))) {
                        Ok(true) => return,
                        Ok(false) => too_large(),
                        Err(error) => return home.answer_user(stanza.error_reply(&error), asking),
                    }
                }
            },
            Err(error) => error,
        };

        home.shared.refused.note(&error);
        home.answer_user(stanza.error_reply(&error), asking);
    }

    /// Proposes a change of sessions or account data. Returns false if the entry is too long and was not proposed.
    pub fn change_sessions(&mut self, home: &mut HomeContext, origin: Option<Origin>, change: SessionChange) -> bool {
        // A session from before feature level 10 has no state, but the account's other sessions may have seen it.
        let sessions = home.speculative_accounts();
        let has_state = |account: BareJid| sessions.of(&account).any(|bound| bound.state.is_some());
        if sessions.ended_by(&change).is_some_and(|leaving| has_state(leaving.session.jid.to_bare())) {
            let mut decision = self.decision(home, false);
            decision.change_binding(change, None);
            return self.log_decision(home, decision, origin);
        }

        if home.speculative_accounts().ended_by(&change).is_some() {
            self.log_reports(home);
        }

        let request = origin.as_ref().map(RequestId::of_origin);
        let proposed = home.propose(ShardChange::Session { origin, change: change.clone() }, request);
        if proposed {
            home.shared.ahead.change_sessions(home.shard, &change);
        }
        proposed
    }
}
