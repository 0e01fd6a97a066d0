//! What each operation must ask before it gives a name an account: who has that name in the directory, and who had it here.

use conclave_accounts::Source;
use conclave_node::Node;
use conclave_node::accounts::outside_logins::{LoginError, NameHolder};
use conclave_xmpp::BareJid;

use super::teams;
use crate::admin::{AdminContext, AdminError, AdminResult};

/// Fails if a new account with a stored password would shadow a person of the directory, and outlive that person's entry.
/// It also refuses the names of drills.
pub(super) async fn check_local(node: &Node, account: &BareJid, is_meant: bool) -> AdminResult<()> {
    if account.has_drill_name() {
        return Err(AdminError::conflict(format!("{account} is reserved for drills, which erase such accounts")));
    }
    if is_meant || node.accounts.exists(account) || !node.outside.is_in_directory(account).await.map_err(without_directory)? {
        return Ok(());
    }
    Err(AdminError::conflict(format!(
        "{account} is a person in LDAP, whose first login creates the account; for a local account of that name, add --local"
    )))
}

/// The subject of the entry with this name, if there is one.
pub(super) async fn subject_in_directory(node: &Node, account: &BareJid) -> Result<Option<String>, LoginError> {
    match node.outside.holder_of(account).await? {
        NameHolder::Nobody => Ok(None),
        NameHolder::Entry(subject) => Ok(Some(subject)),
        NameHolder::Unclear(cause) => Err(LoginError::Refused(cause)),
    }
}

/// Creates the account of a person who has yet to log in. Returns its notes.
pub(super) async fn create_for_entry(context: &AdminContext<'_>, account: &BareJid, subject: String) -> AdminResult<Vec<String>> {
    let node = context.node();
    teams::check_new_ldap_account(node, account.as_str(), context.actor)?;

    let source = Source::Ldap(subject);
    let note = note_on_predecessor(node, account, &source);
    node.accounts.set_source(account.as_str(), source, context.actor).await?;
    Ok(Vec::from_iter(note))
}

/// Call this before the account is created.
pub(super) fn note_on_predecessor(node: &Node, account: &BareJid, source: &Source) -> Option<String> {
    let meta = node.accounts.meta();
    let deleted = meta.predecessor(account, source).filter(|_| meta.accounts().get(account).is_none())?;
    let relation = if deleted == account { "had this name" } else { "was this person's" };
    Some(format!("the deleted account {deleted} {relation}: its bans are gone, and its contacts may still write to it"))
}

pub(super) fn without_directory(error: LoginError) -> AdminError {
    match error {
        LoginError::TryLater(cause) => AdminError::unavailable(format!(
            "the directory cannot say whether the name is a person's: {cause}; if you mean a local account, add --local"
        )),
        refused => refused.into(),
    }
}

impl From<LoginError> for AdminError {
    fn from(error: LoginError) -> AdminError {
        match error {
            LoginError::TryLater(cause) => AdminError::unavailable(format!("the directory does not answer: {cause}")),
            LoginError::Refused(cause) | LoginError::Disabled(cause) => AdminError::invalid(cause),
        }
    }
}
