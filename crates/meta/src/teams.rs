//! Groups of accounts, which share contacts and rooms. The code calls them teams, because "group" means a Raft group here.
//!
//! Meta only says what should be. Each home compares its accounts and rooms with that, and logs the differences.

mod limits;
mod names;
mod requests;
mod trash;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_xmpp::{BareJid, Timestamp};
use rpds::RedBlackTreeMapSync;

use super::part::{MetaHead, Part, Records, Table};
use super::{MetaChange, NewCluster};
use crate::wire::records::{LOST_ROOMS, NAMES, TEAMS, TRASHED_TEAMS};
use names::Names;
use trash::TeamTrash;

pub use limits::FILTER_BYTES_MAX;
pub use names::{NameRecord, Renames};
pub use requests::{TeamRefusal, TeamRequest};
pub use trash::{LostRoom, TrashedTeam};

/// The id of a team: the revision that created it. So no id is reused.
pub type TeamId = u64;

/// A group of accounts.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Team {
    /// The id, which survives a change of the name.
    pub id: TeamId,
    /// The name, which rosters show. No other team has it.
    pub name: String,
    /// Whether the members are contacts of each other.
    pub has_contacts: bool,
    /// Whether each new LDAP account becomes a member.
    pub takes_ldap: bool,
    /// If set, the LDAP accounts among the members are those whose entries match it. Since feature level 22.
    pub ldap_filter: Option<String>,
    /// The members. Each is an account that exists, or waits in the trash.
    pub members: BTreeSet<BareJid>,
    /// The rooms, each with its `created`. A later room of the same name is not the team's.
    pub rooms: BTreeMap<BareJid, Option<Timestamp>>,
    /// The random number of the request that created the team. It tells a retry from another admin's request.
    pub nonce: u64,
}

/// A change of one team. It names only what changes, so concurrent edits do not undo each other.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TeamEdit {
    /// The new name.
    pub name: Option<String>,
    /// Whether the members are contacts from now on.
    pub has_contacts: Option<bool>,
    /// Whether new LDAP accounts become members from now on.
    pub takes_ldap: Option<bool>,
    /// The new filter; an empty one removes it.
    pub ldap_filter: Option<String>,
    /// The accounts to add.
    pub add: BTreeSet<BareJid>,
    /// The accounts to remove.
    pub remove: BTreeSet<BareJid>,
    /// The rooms to attach, each with its `created`.
    pub attach: BTreeMap<BareJid, Option<Timestamp>>,
    /// The rooms to detach.
    pub detach: BTreeSet<BareJid>,
}

/// A change of the teams, as recorded in meta's log. An entry that concerns a team has a `Revision` after them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum TeamChange {
    /// Adds a team.
    Create(Team),
    /// Changes a team, also one in the trash.
    Edit(TeamId, TeamEdit),
    /// Deletes a team.
    Delete(TeamId),
    /// Sets the record of an account's name, or deletes it with the account. Since feature level 20.
    Name(BareJid, Option<NameRecord>),
    /// Puts a deleted team into the trash; `None` takes it out. Since feature level 22, like the next change.
    Trashed(TeamId, Option<TrashedTeam>),
    /// Sets the rooms that teams have lost at an address.
    Lost(BareJid, Vec<LostRoom>),
    /// Sets the revision.
    Revision(u64),
}

/// All teams and full names. Clones share their memory, because every shard gets one at each change.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Teams {
    revision: u64,
    by_id: RedBlackTreeMapSync<TeamId, Arc<Team>>,
    by_account: Index,
    by_room: Index,
    names: Names,
    trash: TeamTrash,
}

/// The teams of each account or room that has any.
#[derive(Clone, PartialEq, Debug, Default)]
struct Index(RedBlackTreeMapSync<BareJid, BTreeSet<TeamId>>);

impl Teams {
    /// Rises with each change of any team, or of a member's name; 0 if there never was a team.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The team with this id.
    pub fn get(&self, id: TeamId) -> Option<&Team> {
        self.by_id.get(&id).map(Arc::as_ref)
    }

    /// The team with this name, in any letter case.
    pub fn named(&self, name: &str) -> Option<&Team> {
        let name = name.to_lowercase();
        self.iter().find(|team| team.name.to_lowercase() == name)
    }

