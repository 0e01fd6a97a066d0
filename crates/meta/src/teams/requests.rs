//! Decides requests about teams, and what the creation or deletion of an account means for them.

use conclave_accounts::AccountRefusal;
use conclave_xmpp::{BareJid, Feature, Timestamp};

use super::limits::check_name;
use super::{LostRoom, Renames, Team, TeamChange, TeamEdit, TeamId, Teams};
use crate::decide::Decided;
use crate::{Meta, MetaChange, MetaDone, MetaRefusal, MetaRequest};

/// A request about teams. Each is carried out whole or not at all.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TeamRequest {
    /// Creates a team. Meta assigns the id, and the asking node finds the team by its `nonce`.
    Create(Team),
    /// Changes a team. The asking node has checked the rooms to attach.
    Edit(TeamId, TeamEdit),
    /// Deletes a team for ever, if it exists.
    Delete(TeamId),
    /// Puts a team into the trash, if it exists. Since feature level 22, like the next two requests.
    Trash {
        /// The team.
        id: TeamId,
        /// The asking node's time.
        now: Timestamp,
    },
    /// Brings a team back from the trash.
    Restore(TeamId),
    /// Erases a team from the trash.
    Erase {
        /// The team.
        id: TeamId,
        /// Names the deletion, so that a late request does not hit a later one.
        since: Timestamp,
    },
    /// Sets the full names of those accounts that exist.
    Rename(Renames),
    /// From a home whose shard has logged a higher revision than its node's meta has. If meta's leader lacks it too, a restore
    /// or an accepted loss took it back, and the leader goes above it.
    RaiseRevision {
        /// The revision in the shard's log.
        logged: u64,
    },
    /// From a home that finds no such room: detaches it from each team that names it with this `created`.
    DetachRoom {
        /// The room's address.
        room: BareJid,
        /// The `created` that meta has, not that of a later room.
        created: Option<Timestamp>,
    },
    /// A detached room has left the trash. Since feature level 22.
    SettleRoom {
        /// The room's address.
        room: BareJid,
        /// The `created` with which it was detached.
        created: Option<Timestamp>,
        /// Whether it has returned, and so belongs to its teams again.
        is_back: bool,
    },
}

/// Why meta refuses a `TeamRequest`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum TeamRefusal {
    /// No team has this id.
    #[error("there is no group {0}; `conclave group list` shows all groups")]
    Absent(TeamId),
    /// Another team has this name.
    #[error("a group named {0:?} already exists")]
    Exists(String),
    /// The name is invalid, or a limit would be exceeded. The string says which.
    #[error("{0}")]
    Invalid(String),
}

impl Meta {
    pub(crate) fn decide_team(&self, request: &TeamRequest) -> Decided {
        if let TeamRequest::Trash { .. } | TeamRequest::Restore(_) | TeamRequest::Erase { .. } = request {
            self.check_level(Feature::AccountTrash)?;
        }

        let teams = &self.teams;
        let changes = match request {
            TeamRequest::Create(team) => {
                self.check_accounts_exist(&team.members)?;
                teams.with_revision(teams.decide_creation(team)?)
            }
            TeamRequest::Edit(id, edit) => {
                self.check_accounts_exist(&edit.add)?;
                teams.with_revision(teams.decide_edit(*id, edit)?)
            }
            TeamRequest::Delete(id) => teams.with_revision(teams.get(*id).map(|team| TeamChange::Delete(team.id))),
            TeamRequest::Trash { id, now } => teams.put_into_trash(*id, *now),
            TeamRequest::Restore(id) => teams.take_from_trash(*id)?,
            TeamRequest::Erase { id, since } => teams.erase_from_trash(*id, *since),
            TeamRequest::Rename(renames) => self.rename(renames),
            TeamRequest::RaiseRevision { logged } => teams.raise_revision(*logged),
            TeamRequest::DetachRoom { room, created } => teams.detach_room(room, *created, self.has(Feature::AccountTrash)),
            TeamRequest::SettleRoom { room, created, is_back } => teams.settle_lost(room, *created, *is_back),
        };
        Ok((changes, MetaDone::Done))
    }

    fn check_accounts_exist<'a>(&self, accounts: impl IntoIterator<Item = &'a BareJid>) -> Result<(), AccountRefusal> {
        match accounts.into_iter().find(|account| self.accounts().get(account).is_none()) {
            Some(missing) => Err(self.accounts().absence(missing)),
            None => Ok(()),
        }
    }
}

impl Teams {
    /// The ids of the teams that take each new LDAP account.
    pub fn for_ldap(&self) -> Vec<TeamId> {
        self.iter().filter(|team| team.takes_ldap).map(|team| team.id).collect()
    }

