//! Letters of rooms to accounts. The accounts may have other homes, so the node takes the letters there.
//!
//! A letter leaves when the change that it belongs to is committed. It is not in the log, and neither is the request for it: if the
//! home dies first, the edge repeats the request, and the next home writes the letter again. The change is not logged again, because
//! the room finds that it has been made.

use conclave_muc::{Change, Effect, Letter, What};
use conclave_xmpp::{BareJid, Stanza};

use super::asking::Asking;
use super::{Home, Output};
use crate::delivery::answer::{Answer, Verdict};
use crate::home::barrier::Soft;
use crate::shard::{Folded, Shard};

/// Since this feature level, letters travel in the answer, and the node of the sender carries them. An edge takes one answer, so the
/// death of the home neither loses nor doubles them. At lower levels, the node of the home carries them.
const IN_ANSWERS_SINCE_LEVEL: u32 = 4;

impl Home {
    /// Proposes the change that has to come first, if there is one, and lets the letters wait for it.
    pub(super) fn send_letters(
        &mut self,
        shard: &Shard,
        (room, stanza): (&BareJid, &Stanza),
        (first, letters): (Option<Change>, Vec<Letter>),
        asking: Asking<'_>,
        out: &mut Vec<Output>,
    ) {
        if let Some(change) = first
            && !self.change_room(shard, room, None, change, out)
        {
            return self.refuse_size(room, stanza, asking, out);
        }
        let Asking { request, at } = asking;
        let (verdict, letters) = if self.settings.feature_level >= IN_ANSWERS_SINCE_LEVEL {
            (Verdict::Letters(letters), Vec::new())
        } else {
            (Verdict::Done, letters)
        };
        let answer = Answer { session: request.session.id, number: request.number, verdict };
        let soft = Soft { letters, answers: vec![(answer, at)], ..Soft::default() };
        self.barrier.push(soft, self.ahead.proposed());
    }
}

/// The copies of committed messages for absent members whom they mention (XEP-0452). If the home dies now, they are lost; the
/// messages themselves are in the history.
pub(super) fn to_mentioned(shard: &Shard, folded: &Folded) -> Vec<Output> {
    let sections = folded.frame.iter().flat_map(|frame| &frame.sections);
    let copies = sections.flat_map(|section| {
        let room = shard.rooms.get(&section.room);
        let messages = section.effects.iter().filter_map(|routed| match &routed.effect {
            Effect::Send { what: What::Message { message, delayed: false }, .. } => Some(message),
            _ => None,
        });
        messages.flat_map(move |message| room.map(|room| room.copies_for_mentioned(message)).unwrap_or_default())
    });
    copies.map(Box::new).map(Output::Letter).collect()
}
