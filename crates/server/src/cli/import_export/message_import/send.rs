//! Sends an account the messages that the check has found.

use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_daemon::admin::operations::import_export::{DirectBatch, DirectImport};
use indicatif::ProgressBar;

use super::check::NewMessages;
use super::{CheckedMessages, Mailbox, Receiver};
use crate::cli::import_export::Failure;
use crate::cli::import_export::account_file::{FileMessage, MessageList};
use crate::cli::import_export::archive_import::{ArchiveSender, Batch, Destination};
use crate::cli::import_export::report::{Fate, Kind};

const DISK_FULL: &str = "the disk of a node is full";

pub(super) struct MailboxSender<'a> {
    account: AccountDestination<'a>,
    new: &'a NewMessages,
    archive: ArchiveSender<'a, AccountDestination<'a>>,
    offline: OfflineMessages,
}

#[derive(Clone, Copy)]
struct AccountDestination<'a> {
    all: &'a CheckedMessages<'a>,
    receiver: &'a Receiver,
    bar: &'a ProgressBar,
    /// Whether this run has sent the archive no batch yet.
    is_first: bool,
}

impl<'a> MailboxSender<'a> {
    pub fn begin(all: &'a CheckedMessages, receiver: &'a Receiver, new: &'a NewMessages, bar: &'a ProgressBar) -> Self {
        let account = AccountDestination { all, receiver, bar, is_first: true };
        MailboxSender { account, new, archive: ArchiveSender::new(&new.archive, account), offline: OfflineMessages::default() }
    }
}

impl Mailbox for MailboxSender<'_> {
    fn take(&mut self, message: FileMessage) -> Result<(), Failure> {
        if message.list == MessageList::Archive {
            return self.archive.add(message.element);
        }

        // The check has reported the invalid ones.
        let _ = self.offline.push(&self.account.receiver.jid, message.element, self.account.all.now);
        Ok(())
    }

    fn finish(self) -> Result<(), Failure> {
        self.archive.finish()?;
        self.account.all.report.count(Kind::DirectMessages, Fate::Retracted, self.new.archive.retracted_count());

        if self.new.offline > 0 { self.account.send_offline(self.offline) } else { Ok(()) }
    }
}

impl AccountDestination<'_> {
    fn send_offline(&self, offline: OfflineMessages) -> Result<(), Failure> {
        let kept = offline.into_messages();
        let mut messages = String::new();
        kept.iter().for_each(|message| message.write_offline(&mut messages));

        let why = match self.all.ask(self.receiver, DirectBatch::Offline { messages })? {
            DirectImport { is_stored: true, .. } => {
                self.note_sent(Kind::OfflineMessages, Fate::Written, kept.len());
                return Ok(());
            }
            DirectImport { is_in_use: true, .. } => "the account has come online here during the import",
            _ => DISK_FULL,
        };
        Err(format!("offline messages may be missing, because {why}").into())
    }

    fn note_sent(&self, kind: Kind, fate: Fate, count: usize) {
        self.all.report.count(kind, fate, count as u64);
        self.bar.inc(count as u64);
    }
}

impl Destination for AccountDestination<'_> {
    fn append(&mut self, Batch { is_older, after, results, count }: Batch) -> Result<(), Failure> {
        let is_first = std::mem::take(&mut self.is_first);
        let progress = self.all.ask(self.receiver, DirectBatch::Archive { after: after.clone(), results, is_first, is_older })?;
        if progress.is_stored {
            self.note_sent(Kind::DirectMessages, Fate::New, count);
            return Ok(());
        }

        let last = if is_older { progress.older.unwrap_or_default().last } else { progress.last };
        let why = if progress.is_closed && !is_older {
            "the account has sent or received a message here during the import; --merge adds the rest"
        } else if last != after {
            "another import of this account is under way"
        } else {
            DISK_FULL
        };
        Err(format!("the personal archive is incomplete, because {why}").into())
    }

    fn retract(&mut self, ids: Vec<String>) -> Result<(), Failure> {
        let is_stored = self.all.ask(self.receiver, DirectBatch::Retractions { ids })?.is_stored;
        is_stored.then_some(()).ok_or_else(|| format!("retracted messages keep their text, because {DISK_FULL}").into())
    }
}
