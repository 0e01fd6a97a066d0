//! Tells the shards of uploaded files which messages of rooms link them. The rules are in `conclave_accounts::files`.

use conclave_accounts::files::{FileId, FileLink, LinkChange, MessageKey};
use conclave_muc::archive::LookedUp;
use conclave_muc::file_links::{LinkingMessage, MessageFate};
use conclave_muc::{Change, Context, Outcome, Room};
use conclave_xmpp::{Feature, Jid, Stanza, StanzaError};

use super::Accounts;
use super::decisions::BATCH_BYTES;
use crate::home::context::HomeContext;

/// A request that its room has decided.
pub(in crate::home) struct Decided<'a> {
    /// The room before the request.
    pub room: &'a Room,
    pub requester: &'a Jid,
    pub stanza: &'a Stanza,
    pub outcome: &'a Outcome,
    pub looked_up: Option<&'a LookedUp>,
}

/// An envelope to the shard of a file.
pub(in crate::home) struct LinkNote {
    from: Jid,
    shard: u16,
    link: FileLink,
}

impl Decided<'_> {
    /// What the shards of files must learn of the request.
    pub fn link_notes(&self, context: &Context) -> Vec<LinkNote> {
        let (Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) = self.outcome else { return Vec::new() };
        if !context.service.has(Feature::FileTrash) {
            return Vec::new();
        }

        let mut notes = Vec::new();
        let mut note = |from: &Jid, file: FileId, message, change| {
            let link = FileLink { file, message, change };
            notes.extend(file.shard(&context.service.uploads.key).map(|shard| LinkNote { from: from.clone(), shard, link }));
        };

        // No retraction finds a private message, so its link keeps the file.
        if let (Change::Private(private), Stanza::Message(message)) = (change, self.stanza) {
            for file in FileId::linked_in(private.content.as_str().as_bytes()) {
                note(self.requester, file, MessageKey::direct(self.requester, self.room.jid(), message), LinkChange::Added);
            }
        }

        for LinkingMessage { occupant_id, id, content, fate } in self.room.linking_messages(change, self.looked_up) {
            let (from, change): (&Jid, _) = match &fate {
                MessageFate::Sent => (self.requester, LinkChange::Added),
                MessageFate::SentFor(author) => (author, LinkChange::Added),
                MessageFate::Retracted => (self.room.jid(), LinkChange::Retracted),
                MessageFate::Moderated => (self.room.jid(), LinkChange::Moderated),
            };
            for file in FileId::linked_in(content.as_str().as_bytes()) {
                note(from, file, MessageKey::in_room(&occupant_id, id.as_deref()), change);
            }
        }
        notes
    }
}

impl Accounts {
    /// Call this before the room's own entry. If the home crashes between the two, the request is retried.
    pub(in crate::home) fn post_links(&mut self, home: &mut HomeContext, notes: &[LinkNote]) -> Result<(), StanzaError> {
        if notes.is_empty() {
            return Ok(());
        }

        // A refusal must leave nothing, or a file would go while its message stays.
        let trial = self.decision(home, false);
        notes.iter().try_for_each(|note| trial.check_link(&note.from, note.shard, &note.link))?;

        let mut notes = notes.iter().peekable();
        while notes.peek().is_some() {
            self.decide(home, |decision| {
                while decision.weight() < BATCH_BYTES
                    && let Some(note) = notes.next()
                {
                    decision.post_link(&note.from, note.shard, note.link);
                }
            });
        }
        Ok(())
    }
}
