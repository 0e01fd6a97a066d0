//! `conclave reports`: prints and closes users' reports of spam.

use clap::{Args, Subcommand};
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::reports::{CloseReports, ReopenReports, ReportList, ReportRow, Reported};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::AsJson;
use crate::cli::listing;

#[derive(Args, Debug)]
pub struct ReportsArgs {
    #[command(subcommand)]
    pub command: Option<ReportsCommand>,
    /// Also the closed reports
    #[arg(long)]
    pub all: bool,
    /// Only reports after the one with this id
    #[arg(long, value_name = "ID")]
    pub after: Option<String>,
    #[command(flatten)]
    pub form: AsJson,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Subcommand, Debug)]
pub enum ReportsCommand {
    /// Close the reports about an address. Later ones are open again
    Close(Reported),
    /// Undo `close` for an address
    Reopen(Reported),
}

pub fn run(ReportsArgs { command, all, after, form, node }: &ReportsArgs) -> Result<String, CliError> {
    let done = match command {
        Some(ReportsCommand::Close(about)) => {
            format!("closed the reports about {}", obtain(node, &CloseReports { about: about.clone(), until: None })?.account)
        }
        Some(ReportsCommand::Reopen(about)) => {
            format!("reopened the reports about {}", obtain(node, &ReopenReports(about.clone()))?.account)
        }
        None => return listing::print(&fetch_all(after.clone(), !all, node)?, form, "there are no reports", for_people),
    };
    Ok(terminal::line(&done))
}

fn fetch_all(mut after: Option<String>, open: bool, node: &WhichNode) -> Result<Vec<ReportRow>, CliError> {
    let mut reports = Vec::new();
    loop {
        let request = ReportList { after, open, ..ReportList::default() };
        let page = obtain(node, &request)?;

        reports.extend(page.reports);
        if page.next.is_none() {
            return Ok(reports);
        }
        after = page.next;
    }
}

fn for_people(ReportRow { id, time, closed, claim }: &ReportRow) -> String {
    let mut parts = vec![format!("{time}  {id}  {} reports {}: {}", claim.reporter, claim.jid, claim.reason)];
    parts.extend(claim.messages.iter().map(|message| format!("message {} in {}", message.id, message.by)));
    parts.extend(claim.text.iter().map(|text| format!("text: {text}")));
    parts.extend(closed.then(|| "closed".to_owned()));
    parts.join("; ")
}
