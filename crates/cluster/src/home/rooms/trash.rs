//! Erases the rooms in the trash when they are due or exceed its bounds, and answers the administrators' requests about them.
//!
//! The home has no speculative trash. It changes the trash only while no earlier change of it is in flight.

use std::collections::{BTreeMap, VecDeque};

use conclave_xmpp::BareJid;

use super::Rooms;
use crate::delivery::answer::HomeReply;
use crate::delivery::trash::{TrashAnswer, TrashOutcome, TrashRequest, TrashedRoomRow};
use crate::erasure::TrashBounds;
use crate::home::answers::Asking;
use crate::home::context::HomeContext;
use crate::planted::{self, Bug};
use crate::shard::entry::{ShardChange, TrashChange};
use crate::shard::trash::{Tally, Trash, TrashedRoom};

/// How many rooms one entry erases. Each can start the wipe of an archive.
const ERASED_MAX: usize = 200;

/// How many rooms a page has. With the longest addresses, it still fits into a response of the admin socket.
const LINES_MAX: usize = 100;

/// The home measures the temporary rooms again when one of this many parts of their size is new. So each end costs the same work,
/// however many rooms wait, and they exceed their bounds by a tenth at most.
const NEW_PARTS: u64 = 11;

#[derive(Debug, Default)]
pub(super) struct TrashUpkeep {
    /// How many entries the home had proposed after its last change of the trash.
    last_entry: u64,
    persistent: Option<Fit>,
    temporary: Option<Fit>,
    /// For each deleted account: how many entries the home had proposed when no room outside the trash knew it any more.
    cleared_at: BTreeMap<BareJid, u64>,
}

/// When the rooms of one kind were last found to be within their bounds.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Fit {
    entered_bytes: u64,
    bounds: TrashBounds,
}

impl TrashUpkeep {
    pub fn is_busy(&self, home: &HomeContext) -> bool {
        home.shared.ahead.committed() < self.last_entry || !home.has_capacity()
    }

    pub fn propose(&mut self, home: &mut HomeContext, change: TrashChange) {
        home.propose(ShardChange::Trash(change), None);
        self.last_entry = home.shared.ahead.proposed();
    }

    /// The rooms of one kind that exceed the bounds. Each kind has them to itself, so that neither displaces the other.
    fn overflow_of(&mut self, trash: &Trash, is_temporary: bool, bounds: TrashBounds) -> Vec<u64> {
        let (fit, Tally { bytes, entered_bytes }) =
            if is_temporary { (&mut self.temporary, trash.temporary) } else { (&mut self.persistent, trash.persistent) };

        let slack_bytes = if is_temporary { bytes / NEW_PARTS } else { 0 };
        if fit.is_some_and(|fit| fit.bounds == bounds && entered_bytes <= fit.entered_bytes + slack_bytes) {
            return Vec::new();
        }

        let ids = overflow(trash.after(0).filter(|(_, trashed)| trashed.end.is_temporary == is_temporary), bounds);
        *fit = (ids.len() < ERASED_MAX).then_some(Fit { entered_bytes, bounds });
        ids
    }
}

impl Rooms {
    /// The answer waits for the entries in flight, so a change that it confirms is committed.
    pub fn ask_trash(&mut self, home: &mut HomeContext, request: &TrashRequest, asking: Asking<'_>) {
        let mut answer = TrashAnswer { rooms: home.shard.room_count() as u64, ..TrashAnswer::default() };
        match request {
            TrashRequest::List { after, room, with_temporary } => {
                let is_wanted = |(_, trashed): &(u64, &TrashedRoom)| {
                    room.as_ref().is_none_or(|room| trashed.room.jid() == room) && (*with_temporary || !trashed.end.is_temporary)
                };
                let mut wanted = home.shard.trash().after(*after).filter(is_wanted);
                answer.lines = wanted.by_ref().take(LINES_MAX).map(|(id, trashed)| line(home, id, trashed)).collect();
                answer.has_more = wanted.next().is_some();
            }
            _ if self.trash.is_busy(home) => answer.outcome = TrashOutcome::Busy,
            TrashRequest::Restore(id) => answer.outcome = self.restore(home, *id),
            TrashRequest::Erase(id) if home.shard.trash().get(*id).is_none() => answer.outcome = TrashOutcome::Missing,
            TrashRequest::Erase(id) => self.trash.propose(home, TrashChange::Erase(vec![*id])),
            TrashRequest::EraseKept { room, archive } => {
                let kept = home.speculative_room(room).tombstone().and_then(|tombstone| tombstone.kept);
                if kept.is_some_and(|kept| archive.is_none_or(|archive| archive == kept.archive)) {
                    self.trash.propose(home, TrashChange::EraseKept(room.clone()));
                }
            }
        }
        home.tell(asking, HomeReply::Trash(Box::new(answer)));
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

        for is_temporary in [false, true] {
            if ids.is_empty() {
                ids = self.trash.overflow_of(trash, is_temporary, cutoffs.trash_bounds);
            }
        }

        if !ids.is_empty() {
            self.trash.propose(home, TrashChange::Erase(ids));
        }
    }

    /// Removes a deleted account from the rooms in the trash, once no other room knows it. Returns true if none knew it, and none
    /// that may is on its way there.
    pub fn clear_trash(&mut self, home: &mut HomeContext, account: &BareJid) -> bool {
        // A room that ends later has forgotten the account, so steady churn cannot delay the deletion.
        let cleared_at = *self.trash.cleared_at.entry(account.clone()).or_insert(home.shared.ahead.proposed());
        let is_ending = home.shared.cutoffs.period_ms > 0 && home.shared.ahead.rooms().any(|room| room.is_absent());
        if (is_ending && home.shared.ahead.committed() < cleared_at) || self.trash.is_busy(home) {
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

        if is_clear {
            self.trash.cleared_at.remove(account);
        }
        is_clear
    }
}

fn line(home: &HomeContext, id: u64, TrashedRoom { room, end }: &TrashedRoom) -> TrashedRoomRow {
    let left_ms = home.shared.cutoffs.left_ms(end.since, home.shared.clock);
    TrashedRoomRow { id, room: room.jid().clone(), end: end.clone(), archive: room.archive(), left_ms }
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
fn overflow<'a>(rooms: impl Iterator<Item = (u64, &'a TrashedRoom)>, bounds: TrashBounds) -> Vec<u64> {
    let mut shares: BTreeMap<Option<&BareJid>, Share> = BTreeMap::new();
    let mut count = 0;
    for (id, trashed) in rooms {
        count += 1;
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

    while (count - ids.len()) as u64 > bounds.rooms && ids.len() < ERASED_MAX {
        let filled = shares.iter_mut().filter(|(_, share)| !share.rooms.is_empty());
        let Some((_, most)) = filled.max_by_key(|(payer, share)| (payer.is_some(), share.rooms.len())) else { break };
        ids.extend(most.take_oldest());
    }

    ids.truncate(ERASED_MAX);
    ids
}
