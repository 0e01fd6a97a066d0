//! The timers and requests for the push registrations of this shard's accounts (XEP-0357).

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::byte_rate::ByteRate;
use conclave_accounts::features::push::{ActivityNotices, PushId, PushOutcome, PushRequest};
use conclave_accounts::{AccountStep, DataChange, Decision};
use conclave_muc::ClockTime;
use conclave_xmpp::{BareJid, Iq, StanzaError};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::home::deadlines::Deadlines;
use crate::shard::entry::ShardChange;

/// A later answer to a push is ignored. The gateway gives up on a peer after that time.
const ANSWER_MS_MAX: u64 = 60_000;

/// How many registrations an account may add in a minute. Each can make the gateway connect to another server, in the name of
/// the whole domain.
const REGISTRATIONS_PER_MINUTE: u64 = 20;

/// The most outcomes that wait for the node's next tick. Monitoring does not need more to see an outage.
const OUTCOMES_MAX: usize = 4096;

/// The most answers that wait for a new home's scan. A push whose answer does not fit times out, and is retried.
const EARLY_ANSWERS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Pushes {
    pub deadlines: Deadlines,
    pub notices: ActivityNotices,
    /// The account of each recent push.
    recent: BTreeMap<PushId, BareJid>,
    /// Answers to the former home's pushes, for accounts that the scan for timers has yet to reach.
    early_answers: BTreeMap<PushId, Iq>,
    /// The recent pushes whose failure is counted.
    failed: BTreeSet<PushId>,
    added: BTreeMap<BareJid, ByteRate>,
    outcomes: Vec<PushOutcome>,
}

impl Pushes {
    fn note_outcomes(&mut self, outcomes: Vec<PushOutcome>) {
        let new = outcomes.into_iter().filter(|outcome| !outcome.has_failed || self.failed.insert(outcome.id));
        self.outcomes.extend(new);
        self.outcomes.truncate(OUTCOMES_MAX);
    }
}

fn registrations(steps: &[AccountStep]) -> impl Iterator<Item = &BareJid> {
    steps.iter().filter_map(|step| if let AccountStep::Data(account, DataChange::Push(..)) = step { Some(account) } else { None })
}

impl Accounts {
    /// Returns the outcomes of pushes since the last call.
    pub fn take_push_outcomes(&mut self) -> Vec<PushOutcome> {
        std::mem::take(&mut self.pushes.outcomes)
    }

    /// Follows a committed entry of this activation.
    pub(super) fn note_pushes(&mut self, home: &mut HomeContext, change: &ShardChange) {
        if let ShardChange::Account { steps, .. } = change {
            registrations(steps).for_each(|account| self.schedule_pushes(home, account));
        }
    }

    pub(super) fn schedule_pushes(&mut self, home: &mut HomeContext, account: &BareJid) {
        let data = home.shard.sessions.data(account);
        self.pushes.deadlines.set(account, data.next_push_deadline().map(ClockTime));
        for (target, registration) in data.pushes.entries() {
            let sent = registration.sent.filter(|sent| sent + ANSWER_MS_MAX > home.shared.clock.0);
            self.pushes
                .recent
                .extend(sent.map(|sent| (PushId::new(&*home.shared.directory, account, target, sent), account.clone())));
        }
    }

    pub(super) fn tend_pushes(&mut self, home: &mut HomeContext) {
        // The entry that changes a registration schedules the account again.
        while home.has_capacity()
            && let Some(account) = self.pushes.deadlines.over(home.shared.clock)
        {
            let mut outcomes = Vec::new();
            self.decide(home, |decision| outcomes = decision.tend_pushes(&account));
            self.pushes.note_outcomes(outcomes);
        }

        while let Some(oldest) =
            self.pushes.recent.first_entry().filter(|oldest| oldest.key().sent + ANSWER_MS_MAX <= home.shared.clock.0)
        {
            oldest.remove();
        }
        self.pushes.failed.retain(|id| id.sent + ANSWER_MS_MAX > home.shared.clock.0);
        self.pushes.added.retain(|_, rate| !rate.is_rested(REGISTRATIONS_PER_MINUTE, home.shared.clock.0));
    }

    pub fn ask_push(&mut self, home: &mut HomeContext, request: &PushRequest, asking: Asking<'_>) {
        let mut accounts = request.accounts();
        while !accounts.is_empty() {
            let mut decision = self.decision(home, false);
            while decision.weight() < BATCH_BYTES
                && let Some(account) = accounts.pop()
            {
                decision.push_request(&account, request, &mut self.pushes.notices);
            }
            self.log_decision(home, decision, None);
        }
        home.done(asking);
    }

    pub(super) fn take_push_answer(&mut self, home: &mut HomeContext, id: PushId, answer: &Iq) {
        if let Some(account) = self.pushes.recent.remove(&id) {
            let mut outcomes = Vec::new();
            self.decide(home, |decision| outcomes = decision.push_answered(&account, id, answer));
            self.pushes.note_outcomes(outcomes);
        } else if self.timer_scan.is_running() && self.pushes.early_answers.len() < EARLY_ANSWERS_MAX {
            self.pushes.early_answers.insert(id, answer.clone());
        }
    }

    pub(super) fn retry_early_answers(&mut self, home: &mut HomeContext) {
        for (id, answer) in std::mem::take(&mut self.pushes.early_answers) {
            self.take_push_answer(home, id, &answer);
        }
    }

    /// Counts the registration that a decision adds, if any.
    pub(super) fn count_registration(&mut self, home: &mut HomeContext, decision: &Decision) -> Result<(), StanzaError> {
        let Some(AccountStep::Data(account, DataChange::Push(target, Some(_)))) = decision.steps.last() else { return Ok(()) };
        if home.speculative_accounts().data(account).pushes.get(target).is_some() {
            return Ok(());
        }

        let counted =
            self.pushes.added.entry(account.clone()).or_default().count_bytes(1, REGISTRATIONS_PER_MINUTE, home.shared.clock.0);
        counted.map_err(|_| {
            StanzaError::wait(format!("an account may add at most {REGISTRATIONS_PER_MINUTE} push registrations a minute"))
        })
    }
}
