//! Chooses who gets a report of spam, and keeps reports from flooding them. The counts are in memory, so a new home starts at zero.

use std::collections::BTreeMap;

use conclave_accounts::Decision;
use conclave_accounts::features::reports::{Audience, Report};
use conclave_xmpp::BareJid;
use conclave_xmpp::timestamp::HOUR_MS;

use crate::home::Directory;

/// The reports of one account in an hour. That covers a wave of spam.
const PER_ACCOUNT_MAX: usize = 10;

/// The reports of one shard that the admins get in an hour. Nobody reads more.
const FOR_ADMINS_MAX: usize = 50;

/// How many admins get a report. Each copy takes space in the entry of the block.
const ADMINS_MAX: usize = 10;

#[derive(Debug, Default)]
pub(super) struct AbuseReports {
    by_account: BTreeMap<BareJid, LastHour>,
    for_admins: LastHour,
}

/// The times of the reports, on the shard clock.
#[derive(Debug, Default)]
struct LastHour(Vec<u64>);

impl LastHour {
    fn admits(&mut self, max: usize, now: u64) -> bool {
        self.0.retain(|time| time + HOUR_MS > now);
        let has_room = self.0.len() < max;
        self.0.extend(has_room.then_some(now));
        has_room
    }
}

impl AbuseReports {
    pub fn forget_old(&mut self, now: u64) {
        self.by_account.retain(|_, times| times.0.last().is_some_and(|time| time + HOUR_MS > now));
    }

    /// Adds the messages for the decision's reports, and drops the reports beyond their account's limit.
    pub fn post(&mut self, decision: &mut Decision, directory: &Directory, now: u64) {
        for report in std::mem::take(&mut decision.reports.valid) {
            if !self.by_account.entry(report.reporter.clone()).or_default().admits(PER_ACCOUNT_MAX, now) {
                decision.reports.skipped += 1;
                continue;
            }

            let has_reached_all = self.post_one(decision, &report, directory, now);
            decision.reports.skipped += u64::from(!has_reached_all);
            decision.reports.valid.push(report);
        }
    }

    /// Returns false if the report has no receiver, or misses one.
    fn post_one(&mut self, decision: &mut Decision, report: &Report, directory: &Directory, now: u64) -> bool {
        let reported = report.jid.to_bare();
        let backend =
            directory.reports_to.as_ref().filter(|account| **account != reported && directory.accounts.get(account).is_some());
        let admins = directory.accounts.admins().filter(|admin| **admin != reported && Some(*admin) != backend);
        let admins: Vec<&BareJid> = admins.take(ADMINS_MAX).collect();

        let mut has_reached_all = match backend {
            Some(account) => decision.post_report(report, account, Audience::Backend),
            None => !admins.is_empty(),
        };

        if !admins.is_empty() && !self.for_admins.admits(FOR_ADMINS_MAX, now) {
            return false;
        }
        for admin in admins {
            has_reached_all &= decision.post_report(report, admin, Audience::Admin);
        }
        has_reached_all
    }
}
