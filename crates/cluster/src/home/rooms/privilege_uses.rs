//! Passes on to the audit trail what only the rights of a service admin have allowed.

use std::collections::BTreeMap;

use conclave_muc::{ClockTime, PrivilegeUse};
use conclave_xmpp::BareJid;

use crate::home::Notice;
use crate::home::context::HomeContext;

/// The pause between two rows for the same read. A client joins and reads at each reconnect, which would displace all other rows.
const READ_PAUSE_MS: u64 = 3_600_000;

/// The most reads that a home remembers. Beyond that, it starts afresh, and a read may make another row within the pause.
const READS_MAX: usize = 1000;

#[derive(PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Read {
    admin: BareJid,
    room: BareJid,
    action: &'static str,
}

/// When each read last made a row.
#[derive(Debug, Default)]
pub(super) struct PrivilegeUses(BTreeMap<Read, ClockTime>);

impl PrivilegeUses {
    pub fn note(&mut self, home: &mut HomeContext, used: PrivilegeUse) {
        if !used.is_read || self.is_new(&used, home.shared.clock) {
            home.pass_on([Notice::PrivilegeUsed(Box::new(used))]);
        }
    }

    fn is_new(&mut self, used: &PrivilegeUse, now: ClockTime) -> bool {
        let read = Read { admin: used.admin.clone(), room: used.room.clone(), action: used.action };
        if self.0.get(&read).is_some_and(|noted| now.0 < noted.0 + READ_PAUSE_MS) {
            return false;
        }

        if self.0.len() >= READS_MAX {
            self.0.clear();
        }
        self.0.insert(read, now);
        true
    }
}
