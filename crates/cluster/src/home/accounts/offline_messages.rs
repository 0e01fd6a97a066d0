//! Reads offline messages from the disk, and logs their delivery to the sessions that are marked as fetching. The marks are
//! replicated, so the next home continues after a failover.

use std::collections::{BTreeMap, VecDeque};

use conclave_accounts::features::offline::Untaken;
use conclave_accounts::features::pending::OfflinePage;
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, TieBreaker};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use super::queries::{ArchiveJob, ArchiveWanted, ReadJob, Reader};
use crate::home::answers::{Asking, origin};
use crate::home::context::HomeContext;

/// The maximum number of accounts that fetch at once. Each can put 1 MiB into the log.
const RUNNING_MAX: usize = 8;
/// Messages that arrive during a read need another round. After this many, the rest waits for a retry.
const ROUNDS_MAX: u32 = 5;
/// The pause after a fetch that has left messages, in milliseconds. The account's rate limit then allows another page.
const RETRY_MS: u64 = 15_000;
/// A page is spread over this many log entries. Clients take whole entries, so a broken connection repeats at most one.
const PAGE_ENTRIES: usize = 16;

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

    /// A retracted message must not be delivered, so the account's wipes go first.
    pub(super) fn fetch_offline(&mut self, home: &mut HomeContext, account: BareJid) {
        if !self.fetches_after_wipes(home, &account) {
            self.start_fetch(home, account);
        }
    }

    pub(super) fn start_fetch(&mut self, home: &mut HomeContext, account: BareJid) {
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
    }

    pub(super) fn read_offline(&mut self, home: &mut HomeContext, account: BareJid) {
        let data = home.shard.sessions.data(&account);
        let listed = data.offline.entries();
        let now = home.shared.clock.0;

        let wanted = if listed.is_empty() && data.tracked_since.is_some() {
            let is_allowed = self.charges.allows_page(&account, now);
            is_allowed.then(|| ArchiveWanted::Offline(OfflinePage::of(&home.shard.sessions, &account)))
        } else {
            let bytes = listed.iter().map(|(_, bytes)| u64::from(*bytes)).sum();
            let is_allowed = self.charges.allows_offline(&account, bytes, now);
            is_allowed.then(|| ArchiveWanted::Indexes(listed.iter().map(|(index, _)| *index).collect()))
        };
        let Some(wanted) = wanted else { return self.end_fetch(home, &account) };

        let job = ArchiveJob::new(&account, &data, wanted);
        self.read_for(home, Reader::Offline(account), ReadJob::Archive(job));
    }

    /// Adds the unarchived messages to a page that was read from the archive.
    pub(super) fn complete_page(&mut self, home: &mut HomeContext, mut page: OfflinePage) {
        page.fill_in(page.unread_values().into_iter().map(|serial| (serial, home.shard.values.get(serial))));

        match page.unread_values() {
            on_disk if on_disk.is_empty() => self.deliver_page(home, page),
            on_disk => self.read_for(home, Reader::OfflineValues(Box::new(page)), ReadJob::Values(on_disk)),
        }
    }

    pub(super) fn deliver_page(&mut self, home: &mut HomeContext, mut page: OfflinePage) {
        page.retain_offline(&home.shard.sessions);
        let OfflinePage { account, messages, has_more, bytes, .. } = page;
        if !self.charges.allows_offline(&account, bytes as u64, home.shared.clock.0) {
            return self.end_fetch(home, &account);
        }

        let per_entry = messages.len().div_ceil(PAGE_ENTRIES);
        let mut messages = messages.iter().peekable();
        let mut ties = TieBreaker::default();
        let mut has_sent = false;

        while messages.peek().is_some() {
            self.decide(home, |decision| {
                for message in messages.by_ref().take(per_entry) {
                    has_sent |= decision.resend(&account, message, &mut ties);
                    if decision.weight() >= BATCH_BYTES {
                        break;
                    }
                }
            });
        }

        // The sessions stay marked as fetching. The first that takes this page starts the next fetch. If none does, the review
        // starts it, because a parked phone is woken only for what reaches its queue.
        if has_more && has_sent {
            self.reviews.set_at_latest(&account, home.shared.clock.plus(RETRY_MS));
            return self.start_next_fetch(home, &account);
        }
        self.end_round(home, account);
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

        self.end_round(home, account);
    }

    fn end_round(&mut self, home: &mut HomeContext, account: BareJid) {
        let ahead = home.speculative_accounts();
        let rounds = self.fetches.running.get(&account).map_or(ROUNDS_MAX, |rounds| rounds + 1);
        if rounds < ROUNDS_MAX && ahead.has_offline(&account) && ahead.awaits_offline(&account) {
            return self.begin_round(home, account, rounds);
        }
        self.end_fetch(home, &account);
    }

    pub(super) fn end_fetch(&mut self, home: &mut HomeContext, account: &BareJid) {
        self.decide(home, |decision| decision.end_fetching(account));
        if home.speculative_accounts().has_offline(account) {
            self.reviews.set_at_latest(account, home.shared.clock.plus(RETRY_MS));
        }
        self.start_next_fetch(home, account);
    }

    fn start_next_fetch(&mut self, home: &mut HomeContext, finished: &BareJid) {
        self.fetches.running.remove(finished);
        if let Some(next) = self.fetches.queued.pop_front() {
            self.start_fetch(home, next);
        }
    }
}
