//! Reads offline messages from the archive, and logs their delivery to the sessions that are marked as fetching. The marks are
//! replicated, so the next home continues after a failover.

use std::collections::{BTreeMap, VecDeque};

use conclave_accounts::features::offline::Untaken;
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, TieBreaker};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use super::queries::{ArchiveJob, ArchiveWanted, ReadJob, Reader};
use crate::home::answers::{Asking, origin};
use crate::home::context::HomeContext;

/// The maximum number of accounts that fetch at once. Each can put 1 MiB into the log.
const RUNNING_MAX: usize = 8;
/// Messages that arrive during a read need another round. After this many, the rest waits for the next presence.
const ROUNDS_MAX: u32 = 5;

/// The accounts that have fetching sessions.
#[derive(Debug, Default)]
pub(super) struct Fetches {
    /// The number of finished rounds, by account.
    running: BTreeMap<BareJid, u32>,
    /// Each account appears at most once.
    queued: VecDeque<BareJid>,
}

impl Fetches {
    /// Whether new messages to `account` must stay in their outboxes for a moment. Otherwise a steady sender would add a message in
    /// every round.
    pub fn is_catching_up(&self, account: &BareJid) -> bool {
        self.running.get(account).is_some_and(|rounds| *rounds > 0)
    }
}

impl Accounts {
    pub fn keep_untaken(&mut self, home: &mut HomeContext, account: &BareJid, untaken: Untaken, asking: Asking<'_>) {
        let mut decision = self.decision(home, false);
        decision.keep_untaken(account, untaken);
        if decision.steps.is_empty() || !self.log_decision(home, decision, Some(origin(asking))) {
            home.done(asking);
        }
    }

    pub(super) fn resume_fetches(&mut self, home: &mut HomeContext) {
        for bound in home.shard.sessions.iter().filter(|bound| bound.is(|state| state.is_fetching)) {
            self.fetch_offline(home, bound.session.jid.to_bare());
        }
    }

    pub(super) fn fetch_offline(&mut self, home: &mut HomeContext, account: BareJid) {
        if self.fetches.running.contains_key(&account) || self.fetches.queued.contains(&account) {
            return;
        }
        if self.fetches.running.len() >= RUNNING_MAX {
            return self.fetches.queued.push_back(account);
        }
        self.begin_round(home, account, 0);
    }

    /// A round waits for the entries in flight, because only the committed state has the true indexes.
    fn begin_round(&mut self, home: &mut HomeContext, account: BareJid, rounds: u32) {
        self.fetches.running.insert(account.clone(), rounds);
        debug_assert!(self.fetches.running.len() <= RUNNING_MAX);
        self.queue_reader(home, Reader::Offline(account));
        home.begin_barrier();
    }

    pub(super) fn read_offline(&mut self, home: &mut HomeContext, account: BareJid) {
        let data = home.shard.sessions.data(&account);
        let bytes = data.offline.entries().iter().map(|(_, bytes)| u64::from(*bytes)).sum();
        if !self.charges.allows_offline(&account, bytes, home.shared.clock.0) {
            return self.end_fetch(home, &account);
        }

        let wanted = ArchiveWanted::Indexes(data.offline.entries().iter().map(|(index, _)| *index).collect());
        let job = ArchiveJob { account: account.clone(), archive: data.archive.unwrap_or(0), wanted };
        self.read_for(home, Reader::Offline(account), ReadJob::Archive(job));
    }

    pub(super) fn deliver_offline(
        &mut self,
        home: &mut HomeContext,
        account: BareJid,
        messages: &[(u64, Option<AccountMessage>)],
    ) {
        // During the read, the account may have been deleted, or a Bind2 login may have taken the messages over.
        let listed = home.shard.sessions.data(&account).offline;
        let mut messages = messages.iter().filter(|(index, _)| listed.get(index).is_some()).peekable();
        let mut ties = TieBreaker::default();

        while messages.peek().is_some() {
            self.decide(home, |decision| {
                while decision.weight() < BATCH_BYTES
                    && let Some((index, message)) = messages.next()
                {
                    decision.deliver_offline(&account, *index, message.as_ref(), &mut ties);
                }
            });
        }

        let ahead = home.speculative_accounts();
        let rounds = self.fetches.running.get(&account).map_or(ROUNDS_MAX, |rounds| rounds + 1);
        if rounds < ROUNDS_MAX && !ahead.data(&account).offline.entries().is_empty() && ahead.awaits_offline(&account) {
            return self.begin_round(home, account, rounds);
        }
        self.end_fetch(home, &account);
    }

    pub(super) fn end_fetch(&mut self, home: &mut HomeContext, account: &BareJid) {
        self.decide(home, |decision| decision.end_fetching(account));
        self.fetches.running.remove(account);
        if let Some(next) = self.fetches.queued.pop_front() {
            self.fetch_offline(home, next);
        }
    }
}
