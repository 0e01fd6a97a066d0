//! Reads offline messages from the archive, and logs their delivery to the sessions that are marked as fetching. The marks are
//! replicated, so the next home continues after a failover.

use std::collections::{BTreeMap, VecDeque};

use conclave_accounts::features::offline::Untaken;
use conclave_xmpp::BareJid;
use conclave_xmpp::archive::AccountMessage;

use super::account_queries::{ArchiveJob, ArchiveWanted, ReadJob, Reader};
use super::decisions::BATCH_BYTES;
use super::requests::{Asking, origin};
use super::{Home, HomeOutput};
use crate::shard::Shard;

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

impl Home {
    pub(super) fn keep_untaken(
        &mut self,
        shard: &Shard,
        (account, untaken): (&BareJid, Untaken),
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
    ) {
        let mut decision = self.decision(shard, false);
        decision.keep_untaken(account, untaken);
        if decision.steps.is_empty() || !self.log_decision(decision, Some(origin(asking)), out) {
            self.done(asking, out);
        }
    }

    pub(super) fn resume_fetches(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        for bound in shard.sessions.iter().filter(|bound| bound.is(|state| state.is_fetching)) {
            self.fetch_offline(bound.session.jid.to_bare(), out);
        }
    }

    pub(super) fn fetch_offline(&mut self, account: BareJid, out: &mut Vec<HomeOutput>) {
        if self.fetches.running.contains_key(&account) || self.fetches.queued.contains(&account) {
            return;
        }
        if self.fetches.running.len() >= RUNNING_MAX {
            return self.fetches.queued.push_back(account);
        }
        self.begin_round(account, 0, out);
    }

    /// A round waits for the entries in flight, because only the committed state has the true indexes.
    fn begin_round(&mut self, account: BareJid, rounds: u32, out: &mut Vec<HomeOutput>) {
        self.fetches.running.insert(account.clone(), rounds);
        debug_assert!(self.fetches.running.len() <= RUNNING_MAX);
        self.queue_reader(Reader::Offline(account));
        self.begin_barrier(out);
    }

    pub(super) fn read_offline(&mut self, shard: &Shard, account: BareJid, out: &mut Vec<HomeOutput>) {
        let data = shard.sessions.data(&account);
        let bytes = data.offline.entries().iter().map(|(_, bytes)| u64::from(*bytes)).sum();
        if !self.charges.allows_offline(&account, bytes, self.clock.0) {
            return self.end_fetch(shard, &account, out);
        }
        let wanted = ArchiveWanted::Indexes(data.offline.entries().iter().map(|(index, _)| *index).collect());
        let job = ArchiveJob { account: account.clone(), archive: data.archive.unwrap_or(0), wanted };
        out.push(self.read_for(Reader::Offline(account), ReadJob::Archive(job)));
    }

    pub(super) fn deliver_offline(
        &mut self,
        shard: &Shard,
        account: BareJid,
        messages: &[(u64, Option<AccountMessage>)],
        out: &mut Vec<HomeOutput>,
    ) {
        // During the read, the account may have been deleted, or a Bind2 login may have taken the messages over.
        let listed = shard.sessions.data(&account).offline;
        let mut messages = messages.iter().filter(|(index, _)| listed.get(index).is_some()).peekable();
        while messages.peek().is_some() {
            self.decide(shard, out, |decision| {
                while decision.weight() < BATCH_BYTES
                    && let Some((index, message)) = messages.next()
                {
                    decision.deliver_offline(&account, *index, message.as_ref());
                }
            });
        }
        let (ahead, rounds) =
            (self.ahead.sessions(shard), self.fetches.running.get(&account).map_or(ROUNDS_MAX, |rounds| rounds + 1));
        if rounds < ROUNDS_MAX && !ahead.data(&account).offline.entries().is_empty() && ahead.awaits_offline(&account) {
            return self.begin_round(account, rounds, out);
        }
        self.end_fetch(shard, &account, out);
    }

    pub(super) fn end_fetch(&mut self, shard: &Shard, account: &BareJid, out: &mut Vec<HomeOutput>) {
        self.decide(shard, out, |decision| decision.end_fetching(account));
        self.fetches.running.remove(account);
        if let Some(next) = self.fetches.queued.pop_front() {
            self.fetch_offline(next, out);
        }
    }
}
