//! Counts the messages by which an uploader has shared a file. The retraction of the last one puts the file into the trash.
//! Since feature level 22.
//!
//! The messages of other senders do not count. So nobody can take the file of another, and nobody can keep it by quoting its link.

use std::sync::Arc;

use conclave_xmpp::{Encoded, Feature, Jid, Message, StanzaError, ns};

use super::{FileId, FileRecord, FileStage, TrashCause};
use crate::features::wipes::{conversation, digest};
use crate::planted::{self, Bug};
use crate::{AccountStep, Content, Decision};

/// How many links a record holds. A file that its uploader shares more often stays, whatever is retracted.
const LINKS_MAX: usize = 100;

/// Names a message by its sender, its place and its id.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct MessageKey {
    /// No other sender can choose a message with this digest.
    pub digest: u64,
    /// Messages without an id share their digest, so each of them counts. With an id, a retry counts once.
    pub has_id: bool,
}

/// Tells the shard of a file about a message that links it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FileLink {
    /// The file.
    pub file: FileId,
    /// The message.
    pub message: MessageKey,
    /// What has happened to the message.
    pub change: LinkChange,
}

/// What has happened to a message with a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkChange {
    /// It was sent.
    Added,
    /// Its author has retracted it.
    Retracted,
    /// A moderator or a purge has.
    Moderated,
}

impl MessageKey {
    /// The key of a room's message. An occupant id is for one account in one room.
    pub fn in_room(occupant_id: &str, id: Option<&str>) -> MessageKey {
        MessageKey { digest: digest(occupant_id, id.unwrap_or_default()), has_id: id.is_some() }
    }

    /// The key of a message that the archives of accounts have.
    pub fn direct(from: &Jid, to: &Jid, message: &Message) -> MessageKey {
        let origin = || message.payloads.iter().find(|payload| payload.is("origin-id", ns::STANZA_ID))?.attribute("id");
        let id = message.head.id.as_deref().or_else(origin);
        MessageKey { digest: digest(&conversation(from, to).to_string(), id.unwrap_or_default()), has_id: id.is_some() }
    }
}

impl Decision {
    /// Refuses a message or a retraction while the shard of a linked file does not take its envelopes.
    pub fn check_link(&self, from: &Jid, shard: u16, link: &FileLink) -> Result<(), StanzaError> {
        if self.may_count(from, shard, link) { self.check_outbox_of(shard) } else { Ok(()) }
    }

    /// Sends `link` to the shard of its file. `from` is the sender of an added message.
    pub fn post_link(&mut self, from: &Jid, shard: u16, link: FileLink) {
        if self.may_count(from, shard, &link) {
            self.post_to_shard(from, shard, Vec::new(), &Content::FileLink(link));
        }
    }

    /// The files of an account are in its own shard.
    fn may_count(&self, from: &Jid, shard: u16, link: &FileLink) -> bool {
        link.change != LinkChange::Added || self.at.directory.shard_of(&from.to_bare()) == shard
    }

    /// Notes the links in a direct message. This shard has its sender's files.
    pub(crate) fn note_direct_links(&mut self, from: &Jid, to: &Jid, message: &Message, encoded: &Encoded) {
        if !self.has(Feature::FileTrash) {
            return;
        }

        for file in FileId::linked_in(&encoded.rest) {
            self.follow_link(from, &FileLink { file, message: MessageKey::direct(from, to, message), change: LinkChange::Added });
        }
    }

    pub(crate) fn follow_link(&mut self, from: &Jid, link: &FileLink) {
        let Some(record) = self.state.files.get(&link.file).filter(|record| record.stage != FileStage::Ended).cloned() else {
            return;
        };

        match link.change {
            LinkChange::Added if from.to_bare() == record.owner => self.add_link(link, record),
            LinkChange::Added => {}
            LinkChange::Retracted => self.remove_link(link, record, TrashCause::Retracted),
            LinkChange::Moderated => self.remove_link(link, record, TrashCause::Moderated),
        }
    }

    fn add_link(&mut self, link: &FileLink, record: FileRecord) {
        let Some(known) = record.links.as_deref() else { return };
        if link.message.has_id && known.contains(&link.message.digest) {
            return;
        }

        let links = (known.len() < LINKS_MAX).then(|| known.iter().copied().chain([link.message.digest]).collect());
        // Messages of different shards can overtake each other, so the retraction may even have been the later one.
        let trashed = record.trashed.filter(|trashed| trashed.cause != TrashCause::Retracted);
        self.push(AccountStep::File(link.file, Some(FileRecord { links, trashed, ..record })));
    }

    fn remove_link(&mut self, link: &FileLink, record: FileRecord, cause: TrashCause) {
        let mut links = record.links.as_deref().unwrap_or_default().to_vec();
        let Some(position) = links.iter().position(|digest| *digest == link.message.digest) else { return };
        links.remove(position);

        let was_last = links.is_empty();
        self.push(AccountStep::File(link.file, Some(FileRecord { links: Some(Arc::from(links)), ..record })));
        if was_last && !planted::is(Bug::RetractedFileServed) {
            self.trash_file(link.file, cause);
        }
    }
}
