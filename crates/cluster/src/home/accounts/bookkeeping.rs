//! Logs what nobody waits for: the reports of taken messages, and the confirmations of envelopes. They ride on the next account
//! entry, and so need no Raft round of their own.
//!
//! A home that ends loses them. The edges then repeat their reports to the next home. That home also sends the envelopes again, and
//! the receivers skip them.

use std::collections::BTreeMap;

use conclave_accounts::features::pending::Taken;
use conclave_accounts::{AccountStep, Decision};

use super::Accounts;
use crate::home::context::HomeContext;

/// Bookkeeping gets an entry of its own after this many milliseconds. If a home and an edge crash together, a new session
/// gets the messages with unlogged reports a second time.
const UNLOGGED_MS_MAX: u64 = 2000;
/// The home logs its reports when it holds this many. With the longest JIDs, twice as many still fit into an entry.
const REPORTS_MAX: usize = 100;

/// What waits for an entry, besides the confirmations in `Sending`.
#[derive(Debug, Default)]
pub(super) struct Bookkeeping {
    /// The highest report of each session, by the session's id.
    reports: BTreeMap<u64, Taken>,
    /// When a tick first saw unlogged bookkeeping, in monotonic milliseconds.
    since: Option<u64>,
}

/// The bookkeeping for one entry.
#[must_use]
pub(super) struct Rider {
    reports: BTreeMap<u64, Taken>,
    confirmations: Vec<AccountStep>,
}

impl Bookkeeping {
    pub fn hold(&mut self, taken: &Taken) {
        let held = self.reports.entry(taken.session.id).or_insert_with(|| taken.clone());
        held.upto = held.upto.max(taken.upto);
    }

    pub fn has_reports(&self) -> bool {
        !self.reports.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.reports.len() >= REPORTS_MAX
    }
}

impl Rider {
    pub fn is_empty(&self) -> bool {
        self.reports.is_empty() && self.confirmations.is_empty()
    }

    pub fn add_to(&self, decision: &mut Decision) {
        self.reports.values().for_each(|taken| decision.note_taken(taken));
        self.confirmations.iter().for_each(|step| decision.push(step.clone()));
    }
}

impl Accounts {
    /// Takes the bookkeeping for an entry that is logged anyway. Only one entry between two ticks gets confirmations: a later
    /// one covers all earlier ones, and every replica must apply each step.
    pub(super) fn take_rider(&mut self, home: &HomeContext) -> Rider {
        let Bookkeeping { reports, since } = std::mem::take(&mut self.bookkeeping);
        let confirmations = if since.is_some() { self.sending.take_confirmations(home) } else { Vec::new() };
        Rider { reports, confirmations }
    }

    /// Logs all bookkeeping now.
    pub(super) fn log_bookkeeping(&mut self, home: &mut HomeContext) {
        let reports = std::mem::take(&mut self.bookkeeping).reports;
        let rider = Rider { reports, confirmations: self.sending.take_confirmations(home) };
        self.decide(home, |decision| rider.add_to(decision));
    }

    /// Logs the held reports. Call this before sessions end without an account entry. Otherwise the messages that they have taken
    /// would count as offline messages.
    pub fn log_reports(&mut self, home: &mut HomeContext) {
        if self.bookkeeping.has_reports() {
            self.log_bookkeeping(home);
        }
    }

    pub(super) fn tend_bookkeeping(&mut self, home: &mut HomeContext, now: u64) {
        let has_any = self.bookkeeping.has_reports() || self.sending.has_unlogged();
        if has_any && now >= *self.bookkeeping.since.get_or_insert(now) + UNLOGGED_MS_MAX {
            self.log_bookkeeping(home);
        }
    }
}
