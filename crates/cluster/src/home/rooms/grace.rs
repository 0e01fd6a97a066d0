//! The grace period: the time for which a detached session keeps its seat. Its client may return through any node.

use conclave_muc::Change;
use conclave_xmpp::{BareJid, Session};

use super::Rooms;
use crate::home::context::HomeContext;
use crate::planted::{self, Bug};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DetachedSeat {
    /// When the seat's grace period ends, in the home's monotonic milliseconds.
    pub until: u64,
    pub room: BareJid,
    pub session: Session,
    /// The index of the entry that detached the seat.
    pub since: u64,
}

impl Rooms {
    /// Starts the grace period of all seats that were detached at index `from` or later.
    pub(super) fn begin_graces<'a>(
        &mut self,
        home: &mut HomeContext,
        rooms: impl Iterator<Item = &'a BareJid>,
        from: u64,
        now: u64,
    ) {
        if planted::is(Bug::DetachEndless) {
            return;
        }

        let until = now + home.shared.settings.grace_ms;
        for jid in rooms {
            let Some(room) = home.shard.rooms.get(jid) else { continue };
            for detached in room.detached().filter(|detached| detached.since >= from) {
                let at = home.shard.seating.get(jid).and_then(|seats| seats.get(&detached.session));
                at.into_iter().for_each(|at| home.shared.absent.gone(at.node()));
                self.grace.push_back(DetachedSeat { until, room: jid.clone(), session: detached.session, since: detached.since });
            }
        }
    }

    /// Removes the seats whose grace period has expired. They expire in queue order, because all periods are equally long. If the
    /// operator shortens the period, a new seat may expire late, because it waits behind older seats.
    ///
    /// The seats of a node whose adoption advances keep their places in the queue.
    pub(super) fn expire_seats(&mut self, home: &mut HomeContext, now: u64) {
        let mut postponed = Vec::new();

        while home.has_capacity()
            && self.grace.front().is_some_and(|seat| seat.until <= now)
            && let Some(seat) = self.grace.pop_front()
        {
            let present = home.shard.rooms.get(&seat.room).and_then(|room| room.seat(&seat.session));
            let waiting = present.filter(|present| present.detached == Some(seat.since));

            if waiting.is_some_and(|waiting| home.shared.absent.is_being_adopted(waiting.attachment.node(), now)) {
                postponed.push(seat);
            } else if waiting.is_some() || planted::is(Bug::ExpireStale) {
                let change = Change::Expire { session: seat.session, since: seat.since };
                self.change_room(home, &seat.room, None, change);
            }
        }

        postponed.into_iter().rev().for_each(|seat| self.grace.push_front(seat));
    }
}
