//! When a node dies, the home bounces the one-to-one stanzas that the node may not have delivered. Groupchat messages need no
//! bounce, because a returning client finds them in the room's history.

use conclave_meta::Incarnation;
use conclave_muc::{Audience, Effect, What, private_undelivered};
use conclave_xmpp::{Attachment, Nick, Session};

use super::Sessions;
use crate::delivery::frame::{Direct, Frame};
use crate::edge::{Bounce, Undelivered};
use crate::home::barrier::Unlogged;
use crate::home::context::HomeContext;
use crate::home::{HomeOutput, Notice};
use crate::shard::Shard;

/// A new home does not know which frames a dead edge acknowledged to the previous home. So it treats the frames from the last
/// `UNCERTAIN_MS` before its activation as undelivered. The value is twice the failover time.
pub(super) const UNCERTAIN_MS: u64 = 3_000;

impl Sessions {
    /// Bounces the stanzas that a dead node may not have delivered. Some may have arrived, so the error says that the outcome is
    /// unknown. `ended` is the index of the entry that recorded the node's death.
    pub(super) fn give_back(&mut self, home: &mut HomeContext, attachment: Attachment, ended: u64) {
        // `last_heard` has no entry for a node that shut down cleanly. Such a node delivered all its stanzas, so nothing needs to
        // bounce.
        let Some(had) = self.last_heard.remove(&attachment) else {
            return;
        };

        let node = Incarnation::of(attachment).node;
        for frame in home.shard.ring.all_of(node).1 {
            if frame.index >= Some(ended) || self.has_arrived(&frame, had) {
                continue;
            }

            // Bounce a stanza only if all its receiving sessions have ended with the dead node. A session that is still bound, or
            // that another node has resumed, can still get the stanza.
            let goes_on = |session: &Session| {
                home.shard.sessions.get(session).is_some_and(|bound| !bound.is_orphaned()) || has_moved(home.shard, session, node)
            };
            let to_others =
                |direct: &Direct| matches!(direct, Direct::Stanza { node: to, session, .. } if *to != node || goes_on(session));

            if let Some(Direct::Stanza { session, bytes, .. }) = frame.direct.first()
                && !frame.direct.iter().any(to_others)
            {
                let bounce = Bounce { session: session.clone(), stanza: bytes.clone(), why: Undelivered::Gone };
                home.out.push(HomeOutput::Notice(Notice::Bounce(bounce)));
            }

            for spliced in frame.spliced() {
                let ended = spliced.to.iter().filter(|(session, to)| *to == node && !goes_on(session));
                let bounces = ended.filter_map(|(session, _)| Bounce::of_unread(session, &spliced.for_session(session)));
                home.out.extend(bounces.map(Notice::Bounce).map(HomeOutput::Notice));
            }

            let is_over = |at: &Attachment| *at == attachment || home.shared.living.has_ended(Incarnation::of(*at));
            if frame.whispered.contains(&attachment) && frame.whispered.iter().all(is_over) {
                self.give_back_whispers(home, &frame, node);
            }
        }
    }

    fn has_arrived(&self, frame: &Frame, had: Option<u64>) -> bool {
        match had {
            Some(had) => frame.index <= Some(had),
            None => frame.time < self.served_since.minus(UNCERTAIN_MS),
        }
    }

    fn give_back_whispers(&mut self, home: &mut HomeContext, frame: &Frame, node: u32) {
        for section in &frame.sections {
            let room = home.shard.room(&section.room);
            let is_resumed = |to: &Nick| {
                room.is_some_and(|room| room.seats_of(to).iter().any(|seat| has_moved(home.shard, &seat.session, node)))
            };
            let errors = section.effects.iter().filter_map(|routed| match &routed.effect {
                Effect::Send { what: What::Private { room, private, .. }, .. } if !is_resumed(&private.to) => {
                    let what = What::Stanza(private_undelivered(room, private));
                    Some(Effect::Send { to: Audience::Occupant(private.from.clone()), what })
                }
                _ => None,
            });

            let errors: Vec<Effect> = errors.collect();
            if !errors.is_empty() {
                home.queue(Unlogged { room: Some((section.room.clone(), errors)), ..Unlogged::default() });
            }
        }
    }
}

/// Whether a node other than `from` has resumed the session.
fn has_moved(shard: &Shard, session: &Session, from: u32) -> bool {
    shard.repeats.holder(session.id).is_some_and(|holder| holder.node != from)
}
