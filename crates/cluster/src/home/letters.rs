//! Letters: stanzas from rooms to accounts. An account may belong to another shard, so a node carries the letter to that home.
//!
//! A letter is sent once its change is committed. Neither the letter nor its request is logged. If the home crashes first, the
//! edge retries the request, and the next home creates the letter again. The room sees that the change is already made, so it is
//! not logged twice.

use conclave_muc::{Change, Effect, Letter, What};
use conclave_xmpp::{BareJid, Stanza};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::{Answer, Verdict};
use crate::home::barrier::Unlogged;
use crate::shard::{AppliedEntry, Shard};

/// From this feature level on, letters travel in the answer, and the sender's node delivers them. An edge accepts only one
/// answer, so a crash of the home neither loses nor duplicates them. At lower levels, the home's node delivers them.
const IN_ANSWERS_SINCE_LEVEL: u32 = 4;

impl Home {
    /// Proposes the change `first`, if any, and queues the letters until it is committed.
    pub(super) fn send_letters(
        &mut self,
        shard: &Shard,
        (room, stanza): (&BareJid, &Stanza),
        (first, letters): (Option<Change>, Vec<Letter>),
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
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
        let unlogged = Unlogged { letters, answers: vec![(answer, at)], ..Unlogged::default() };
        self.barrier.push(unlogged, self.ahead.proposed());
    }
}

/// Letters that forward committed messages to the absent members whom they mention (XEP-0452). They are lost if the home crashes
/// now, but the messages stay in the history.
pub(super) fn to_mentioned(shard: &Shard, applied: &AppliedEntry) -> Vec<HomeOutput> {
    let sections = applied.frame.iter().flat_map(|frame| &frame.sections);
    let copies = sections.flat_map(|section| {
        let room = shard.rooms.get(&section.room);
        let messages = section.effects.iter().filter_map(|routed| match &routed.effect {
            Effect::Send { what: What::Message { message, delayed: false }, .. } => Some(message),
            _ => None,
        });
        messages.flat_map(move |message| room.map(|room| room.copies_for_mentioned(message)).unwrap_or_default())
    });
    copies.map(Box::new).map(HomeOutput::Letter).collect()
}