    /// All teams, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Team> {
        self.by_id.values().map(Arc::as_ref)
    }

    /// The accounts that are in any team, ascending.
    pub fn accounts(&self) -> impl Iterator<Item = &BareJid> {
        self.by_account.0.keys()
    }

    /// The teams of an account, the oldest first.
    pub fn of_account<'a>(&'a self, account: &BareJid) -> impl Iterator<Item = &'a Team> + use<'a> {
        self.with_ids(self.by_account.0.get(account))
    }

    /// The teams that name a room, the oldest first. The caller must compare the room's `created` with each team's.
    pub fn of_room<'a>(&'a self, room: &BareJid) -> impl Iterator<Item = &'a Team> + use<'a> {
        self.with_ids(self.by_room.0.get(room))
    }

    /// The ids of the teams that were created, edited or deleted since `former`.
    pub fn changed_since(&self, former: &Teams) -> BTreeSet<TeamId> {
        let ids = self.by_id.keys().chain(former.by_id.keys());
        // `Arc` compares the pointers first, so this reads no unchanged team.
        ids.copied().filter(|id| self.by_id.get(id) != former.by_id.get(id)).collect()
    }

    /// Applies a logged change, without checking any rule.
    pub fn apply(&mut self, change: &TeamChange) {
        match change {
            TeamChange::Create(team) => self.create(team),
            TeamChange::Edit(id, edit) => self.edit(*id, edit),
            TeamChange::Delete(id) => self.delete(*id),
            TeamChange::Name(account, record) => self.names.set(account, record.as_ref()),
            TeamChange::Trashed(id, trashed) => self.trash.set_team(*id, trashed.as_ref()),
            TeamChange::Lost(room, lost) => self.trash.set_lost(room, lost),
            TeamChange::Revision(revision) => {
                debug_assert!(*revision >= self.revision, "the revision never falls");
                self.revision = *revision;
            }
        }
    }

    fn with_ids<'a>(&'a self, ids: Option<&'a BTreeSet<TeamId>>) -> impl Iterator<Item = &'a Team> {
        ids.into_iter().flatten().filter_map(move |id| self.get(*id))
    }

    fn create(&mut self, team: &Team) {
        debug_assert!(self.get(team.id).is_none(), "an id is never reused");
        self.by_account.insert(team.id, &team.members);
        self.by_room.insert(team.id, team.rooms.keys());
        self.by_id.insert_mut(team.id, Arc::new(team.clone()));
    }

    fn edit(&mut self, id: TeamId, edit: &TeamEdit) {
        let Some(team) = self.by_id.get_mut(&id) else { return self.trash.edit_team(id, edit) };
        Arc::make_mut(team).edit(edit);

        self.by_account.insert(id, &edit.add);
        self.by_account.remove(id, &edit.remove);
        self.by_room.insert(id, edit.attach.keys());
        self.by_room.remove(id, &edit.detach);
    }

    fn delete(&mut self, id: TeamId) {
        let Some(team) = self.by_id.get(&id) else { return };
        self.by_account.remove(id, &team.members);
        self.by_room.remove(id, team.rooms.keys());
        self.by_id.remove_mut(&id);
    }
}

impl Team {
    fn edit(&mut self, edit: &TeamEdit) {
        if let Some(name) = &edit.name {
            self.name.clone_from(name);
        }
        self.has_contacts = edit.has_contacts.unwrap_or(self.has_contacts);
        self.takes_ldap = edit.takes_ldap.unwrap_or(self.takes_ldap);
        if let Some(filter) = &edit.ldap_filter {
            self.ldap_filter = Some(filter.clone()).filter(|filter| !filter.is_empty());
        }

        self.members.extend(edit.add.iter().cloned());
        self.members.retain(|member| !edit.remove.contains(member));
        self.rooms.extend(edit.attach.clone());
        self.rooms.retain(|room, _| !edit.detach.contains(room));
    }
}

impl Index {
    fn insert<'a>(&mut self, id: TeamId, jids: impl IntoIterator<Item = &'a BareJid>) {
        for jid in jids {
            let mut ids = self.0.get(jid).cloned().unwrap_or_default();
            ids.insert(id);
            self.0.insert_mut(jid.clone(), ids);
        }
    }

    fn remove<'a>(&mut self, id: TeamId, jids: impl IntoIterator<Item = &'a BareJid>) {
        for jid in jids {
            let Some(ids) = self.0.get_mut(jid) else { continue };
            ids.remove(&id);
            if ids.is_empty() {
                self.0.remove_mut(jid);
            }
        }
    }
}

impl Part for Teams {
    fn tables(&self) -> &'static [Table] {
        &[TEAMS, NAMES, TRASHED_TEAMS, LOST_ROOMS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let Teams { revision, by_id, by_account: _, by_room: _, names, trash } = self;
        out.head.team_revision = *revision;

        for id in out.keys(by_id.keys(), |changed| &changed.teams) {
            let Some(team) = by_id.get(id) else { continue };
            out.put(&TEAMS, id.to_be_bytes(), &MetaChange::Team(TeamChange::Create(Team::clone(team))));
        }
        for account in out.keys(names.by_account.keys(), |changed| &changed.addresses) {
            let Some(record) = names.by_account.get(account) else { continue };
            out.put(&NAMES, account.as_str(), &MetaChange::Team(TeamChange::Name(account.clone(), Some(record.clone()))));
        }

        for id in out.keys(trash.teams.keys(), |changed| &changed.teams) {
            let Some(trashed) = self.get_trashed(*id) else { continue };
            out.put(&TRASHED_TEAMS, id.to_be_bytes(), &MetaChange::Team(TeamChange::Trashed(*id, Some(trashed.clone()))));
        }
        for room in out.keys(trash.lost_rooms.keys(), |changed| &changed.addresses) {
            let Some(lost) = trash.lost_rooms.get(room) else { continue };
            out.put(&LOST_ROOMS, room.as_str(), &MetaChange::Team(TeamChange::Lost(room.clone(), lost.clone())));
        }
    }

    fn load(&mut self, head: &MetaHead) {
        self.revision = head.team_revision;
    }

    /// Teams, names and the trash stay. A home whose shard has logged a later revision raises this one.
    fn restore(&mut self, _new: &NewCluster) {
        let Teams { revision: _, by_id: _, by_account: _, by_room: _, names: _, trash: _ } = self;
    }
}
