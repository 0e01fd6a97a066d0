//! Finds the rooms and accounts that a change of the groups can concern.

use std::collections::BTreeMap;

use conclave_meta::{Team, Teams};
use conclave_xmpp::BareJid;

use super::agenda::{Agenda, Target};
use crate::home::Directory;

/// How many changed groups a home reads at once. That covers the deletion of an account. A node that catches up can bring
/// hundreds; the home then compares everything, which it can spread over many ticks.
const CHANGED_TEAMS_MAX: usize = 32;

/// The same for renamed accounts. That covers a batch of logins by LDAP.
const RENAMED_MAX: usize = 256;

impl Agenda {
    pub fn plan_everything(&mut self, teams: &Teams, since: u64) {
        self.push(Target::AllRooms, since);
        self.push(Target::AllAccounts, since);
        teams.iter().for_each(|team| self.push(Target::Team(team.id), since));
    }

    pub fn plan_changes(&mut self, former: &Teams, directory: &Directory) {
        let teams = &directory.teams;
        let changed = teams.changed_since(former);
        let renamed: Vec<&BareJid> = teams.renamed_since(former).take(RENAMED_MAX + 1).collect();
        if changed.len() > CHANGED_TEAMS_MAX || renamed.len() > RENAMED_MAX {
            return self.plan_everything(teams, former.revision());
        }

        for id in changed {
            let absent = Team { id, ..Team::default() };
            self.plan_team(former.get(id).unwrap_or(&absent), teams.get(id).unwrap_or(&absent), directory, former.revision());
        }
        self.plan_renames(&renamed, directory, former.revision());
    }

    /// A name is in the bookmarks of its account, and in the rosters of its contacts.
    fn plan_renames(&mut self, renamed: &[&BareJid], directory: &Directory, since: u64) {
        let teams = &directory.teams;
        let members = renamed.iter().copied().filter(|account| teams.of_account(account).next().is_some());

        let their_teams = renamed.iter().flat_map(|account| teams.of_account(account));
        let with_contacts: BTreeMap<_, _> = their_teams.filter(|team| team.has_contacts).map(|team| (team.id, team)).collect();
        let contacts = with_contacts.into_values().flat_map(|team| &team.members);

        for account in members.chain(contacts).filter(|account| directory.map.shard_of(account) == directory.shard) {
            self.push(Target::Account(account.clone()), since);
        }
    }

    pub fn plan_team(&mut self, before: &Team, after: &Team, directory: &Directory, since: u64) {
        let is_here = |jid: &&BareJid| directory.map.shard_of(jid) == directory.shard;
        let has_other_members = before.members != after.members;
        let has_lost_members = !before.members.is_subset(&after.members);

        for room in before.rooms.keys().chain(after.rooms.keys()).filter(is_here) {
            let is_kept = before.rooms.get(room) == after.rooms.get(room);
            if before.rooms.contains_key(room) && (has_lost_members || !is_kept) {
                self.push_urgent(Target::Marks(room.clone()), since);
            }
            if has_other_members || !is_kept {
                self.push(Target::Grants(room.clone(), after.id), since);
            }
        }

        let concerns_all = before.has_contacts || after.has_contacts || before.rooms != after.rooms;
        let accounts: Vec<&BareJid> = match concerns_all {
            true => before.members.union(&after.members).collect(),
            false => before.members.symmetric_difference(&after.members).collect(),
        };
        for account in accounts.into_iter().filter(is_here) {
            self.push(Target::Account(account.clone()), since);
        }
    }

    /// For a change in the room itself. No revision waits for that, so a room's admin cannot delay one for ever.
    pub fn plan_room(&mut self, teams: &Teams, room: &BareJid) {
        for team in teams.of_room(room) {
            self.push(Target::Marks(room.clone()), teams.revision());
            self.push(Target::Grants(room.clone(), team.id), teams.revision());
        }
    }
}
