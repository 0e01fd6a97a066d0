//! `conclave audit`: prints the audit trail.

use std::path::PathBuf;

use clap::Args;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::audit::{AuditList, ListedAuditRow};
use conclave_xmpp::Timestamp;

use crate::args::{WithJson, WithNode};
use crate::cli::{backup, listing};

#[derive(Args, Debug)]
pub struct AuditArgs {
    /// Read the rows of this backup, and ask no node; - for standard input
    #[arg(long, value_name = "FILE")]
    backup: Option<PathBuf>,
    #[command(flatten)]
    list: WithNode<WithJson<AuditList>>,
}

pub fn run(asked: &AuditArgs) -> Result<String, CliError> {
    let WithNode { request: WithJson { request: filter, form }, node } = &asked.list;
    let mut lines: Vec<ListedAuditRow> = match &asked.backup {
        Some(file) => filter.matches(&backup::meta_of(file)?, None).collect(),
        None => listing::all(node, |after| AuditList { after, ..filter.clone() })?,
    };

    // A terminal shows the end of a long output.
    lines.reverse();

    listing::print(&lines, form, "the audit trail has no such rows", for_people)
}

fn for_people(line: &ListedAuditRow) -> String {
    let time = Timestamp(line.time.saturating_mul(1000)).to_string().replace(".000Z", "Z");
    format!("{time} {} at node {}: {}", line.actor, line.node, line.text())
}
