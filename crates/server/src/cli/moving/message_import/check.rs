//! Finds the messages that an account lacks, and reports those that it cannot take.

use std::collections::HashSet;

use conclave_accounts::features::import::archive::ImportedMessage;
use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_node::locks::Locked;
use conclave_xmpp::BareJid;

use super::{CheckedMessages, Mailbox, Receiver};
use crate::admin::operations::message_moves::{DirectBatch, DirectImport};
use crate::cli::moving::Failure;
use crate::cli::moving::account_file::{FileMessage, MessageList};
use crate::cli::moving::report::{Fate, Kind, Remark};
use crate::cli::moving::room_import::{RECORD_BYTES, expiry_loss};

/// What an account lacks of its file.
#[derive(Default)]
pub(super) struct NewMessages {
    /// How many valid results of the file precede the new ones.
    pub known: usize,
    /// The stanza id of the last message that the archive had.
    pub after: String,
    pub archived: u64,
    /// About what the archive will store for them.
    pub bytes: u64,
    pub offline: u64,
}

pub(super) struct MailboxCheck<'a> {
    all: &'a CheckedMessages<'a>,
    name: String,
    account: BareJid,
    present: DirectImport,
    ids: HashSet<Box<str>>,
    /// The latest time of the results so far, in milliseconds since 1970.
    time: u64,
    is_after_last: bool,
    expired: u64,
    of_other_kinds: u64,
    new: NewMessages,
    offline: OfflineMessages,
}

impl<'a> MailboxCheck<'a> {
    pub fn begin(all: &'a CheckedMessages, name: &str, receiver: &Receiver) -> Result<MailboxCheck<'a>, Failure> {
        let present = all.ask(receiver, DirectBatch::None)?;
        Ok(MailboxCheck {
            all,
            name: name.to_owned(),
            account: receiver.jid.clone(),
            ids: HashSet::new(),
            time: 0,
            is_after_last: present.last.is_empty(),
            present,
            expired: 0,
            of_other_kinds: 0,
            new: NewMessages::default(),
            offline: OfflineMessages::default(),
        })
    }

    /// The new messages follow the archive's last one. If the file no longer has that, they are the ones after its time.
    fn count(&mut self, imported: &ImportedMessage) {
        self.time = self.time.max(imported.message.time.0);
        let is_last = *imported.id == self.present.last;
        let is_expired = self.time < self.all.terms.archives_since;

        if is_last || is_expired || (!self.is_after_last && self.time <= self.present.last_time) {
            self.new = NewMessages { known: self.ids.len(), ..NewMessages::default() };
        } else {
            self.new.archived += 1;
            self.new.bytes += RECORD_BYTES + imported.message.stanza.rest.len() as u64;
        }
        self.is_after_last |= is_last;
        self.expired += u64::from(is_expired);
    }

    fn leave_out(&self, remark: Remark, kind: Kind, count: u64, text: &str) {
        if count > 0 {
            self.all.report.count(kind, Fate::Skipped, count);
            self.all.report.note(remark, format!("{}: {count}", self.name), text);
        }
    }

    fn report_archive(&mut self) {
        let report = self.all.report;
        let known = self.new.known as u64 - self.expired;
        report.count(Kind::DirectMessages, Fate::Unchanged, known);
        if known > 0 && !self.is_after_last {
            let text = "the file lacks the last message of an earlier import, so its messages up to that time count as imported";
            report.note(Remark::Warning, format!("{}: {known}", self.name), text);
        }

        let text = "errors and messages of rooms in personal archives";
        self.leave_out(Remark::Omission, Kind::DirectMessages, self.of_other_kinds, text);
        self.leave_out(Remark::Loss, Kind::DirectMessages, self.expired, &expiry_loss(self.all.terms));

        if self.present.is_closed {
            let text = "archived messages, because the account has sent or received a later one here";
            self.leave_out(Remark::Loss, Kind::DirectMessages, self.new.archived, text);
            self.new = NewMessages::default();
        }
    }

    fn report_offline(&mut self) {
        let excess = self.offline.excess;
        let kept = std::mem::take(&mut self.offline).into_messages().len() as u64;
        if self.present.is_in_use {
            let text = "offline messages, because the account has been online here, and may have got them already";
            return self.leave_out(Remark::Loss, Kind::OfflineMessages, kept + excess, text);
        }

        let text = "offline messages above the limits of offline storage: first those without a text, then the oldest of the \
                    sender with the most";
        self.leave_out(Remark::Loss, Kind::OfflineMessages, excess, text);
        self.new.offline = kept;
    }
}

impl Mailbox for MailboxCheck<'_> {
    fn take(&mut self, message: FileMessage) -> Result<(), Failure> {
        let place = message.place();
        let report = self.all.report;
        report.links.count(&message.element);

        match message.list {
            MessageList::Archive if ImportedMessage::is_of_other_kind(&message.element) => self.of_other_kinds += 1,
            MessageList::Archive => match self.all.read_result(&self.account, message.element, &mut self.ids) {
                Ok(imported) => self.count(&imported),
                Err(why) => report.refuse(Kind::DirectMessages, place, why),
            },
            MessageList::Offline => {
                if let Err(why) = self.offline.push(&self.account, message.element, self.all.now) {
                    report.count(Kind::OfflineMessages, Fate::Skipped, 1);
                    report.note(Remark::Loss, place, format!("offline messages, because {why}"));
                }
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<(), Failure> {
        self.report_archive();
        self.report_offline();

        if self.new.archived + self.new.offline > 0 {
            self.all.new.locked().insert(self.name, NewMessages { after: self.present.last, ..self.new });
        }
        Ok(())
    }
}
