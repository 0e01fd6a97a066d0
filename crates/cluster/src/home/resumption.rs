//! Sessions that go on at another node (XEP-0198). From the entry that moves a session, the home takes its requests from the new
//! node only. So the former node may still live, and nobody has to wait until meta has found out.

use conclave_muc::Change;
use conclave_xmpp::Session;

use super::asking::Asking;
use super::barrier::Soft;
use super::{Home, Output};
use crate::delivery::answer::{Answer, Verdict};
use crate::delivery::request::{Ask, Resume};
use crate::journal;
use crate::planted::{self, Bug};
use crate::shard::entry::ShardChange;
use crate::shard::repeats::Holder;
use crate::shard::{Shard, resumed};

impl Home {
    /// Whether a request comes from a node that has its session no more.
    pub(super) fn has_moved_away(&self, shard: &Shard, Asking { request, at }: Asking<'_>) -> bool {
        let may_move = self.settings.feature_level >= journal::SINCE_LEVEL && !planted::is(Bug::FormerNodeHeard);
        if !may_move || matches!(request.ask, Ask::Resume(_)) {
            return false;
        }
        // The shard forgets the holder of a session that is silent for long.
        let node = self.holder(shard, &request.session).map(|holder| holder.node).or_else(|| shard.node_of(&request.session));
        node.is_some_and(|node| node != at.node())
    }

    /// Moves a session to the node that asks, unless a repeat finds it there. The answer has what the session lacks.
    pub(super) fn resume(&mut self, shard: &Shard, resume: Resume, asking: Asking<'_>, out: &mut Vec<Output>) {
        let Asking { request, at } = asking;
        let (session, next) = (&request.session, Holder { node: at.node(), moves: resume.moves });
        let (holder, may_move) = if resume.of_account {
            let bound = self.ahead.sessions(shard).get(session);
            let holder = bound.and_then(|bound| Some(Holder { node: bound.attachment.node(), moves: bound.resumption?.moves }));
            // The holder has asked one more shard since it gave the parcel. That shard would go on hearing the holder.
            let is_stale = bound.and_then(|bound| bound.resumption).is_some_and(|resumption| resumption.shards > resume.shards);
            (holder, !is_stale && holder.is_some_and(|holder| holder.moves.checked_add(1) == Some(next.moves)))
        } else {
            let holder = self.holder(shard, session);
            (holder, holder.is_none_or(|holder| holder.moves < next.moves))
        };
        if may_move && self.settings.feature_level >= journal::SINCE_LEVEL {
            self.propose_move(shard, asking, next, out);
        } else if holder != Some(next) {
            return self.tell(asking, Verdict::Moved, out);
        }
        let answer = Answer { session: session.id, number: request.number, verdict: Verdict::Missed };
        let soft = Soft { answers: vec![(answer, at)], catching_up: Some((session.clone(), resume.after)), ..Soft::default() };
        self.barrier.push(soft, self.ahead.proposed());
        // Questions to the session may be lost at its former node.
        let settled = self.questions.reconnected(|_, asked| asked == session);
        self.settle(settled, out);
    }

    fn propose_move(&mut self, shard: &Shard, Asking { request, at }: Asking<'_>, next: Holder, out: &mut Vec<Output>) {
        let session = &request.session;
        self.propose(ShardChange::Resumed { session: session.clone(), attachment: at, moves: next.moves }, None, out);
        self.moving.insert(session.id, next);
        let mut rooms = shard.rooms_by_session.get(&session.jid).cloned().unwrap_or_default();
        let entered = self.ahead.rooms().filter(|room| !room.seated().seat_of(session).is_empty());
        rooms.extend(entered.map(|room| room.jid().clone()));
        for room in rooms {
            self.ahead.change_room(shard, &room, &Change::Reattach { session: session.clone(), attachment: at }, self.time);
        }
        resumed::resumed(session, at, next.moves).iter().for_each(|change| self.ahead.change_sessions(shard, change));
        // The client sends again what has no answer, and the answers that are under way go to the former node.
        self.answered.forget(next.node, session.id);
        self.reading.retain(|(reader, _)| *reader != session.id);
    }

    fn holder(&self, shard: &Shard, session: &Session) -> Option<Holder> {
        self.moving.get(&session.id).copied().or_else(|| shard.repeats.holder(session.id))
    }
}

/// The answer to [`Ask::Resume`] at the moment in which it leaves.
pub(super) fn caught_up(shard: &Shard, session: &Session, after: u64) -> Verdict {
    shard.said_to(session, after).map_or(Verdict::Missed, |stanzas| Verdict::CaughtUp { upto: shard.applied(), stanzas })
}
