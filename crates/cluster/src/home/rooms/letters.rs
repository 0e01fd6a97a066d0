//! Letters: stanzas from rooms to accounts. The account may belong to another shard, so a node carries the letter to the
//! account's home.
//!
//! A letter may depend on a room change, as an invitation depends on the membership that it grants. The home logs only that
//! change, and sends the letter after the commit. If the home crashes in between, the edge retries the request. The next home
//! finds the change already made, and only creates the letter again.

use conclave_muc::{Change, Effect, Letter, What};
use conclave_xmpp::{BareJid, Feature, Stanza};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::answer::{Answer, Verdict};
use crate::home::barrier::Unlogged;
use crate::shard::{AppliedEntry, Shard};

impl Home {
    /// Sends `letters`. `first` is the room change that they depend on, if any. It is proposed here, and must commit before the
    /// letters go out.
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
        // An edge retries a request until it is answered, and accepts only one answer. So a crash of the home neither loses nor
        // duplicates the letters in an answer. Without that feature, the home's node delivers them.
        let (verdict, letters) = if self.settings.has(Feature::LettersInAnswers) {
            (Verdict::Letters(letters), Vec::new())
        } else {
            (Verdict::Done, letters)
        };
        let answer = Answer { session: request.session.id, number: request.number, verdict };
        let unlogged = Unlogged { letters, answers: vec![(answer, at)], ..Unlogged::default() };
        self.barrier.push(unlogged, self.ahead.proposed());
    }
}

/// Builds the letters that notify absent members of a mention (XEP-0452). Each letter forwards the committed message. A crash of
/// the home can lose the letters, but the message stays in the history.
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
