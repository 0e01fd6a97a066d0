//! Tells whether an admin has disabled an entry.

use ldap3::SearchEntry;

use super::entry::texts;
use crate::planted::{self, Bug};

/// Two of Active Directory, one of 389 Directory Server and FreeIPA, and one of OpenLDAP's password policy.
pub(super) const ATTRIBUTES: [&str; 4] = ["userAccountControl", "accountExpires", "nsAccountLock", "pwdAccountLockedTime"];

/// The flag ACCOUNTDISABLE of `userAccountControl`.
const ACCOUNT_DISABLE: i64 = 2;

/// `accountExpires` counts steps of 100 ns since 1601.
const STEPS_PER_SECOND: u64 = 10_000_000;
const SECONDS_BEFORE_1970: u64 = 11_644_473_600;

/// The time of a lock that only an admin sets. Other times follow wrong passwords, with which anybody could end a person's sessions.
const LOCKED_FOR_GOOD: &str = "000001010000Z";

/// `now` is in seconds since 1970.
pub(super) fn is_disabled(entry: &SearchEntry, now: u64) -> bool {
    let [control, expiry, lock, lock_time] = ATTRIBUTES.map(|attribute| texts(entry, attribute).next().unwrap_or_default());
    let has_passed = |steps: u64| steps > 0 && steps / STEPS_PER_SECOND <= now + SECONDS_BEFORE_1970;

    let signs = [
        control.parse::<i64>().is_ok_and(|flags| flags & ACCOUNT_DISABLE != 0),
        expiry.parse().is_ok_and(has_passed),
        lock.eq_ignore_ascii_case("true"),
        lock_time == LOCKED_FOR_GOOD,
    ];
    signs.contains(&true) && !planted::is(Bug::DisabledEntryStays)
}
