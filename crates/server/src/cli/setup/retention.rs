//! How long a site keeps messages and uploaded files.

use std::fmt;
use std::io::{self, BufRead, IsTerminal, Write};
use std::str::FromStr;

use conclave_config::Limits;
use conclave_daemon::args::WhichNode;
use conclave_meta::{AS_ARCHIVE, Limit, ServiceSettings};
use toml::Table;

use super::{Outcome, SetupArgs, say, settings};

/// The upper limit of `archive_days` and `files_days`.
const DAYS_MAX: u32 = 36_500;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Retention {
    /// As in the settings, 0 means for ever.
    pub days: u32,
}

impl Retention {
    /// The period that `limit` has among `settings`.
    pub fn of(limit: Limit, settings: &ServiceSettings) -> Option<Retention> {
        Some(Retention { days: limit.value_in(settings)?.try_into().ok()? })
    }
}

impl FromStr for Retention {
    type Err = String;

    /// Refuses 0, by which an admin may mean "keep nothing".
    fn from_str(text: &str) -> Result<Retention, String> {
        let text = text.to_lowercase();
        if text == "forever" {
            return Ok(Retention { days: 0 });
        }

        let number = ["days", "day", "d"].iter().find_map(|unit| text.strip_suffix(unit)).unwrap_or(&text);
        match number.trim().parse() {
            Ok(days @ 1..=DAYS_MAX) => Ok(Retention { days }),
            _ => Err(format!("expected a number of days from 1 to {DAYS_MAX}, or \"forever\"")),
        }
    }
}

impl fmt::Display for Retention {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.days {
            0 => write!(f, "forever"),
            1 => write!(f, "for 1 day"),
            days => write!(f, "for {days} days"),
        }
    }
}

struct Choice {
    subject: &'static str,
    limit: Limit,
    flag: Option<Retention>,
}

impl Choice {
    fn both(site: &SetupArgs) -> [Choice; 2] {
        [
            Choice { subject: "messages", limit: Limit::ArchiveDays, flag: site.keep_messages },
            Choice { subject: "uploaded files", limit: Limit::FilesDays, flag: site.keep_files },
        ]
    }

    fn line(&self, retention: Retention) -> String {
        format!("{} = {}\n", self.limit.key(), retention.days)
    }

    fn found_in(&self, settings: &Table) -> Option<Retention> {
        let days = settings.get("limits")?.get(self.limit.key())?.as_integer()?;
        Some(Retention { days: days.try_into().ok()? })
    }
}

/// The lines of `[limits]` for the flags that were given.
pub(super) fn given_lines(site: &SetupArgs) -> String {
    Choice::both(site).iter().filter_map(|choice| Some(choice.line(choice.flag?))).collect()
}

/// Shortening a period deletes data, so a repeated command changes none.
pub(super) fn check_unchanged(site: &SetupArgs, former: &Table, node: &WhichNode) -> Result<(), String> {
    // The file has the periods of the first command, and a running cluster has the present ones. If the file has none, the site
    // took the default of the version that created it.
    let present = settings::of_cluster(node).unwrap_or_default();
    let differs = |choice: &Choice| {
        let known = [choice.found_in(former), Retention::of(choice.limit, &present)];
        choice.flag.is_some() && !known.contains(&choice.flag)
    };

    match Choice::both(site).into_iter().find(differs) {
        Some(Choice { subject, limit, .. }) => Err(format!(
            "the site has another period for {subject}, so nothing was written; change it with `conclave settings set {} DAYS`",
            limit.key()
        )),
        None => Ok(()),
    }
}

/// Both lines of `[limits]`. Unless somebody chooses another period, files stay as long as messages.
pub(super) fn chosen_lines(site: &SetupArgs, out: &mut impl Write) -> Outcome<String> {
    let can_ask = io::stdin().is_terminal() && io::stdout().is_terminal();
    let mut choose = |choice: &Choice, default| match choice.flag {
        Some(known) => Ok(known),
        None if can_ask => ask(choice.subject, default, &mut io::stdin().lock(), out),
        None => Ok(default),
    };

    let [messages, files] = Choice::both(site);
    let of_messages = choose(&messages, Retention::default())?;
    let of_files = choose(&files, of_messages)?;

    let follows = files.flag.is_none() && of_files == of_messages;
    let files_line = if follows { format!("{} = \"{AS_ARCHIVE}\"\n", files.limit.key()) } else { files.line(of_files) };
    Ok(messages.line(of_messages) + files_line.as_str())
}

pub(super) fn ask(subject: &str, default: Retention, input: &mut impl BufRead, out: &mut impl Write) -> Outcome<Retention> {
    let offered = if default.days == 0 { "forever".to_owned() } else { default.days.to_string() };
    loop {
        write!(out, "Keep {subject} for how many days, or \"forever\"? [{offered}] ")?;
        out.flush()?;

        let mut answer = String::new();
        if input.read_line(&mut answer)? == 0 {
            return Err("the question got no answer, so nothing was written".into());
        }
        if answer.trim().is_empty() {
            return Ok(default);
        }

        match answer.trim().parse::<Retention>() {
            Ok(retention) => return Ok(retention),
            Err(expected) => say(out, &expected)?,
        }
    }
}

/// States the cluster's values, which overrule the file's.
pub(super) fn report(node: &WhichNode, out: &mut impl Write) -> Outcome {
    let settings = settings::of_cluster(node)?;
    let period = |limit: Limit| {
        Retention::of(limit, &settings).ok_or_else(|| format!("the node lacks the setting `{}`; check its version", limit.key()))
    };

    let messages = period(Limit::ArchiveDays)?;
    let files = period(Limit::FilesDays)?;
    let Limits { account_files_bytes_max, account_files_max, .. } = Limits::default();
    let quota = format!("{} GiB in {account_files_max} files", account_files_bytes_max >> 30);

    say(out, &format!("Messages are kept {messages}, and uploaded files {files}."))?;
    say(out, "  `conclave settings set` changes archive_days and files_days. Shortening can be undone for three days.")?;
    say(out, &format!("  The disk still limits both, and by default an account may store {quota}."))?;
    Ok(())
}
