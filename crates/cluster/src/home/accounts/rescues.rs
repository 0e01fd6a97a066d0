//! Visits the accounts with offline messages, and moves those that are about to expire out of the archive. The rules are in
//! `conclave_accounts::features::pending`.

use std::collections::VecDeque;

use conclave_accounts::features::pending::OfflinePage;
use conclave_muc::{ClockTime, Service};
use conclave_xmpp::BareJid;

use super::Accounts;
use super::decisions::BATCH_BYTES;
use super::queries::{ArchiveJob, ArchiveWanted, ReadJob, Reader};
use crate::home::context::HomeContext;
use crate::home::deadlines::NEXT_TICK;
use crate::home::scan::Scan;
use crate::planted::{self, Bug};

/// A message is moved this long before it expires, in milliseconds.
pub(super) const LEAD_MS: u64 = 24 * 3_600_000;

/// The time between two visits, in milliseconds. Some may fail within the lead.
const INTERVAL_MS: u64 = LEAD_MS / 4;

/// The progress of a visit. It reads for one account at a time.
#[derive(Debug, Default)]
pub(super) struct Rescues {
    /// `archive_days` at the last visit. A shorter period cannot wait for the next one.
    days: u32,
    next_visit: ClockTime,
    scan: Scan,
    /// The accounts of one page of the scan.
    queued: VecDeque<Rescue>,
    running: Option<BareJid>,
}

/// The next page of one account.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::home) struct Rescue {
    account: BareJid,
    /// The log index at which it begins.
    from: u64,
}

impl Rescues {
    pub fn is_running(&self, account: &BareJid) -> bool {
        self.running.as_ref() == Some(account)
    }

    pub fn next_deadline(&self) -> Option<ClockTime> {
        (self.scan.is_running() || !self.queued.is_empty()).then_some(NEXT_TICK)
    }
}

impl Accounts {
    pub fn rescue_undelivered(&mut self, home: &mut HomeContext, service: &Service) {
        if !home.serves() || service.archive_days == 0 || planted::is(Bug::UndeliveredExpires) {
            return;
        }

        let rescues = &mut self.rescues;
        if rescues.days != service.archive_days || rescues.next_visit <= home.shared.clock {
            rescues.days = service.archive_days;
            rescues.next_visit = home.shared.clock.plus(INTERVAL_MS);
            rescues.scan = Scan::begin();
        }

        if rescues.queued.is_empty() {
            let state = &home.shard.sessions;
            let (total, _) = state.all_data().size_hint();
            let accounts = rescues.scan.next_page(total, |start| state.data_from(start)).into_iter().map(|(account, _)| account);
            let waiting = accounts.filter(|account| state.has_archived_offline(account));
            rescues.queued.extend(waiting.map(|account| Rescue { account: account.clone(), from: 0 }));
        }
        self.start_rescue(home);
    }

    /// A search for wipes must see every copy of a message, so the two take turns.
    fn start_rescue(&mut self, home: &mut HomeContext) {
        if self.rescues.running.is_none()
            && home.has_capacity()
            && self.rescues.queued.front().is_some_and(|next| !self.wipes.is_running(&next.account))
            && let Some(next) = self.rescues.queued.pop_front()
        {
            self.rescues.running = Some(next.account.clone());
            self.queue_reader(home, Reader::Rescue(next));
        }
    }

    pub(super) fn read_for_rescue(&mut self, home: &mut HomeContext, rescue: Rescue) {
        let state = &home.shard.sessions;
        let wanted = ArchiveWanted::Expiring(OfflinePage::of_archived(state, &rescue.account, rescue.from));
        let job = ArchiveJob::new(&rescue.account, &state.data(&rescue.account), wanted);
        self.read_for(home, Reader::Rescue(rescue), ReadJob::Archive(job));
    }

    pub(super) fn log_rescue(&mut self, home: &mut HomeContext, page: &OfflinePage) {
        let mut parts = page.messages.iter().peekable();
        while parts.peek().is_some() {
            self.decide(home, |decision| {
                let mut bytes = 0;
                while bytes < BATCH_BYTES
                    && let Some(part) = parts.next()
                {
                    bytes += decision.rescue(&page.account, part);
                }
            });
        }

        if let Some(from) = page.next() {
            self.rescues.queued.push_front(Rescue { account: page.account.clone(), from });
        }
        self.end_rescue(home);
    }

    pub(super) fn end_rescue(&mut self, home: &mut HomeContext) {
        if let Some(account) = self.rescues.running.take() {
            self.wipes.schedule(&account);
        }
        self.start_wipes(home);
        self.start_rescue(home);
    }
}
