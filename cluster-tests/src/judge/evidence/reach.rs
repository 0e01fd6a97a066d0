//! Up to which entry a session must have been shown everything. That can be beyond the last message that it was shown. Otherwise
//! a session that is shown nothing any more would miss nothing.

use super::{Gone, Order, Room, Seating, Stay};
use crate::judge::LoggedEntry;

/// Without faults, everybody is shown within this time what was done, in microseconds (I13).
const SHOWN_WITHIN: u64 = 5_000_000;

/// Extends all stays of a room. `whole` is the time from which on there were no faults any more, if the run came so far.
pub(super) fn extend(room: &mut Room<'_>, order: &Order, whole: Option<u64>) {
    if room.seating.vague {
        return;
    }
    for session in &mut room.sessions {
        for stay in &mut session.stays {
            stay.seen = stay.seen.max(reach(&room.seating, session.jid, stay, order, whole));
        }
    }
}

/// The session must have been shown everything before this entry.
fn reach(seating: &Seating<'_>, jid: &str, stay: &Stay<'_>, order: &Order, whole: Option<u64>) -> u64 {
    let Some(entered) = stay.entered() else { return 0 };
    let end = seating.end_of(jid, entered);
    let in_time = whole.map_or(0, |whole| in_time(stay, order, whole));
    by_farewell(stay, end, order).max(in_time.min(end.map_or(u64::MAX, |(entry, _)| entry.index)))
}

/// The room tells a session in the order of the log that it is out. So the session was shown everything before that, unless it
/// was removed because it had missed something.
fn by_farewell(stay: &Stay<'_>, end: Option<(&LoggedEntry, Gone)>, order: &Order) -> u64 {
    let (Some((line, presence)), Some((entry, how))) = (&stay.told, end) else { return 0 };
    let in_turn = how != Gone::Replaced && !presence.is_failure() && order.decided(entry.index) <= line.at;
    if in_turn { entry.index } else { 0 }
}

/// Without faults, a session is shown everything that was done, except what was done just before its stay ended.
fn in_time(stay: &Stay<'_>, order: &Order, whole: u64) -> u64 {
    let shown = stay.end().map_or(u64::MAX, |end| end.at.saturating_sub(SHOWN_WITHIN));
    if shown >= whole { order.surely_at(shown) } else { 0 }
}
