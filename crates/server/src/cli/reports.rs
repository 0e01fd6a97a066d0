//! `conclave reports`: prints users' reports of spam.

use clap::Args;

use crate::admin::call::{CliError, obtain};
use crate::admin::operations::reports::{ReportLine, ReportList};
use crate::args::{AsJson, WhichNode};
use crate::cli::listing;

#[derive(Args, Debug)]
pub struct ReportsArgs {
    /// Only reports after the one with this id
    #[arg(long, value_name = "ID")]
    pub after: Option<String>,
    #[command(flatten)]
    pub form: AsJson,
    #[command(flatten)]
    pub node: WhichNode,
}

pub fn run(ReportsArgs { after, form, node }: &ReportsArgs) -> Result<String, CliError> {
    listing::print(&fetch_all(after.clone(), node)?, form, "there are no reports", for_people)
}

fn fetch_all(mut after: Option<String>, node: &WhichNode) -> Result<Vec<ReportLine>, CliError> {
    let mut reports = Vec::new();
    loop {
        let request = ReportList { after, ..ReportList::default() };
        let page = obtain(node, &request)?;

        reports.extend(page.reports);
        if page.next.is_none() {
            return Ok(reports);
        }
        after = page.next;
    }
}

fn for_people(ReportLine { id, time, claim }: &ReportLine) -> String {
    let mut parts = vec![format!("{time}  {id}  {} reports {}: {}", claim.reporter, claim.jid, claim.reason)];
    parts.extend(claim.messages.iter().map(|message| format!("message {} in {}", message.id, message.by)));
    parts.extend(claim.text.iter().map(|text| format!("text: {text}")));
    parts.join("; ")
}
