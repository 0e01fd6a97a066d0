//! Letters: stanzas from rooms to accounts. The account may belong to another shard, so a node carries the letter to the
//! account's home.
//!
//! A letter may depend on a room change, as an invitation depends on the membership that it grants. The home logs only that
//! change, and sends the letter after the commit. If the home crashes in between, the edge retries the request. The next home
//! finds the change already made, and only creates the letter again.

use conclave_muc::{AbsenceSettings, Change, Effect, Letter, What};
use conclave_xmpp::{BareJid, Element, Stanza, ns};

use super::Rooms;
use crate::delivery::answer::HomeReply;
use crate::home::answers::Asking;
use crate::home::barrier::Unlogged;
use crate::home::context::{Commit, HomeContext};
use crate::home::teams::AttachedTeams;
use crate::home::{HomeOutput, Notice};
use crate::shard::entry::ShardChange;

impl Rooms {
    /// Sends `letters`. `first` is the room change that they depend on, if any. It is proposed here, and must commit before the
    /// letters go out.
    pub(super) fn send_letters(
        &mut self,
        home: &mut HomeContext,
        room: &BareJid,
        stanza: &Stanza,
        first: Option<Change>,
        letters: Vec<Letter>,
        asking: Asking<'_>,
    ) {
        if let Some(change) = first
            && !self.change_room(home, room, None, change)
        {
            return home.refuse_size(room, stanza, asking);
        }

        // An edge retries a request until it is answered, and accepts only one answer. So a crash of the home neither loses nor
        // duplicates the letters in an answer.
        let answer = asking.answer(HomeReply::Letters(letters));
        home.queue(Unlogged { answers: vec![answer], ..Unlogged::default() });
    }
}

/// Builds the letters that notify absent members of a mention (XEP-0452). Each letter forwards the committed message. A crash of
/// the home can lose the letters, but the message stays in the history.
pub(super) fn to_mentioned(home: &HomeContext, commit: &Commit) -> Vec<HomeOutput> {
    let ShardChange::Room { room, origin, change } = commit.change else { return Vec::new() };
    let Some(room) = home.shard.room(room) else { return Vec::new() };
    let teams = AttachedTeams { teams: &home.shared.directory.teams, room };
    let terms = AbsenceSettings { teams: &teams, guards_joins: home.shard.backend_settings().guarded_joins.covers(room.jid()) };

    let mut letters = Vec::new();
    for routed in commit.applied.frame.iter().flat_map(|frame| &frame.sections).flat_map(|section| &section.effects) {
        if let Effect::Send { what: What::Message { message, delayed: false }, .. } = &routed.effect {
            letters.extend(room.copies_for_mentioned(message, terms));
            letters.extend(room.copies_of_retraction(change, message, terms));
        }
    }

    // The member's home checks its blocklist for the author, whom the room may hide. It then removes the element.
    let author = origin.as_ref().filter(|_| !room.is_moderation_of_another(change));
    for Letter { message, .. } in &mut letters {
        let is_local = message.head.to.as_ref().is_some_and(|to| !home.shared.directory.domains.is_remote(to));
        if let Some(author) = author.filter(|_| is_local) {
            message.payloads.push(Element::new("inviter", ns::INVITER).with("jid", author.session.jid.as_str()));
        }
    }
    letters.into_iter().map(Box::new).map(Notice::Letter).map(HomeOutput::Notice).collect()
}
