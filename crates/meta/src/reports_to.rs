//! The setting `reports_to`. Its account reads all reports of spam, so no stranger may come to hold that name.

use conclave_accounts::AccountRefusal;
use conclave_xmpp::BareJid;

use super::{Meta, MetaChange};

const KEY: &str = "reports_to";

impl Meta {
    /// The account that gets the reports for a backend. It need not exist if a settings file has named it.
    pub fn reports_to(&self) -> Option<BareJid> {
        self.service.get(KEY).filter(|value| !value.is_empty()).map(|value| BareJid::from_stored(value))
    }

    pub(super) fn gets_reports(&self, account: &BareJid) -> bool {
        self.service.get(KEY).is_some_and(|value| value == account.as_str())
    }

    /// Refuses a new value of the setting that names no account.
    pub(super) fn check_reports_to(&self, key: &str, value: &str) -> Result<(), AccountRefusal> {
        if key != KEY || value.is_empty() {
            return Ok(());
        }

        let account = BareJid::from_stored(value);
        self.accounts().get(&account).map(drop).ok_or_else(|| self.accounts().absence(&account))
    }

    /// Clears the setting if it names this deleted account.
    pub(super) fn end_reports_to(&self, account: &BareJid) -> Option<MetaChange> {
        self.gets_reports(account).then(|| MetaChange::Service([(KEY.to_owned(), String::new())].into()))
    }
}
