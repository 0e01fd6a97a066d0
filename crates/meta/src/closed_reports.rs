//! Which reports of spam a moderator has dealt with. The reports are in an archive, which never changes.

use conclave_xmpp::{BareJid, Jid, Timestamp};
use rpds::RedBlackTreeMapSync;

use super::decide::Decided;
use super::part::{Part, Records, Table};
use super::{MetaChange, MetaDone, NewCluster};
use crate::wire::records::CLOSED_REPORTS;

/// Every node keeps all addresses in memory. Above this number the oldest is forgotten, and its reports open again unless they have
/// expired.
const ADDRESSES_MAX: usize = 10_000;

/// For each address, the time up to which its reports are closed. Times survive a restore, unlike the ids of reports.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct ClosedReports(RedBlackTreeMapSync<Jid, Timestamp>);

impl ClosedReports {
    /// Whether a report of this time is closed for its address, for that address without its resource, or for its domain.
    pub fn covers(&self, reported: &Jid, time: Timestamp) -> bool {
        covering(reported).iter().any(|address| self.0.get(address).is_some_and(|until| time <= *until))
    }

    /// The narrowest address that covers this one and was closed.
    pub fn closed_as(&self, reported: &Jid) -> Option<Jid> {
        covering(reported).into_iter().find(|address| self.0.contains_key(address))
    }

    /// A closing never moves back. `None` opens the reports again.
    pub(super) fn decide(&self, address: &Jid, until: Option<Timestamp>) -> Decided {
        let former = self.0.get(address).copied();
        let until = until.map(|until| until.max(former.unwrap_or_default()));

        let mut changes = Vec::from_iter((until != former).then(|| MetaChange::ClosedReports(address.clone(), until)));
        if former.is_none() && until.is_some() && self.0.size() >= ADDRESSES_MAX {
            let oldest = self.0.iter().min_by_key(|(_, until)| **until);
            changes.extend(oldest.map(|(address, _)| MetaChange::ClosedReports(address.clone(), None)));
        }
        Ok((changes, MetaDone::Done))
    }

    pub(super) fn set(&mut self, address: &Jid, until: Option<Timestamp>) {
        match until {
            Some(until) => self.0.insert_mut(address.clone(), until),
            None => _ = self.0.remove_mut(address),
        }
    }
}

fn covering(reported: &Jid) -> [Jid; 3] {
    [reported.clone(), reported.to_bare().into(), BareJid::from_stored(reported.domain()).into()]
}

impl Part for ClosedReports {
    fn tables(&self) -> &'static [Table] {
        &[CLOSED_REPORTS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let ClosedReports(times) = self;
        for address in out.keys(times.keys(), |changed| &changed.reported) {
            let Some(until) = times.get(address) else { continue };
            out.put(&CLOSED_REPORTS, address.as_str(), &MetaChange::ClosedReports(address.clone(), Some(*until)));
        }
    }

    /// The reports stay closed.
    fn restore(&mut self, _new: &NewCluster) {
        let ClosedReports(_) = self;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::tests::{ask, cluster_of};
    use crate::{Meta, MetaRequest};

    fn close(meta: &mut Meta, address: &str, until: Option<u64>) {
        ask(meta, MetaRequest::CloseReports(Jid::from_stored(address), until.map(Timestamp))).unwrap();
    }

    fn is_closed(meta: &Meta, reported: &str, time: u64) -> bool {
        meta.closed_reports().covers(&Jid::from_stored(reported), Timestamp(time))
    }

    #[test]
    fn a_closing_covers_the_earlier_reports_about_its_address_and_those_within() {
        let mut meta = cluster_of(1);
        for (address, until) in [("spam", 5), ("spam", 3), ("room@c/Deals", 5), ("eve@far", 5), ("undone", 5)] {
            close(&mut meta, address, Some(until));
        }
        close(&mut meta, "undone", None);

        let meta = Meta::read(&meta.records()).unwrap();
        for reported in ["spam", "any@spam/phone", "room@c/Deals", "eve@far/phone"] {
            assert_eq!([5, 6].map(|time| is_closed(&meta, reported, time)), [true, false], "{reported}");
        }
        assert!(["room@c", "room@c/Ann", "ann@far", "undone"].iter().all(|reported| !is_closed(&meta, reported, 1)));
    }

    #[test]
    fn addresses_of_any_length_fit_the_keys_of_the_state_store() {
        let mut meta = cluster_of(1);
        let addresses = ["a", "b"].map(|resource| format!("{}@spam/{resource}", "x".repeat(1023)));
        for address in &addresses {
            close(&mut meta, address, Some(5));
        }

        let records = BTreeMap::from_iter(meta.records());
        assert!(records.keys().all(|key| key.len() <= 1024));

        let meta = Meta::read(&Vec::from_iter(records)).unwrap();
        assert!(addresses.iter().all(|address| is_closed(&meta, address, 5)));
    }

    #[test]
    fn a_full_table_forgets_its_oldest_address() {
        let mut meta = cluster_of(1);
        for number in 1..=ADDRESSES_MAX as u64 {
            meta.apply(&MetaChange::ClosedReports(Jid::from_stored(&format!("{number}@spam")), Some(Timestamp(number))));
        }

        close(&mut meta, "new@spam", Some(9));
        assert_eq!(["1@spam", "2@spam", "new@spam"].map(|reported| is_closed(&meta, reported, 1)), [false, true, true]);
    }
}
