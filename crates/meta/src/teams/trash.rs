//! What an undo needs of teams: the deleted ones, and the rooms that they have lost.
//!
//! The homes see neither. They take a team's contacts and memberships away as after any deletion, and give them back after an undo.

use std::collections::BTreeSet;
use std::sync::Arc;

use conclave_xmpp::{BareJid, Timestamp};
use rpds::RedBlackTreeMapSync;

use super::limits::{ROOMS_MAX, TEAMS_MAX};
use super::{Team, TeamChange, TeamEdit, TeamId, TeamRefusal, Teams};
use crate::MetaChange;
use crate::planted::{self, Bug};

/// How many teams the trash holds. All may be deleted at once.
const TRASHED_MAX: usize = TEAMS_MAX;

/// For how many addresses meta remembers lost rooms. All rooms of all teams may be destroyed at once.
const LOST_ADDRESSES_MAX: usize = TEAMS_MAX * ROOMS_MAX;

/// How many lost rooms meta remembers at one address. One record holds them.
const LOST_PER_ADDRESS_MAX: usize = 8;

/// A deleted team.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrashedTeam {
    /// The team as an undo brings it back.
    pub team: Team,
    /// The time of the deletion.
    pub since: Timestamp,
}

/// A room that has left its teams, because it has ended. Its home attaches it again when it returns from the trash.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostRoom {
    /// Tells it from other rooms at its address.
    pub created: Option<Timestamp>,
    /// The teams that had it.
    pub teams: BTreeSet<TeamId>,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct TeamTrash {
    pub teams: RedBlackTreeMapSync<TeamId, Arc<TrashedTeam>>,
    /// The oldest first.
    pub lost_rooms: RedBlackTreeMapSync<BareJid, Vec<LostRoom>>,
}

impl TeamTrash {
    pub fn set_team(&mut self, id: TeamId, trashed: Option<&TrashedTeam>) {
        match trashed {
            Some(trashed) => self.teams.insert_mut(id, Arc::new(trashed.clone())),
            None => _ = self.teams.remove_mut(&id),
        }
    }

    pub fn edit_team(&mut self, id: TeamId, edit: &TeamEdit) {
        if let Some(trashed) = self.teams.get_mut(&id) {
            Arc::make_mut(trashed).team.edit(edit);
        }
    }

    pub fn set_lost(&mut self, room: &BareJid, lost: &[LostRoom]) {
        if lost.is_empty() {
            self.lost_rooms.remove_mut(room);
        } else {
            self.lost_rooms.insert_mut(room.clone(), lost.to_vec());
        }
    }
}

impl Teams {
    /// The teams in the trash, ascending by id.
    pub fn trashed(&self) -> impl Iterator<Item = &TrashedTeam> {
        self.trash.teams.values().map(Arc::as_ref)
    }

    /// The team with this id, if it is in the trash.
    pub fn get_trashed(&self, id: TeamId) -> Option<&TrashedTeam> {
        self.trash.teams.get(&id).map(Arc::as_ref)
    }

    /// The rooms that teams have lost at this address.
    pub fn lost_at(&self, room: &BareJid) -> &[LostRoom] {
        self.trash.lost_rooms.get(room).map_or(&[], Vec::as_slice)
    }

    /// The addresses at which teams have lost rooms.
    pub fn lost_addresses(&self) -> impl Iterator<Item = &BareJid> {
        self.trash.lost_rooms.keys()
    }

    /// A repeated deletion keeps the first deadline. A full trash gives up its oldest team.
    pub(super) fn put_into_trash(&self, id: TeamId, now: Timestamp) -> Vec<MetaChange> {
        let Some(team) = self.get(id) else { return Vec::new() };
        let is_full = self.trash.teams.size() >= TRASHED_MAX;
        let displaced = self.trashed().min_by_key(|trashed| trashed.since).filter(|_| is_full);

        let mut changes = Vec::from_iter(displaced.map(|oldest| TeamChange::Trashed(oldest.team.id, None)));
        changes.push(TeamChange::Delete(id));
        changes.push(TeamChange::Trashed(id, Some(TrashedTeam { team: team.clone(), since: now })));
        self.with_revision(changes)
    }

    pub(super) fn take_from_trash(&self, id: TeamId) -> Result<Vec<MetaChange>, TeamRefusal> {
        if self.get(id).is_some() {
            return Ok(Vec::new());
        }

        let TrashedTeam { team, .. } = self.get_trashed(id).ok_or(TeamRefusal::Absent(id))?;
        self.check_addition(team)?;
        Ok(self.with_revision([TeamChange::Trashed(id, None), TeamChange::Create(team.clone())]))
    }

    /// No home needs to hear of this, so the revision stays.
    pub(super) fn erase_from_trash(&self, id: TeamId, since: Timestamp) -> Vec<MetaChange> {
        let named = self.get_trashed(id).filter(|trashed| trashed.since == since);
        Vec::from_iter(named.map(|_| MetaChange::Team(TeamChange::Trashed(id, None))))
    }

    /// The teams in the trash that have this member.
    pub(super) fn trashed_with(&self, account: &BareJid) -> impl Iterator<Item = &Team> {
        let teams = self.trashed().map(|trashed| &trashed.team);
        teams.filter(|team| team.members.contains(account) && !planted::is(Bug::TrashedGroupKeepsMember))
    }

    /// Notes that `teams` lose a room.
    pub(super) fn note_lost(&self, room: &BareJid, mut new: LostRoom) -> Option<TeamChange> {
        let is_full = self.lost_at(room).is_empty() && self.trash.lost_rooms.size() >= LOST_ADDRESSES_MAX;
        if new.teams.is_empty() || is_full {
            return None;
        }

        let (same, mut lost): (Vec<_>, Vec<_>) = self.lost_at(room).iter().cloned().partition(|old| old.created == new.created);
        new.teams.extend(same.into_iter().flat_map(|old| old.teams));
        lost.push(new);
        lost.drain(..lost.len().saturating_sub(LOST_PER_ADDRESS_MAX));
        Some(TeamChange::Lost(room.clone(), lost))
    }

    /// Forgets a lost room. If it `is_back`, each of its teams that has space takes it again.
    pub(super) fn settle_lost(&self, room: &BareJid, created: Option<Timestamp>, is_back: bool) -> Vec<MetaChange> {
        let (settled, left): (Vec<_>, Vec<_>) = self.lost_at(room).iter().cloned().partition(|lost| lost.created == created);
        let Some(LostRoom { teams, .. }) = settled.first() else { return Vec::new() };

        let edit = TeamEdit { attach: [(room.clone(), created)].into(), ..TeamEdit::default() };
        let mut after = self.clone();
        let mut changes = vec![TeamChange::Lost(room.clone(), left)];

        for &id in teams.iter().filter(|_| is_back) {
            let fits = match after.get_trashed(id) {
                Some(trashed) => trashed.team.rooms.len() < ROOMS_MAX,
                None => matches!(after.decide_edit(id, &edit), Ok(Some(_))),
            };
            if fits {
                after.edit(id, &edit);
                changes.push(TeamChange::Edit(id, edit.clone()));
            }
        }
        self.with_revision(changes)
    }
}
