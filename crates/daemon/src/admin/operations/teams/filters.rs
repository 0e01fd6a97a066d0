//! An admin's changes to a group that follows an LDAP filter.

use std::collections::BTreeSet;

use conclave_accounts::Source;
use conclave_config::ErrorList;
use conclave_meta::{Team, TeamEdit};
use conclave_node::Node;
use conclave_node::node::directory_rounds::{Difference, try_filter};
use conclave_xmpp::{BareJid, Feature};

use super::change::local_meta;
use crate::admin::AdminResult;

/// How many accounts a note names.
const NAMES_MAX: usize = 20;

pub(super) async fn compare(node: &Node, team: &Team, filter: &str) -> AdminResult<Difference> {
    // An older leader would drop the filter.
    local_meta(node).check_level(Feature::Identities)?;
    Ok(try_filter(node, &team.members, filter).await?)
}

/// Says whom a new filter has added and removed.
pub(super) fn notes_on(edit: &TeamEdit) -> Vec<String> {
    let changes = [("added", &edit.add), ("removed", &edit.remove)].into_iter().filter(|(_, accounts)| !accounts.is_empty());
    let note = |(verb, accounts): (&str, &BTreeSet<BareJid>)| {
        format!("the filter has {verb} {}: {}", accounts.len(), ErrorList::of(NAMES_MAX, accounts).join(", "))
    };
    changes.map(note).collect()
}

pub(super) fn note_on_manual_change(node: &Node, team: &Team, accounts: &BTreeSet<BareJid>) -> Option<String> {
    let is_of_ldap = |jid: &BareJid| node.accounts.get(jid).is_some_and(|account| matches!(account.source, Source::Ldap(_)));
    let is_affected = team.ldap_filter.is_some() && accounts.iter().any(is_of_ldap);
    is_affected.then(|| "the group follows its LDAP filter, so the next round undoes this unless the directory agrees".to_owned())
}
