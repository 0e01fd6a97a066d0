//! What a home asks of meta: to go above the shard's revision, and to detach rooms that are gone.

use std::collections::BTreeSet;

use conclave_muc::ClockTime;
use conclave_xmpp::BareJid;

use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::meta::TeamRequest;

/// A request can be lost, so the home repeats it after this many milliseconds, until its node's meta shows the result.
const ASK_AGAIN_MS: u64 = 2_000;

/// How many rooms a home reports at a time. Meta takes them one by one, between its decisions about nodes.
const ROOMS_MAX: usize = 16;

#[derive(Debug, Default)]
pub struct MetaRequests {
    /// The addresses at which a group's room was not found.
    lost_rooms: BTreeSet<BareJid>,
    next: ClockTime,
}

impl MetaRequests {
    pub fn note_lost(&mut self, room: &BareJid) {
        self.lost_rooms.insert(room.clone());
    }

    pub fn is_empty(&self) -> bool {
        self.lost_rooms.is_empty()
    }

    /// `logged` is the shard's revision.
    pub fn send_due(&mut self, home: &mut HomeContext, logged: u64) {
        if !home.serves() || !home.has_capacity() || home.shared.clock < self.next {
            return;
        }

        let team_requests: Vec<TeamRequest> = if home.shared.directory.teams.revision() < logged {
            vec![TeamRequest::RaiseRevision { logged }]
        } else {
            self.lost_rooms.retain(|room| detachment(home, room).is_some());
            self.lost_rooms.iter().take(ROOMS_MAX).filter_map(|room| detachment(home, room)).collect()
        };
        if team_requests.is_empty() {
            return;
        }

        // Another replica may have become the home unnoticed, and may have created the room.
        home.queue(Unlogged { team_requests, ..Unlogged::default() });
        home.begin_barrier();
        self.next = home.shared.clock.plus(ASK_AGAIN_MS);
    }
}

/// `None` if the room suits all groups that name it.
fn detachment(home: &HomeContext, jid: &BareJid) -> Option<TeamRequest> {
    let room = home.speculative_room(jid);
    let mut named = home.shared.directory.teams.of_room(jid).filter_map(|team| team.rooms.get(jid).copied());
    let created = named.find(|created| !room.suits_team(*created))?;
    Some(TeamRequest::DetachRoom { room: jid.clone(), created })
}
