//! Finds the messages that an account lacks, and reports those that it cannot take.

use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::features::import::archive::ImportedMessage;
use conclave_accounts::features::import::offline::OfflineMessages;
use conclave_daemon::admin::operations::accounts::UserExport;
use conclave_daemon::admin::operations::import_export::{DirectBatch, DirectImport, PartEnd};
use conclave_node::locks::Locked;
use conclave_xmpp::archive::file_retractions::FileRetractions;
use conclave_xmpp::{BareJid, stanza_text};

use super::{CheckedMessages, Mailbox, Receiver};
use crate::cli::import_export::account_file::{FileMessage, MessageList};
use crate::cli::import_export::archive_import::{ArchiveCheck, ArchivePlan, Checked, PresentArchive};
use crate::cli::import_export::report::{Fate, Kind, Remark, Report};
use crate::cli::import_export::{Failure, ask};

/// What an account lacks of its file.
pub(super) struct NewMessages {
    pub archive: ArchivePlan,
    pub offline: u64,
}

pub(super) struct MailboxCheck<'a> {
    all: &'a CheckedMessages<'a>,
    name: String,
    account: BareJid,
    is_in_use: bool,
    archive: ArchiveCheck<'a>,
    of_other_kinds: u64,
    offline: OfflineMessages,
}

impl<'a> MailboxCheck<'a> {
    pub fn begin(all: &'a CheckedMessages, name: &str, receiver: &Receiver) -> Result<MailboxCheck<'a>, Failure> {
        let progress = all.ask(receiver, DirectBatch::None)?;
        let is_in_use = progress.is_in_use;
        let present = read_archive(all, &receiver.jid, progress)?;

        Ok(MailboxCheck {
            all,
            name: name.to_owned(),
            account: receiver.jid.clone(),
            is_in_use,
            archive: ArchiveCheck::new(name.to_owned(), Kind::DirectMessages, present, all.terms, all.report),
            of_other_kinds: 0,
            offline: OfflineMessages::default(),
        })
    }

    /// Returns how many offline messages the account takes.
    fn report_offline(&mut self) -> u64 {
        let excess = self.offline.excess;
        let kept = std::mem::take(&mut self.offline).into_messages().len() as u64;
        if self.is_in_use {
            let text = "offline messages, because the account has been online here, and may have got them already";
            self.leave_out(Remark::Loss, Kind::OfflineMessages, kept + excess, text);
            return 0;
        }

        let text = "offline messages above the limits of offline storage: first those without a text, then the oldest of the \
                    sender with the most";
        self.leave_out(Remark::Loss, Kind::OfflineMessages, excess, text);
        kept
    }

    fn leave_out(&self, remark: Remark, kind: Kind, count: u64, text: &str) {
        if count > 0 {
            self.all.report.count(kind, Fate::Skipped, count);
            self.all.report.note(remark, format!("{}: {count}", self.name), text);
        }
    }

    fn take_result(&mut self, message: &FileMessage, report: &Report) {
        if ImportedMessage::is_of_other_kind(&message.element) {
            self.of_other_kinds += 1;
            return self.archive.skip();
        }

        let read = ImportedMessage::of_result(&self.account, message.element.clone());
        let read = read.map(|read| Checked { time: read.message.time, content_bytes: read.message.stanza.rest.len() });
        if let Err(why) = self.archive.add(&message.element, read) {
            report.refuse(Kind::DirectMessages, message.place(), why);
        }
    }
}

fn read_archive(all: &CheckedMessages, account: &BareJid, progress: DirectImport) -> Result<PresentArchive, Failure> {
    let DirectImport { last, last_time, is_closed, older, .. } = progress;
    let has_messages = is_closed || !last.is_empty() || older.is_some();

    let mut archive = PresentArchive::default();
    archive.live = (!is_closed).then_some(PartEnd { last, time: last_time });
    archive.older = older.unwrap_or_default();
    archive.merges = all.merges;
    archive.retractions = FileRetractions::of_account(account.clone());

    let end = ExportPage::last(String::new()).xml;
    let mut next = has_messages.then(|| ExportCursor::Archive(0).to_string());
    while next.is_some() {
        let page = ask(all.node, &UserExport { name: account.to_string(), page: next })?;
        let results = page.xml.strip_suffix(&end).unwrap_or(&page.xml);

        stanza_text::elements(results.as_bytes()).map_err(|fault| fault.0)?.into_iter().for_each(|result| archive.add(result));
        next = page.next;
    }
    Ok(archive)
}

impl Mailbox for MailboxCheck<'_> {
    fn take(&mut self, message: FileMessage) -> Result<(), Failure> {
        let report = self.all.report;
        report.links.count(&message.element);

        if message.list == MessageList::Archive {
            self.take_result(&message, report);
            return Ok(());
        }

        let place = message.place();
        if let Err(why) = self.offline.push(&self.account, message.element, self.all.now) {
            report.count(Kind::OfflineMessages, Fate::Skipped, 1);
            report.note(Remark::Loss, place, format!("offline messages, because {why}"));
        }
        Ok(())
    }

    fn finish(mut self) -> Result<(), Failure> {
        let text = "errors and messages of rooms in personal archives";
        self.leave_out(Remark::Omission, Kind::DirectMessages, self.of_other_kinds, text);

        let offline = self.report_offline();
        let archive = self.archive.finish();
        if !archive.is_empty() || offline > 0 {
            self.all.new.locked().insert(self.name, NewMessages { archive, offline });
        }
        Ok(())
    }
}
