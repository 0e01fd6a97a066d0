//! The limits of teams, and the rules for their names.

use std::collections::BTreeSet;

use conclave_accounts::is_forbidden_in_names;
use conclave_muc::steps::counted;
use conclave_xmpp::{BareJid, is_dot_segment};

use super::{Team, TeamId, TeamRefusal, Teams};

/// The maximum number of teams. Each change reads them all.
pub(super) const TEAMS_MAX: usize = 500;

/// The maximum length of a name, in characters. Each roster item repeats it.
const NAME_CHARS_MAX: usize = 64;

/// The maximum length of a team's LDAP filter, in bytes. Each search of a round repeats it.
pub const FILTER_BYTES_MAX: usize = 2_048;

/// The maximum number of rooms of a team. A client joins them all at each login.
pub(super) const ROOMS_MAX: usize = 50;

/// The maximum number of members who are contacts of each other. They make 249,500 roster items.
const MEMBERS_WITH_CONTACTS_MAX: usize = 500;

/// The maximum number of members of any team. One record holds them, and each room lists them.
const MEMBERS_MAX: usize = 5_000;

/// The maximum number of teams of an account. Its home reads them before a bind.
const TEAMS_PER_ACCOUNT_MAX: usize = 16;

/// The maximum number of contacts that an account gets from teams. The rest of the roster is the user's.
const CONTACTS_PER_ACCOUNT_MAX: usize = 500;

/// The maximum number of roster items, bookmarks and affiliations of all teams. Replicas keep them in memory.
const ITEMS_MAX: usize = 1_000_000;

impl Teams {
    /// Fails unless the teams of a new invitation exist, and one account can be in them all.
    pub fn check_invitation(&self, ids: &[TeamId]) -> Result<(), TeamRefusal> {
        if let Some(missing) = ids.iter().find(|id| self.get(**id).is_none()) {
            return Err(TeamRefusal::Absent(*missing));
        }
        check("the invited account", ids.len(), "groups", TEAMS_PER_ACCOUNT_MAX)
    }

    /// Fails unless this state, in which `team` is new or has grown, is within all limits.
    pub(super) fn check_limits(&self, team: &Team, added: &[&BareJid]) -> Result<(), TeamRefusal> {
        let group = format!("group {:?}", team.name);
        check("the cluster", self.by_id.size(), "groups", TEAMS_MAX)?;
        check(&group, team.rooms.len(), "rooms", ROOMS_MAX)?;
        check(&group, team.members.len(), "members", MEMBERS_MAX)?;

        if let Some(filter) = &team.ldap_filter {
            check(&group, filter.len(), "bytes in its LDAP filter", FILTER_BYTES_MAX)?;
            if team.takes_ldap {
                let text = format!("{group} cannot both take all new LDAP accounts and follow a filter; turn `ldap` off");
                return Err(TeamRefusal::Invalid(text));
            }
        }

        for account in added {
            check(account.as_str(), self.of_account(account).count(), "groups", TEAMS_PER_ACCOUNT_MAX)?;
        }
        if team.has_contacts {
            check(&group, team.members.len(), "members who are contacts", MEMBERS_WITH_CONTACTS_MAX)?;
            self.check_contacts_of_members(team)?;
        }

        let items = self.iter().map(Team::items).sum();
        check("all groups", items, "contacts, bookmarks and affiliations", ITEMS_MAX)
    }

    /// Members of the same teams have equally many contacts, so one of them stands for all.
    fn check_contacts_of_members(&self, team: &Team) -> Result<(), TeamRefusal> {
        let mut checked = BTreeSet::new();
        for member in &team.members {
            if checked.insert(self.by_account.0.get(member)) {
                self.check_contacts(member)?;
            }
        }
        Ok(())
    }

    fn check_contacts(&self, account: &BareJid) -> Result<(), TeamRefusal> {
        // The sum is an upper bound, and much cheaper than the union.
        if self.of_account(account).map(Team::contacts_per_member).sum::<usize>() <= CONTACTS_PER_ACCOUNT_MAX {
            return Ok(());
        }

        let members = self.of_account(account).filter(|team| team.has_contacts).flat_map(|team| &team.members);
        let contacts: BTreeSet<&BareJid> = counted(members).filter(|member| *member != account).collect();
        check(account.as_str(), contacts.len(), "contacts from groups", CONTACTS_PER_ACCOUNT_MAX)
    }
}

impl Team {
    /// How many more members the team can take.
    pub fn free_places(&self) -> usize {
        let max = if self.has_contacts { MEMBERS_WITH_CONTACTS_MAX } else { MEMBERS_MAX };
        max.saturating_sub(self.members.len())
    }

    fn contacts_per_member(&self) -> usize {
        if self.has_contacts { self.members.len().saturating_sub(1) } else { 0 }
    }

    /// A room makes a bookmark and an affiliation for each member. A member who gets nothing still takes memory in meta.
    fn items(&self) -> usize {
        let per_member = self.contacts_per_member() + 2 * self.rooms.len();
        self.members.len() * per_member.max(1)
    }
}

fn check(owner: &str, count: usize, unit: &str, max: usize) -> Result<(), TeamRefusal> {
    if count > max {
        return Err(TeamRefusal::Invalid(format!("{owner} would have {count} {unit}, but the maximum is {max}")));
    }
    Ok(())
}

/// Markup is allowed: a name is text wherever it appears.
pub(super) fn check_name(name: &str) -> Result<(), TeamRefusal> {
    let length = name.chars().count();
    let fault = if !(1..=NAME_CHARS_MAX).contains(&length) {
        format!("must have 1 to {NAME_CHARS_MAX} characters, not {length}")
    } else if let Some(character) = name.chars().find(|character| is_forbidden_in_names(*character)) {
        format!("must not contain the character U+{:04X}", u32::from(character))
    } else if name.trim() != name {
        "must not begin or end with a space".to_owned()
    } else if is_dot_segment(name) {
        format!("must not be {name:?}")
    } else {
        return Ok(());
    };
    Err(TeamRefusal::Invalid(format!("the name of a group {fault}")))
}
