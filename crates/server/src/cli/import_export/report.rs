//! What a command has moved, and all that it has left out.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::io::Write;
use std::sync::Mutex;

use conclave_daemon::admin::call::CliError;
use conclave_daemon::terminal;
use conclave_node::locks::Locked;

use super::Failure;
use super::links::SharedLinks;

/// What is counted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::cli) enum Kind {
    Accounts,
    Groups,
    DirectMessages,
    OfflineMessages,
    Rooms,
    Messages,
    Invitations,
}

impl Kind {
    fn label(self) -> &'static str {
        match self {
            Kind::Accounts => "accounts",
            Kind::Groups => "groups",
            Kind::DirectMessages => "direct messages",
            Kind::OfflineMessages => "offline messages",
            Kind::Rooms => "rooms",
            Kind::Messages => "messages",
            Kind::Invitations => "invitations",
        }
    }
}

/// What has become of one item.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::cli) enum Fate {
    Written,
    New,
    Changed,
    Unchanged,
    Suspended,
    Retracted,
    Skipped,
    Refused,
}

/// The sections of a report, in their order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cli) enum Remark {
    Warning,
    /// Something was left out that is nobody's data, such as an option without an equivalent.
    Omission,
    /// Somebody's data is left out: messages, contacts, blocks, bookmarks or keys. [`Report::check_losses`] finds it.
    Loss,
    /// Makes the exit status 1.
    Refusal,
}

/// Threads can share a report, and its text does not depend on their timing.
#[derive(Default)]
pub(in crate::cli) struct Report {
    counts: Mutex<BTreeMap<Kind, BTreeMap<Fate, u64>>>,
    /// Each text, with the rooms, accounts or files that it concerns.
    remarks: Mutex<BTreeMap<(Remark, String), BTreeSet<String>>>,
    pub(super) links: SharedLinks,
}

impl Report {
    pub fn count(&self, kind: Kind, fate: Fate, count: u64) {
        if count > 0 {
            *self.counts.locked().entry(kind).or_default().entry(fate).or_default() += count;
        }
    }

    /// Equal texts are printed once, so `text` should not name `subject`.
    pub fn note(&self, remark: Remark, subject: impl Display, text: impl Into<String>) {
        self.remarks.locked().entry((remark, text.into())).or_default().insert(subject.to_string());
    }

    /// Counts and names a refusal.
    pub fn refuse(&self, kind: Kind, subject: impl Display, text: String) {
        self.count(kind, Fate::Refused, 1);
        self.note(Remark::Refusal, subject, text);
    }

    /// Reports a refusal, and passes a fatal error on.
    pub fn settle<T>(&self, kind: Kind, subject: impl Display, result: Result<T, Failure>) -> Result<Option<T>, CliError> {
        match result {
            Ok(done) => Ok(Some(done)),
            Err(Failure::Refused(text)) => {
                self.refuse(kind, subject, text);
                Ok(None)
            }
            Err(Failure::Fatal(error)) => Err(error),
        }
    }

    /// Fails if a loss has been noted, unless the operator accepts it. `outcome` says what the command has done so far.
    pub fn check_losses(&self, is_accepted: bool, outcome: &str) -> Result<(), CliError> {
        if is_accepted || !self.has(Remark::Loss) {
            return Ok(());
        }
        Err(CliError::Refused(format!(
            "{outcome}; see the lines that begin with \"loss\". To go without that data, add --accept-loss"
        )))
    }

    fn has(&self, remark: Remark) -> bool {
        self.remarks.locked().keys().any(|(noted, _)| *noted == remark)
    }

    /// Prints the report. Returns the error that has `ended` the command early, or one for the refusals.
    pub fn print(self, ended: Result<(), CliError>, out: &mut impl Write) -> Result<(), CliError> {
        self.links.note(&self);

        let mut lines = Vec::new();
        for ((remark, text), subjects) in self.remarks.locked().iter() {
            lines.push(match remark {
                Remark::Warning => format!("warning: {text}"),
                Remark::Omission => format!("left out: {text}"),
                Remark::Loss => format!("loss: {text}"),
                Remark::Refusal => format!("refused: {text}"),
            });
            lines.extend(subjects.iter().map(|subject| format!("  {subject}")));
        }
        for (kind, fates) in self.counts.locked().iter() {
            let fates: Vec<String> = fates.iter().map(|(fate, count)| format!("{count} {fate:?}")).collect();
            lines.push(format!("{}: {}", kind.label(), fates.join(", ")).to_lowercase());
        }
        let printed = lines.iter().try_for_each(|line| out.write_all(terminal::line(line).as_bytes()));
        ended.and(printed.map_err(CliError::Output))?;
        if self.has(Remark::Refusal) {
            return Err(CliError::Refused("not everything was accepted; see the lines that begin with \"refused\"".to_owned()));
        }
        Ok(())
    }
}
