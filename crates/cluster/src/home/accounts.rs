//! The part of a home that serves accounts. The rules are in `conclave_accounts`.

mod abuse_reports;
mod bookkeeping;
mod decisions;
mod deleted_accounts;
mod direct_stanzas;
mod fast_tokens;
mod file_links;
pub(super) mod files;
mod gaps;
mod gathering;
mod imports;
mod inbox;
mod inherited_timers;
mod item_expiry;
mod name_index;
mod offline_messages;
mod outbox;
mod pending_messages;
mod pushes;
pub(super) mod queries;
mod rescues;
mod traces;
mod vcards;
mod wipes;

use std::collections::VecDeque;

use conclave_muc::ClockTime;

use super::context::{Commit, HomeContext};
use super::deadlines::{Deadlines, NEXT_TICK};
use super::scan::Scan;
use crate::shard::entry::ShardChange;
use abuse_reports::AbuseReports;
use bookkeeping::Bookkeeping;
use decisions::Charges;
use deleted_accounts::DeletedAccounts;
pub(super) use file_links::{Decided, LinkNote};
use gaps::Repairs;
use gathering::Gathering;
use inbox::Confirmation;
use offline_messages::Fetches;
use outbox::Sending;
use pushes::Pushes;
use rescues::Rescues;
use traces::TraceSearch;
use wipes::Wipes;

/// What a home knows about its accounts beyond the log.
#[derive(Debug, Default)]
pub(super) struct Accounts {
    charges: Charges,
    abuse_reports: AbuseReports,
    sending: Sending,
    bookkeeping: Bookkeeping,
    confirmations: VecDeque<Confirmation>,
    gathering: Gathering,
    fetches: Fetches,
    wipes: Wipes,
    rescues: Rescues,
    /// When to look at the accounts whose pending messages have lost their holders.
    reviews: Deadlines,
    pushes: Pushes,
    /// When to look for the expired PEP items of each account.
    item_expiries: Deadlines,
    repairs: Repairs,
    /// Finds the reviews, pushes and expiries from before this activation.
    timer_scan: Scan,
    deleted_accounts: DeletedAccounts,
    traces: TraceSearch,
    /// The number of reads for accounts that the node has not finished.
    disk_reads: usize,
    /// How many more bytes of files the disk of this node can take.
    file_room: u64,
}

impl Accounts {
    pub fn new() -> Accounts {
        Accounts { file_room: u64::MAX, ..Accounts::default() }
    }

    pub fn note_file_room(&mut self, bytes: u64) {
        self.file_room = bytes;
    }

    /// Continues what the former home has left unfinished.
    pub fn activated(&mut self, home: &mut HomeContext) {
        self.resume_fetches(home);
        self.repairs.inherit(home);
        self.timer_scan = Scan::begin();
        self.inherit_timers(home);
    }

    pub fn committed(&mut self, home: &mut HomeContext, commit: &Commit) {
        self.traces.note_commit(commit);
        if commit.is_ours {
            self.note_pushes(home, commit.change);
            self.note_items(home, commit.change);
            self.repairs.note(commit.change);
            self.note_ended_holders(home, commit.change);
            self.note_marks(home, commit.change);
        }

        self.open_gathered(home);
        self.confirm_envelopes(home);
        if matches!(commit.change, ShardChange::Account { .. } | ShardChange::Activate { .. }) {
            self.send_envelopes(home);
        }
    }

    pub fn tick(&mut self, home: &mut HomeContext, now: u64) {
        self.tend_bookkeeping(home, now);
        self.tend_outbox(home);
        self.inherit_timers(home);
        self.start_wipes(home);
        self.review_pending(home);
        self.tend_pushes(home);
        self.expire_items(home);
        self.advance_repairs(home);
        self.traces.expire(now);
        self.charges.forget_rested(home.shared.clock.0);
        self.abuse_reports.forget_old(home.shared.clock.0);
    }

    /// When a tick next has work for this part. The pattern names each field, so that a new timer cannot be forgotten here.
    pub fn next_deadline(&self) -> Option<ClockTime> {
        let Accounts {
            sending,
            bookkeeping,
            wipes,
            rescues,
            reviews,
            pushes,
            item_expiries,
            repairs,
            timer_scan,
            deleted_accounts,
            traces: _,
            charges: _,
            abuse_reports: _,
            confirmations: _,
            gathering: _,
            fetches: _,
            disk_reads: _,
            file_room: _,
        } = self;

        if !sending.is_idle() || bookkeeping.has_reports() || !deleted_accounts.is_empty() || timer_scan.is_running() {
            return Some(NEXT_TICK);
        }
        let of_messages = [reviews.next(), wipes.next_deadline(), rescues.next_deadline()];
        of_messages.into_iter().chain([pushes.deadlines.next(), item_expiries.next(), repairs.due]).flatten().min()
    }
}
