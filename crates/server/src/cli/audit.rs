//! `conclave audit`: prints the audit trail.

use conclave_xmpp::Timestamp;

use crate::admin::call::CliError;
use crate::admin::operations::audit::{AuditLine, AuditList};
use crate::args::{WithJson, WithNode};
use crate::cli::listing;

pub fn run(WithNode { request, node }: &WithNode<WithJson<AuditList>>) -> Result<String, CliError> {
    let WithJson { request: filter, form } = request;
    let mut lines: Vec<AuditLine> = listing::all(node, |after| AuditList { after, ..filter.clone() })?;
    // A terminal shows the end of a long output.
    lines.reverse();

    listing::print(&lines, form, "the audit trail has no such rows", for_people)
}

fn for_people(line: &AuditLine) -> String {
    let time = Timestamp(line.time.saturating_mul(1000)).to_string().replace(".000Z", "Z");
    format!("{time} {} at node {}: {}", line.actor, line.node, line.text())
}
