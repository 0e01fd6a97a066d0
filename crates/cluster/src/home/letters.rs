//! Letters: stanzas from rooms to accounts. The account may belong to another shard, so a node carries the letter to the
//! account's home.
//!
//! A letter may depend on a change, such as a new membership, and is sent once that change is committed. Neither the letter nor
//! its request is logged. If the home crashes before sending, the edge retries the request and the next home creates the letter
//! again. The room does not log the same change twice.

use conclave_muc::{Change, Effect, Letter, What};
use conclave_xmpp::{BareJid, Stanza};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::{Answer, Verdict};
use crate::home::barrier::Unlogged;
use crate::shard::{AppliedEntry, Shard};

/// From this feature level on, the home puts letters into its answer to the request, and the sender's node delivers them. An edge
/// accepts only one answer per request, so a crash of the home neither loses nor duplicates a letter. At lower levels, the home's
/// node delivers the letters.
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

/// The letters that forward a committed message to mentioned members who are not in the room (XEP-0452). A crash of the home can
/// lose these letters, but the message stays in the history.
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
