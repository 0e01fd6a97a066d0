//! Erases the rooms in the trash when they are due or exceed its bounds, and answers the administrators' requests about them.
//!
//! The home has no speculative trash. It changes the trash only while no earlier change of it is in flight.

use std::collections::{BTreeMap, VecDeque};

use conclave_muc::Room;
use conclave_xmpp::BareJid;

use super::Rooms;
use crate::delivery::answer::Verdict;
use crate::delivery::trash::{TrashAnswer, TrashLine, TrashOutcome, TrashRequest};
use crate::erasure::TrashBounds;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::planted::{self, Bug};
use crate::shard::entry::{ShardChange, TrashChange};
use crate::shard::trash::{Trash, TrashedRoom};

/// How many rooms one entry erases. Each can start the wipe of an archive.
const ERASED_MAX: usize = 200;

/// How many rooms a page has. With the longest addresses, it still fits into a response of the admin socket.
const LINES_MAX: usize = 100;

#[derive(Debug, Default)]
pub(super) struct TrashUpkeep {
    /// How many entries the home had proposed after its last change of the trash.
    last_entry: u64,
    /// The last id and the bounds with which the trash was found to fit.
    fitted: Option<(u64, TrashBounds)>,
}

impl TrashUpkeep {
    fn is_busy(&self, home: &HomeContext) -> bool {
        home.shared.ahead.committed() < self.last_entry || !home.has_capacity()
    }

    fn propose(&mut self, home: &mut HomeContext, change: TrashChange) {
        home.propose(ShardChange::Trash(change), None);
        self.last_entry = home.shared.ahead.proposed();
    }
}

impl Rooms {
    /// The answer waits for the entries in flight, so a change that it confirms is committed.
    pub fn ask_trash(&mut self, home: &mut HomeContext, request: &TrashRequest, asking: Asking<'_>) {
        let mut answer = TrashAnswer { rooms: home.shard.room_count() as u64, ..TrashAnswer::default() };
        match request {
            TrashRequest::List { after, room } => {
                let is_wanted = |(_, trashed): &(u64, &TrashedRoom)| room.as_ref().is_none_or(|room| trashed.room.jid() == room);
                let mut wanted = home.shard.trash().after(*after).filter(is_wanted);
                answer.lines = wanted.by_ref().take(LINES_MAX).map(|(id, trashed)| line(home, id, trashed)).collect();
                answer.has_more = wanted.next().is_some();
            }
            _ if self.trash.is_busy(home) => answer.outcome = TrashOutcome::Busy,
            TrashRequest::Restore(id) => answer.outcome = self.restore(home, *id),
            TrashRequest::Erase(id) if home.shard.trash().get(*id).is_none() => answer.outcome = TrashOutcome::Missing,
            TrashRequest::Erase(id) => self.trash.propose(home, TrashChange::Erase(vec![*id])),
        }
        home.tell(asking, Verdict::Trash(Box::new(answer)));
    }

    fn restore(&mut self, home: &mut HomeContext, id: u64) -> TrashOutcome {
        let Some(TrashedRoom { room, .. }) = home.shard.trash().get(id) else { return TrashOutcome::Missing };
        if !home.speculative_room(room.jid()).is_absent() {
            return TrashOutcome::AddressTaken;
        }

        // An entry in flight may have ended a room that shares the archive, and has retracted some of this one's history.
        if home.shared.ahead.room(room.jid()).is_some() {
            return TrashOutcome::Busy;
        }

        self.trash.propose(home, TrashChange::Restore(id));
        home.shared.ahead.put_room(room.clone().out_of_trash(home.shared.time));
        TrashOutcome::Done
    }

    pub(super) fn empty_trash(&mut self, home: &mut HomeContext) {
        let trash = home.shard.trash();
        if !home.serves() || trash.len() == 0 || self.trash.is_busy(home) {
            return;
        }

        let cutoffs = home.shared.cutoffs;
        let due = trash.after(0).take_while(|(_, trashed)| cutoffs.is_due(trashed.end.since, home.shared.clock));
        let mut ids = Vec::from_iter(due.map(|(id, _)| id).take(ERASED_MAX));

        let state = Some((trash.last_id, cutoffs.trash_bounds));
        if ids.is_empty() && self.trash.fitted != state {
            ids = overflow(trash, cutoffs.trash_bounds);
            self.trash.fitted = state.filter(|_| ids.is_empty());
        }

        if !ids.is_empty() {
            self.trash.propose(home, TrashChange::Erase(ids));
        }
    }

    /// Removes a deleted account from the rooms in the trash. Returns true if none knew it, and none that may is on its way there.
    pub fn clear_trash(&mut self, home: &mut HomeContext, account: &BareJid) -> bool {
        let may_get_room = home.shared.cutoffs.period_ms > 0 && home.shared.ahead.rooms().any(Room::is_absent);
        if may_get_room || self.trash.is_busy(home) {
            return false;
        }

        let mut is_clear = true;
        for (id, TrashedRoom { room, .. }) in home.shard.trash().after(0).filter(|_| !planted::is(Bug::TrashKeepsRights)) {
            let Some(change) = room.forgetting(account) else { continue };
            is_clear = false;
            if home.has_capacity() {
                self.trash.propose(home, TrashChange::Edit { id, room: room.jid().clone(), change: change.into() });
            }
        }
        is_clear
    }
}

fn line(home: &HomeContext, id: u64, TrashedRoom { room, end }: &TrashedRoom) -> TrashLine {
    let left_ms = home.shared.cutoffs.left_ms(end.since, home.shared.clock);
    TrashLine { id, room: room.jid().clone(), end: *end, archive: room.archive(), left_ms }
}

/// The rooms of one payer, the oldest first.
#[derive(Default)]
struct Share {
    rooms: VecDeque<(u64, u64)>,
    bytes: u64,
}

impl Share {
    fn take_oldest(&mut self) -> Option<u64> {
        let (id, bytes) = self.rooms.pop_front()?;
        self.bytes -= bytes;
        Some(id)
    }
}

/// The rooms that exceed the bounds. An account displaces its own rooms first, and those that a command has ended go last.
fn overflow(trash: &Trash, bounds: TrashBounds) -> Vec<u64> {
    let mut shares: BTreeMap<Option<&BareJid>, Share> = BTreeMap::new();
    for (id, trashed) in trash.after(0) {
        let share = shares.entry(trashed.payer()).or_default();
        let bytes = trashed.room.trashed_bytes();
        share.rooms.push_back((id, bytes));
        share.bytes += bytes;
    }

    let mut ids = Vec::new();
    for (_, share) in shares.iter_mut().filter(|(payer, _)| payer.is_some()) {
        // A creator's newest room stays, however large it is.
        while share.bytes > bounds.creator_bytes && share.rooms.len() > 1 {
            ids.extend(share.take_oldest());
        }
    }

    while (trash.len() - ids.len()) as u64 > bounds.rooms && ids.len() < ERASED_MAX {
        let filled = shares.iter_mut().filter(|(_, share)| !share.rooms.is_empty());
        let Some((_, most)) = filled.max_by_key(|(payer, share)| (payer.is_some(), share.rooms.len())) else { break };
        ids.extend(most.take_oldest());
    }

    ids.truncate(ERASED_MAX);
    ids
}
