//! `conclave audit`: prints the audit trail.

use std::io::Write;

use clap::Args;
use conclave_xmpp::Timestamp;

use crate::admin::call::CliError;
use crate::admin::operations::audit::{AuditLine, AuditList};
use crate::args::{AsJson, WhichNode};
use crate::cli::listing;

#[derive(Args, Debug)]
pub struct AuditArgs {
    #[command(flatten)]
    pub filter: AuditList,
    #[command(flatten)]
    pub form: AsJson,
    #[command(flatten)]
    pub node: WhichNode,
}

pub fn run(AuditArgs { filter, form, node }: &AuditArgs, out: &mut impl Write) -> Result<(), CliError> {
    let mut lines: Vec<AuditLine> = listing::all(node, |after| AuditList { after, ..filter.clone() })?;
    // A terminal shows the end of a long output.
    lines.reverse();

    let text = listing::print(&lines, form, "the audit trail has no such rows", for_people)?;
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}

fn for_people(line: &AuditLine) -> String {
    let time = Timestamp(line.time.saturating_mul(1000)).to_string().replace(".000Z", "Z");
    format!("{time} {} at node {}: {}", line.actor, line.node, line.text())
}
