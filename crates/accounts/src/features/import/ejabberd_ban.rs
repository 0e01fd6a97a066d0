//! The marks that `ejabberdctl ban_account` leaves in an account.

use conclave_xmpp::{Element, ns};

use super::plan::inside;

const NAMESPACE: &str = "jabber:ejabberd:banned";

/// A ban before ejabberd 24.06 is only a random password that begins so.
const PASSWORD_PREFIX: &str = "BANNED_ACCOUNT--";

/// Whether this private XML is ejabberd's own record. Some versions keep the account's password in it, so it is never stored.
pub(super) fn is_record(element: &Element) -> bool {
    element.namespace() == NAMESPACE
}

/// `unban_account` leaves an empty record behind, which is no ban.
pub(super) fn is_banned(user: &Element) -> bool {
    let mut records = inside(user, "query", ns::PRIVATE).filter(|element| is_record(element));
    let has_record = records.any(|record| record.children().next().is_some());

    has_record || user.attribute("password").is_some_and(|password| password.starts_with(PASSWORD_PREFIX))
}
