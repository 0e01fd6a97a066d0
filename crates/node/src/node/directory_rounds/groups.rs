//! Groups whose LDAP members are the entries that match a filter. Their other members are the admins' business.

use std::collections::BTreeSet;

use conclave_logins::{LoginError, Presence, Round, check_filter};
use conclave_meta::{Meta, Team, TeamEdit, TeamRequest};
use conclave_xmpp::BareJid;
use tracing::info;

use super::{Rounds, examples, find, ldap_accounts};
use crate::{Node, ticks};

/// How a group differs from its filter.
#[derive(Default)]
pub struct Difference {
    /// The accounts that all servers have in the group.
    pub add: BTreeSet<BareJid>,
    /// The members that no server has in it.
    pub remove: BTreeSet<BareJid>,
    /// The accounts about which the servers disagree.
    disputed: BTreeSet<BareJid>,
    /// How many members were searched.
    searched: usize,
}

/// For an admin who gives a group its filter. Refuses one that is malformed, or matches nobody.
pub async fn try_filter(node: &Node, members: &BTreeSet<BareJid>, filter: &str) -> Result<Difference, LoginError> {
    check_filter(filter).map_err(LoginError::Refused)?;
    let directory = node.outside.directory().ok_or_else(|| LoginError::refused("a filter needs the setting `ldap_urls`"))?;

    let mut round = directory.begin_round(ticks::unix_seconds().0).await.map_err(LoginError::TryLater)?;
    if !round.has_entry_in(filter).await.map_err(LoginError::TryLater)? {
        return Err(LoginError::Refused(format!("nobody who can log in matches {filter}")));
    }

    let difference = compare(&mut round, &node.accounts.meta(), members, filter).await.map_err(LoginError::TryLater)?;
    if !difference.disputed.is_empty() {
        let accounts = examples(&difference.disputed);
        return Err(LoginError::Refused(format!(
            "the servers of `ldap_urls` disagree on who matches the filter, as about {accounts}"
        )));
    }
    round.failure().map_or(Ok(difference), |cause| Err(LoginError::TryLater(cause.to_owned())))
}

async fn compare(round: &mut Round<'_>, meta: &Meta, members: &BTreeSet<BareJid>, filter: &str) -> Result<Difference, String> {
    let mut difference = Difference::default();
    for found in find(round, ldap_accounts(meta).collect(), Some(filter)).await? {
        let is_member = members.contains(found.jid);
        difference.searched += usize::from(is_member);

        match found.presence {
            Presence::Active(_) if !is_member && !found.account.has_left_source => difference.add.insert(found.jid.clone()),
            Presence::Missing if is_member => difference.remove.insert(found.jid.clone()),
            Presence::Disputed => difference.disputed.insert(found.jid.clone()),
            _ => continue,
        };
    }
    Ok(difference)
}

impl Rounds<'_> {
    pub(super) async fn follow_groups(&mut self, round: &mut Round<'_>) -> Result<(), String> {
        let meta = self.node.accounts.meta();
        self.group_doubts.retain(|id, _| meta.teams().get(*id).is_some_and(|team| team.ldap_filter.is_some()));

        for team in meta.teams().iter() {
            let Some(filter) = &team.ldap_filter else { continue };
            let Difference { add, remove, disputed, searched } = compare(round, &meta, &team.members, filter).await?;
            self.disputed.extend(disputed);
            let remove = self.sift_members(team, searched, remove);

            // A full group must still lose its leavers.
            self.edit(team, TeamEdit { remove, ..TeamEdit::default() }).await;
            self.edit(team, TeamEdit { add, ..TeamEdit::default() }).await;
        }
        Ok(())
    }

    fn sift_members(&mut self, team: &Team, searched: usize, missing: BTreeSet<BareJid>) -> BTreeSet<BareJid> {
        let doubts = self.group_doubts.entry(team.id).or_default();
        let leavers = doubts.sift(searched, missing);

        if !doubts.accounts().is_empty() {
            self.troubles.push(format!(
                "{} of {searched} LDAP members of the group {:?} no longer match its filter, such as {}, and stay; correct the \
                 filter, or confirm it with `conclave group set --ldap-filter`",
                doubts.accounts().len(),
                team.name,
                examples(doubts.accounts()),
            ));
        }
        leavers
    }

    async fn edit(&mut self, team: &Team, edit: TeamEdit) {
        // An admin may have changed the filter during the searches.
        let has_filter = self.node.accounts.meta().teams().get(team.id).is_some_and(|now| now.ldap_filter == team.ldap_filter);
        if !has_filter || edit == TeamEdit::default() {
            return;
        }

        if let Err(cause) = self.node.accounts.change_teams(TeamRequest::Edit(team.id, edit.clone())).await {
            return self.troubles.push(format!("the group {:?} cannot follow its filter: {cause}", team.name));
        }

        let (added, removed) = (edit.add.len(), edit.remove.len());
        info!(name: "group_followed_directory", group = team.id, added, removed, "a group has followed its filter");
        for account in &edit.add {
            self.record(&format!("add {account} to the group {:?}, by its filter", team.name));
        }
        for account in &edit.remove {
            self.record(&format!("remove {account} from the group {:?}, by its filter", team.name));
        }
    }
}