    /// Adds a new account to these teams. It skips a full or deleted one, which must not keep a person from logging in.
    pub(crate) fn add_new_account(&self, account: &BareJid, ids: &[TeamId]) -> Vec<MetaChange> {
        let edit = TeamEdit { add: [account.clone()].into(), ..TeamEdit::default() };
        let mut after = self.clone();
        let mut changes = Vec::new();

        for id in ids {
            let Ok(Some(change)) = after.decide_edit(*id, &edit) else { continue };
            after.apply(&change);
            changes.push(change);
        }
        self.with_revision(changes)
    }

    /// Removes a deleted account from all teams and those in the trash, and its full name. Otherwise the next account of its JID would inherit them.
    pub(crate) fn remove_account(&self, account: &BareJid) -> Vec<MetaChange> {
        let edit = TeamEdit { remove: [account.clone()].into(), ..TeamEdit::default() };
        let teams = self.of_account(account).chain(self.trashed_with(account));
        let removals = self.with_revision(teams.map(|team| TeamChange::Edit(team.id, edit.clone())));

        let name = self.name_record(account).map(|_| MetaChange::Team(TeamChange::Name(account.clone(), None)));
        name.into_iter().chain(removals).collect()
    }

    /// Adds a team to this copy, unless its name or a limit forbids that. An import tries its groups so, before it writes.
    pub fn rehearse_creation(&mut self, new: &Team) -> Result<(), TeamRefusal> {
        let team = Team { id: self.next_revision(), ..new.clone() };
        self.check_addition(&team)?;

        self.create(&team);
        self.apply(&TeamChange::Revision(team.id));
        Ok(())
    }

    fn decide_creation(&self, new: &Team) -> Result<Option<TeamChange>, TeamRefusal> {
        let is_retry = self.named(&new.name).is_some_and(|team| team.nonce == new.nonce);
        if is_retry {
            return Ok(None);
        }

        let team = Team { id: self.next_revision(), ..new.clone() };
        self.check_addition(&team)?;
        Ok(Some(TeamChange::Create(team)))
    }

    pub(super) fn check_addition(&self, team: &Team) -> Result<(), TeamRefusal> {
        self.check_new_name(team.id, &team.name)?;

        let mut after = self.clone();
        after.create(team);
        after.check_limits(team, &Vec::from_iter(&team.members))
    }

    pub(super) fn decide_edit(&self, id: TeamId, edit: &TeamEdit) -> Result<Option<TeamChange>, TeamRefusal> {
        let mut after = self.clone();
        after.edit(id, edit);
        let team = after.get(id).ok_or(TeamRefusal::Absent(id))?;
        if self.get(id) == Some(team) {
            return Ok(None);
        }

        if let Some(name) = &edit.name {
            self.check_new_name(id, name)?;
        }
        after.check_limits(team, &Vec::from_iter(&edit.add))?;
        Ok(Some(TeamChange::Edit(id, edit.clone())))
    }

    fn check_new_name(&self, id: TeamId, name: &str) -> Result<(), TeamRefusal> {
        check_name(name)?;
        match self.named(name) {
            Some(other) if other.id != id => Err(TeamRefusal::Exists(other.name.clone())),
            _ => Ok(()),
        }
    }

    fn raise_revision(&self, logged: u64) -> Vec<MetaChange> {
        if logged <= self.revision {
            return Vec::new();
        }
        vec![MetaChange::Team(TeamChange::Revision(logged.saturating_add(1)))]
    }

    fn detach_room(&self, room: &BareJid, created: Option<Timestamp>, remembers: bool) -> Vec<MetaChange> {
        let edit = TeamEdit { detach: [room.clone()].into(), ..TeamEdit::default() };
        let stale = self.of_room(room).filter(|team| team.rooms.get(room) == Some(&created));
        let lost = LostRoom { created, teams: stale.map(|team| team.id).collect() };

        let edits = Vec::from_iter(lost.teams.iter().map(|id| TeamChange::Edit(*id, edit.clone())));
        self.with_revision(edits.into_iter().chain(self.note_lost(room, lost).filter(|_| remembers)))
    }

    /// Appends the next revision, unless nothing changes.
    pub(super) fn with_revision(&self, changes: impl IntoIterator<Item = TeamChange>) -> Vec<MetaChange> {
        let mut changes: Vec<MetaChange> = changes.into_iter().map(MetaChange::Team).collect();
        if !changes.is_empty() {
            changes.push(MetaChange::Team(TeamChange::Revision(self.next_revision())));
        }
        changes
    }

    pub(super) fn next_revision(&self) -> u64 {
        self.revision.saturating_add(1)
    }
}

impl From<TeamRequest> for MetaRequest {
    fn from(request: TeamRequest) -> MetaRequest {
        MetaRequest::Team(request)
    }
}

impl From<TeamRefusal> for MetaRefusal {
    fn from(refusal: TeamRefusal) -> MetaRefusal {
        MetaRefusal::Team(refusal)
    }
}
