//! §7.8.2: the room remembers who invited whom, so that a decline reaches the inviter. The nick in the decline is not enough:
//! another user may have taken it since the invitation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use conclave_xmpp::{BareJid, Timestamp};
use rpds::RedBlackTreeMapSync;

use crate::change::{Change, Entry, Invitations, Invited, Moderation};
use crate::effect::Effect;
use crate::features::audit;
use crate::occupant::Occupant;
use crate::request::Context;
use crate::room::{Room, RoomState};

/// The maximum number of invitations that a room stores to route declines. The limit bounds the memory on all three replicas, and
/// equals the default occupant limit.
const REMEMBERED_MAX: usize = 1000;

/// How long a room stores an invitation to route its decline. Most invitees answer at their next login.
const LASTS_MS: u64 = 7 * 24 * 3_600_000;

/// The room does not store the same invitation again within this period (an hour). So a request that is retried after a failover
/// logs no second entry.
const REPEAT_MS: u64 = 3_600_000;

/// The invitations that a room has recorded, keyed by their sequence number, so the oldest comes first.
pub type Remembered = RedBlackTreeMapSync<u64, Arc<Invited>>;

/// The room's unexpired invitations, oldest first.
pub(crate) fn valid(existing: &RoomState, now: Timestamp) -> impl Iterator<Item = &Invited> {
    existing.invitations.values().map(Arc::as_ref).filter(move |invited| now < invited.until)
}

/// Builds the change that records the invitations and grants `memberships`. It must be committed before the invitations are sent.
/// `None` if there is nothing to record or grant.
pub(crate) fn decide(
    existing: &RoomState,
    inviter: &Occupant,
    invitees: BTreeSet<BareJid>,
    memberships: Option<Moderation>,
    context: &Context,
) -> Option<Change> {
    let until = context.now.plus(LASTS_MS);
    let is_of_inviter = |invited: &Invited| invited.inviter == inviter.jid && invited.nick == inviter.nick;
    let is_recent = |invited: &&Invited| is_of_inviter(invited) && until < invited.until.plus(REPEAT_MS);
    let recent: BTreeSet<&BareJid> = valid(existing, context.now).filter(is_recent).map(|invited| &invited.invitee).collect();
    let invitees: Vec<BareJid> = invitees.into_iter().filter(|invitee| !recent.contains(invitee)).collect();
    if invitees.is_empty() {
        return memberships.map(Change::Moderate);
    }
    let (replaced, kept): (Vec<&Invited>, Vec<&Invited>) =
        valid(existing, context.now).partition(|invited| is_of_inviter(invited) && invitees.contains(&invited.invitee));
    let first = existing.invitations.last().map_or(1, |(number, _)| number + 1);
    let invited =
        |(invitee, number)| Invited { number, inviter: inviter.jid.clone(), nick: inviter.nick.clone(), invitee, until };
    let remembered: Vec<Invited> = invitees.into_iter().zip(first..).map(invited).collect();
    let evicted = evicted(kept.into_iter().chain(&remembered).collect());
    let forgotten = replaced.iter().map(|invited| invited.number).chain(evicted).collect();
    Some(Change::Invite(Invitations { memberships, remembered, forgotten }))
}

/// Chooses the invitations to evict when the room has too many, and returns their `number` fields. Each eviction takes the oldest
/// invitation of the inviter who has the most. So an inviter who floods the room evicts its own invitations first.
fn evicted(all: Vec<&Invited>) -> Vec<u64> {
    let mut counts: BTreeMap<&BareJid, usize> = BTreeMap::new();
    // Rank each inviter's invitations separately: the newest gets rank 1, the one before it rank 2, and so on.
    let mut ranked = Vec::new();
    for invited in all.into_iter().rev() {
        let count = counts.entry(&invited.inviter).or_default();
        *count += 1;
        ranked.push((*count, invited.number));
    }
    // `ranked` is newest first and the sort is stable, so among equal ranks the older invitations are evicted first.
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().skip(REMEMBERED_MAX).map(|(_, number)| number).collect()
}

/// Builds a `Change` that removes all invitations sent or received by the deleted `account`. Returns `None` if there are none.
pub(crate) fn forgetting(existing: &RoomState, account: &BareJid) -> Option<Change> {
    let concerned = existing.invitations.values().filter(|invited| invited.inviter == *account || invited.invitee == *account);
    let forgotten: Vec<u64> = concerned.map(|invited| invited.number).collect();
    (!forgotten.is_empty()).then(|| Change::Invite(Invitations { forgotten, ..Invitations::default() }))
}

pub(crate) fn apply(room: &mut Room, change: &Invitations, entry: &Entry) -> Vec<Effect> {
    if let Some(existing) = room.existing.as_deref_mut() {
        for invited in &change.remembered {
            existing.invitations.insert_mut(invited.number, Arc::new(invited.clone()));
        }
        for number in &change.forgotten {
            existing.invitations.remove_mut(number);
        }
    }
    change.memberships.iter().flat_map(|memberships| audit::apply(room, memberships, entry)).collect()
}

/// Drops the expired invitations, starting at the lowest number. Invitations expire in that order, because the timestamps of log
/// entries never decrease.
pub(crate) fn expire(existing: &mut RoomState, now: Timestamp) {
    while let Some(number) = existing.invitations.first().filter(|(_, oldest)| oldest.until <= now).map(|(number, _)| *number) {
        existing.invitations.remove_mut(&number);
    }
}
