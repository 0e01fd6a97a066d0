//! Imports the direct messages of the accounts' files. Each file is read twice more, one message at a time: to find the new
//! messages, and to send them.

mod check;
mod send;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Mutex;

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::import_export::{DirectBatch, DirectImport, ImportDirectMessages, ImportSettings};
use conclave_daemon::args::WhichNode;
use conclave_node::locks::Locked;
use conclave_node::ticks;
use conclave_xmpp::{BareJid, Timestamp};
use indicatif::ProgressBar;

use self::check::{MailboxCheck, NewMessages};
use self::send::MailboxSender;
use super::account_file::{AccountFile, FileMessage, read_messages};
use super::account_survey::Survey;
use super::report::{Fate, Kind, Report};
use super::{Failure, ask, in_parallel, progress};

/// The accounts that equal their files, or will, by the name that the file gives them.
pub(super) type Receivers = BTreeMap<String, Receiver>;

#[derive(Clone)]
pub(super) struct Receiver {
    pub jid: BareJid,
    /// `None` until the account exists.
    pub generation: Option<u64>,
    /// Whether a file without offline messages removes those of an earlier run.
    pub ends_offline: bool,
}

/// The direct messages that have passed the check.
pub(super) struct CheckedMessages<'a> {
    node: &'a WhichNode,
    terms: &'a ImportSettings,
    report: &'a Report,
    files: &'a [AccountFile],
    /// Whether the operator lets accounts that are in use take older messages.
    merges: bool,
    /// Both passes judge stamps by this time, so that they choose the same messages.
    now: Timestamp,
    /// By the name of the account.
    new: Mutex<BTreeMap<String, NewMessages>>,
}

/// Takes the messages of one account in one pass over its file.
trait Mailbox {
    fn take(&mut self, message: FileMessage) -> Result<(), Failure>;
    fn finish(self) -> Result<(), Failure>;
}

/// The account whose messages a pass is reading. `mailbox` is `None` if the pass skips them.
struct OpenMailbox<M> {
    name: String,
    mailbox: Option<M>,
}

pub(super) fn check<'a>(
    node: &'a WhichNode,
    terms: &'a ImportSettings,
    survey: &'a Survey,
    receivers: &Receivers,
    merges: bool,
    report: &'a Report,
) -> Result<CheckedMessages<'a>, CliError> {
    let files = if receivers.is_empty() { &[] } else { &survey.message_files[..] };
    let checked = CheckedMessages { node, terms, report, files, merges, now: ticks::wall_clock(), new: Mutex::default() };

    let bar = progress::bar("checking direct messages", survey.traits.messages);
    checked
        .pass(Some(&bar), |name| receivers.get(name).map(|receiver| MailboxCheck::begin(&checked, name, receiver)).transpose())?;
    Ok(checked)
}

impl CheckedMessages<'_> {
    /// About what the archives will store.
    pub fn bytes(&self) -> u64 {
        self.new.locked().values().map(|new| new.archive.bytes).sum()
    }

    /// Counts what [`CheckedMessages::import`] would do.
    pub fn count(&self) {
        for new in self.new.locked().values() {
            self.report.count(Kind::DirectMessages, Fate::New, new.archive.count);
            self.report.count(Kind::DirectMessages, Fate::Retracted, new.archive.retracted_count());
            self.report.count(Kind::OfflineMessages, Fate::Written, new.offline);
        }
    }

    pub fn import(&self, receivers: &Receivers) -> Result<(), CliError> {
        let new = std::mem::take(&mut *self.new.locked());
        let bar = progress::bar("importing direct messages", new.values().map(|new| new.archive.count + new.offline).sum());
        if !new.is_empty() {
            let begin = |name: &str| Some(MailboxSender::begin(self, receivers.get(name)?, new.get(name)?, &bar));
            self.pass(None, |name| Ok(begin(name)))?;
        }

        // The user has read the offline messages of an earlier run at the old server.
        let has_none = |name: &String| new.get(name).is_none_or(|new| new.offline == 0);
        in_parallel(receivers.iter().filter(|(name, receiver)| receiver.ends_offline && has_none(name)), |(name, receiver)| {
            let emptied = self.ask(receiver, DirectBatch::Offline { messages: String::new() });
            self.report.settle(Kind::Accounts, name, emptied).map(drop)
        })
    }

    /// Reads all files. `begin` gets the name of each account with messages. `bar` counts the messages that are read.
    fn pass<M: Mailbox>(
        &self,
        bar: Option<&ProgressBar>,
        begin: impl Fn(&str) -> Result<Option<M>, Failure> + Sync,
    ) -> Result<(), CliError> {
        in_parallel(self.files.iter(), |file| {
            let mut open = OpenMailbox { name: String::new(), mailbox: None };
            let mut taken = Ok(());
            let read = read_messages(file, |message| {
                bar.inspect(|bar| bar.inc(1));
                taken = open.take(message, &begin, self.report);
                if taken.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            });

            taken?;
            read.map_err(|why| CliError::NotNow(format!("{} has changed during the import: {why}", file.path.display())))?;
            open.close(self.report)
        })
    }

    /// An account that does not exist yet takes everything.
    fn ask(&self, receiver: &Receiver, batch: DirectBatch) -> Result<DirectImport, Failure> {
        let Some(generation) = receiver.generation else { return Ok(DirectImport::default()) };
        ask(self.node, &ImportDirectMessages { name: receiver.jid.to_string(), generation, batch })
    }
}

impl<M: Mailbox> OpenMailbox<M> {
    /// After a refusal, the account's further messages are skipped.
    fn take(
        &mut self,
        message: FileMessage,
        begin: impl Fn(&str) -> Result<Option<M>, Failure>,
        report: &Report,
    ) -> Result<(), CliError> {
        if message.name != self.name {
            self.close(report)?;
            message.name.clone_into(&mut self.name);
            self.mailbox = report.settle(Kind::Accounts, &self.name, begin(&self.name))?.flatten();
        }

        let Some(mailbox) = &mut self.mailbox else { return Ok(()) };
        if report.settle(Kind::Accounts, &self.name, mailbox.take(message))?.is_none() {
            self.mailbox = None;
        }
        Ok(())
    }

    fn close(&mut self, report: &Report) -> Result<(), CliError> {
        let Some(mailbox) = self.mailbox.take() else { return Ok(()) };
        report.settle(Kind::Accounts, &self.name, mailbox.finish()).map(drop)
    }
}
