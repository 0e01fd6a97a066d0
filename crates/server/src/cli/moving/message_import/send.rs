//! Sends an account the messages that the check has found.

use std::collections::HashSet;

use conclave_accounts::features::import::archive::BATCH_MESSAGES_MAX;
use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_xmpp::{Element, ns};
use indicatif::ProgressBar;

use super::check::NewMessages;
use super::{CheckedMessages, Mailbox, Receiver};
use crate::admin::operations::message_moves::{DirectBatch, DirectImport};
use crate::cli::moving::Failure;
use crate::cli::moving::account_file::{FileMessage, MessageList};
use crate::cli::moving::report::{Fate, Kind};
use crate::cli::moving::room_import::BATCH_BYTES;

pub(super) struct MailboxSender<'a> {
    all: &'a CheckedMessages<'a>,
    receiver: &'a Receiver,
    new: &'a NewMessages,
    bar: &'a ProgressBar,
    ids: HashSet<Box<str>>,
    /// The stanza id of the archive's last message.
    after: String,
    /// The results that wait for their request, and their number.
    results: String,
    waiting: usize,
    offline: OfflineMessages,
}

impl<'a> MailboxSender<'a> {
    pub fn begin(all: &'a CheckedMessages, receiver: &'a Receiver, new: &'a NewMessages, bar: &'a ProgressBar) -> Self {
        MailboxSender {
            all,
            receiver,
            new,
            bar,
            ids: HashSet::new(),
            after: new.after.clone(),
            results: String::new(),
            waiting: 0,
            offline: OfflineMessages::default(),
        }
    }

    fn add_result(&mut self, result: Element) -> Result<(), Failure> {
        let earlier_bytes = self.results.len();
        result.write(&mut self.results, ns::CLIENT);

        // The check has reported the invalid ones.
        let is_valid = self.all.read_result(&self.receiver.jid, result, &mut self.ids).is_ok();
        if !is_valid || self.ids.len() <= self.new.known {
            self.results.truncate(earlier_bytes);
            return Ok(());
        }

        self.waiting += 1;
        if self.waiting < BATCH_MESSAGES_MAX && self.results.len() < BATCH_BYTES { Ok(()) } else { self.send_results() }
    }

    fn send_results(&mut self) -> Result<(), Failure> {
        let is_first = self.after == self.new.after;
        let batch = DirectBatch::Archive { after: self.after.clone(), results: std::mem::take(&mut self.results), is_first };
        let why = match self.all.ask(self.receiver, batch)? {
            DirectImport { is_stored: true, last, .. } => {
                self.after = last;
                let count = std::mem::take(&mut self.waiting) as u64;
                self.note_sent(Kind::DirectMessages, Fate::New, count);
                return Ok(());
            }
            DirectImport { is_closed: true, .. } => "the account has sent or received a message here during the import",
            DirectImport { last, .. } if last != self.after => "another import of this account is under way",
            _ => "the disk of a node is full",
        };
        Err(format!("the personal archive is incomplete, because {why}").into())
    }

    fn send_offline(mut self) -> Result<(), Failure> {
        let kept = std::mem::take(&mut self.offline).into_messages();
        let mut messages = String::new();
        kept.iter().for_each(|message| message.write_offline(&mut messages));

        let why = match self.all.ask(self.receiver, DirectBatch::Offline { messages })? {
            DirectImport { is_stored: true, .. } => {
                self.note_sent(Kind::OfflineMessages, Fate::Written, kept.len() as u64);
                return Ok(());
            }
            DirectImport { is_in_use: true, .. } => "the account has come online here during the import",
            _ => "the disk of a node is full",
        };
        Err(format!("offline messages may be missing, because {why}").into())
    }

    fn note_sent(&self, kind: Kind, fate: Fate, count: u64) {
        self.all.report.count(kind, fate, count);
        self.bar.inc(count);
    }
}

impl Mailbox for MailboxSender<'_> {
    fn take(&mut self, message: FileMessage) -> Result<(), Failure> {
        match message.list {
            MessageList::Archive if self.new.archived > 0 => return self.add_result(message.element),
            MessageList::Archive => {}
            // The check has reported the invalid ones.
            MessageList::Offline => _ = self.offline.push(&self.receiver.jid, message.element, self.all.now),
        }
        Ok(())
    }

    fn finish(mut self) -> Result<(), Failure> {
        if self.waiting > 0 {
            self.send_results()?;
        }
        if self.new.offline > 0 { self.send_offline() } else { Ok(()) }
    }
}
