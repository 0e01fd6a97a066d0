//! What a home asks of meta: to go above the shard's revision, to detach rooms that are gone, and to attach those that are back.

use std::collections::{BTreeMap, BTreeSet};

use conclave_meta::{LostRoom, TeamRequest};
use conclave_muc::{ClockTime, Room};
use conclave_xmpp::BareJid;

use crate::home::Directory;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::shard::trash::TrashedRoom;

/// A request can be lost, so the home repeats it after this many milliseconds, until its node's meta shows the result.
const ASK_AGAIN_MS: u64 = 2_000;

/// How many rooms a home reports at a time. Meta takes them one by one, between its decisions about nodes.
const ROOMS_MAX: usize = 16;

#[derive(Debug, Default)]
pub struct MetaRequests {
    /// The addresses at which a group's room was not found.
    lost_rooms: BTreeSet<BareJid>,
    /// The last revision whose detached rooms the home has noticed.
    noticed: u64,
    /// Whether a detached room may have left the trash.
    is_review_due: bool,
    next: ClockTime,
}

impl MetaRequests {
    pub fn note_lost(&mut self, room: &BareJid) {
        self.lost_rooms.insert(room.clone());
    }

    /// Call this when the shard's trash or the groups have changed.
    pub fn plan_review(&mut self, directory: &Directory) {
        self.is_review_due = self.is_review_due || detached_here(directory).next().is_some();
    }

    pub fn is_empty(&self) -> bool {
        self.lost_rooms.is_empty() && !self.is_review_due
    }

    /// `logged` is the shard's revision.
    pub fn send_due(&mut self, home: &mut HomeContext, logged: u64) {
        let revision = home.shared.directory.teams.revision();
        if std::mem::replace(&mut self.noticed, revision) != revision {
            self.plan_review(&home.shared.directory);
        }
        if !home.serves() || !home.has_capacity() || home.shared.clock < self.next {
            return;
        }

        let team_requests: Vec<TeamRequest> = if revision < logged {
            vec![TeamRequest::RaiseRevision { logged }]
        } else {
            self.lost_rooms.retain(|room| detachment(home, room).is_some());
            let settlements = self.review(home);
            self.lost_rooms.iter().take(ROOMS_MAX).filter_map(|room| detachment(home, room)).chain(settlements).collect()
        };
        if team_requests.is_empty() {
            return;
        }

        // Another replica may have become the home unnoticed, and may have created the room.
        home.queue(Unlogged { team_requests, ..Unlogged::default() });
        home.begin_barrier();
        self.next = home.shared.clock.plus(ASK_AGAIN_MS);
    }

    fn review(&mut self, home: &HomeContext) -> Vec<TeamRequest> {
        if !self.is_review_due {
            return Vec::new();
        }

        // A review reads the whole trash, which can change at each tick.
        self.next = home.shared.clock.plus(ASK_AGAIN_MS);
        let settlements = settlements(home);
        self.is_review_due = !settlements.is_empty();
        settlements
    }
}

fn detached_here(directory: &Directory) -> impl Iterator<Item = &BareJid> {
    directory.teams.lost_addresses().filter(|room| directory.map.shard_of(room) == directory.shard)
}

/// Reports the detached rooms that are no longer in the trash. Only committed state counts, in which a room is in one place.
fn settlements(home: &HomeContext) -> Vec<TeamRequest> {
    let directory = &home.shared.directory;
    let mut trashed: BTreeMap<&BareJid, Vec<&Room>> = detached_here(directory).map(|jid| (jid, Vec::new())).collect();
    for (_, TrashedRoom { room, .. }) in home.shard.trash().after(0) {
        trashed.get_mut(room.jid()).into_iter().for_each(|rooms| rooms.push(room));
    }

    let mut requests = Vec::new();
    for (jid, rooms) in trashed {
        for &LostRoom { created, .. } in directory.teams.lost_at(jid) {
            let is_back = home.shard.room(jid).is_some_and(|room| room.suits_team(created));
            if is_back || !rooms.iter().any(|room| room.suits_team(created)) {
                requests.push(TeamRequest::SettleRoom { room: jid.clone(), created, is_back });
            }
        }
    }

    requests.truncate(ROOMS_MAX);
    requests
}

/// `None` if the room suits all groups that name it.
fn detachment(home: &HomeContext, jid: &BareJid) -> Option<TeamRequest> {
    let room = home.speculative_room(jid);
    let mut named = home.shared.directory.teams.of_room(jid).filter_map(|team| team.rooms.get(jid).copied());
    let created = named.find(|created| !room.suits_team(*created))?;
    Some(TeamRequest::DetachRoom { room: jid.clone(), created })
}
