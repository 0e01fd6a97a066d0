//! `conclave room purge`: takes the node's steps until the last one, and prints each as it ends.

use std::io::Write;
use std::thread::sleep;
use std::time::{Duration, Instant};

use clap::Args;
use conclave_daemon::admin::call::{CliError, connect};
use conclave_daemon::admin::operations::purge::{FoundMessage, Purge, PurgeFailure, SenderMessages, StepEnd};
use conclave_daemon::admin::{Reason, Refusal, SocketRequest};
use conclave_daemon::args::{WhichNode, positive_seconds};
use conclave_daemon::terminal;
use conclave_node::ticks::wall_clock;
use conclave_xmpp::Timestamp;
use serde_json::json;

use super::messages::for_people;
use crate::complaint::complain;
use crate::plural::counted;

/// How long a step is retried. This outlasts a failover.
const RETRIES_MAX: Duration = Duration::from_secs(20);

const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Args, Clone, Debug)]
pub struct PurgeArgs {
    /// Search only these rooms [default: all]
    #[arg(value_name = "ROOM")]
    rooms: Vec<String>,
    /// The account that sent the messages. It may be deleted, or of another server. @example.net means all users of that server
    #[arg(long, value_name = "JID")]
    sender: String,
    /// Also the imported or very old messages that name this nick and no account. Without it, the command fails for each room that has such messages
    #[arg(long, value_name = "NICK")]
    nick: Option<String>,
    /// No messages before this time: 2h for two hours ago, or 2026-01-31T14:05:09Z. An earlier account of the name would match too
    #[arg(long, value_name = "TIME", value_parser = time)]
    since: String,
    /// No messages after this time
    #[arg(long, value_name = "TIME", value_parser = time)]
    until: Option<String>,
    /// Retract the messages, ten a second. Without a room, also wipe the sender's undelivered direct messages. This cannot be undone
    #[arg(long)]
    yes: bool,
    /// The reason shown to the occupants
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// List each message as a line of JSON
    #[arg(long, conflicts_with = "yes")]
    json: bool,
}

#[derive(Default)]
struct Totals {
    messages: usize,
    failures: usize,
}

impl PurgeArgs {
    pub(super) fn run(&self, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
        let mut totals = Totals::default();
        if self.rooms.is_empty() {
            self.search(None, &mut totals, node, out)?;
        }
        for room in &self.rooms {
            match self.search(Some(room), &mut totals, node, out) {
                Err(CliError::Refused(text)) => totals.fail(&text),
                ended => ended?,
            }
        }

        let Totals { messages, failures } = totals;
        let total = counted(messages, "message");
        if self.yes {
            print(out, &format!("retracted {total}"))?;
        } else if !self.json {
            let advice = if messages == 0 { "" } else { "; retract with --yes" };
            print(out, &format!("found {total}{advice}"))?;
            if self.rooms.is_empty() {
                complain(&"--yes also wipes the sender's undelivered direct messages of that period, which no command lists");
            }
        }
        if failures > 0 {
            return Err(CliError::Refused("not everything could be read or retracted; repeating the command is safe".to_owned()));
        }

        if messages == 0 && !self.sender.contains('@') {
            complain(
                &"a sender without @ is a local account, not a nick; `conclave room messages` shows addresses. A server is @DOMAIN",
            );
        }
        Ok(())
    }

    fn search(&self, room: Option<&str>, totals: &mut Totals, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
        let mut step = SenderMessages {
            account: self.sender.clone(),
            nick: self.nick.clone(),
            since: self.since.clone(),
            until: self.until.clone(),
            room: room.map(str::to_owned),
            cursor: None,
        };

        loop {
            let StepEnd { failures, next } = self.take_step(&step, totals, node, out)?;

            for PurgeFailure { id, error, .. } in failures {
                totals.fail(&match id {
                    Some(id) => format!("cannot retract {id}: {error}"),
                    None => format!("cannot read {error}"),
                });
            }
            if next.is_none() {
                return Ok(());
            }
            step.cursor = next;
        }
    }

    fn take_step(
        &self,
        step: &SenderMessages,
        totals: &mut Totals,
        node: &WhichNode,
        out: &mut impl Write,
    ) -> Result<StepEnd, CliError> {
        if !self.yes {
            let page = ask_with_retries(node, step)?;
            totals.messages += page.messages.len();
            page.messages.iter().try_for_each(|found| print(out, &self.line(found)))?;
            return Ok(page.end);
        }

        let page =
            ask_with_retries(node, &Purge { messages: step.clone(), reason: self.reason.clone(), only_undelivered: false })?;
        if page.has_wiped_undelivered {
            complain(&"the sender's undelivered direct messages of that period are wiped at their recipients");
        }

        for id in &page.trashed_files {
            print(out, &format!("a linked file waits in the trash; if other messages need it, run `conclave trash undo {id}`"))?;
        }

        totals.messages += page.retracted.len();
        if let Some(last) = page.retracted.last() {
            print(out, &format!("retracted {} so far, now in {}", totals.messages, last.room))?;
        }
        Ok(page.end)
    }

    fn line(&self, found: &FoundMessage) -> String {
        if self.json {
            terminal::json(&json!(found).to_string())
        } else {
            format!("{}  {}", found.room, for_people(&found.message))
        }
    }
}

impl Totals {
    fn fail(&mut self, text: &str) {
        self.failures += 1;
        complain(&terminal::escaped(text));
    }
}

fn ask_with_retries<R: SocketRequest>(node: &WhichNode, request: &R) -> Result<R::Output, CliError> {
    let began = Instant::now();
    loop {
        match connect(node)?.ask(request)? {
            Err(Refusal::Refused { reason: Reason::Unavailable, .. }) if began.elapsed() < RETRIES_MAX => sleep(RETRY_PAUSE),
            response => return Ok(response?),
        }
    }
}

fn print(out: &mut impl Write, line: &str) -> Result<(), CliError> {
    out.write_all(terminal::line(line).as_bytes()).and_then(|()| out.flush()).map_err(CliError::Output)
}

/// A duration becomes a time once, so that all steps search the same period.
fn time(text: &str) -> Result<String, String> {
    match positive_seconds(text) {
        Ok(seconds) => Ok(wall_clock().minus(u64::from(seconds) * 1000).to_string()),
        Err(_) if Timestamp::parse(text).is_some() => Ok(text.to_owned()),
        Err(expected) => Err(format!("{expected}, or a time such as 2026-01-31T14:05:09Z")),
    }
}
