//! Runs the searches for the marked accounts, and logs their tombstones. The rules are in `conclave_accounts::features::wipes`.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::features::wipes::{Undelivered, WipeSearch, WipesFound};
use conclave_accounts::{AccountStep, DataChange};
use conclave_muc::{ClockTime, Context};
use conclave_xmpp::archive::InMemory;
use conclave_xmpp::{BareJid, Feature};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use super::queries::{ArchiveJob, ArchiveWanted, ReadJob, Reader};
use crate::delivery::answer::HomeReply;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::home::deadlines::{Deadlines, NEXT_TICK};
use crate::shard::entry::ShardChange;

/// The maximum number of searches at once. They share the node's readers with the clients' queries.
const RUNNING_MAX: usize = 4;

/// After a search, its account rests one millisecond for this many records. So endless retractions take a small part of one core.
const RECORDS_PER_RESTED_MS: usize = 20;

/// The pause after a search that the disk has failed, in milliseconds. A peer may have replaced the damaged file by then.
const RETRY_MS: u64 = 15_000;

/// How many accounts one entry marks for a purge. With the longest JIDs, they still fit.
const MARKS_PER_ENTRY: usize = 100;

/// The accounts that have marks.
#[derive(Debug, Default)]
pub(super) struct Wipes {
    /// Whether the account's offline messages wait for this search, by account.
    running: BTreeMap<BareJid, bool>,
    /// When each account may search next.
    due: Deadlines,
    /// The accounts whose offline messages wait for their next search.
    awaited: BTreeSet<BareJid>,
}

impl Wipes {
    pub fn is_running(&self, account: &BareJid) -> bool {
        self.running.contains_key(account)
    }

    pub fn next_deadline(&self) -> Option<ClockTime> {
        self.due.next()
    }

    /// An account that rests keeps its deadline.
    pub fn schedule(&mut self, account: &BareJid) {
        if !self.due.contains(account) {
            self.due.set(account, Some(NEXT_TICK));
        }
    }
}

impl Accounts {
    /// Follows a committed entry of this activation.
    pub(super) fn note_marks(&mut self, home: &mut HomeContext, change: &ShardChange) {
        let ShardChange::Account { steps, .. } = change else { return };
        for step in steps {
            if let AccountStep::Data(account, DataChange::Wipe(_, Some(_))) = step {
                self.wipes.schedule(account);
            }
        }
        self.start_wipes(home);
    }

    /// Marks the accounts that have undelivered messages. A retry marks them again, and finds nothing.
    pub fn purge_undelivered(&mut self, home: &mut HomeContext, purged: &Undelivered, asking: Asking<'_>, context: &Context) {
        if !home.has(Feature::DirectWipes) {
            return home.tell(asking, HomeReply::Declined);
        }

        home.advance_time(context.now);
        let all = home.speculative_accounts().all_data();
        let waiting = all.filter(|(_, data)| !data.pending.entries().is_empty() || !data.offline.entries().is_empty());
        let accounts: Vec<BareJid> = waiting.map(|(account, _)| account.clone()).collect();

        for accounts in accounts.chunks(MARKS_PER_ENTRY) {
            self.decide(home, |decision| accounts.iter().for_each(|account| decision.purge_undelivered(account, purged)));
        }
        home.tell(asking, HomeReply::Done);
    }

    /// Returns true if `account` has marks. It then fetches after one search, so that endless retractions cannot hold it up.
    pub(super) fn fetches_after_wipes(&mut self, home: &mut HomeContext, account: &BareJid) -> bool {
        if home.speculative_accounts().data(account).wipes.entries().is_empty() {
            return false;
        }

        self.wipes.awaited.insert(account.clone());
        self.wipes.due.set(account, Some(NEXT_TICK));
        self.start_wipes(home);
        true
    }

    pub(super) fn start_wipes(&mut self, home: &mut HomeContext) {
        while self.wipes.running.len() < RUNNING_MAX
            && home.has_capacity()
            && let Some(account) = self.wipes.due.over(home.shared.clock)
        {
            // The end of that work schedules the account again.
            if self.wipes.is_running(&account) || self.rescues.is_running(&account) {
                continue;
            }

            let is_awaited = self.wipes.awaited.remove(&account);
            if !home.speculative_accounts().data(&account).wipes.entries().is_empty() {
                self.wipes.running.insert(account.clone(), is_awaited);
                self.queue_reader(home, Reader::Wipes(account));
            } else if is_awaited {
                self.start_fetch(home, account);
            }
        }
    }

    pub(super) fn read_for_wipes(&mut self, home: &mut HomeContext, account: &BareJid) {
        let mut search = WipeSearch::of(account, home.shard.sessions.data(account));
        search.fill_in(search.unread_values().into_iter().map(|serial| (serial, home.shard.values.get(serial))));

        match search.unread_values() {
            on_disk if on_disk.is_empty() => self.search_archive(home, search),
            on_disk => self.read_for(home, Reader::WipeValues(Box::new(search)), ReadJob::Values(on_disk)),
        }
    }

    pub(super) fn search_archive(&mut self, home: &mut HomeContext, search: WipeSearch) {
        let Some(archive) = search.archive() else { return self.log_wipes(home, &search.run(&InMemory(&[]))) };

        let account = search.account.clone();
        let is_merged = home.shard.sessions.data(&account).merged.is_some();
        let job = ArchiveJob { account: account.clone(), archive, is_merged, wanted: ArchiveWanted::Wipes(Box::new(search)) };
        self.read_for(home, Reader::Wipes(account), ReadJob::Archive(job));
    }

    /// The marks go last, so the next home repeats a search whose entries were not all committed.
    pub(super) fn log_wipes(&mut self, home: &mut HomeContext, found: &WipesFound) {
        let mut messages = found.messages.iter().peekable();
        loop {
            self.decide(home, |decision| {
                while decision.weight() < BATCH_BYTES
                    && let Some(message) = messages.next()
                {
                    decision.wipe(&found.account, message);
                }
                if messages.peek().is_none() {
                    decision.settle_wipes(found);
                }
            });
            if messages.peek().is_none() {
                break;
            }
        }

        if found.has_more() && self.wipes.running.get(&found.account) == Some(&true) {
            self.wipes.running.insert(found.account.clone(), false);
            self.wipes.awaited.insert(found.account.clone());
        }

        let rest_ms = if found.has_failed { RETRY_MS } else { (found.records / RECORDS_PER_RESTED_MS) as u64 };
        self.end_search(home, &found.account, rest_ms);
    }

    pub(super) fn fail_search(&mut self, home: &mut HomeContext, account: &BareJid) {
        self.end_search(home, account, RETRY_MS);
    }

    fn end_search(&mut self, home: &mut HomeContext, account: &BareJid, rest_ms: u64) {
        let was_awaited = self.wipes.running.remove(account) == Some(true);
        let rest_ms = if self.wipes.awaited.contains(account) { 0 } else { rest_ms };
        self.wipes.due.set(account, Some(home.shared.clock.plus(rest_ms)));

        if was_awaited {
            self.start_fetch(home, account.clone());
        }
        self.start_wipes(home);
    }
}
