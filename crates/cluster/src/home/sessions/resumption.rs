//! Resumes sessions on another node (XEP-0198). A log entry moves the session to the new node. From then on, the home rejects the
//! session's requests from the former node. So a resumption is safe even if the former node is alive, and need not wait for meta
//! to declare that node dead.

use conclave_meta::Incarnation;
use conclave_muc::{Change, OwnDomains};
use conclave_xmpp::Session;

use super::Sessions;
use crate::delivery::answer::HomeReply;
use crate::delivery::request::{RequestKind, Resume};
use crate::gateway;
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::home::rooms::Rooms;
use crate::planted::{self, Bug};
use crate::shard::entry::ShardChange;
use crate::shard::repeats::Holder;
use crate::shard::{Shard, resumption};

impl Sessions {
    /// Whether the requesting session has moved away from the node that sent the request.
    pub fn has_moved_away(&self, home: &HomeContext, Asking { request, at }: Asking<'_>) -> bool {
        if matches!(request.kind, RequestKind::Resume(_)) || planted::is(Bug::FormerNodeHeard) {
            return false;
        }

        // The shard forgets the holder of a long-idle session. In that case, use the node recorded in the session's seat or
        // binding.
        let node = self.holder(home, &request.session).map(|holder| holder.node).or_else(|| home.shard.node_of(&request.session));
        node.is_some_and(|node| node != at.node())
    }

    /// Moves a resumed session to the requesting node. A retried request does not move it again. The answer carries the stanzas
    /// that the session has missed.
    pub fn resume(&mut self, home: &mut HomeContext, rooms: &mut Rooms, resume: Resume, asking: Asking<'_>) {
        let Asking { request, at } = asking;
        let session = &request.session;
        let next = Holder { node: at.node(), moves: resume.moves };
        let (holder, is_moving) = if resume.of_account {
            let bound = home.speculative_accounts().get(session);
            let holder = bound.and_then(|bound| Some(Holder { node: bound.attachment.node(), moves: bound.resumption?.moves }));
            // `SnapshotHeader::revision` says what makes a snapshot stale.
            let is_stale =
                bound.and_then(|bound| bound.resumption).is_some_and(|resumption| resumption.revision > resume.revision);
            (holder, !is_stale && holder.is_some_and(|holder| holder.moves.checked_add(1) == Some(next.moves)))
        } else {
            let holder = self.holder(home, session);
            (holder, holder.is_none_or(|holder| holder.moves < next.moves))
        };

        if is_moving {
            self.propose_move(home, asking, next);
        } else if holder != Some(next) {
            return home.tell(asking, HomeReply::Moved);
        }

        let answer = asking.answer(HomeReply::Missed);
        let unlogged =
            Unlogged { answers: vec![answer], catching_up: Some((session.clone(), resume.after)), ..Unlogged::default() };
        if is_moving {
            home.shared.barrier.push_after_own_entry(unlogged, home.shared.ahead.proposed());
        } else {
            home.queue(unlogged);
        }

        // Fail the open IQs that were relayed to this session, because they may have been lost on its former node.
        rooms.fail_iqs_to(home, session);
    }

    fn propose_move(&mut self, home: &mut HomeContext, Asking { request, at }: Asking<'_>, next: Holder) {
        let session = &request.session;
        let former = home.shard.attachment_of(session).map(Incarnation::of);
        if let Some(former) = former.filter(|former| home.shared.living.has_ended(*former)) {
            home.shared.absent.session_moves(former.node);
        }

        home.propose(
            ShardChange::Resumed { session: session.clone(), attachment: at, moves: next.moves, is_lasting: true },
            None,
        );
        self.moving.insert(session.id, next);

        let mut rooms = home.shard.rooms_by_session.get(&session.jid).cloned().unwrap_or_default();
        let entered = home.shared.ahead.rooms().filter(|room| !room.seated().seat_of(session).is_empty());
        rooms.extend(entered.map(|room| room.jid().clone()));

        for room in rooms {
            home.shared.ahead.change_room(
                home.shard,
                &room,
                &Change::Reattach { session: session.clone(), attachment: at },
                home.shared.time,
                home.shared.settings.feature_level,
            );
        }

        resumption::resumed(session, at, next.moves)
            .iter()
            .for_each(|change| home.shared.ahead.change_sessions(home.shard, change));

        // Forget the session's pending answers, which are addressed to the former node. The client resends its unanswered
        // stanzas, and the home must then decide them again.
        home.shared.answered.forget(next.node, session.id);
        home.shared.reading.retain(|(reader, _)| *reader != session.id);
    }

    fn holder(&self, home: &HomeContext, session: &Session) -> Option<Holder> {
        self.moving.get(&session.id).copied().or_else(|| home.shard.repeats.holder(session.id))
    }
}

/// Builds the answer to [`RequestKind::Resume`]. It holds the stanzas sent to the session after log index `after`. The home calls
/// this once it has proof that it still leads.
pub(in crate::home) fn caught_up(shard: &Shard, session: &Session, after: u64, domains: &OwnDomains) -> HomeReply {
    let has_client = !domains.is_remote(&session.jid) && !gateway::is_own(&session.jid);
    let stanzas = shard.replay(session, after, has_client);
    stanzas.map_or(HomeReply::Missed, |stanzas| HomeReply::CaughtUp { upto: shard.applied(), stanzas })
}
