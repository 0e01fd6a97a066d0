//! `conclave certificate`: shows and renews the certificate from the ACME CA.

use std::io::Write;

use clap::Subcommand;
use conclave_daemon::admin::call::{self, CliError};
use conclave_daemon::admin::operations::certificate::{CertificateRenew, CertificateStatus, GetCertificate, time};
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_node::ticks;

use crate::args::{AsJson, NodeArgs};
use crate::cli::cluster::polling::{Pending, Timeout, poll};
use crate::cli::listing;

/// How long a new node may take to register with meta.
const START_SECONDS_MAX: u64 = 120;

/// How long the command waits for an attempt. That covers the timeouts of the validation and of the issuance.
const ATTEMPT_SECONDS_MAX: u64 = 300;

/// The command also waits for a retry that is this near. The pauses double, so a CA that stays busy ends the wait.
const PAUSE_SECONDS_MAX: u64 = 20;

#[derive(Subcommand, Debug)]
pub enum CertificateCommand {
    /// Show the certificate's names, its expiry, its renewal, the account at the CA, and the CA's last error
    Status(AsJson),
    /// Order a certificate now, and wait for it. Exits with 1 if that fails; the cluster then keeps trying
    Renew(CertificateRenew),
}

pub fn run(NodeArgs { command, node }: &NodeArgs<CertificateCommand>, out: &mut impl Write) -> Result<(), CliError> {
    match command {
        CertificateCommand::Renew(request) => renew(request, node, out),
        CertificateCommand::Status(form) => {
            let status = call::obtain(node, &GetCertificate {})?;
            let text = if form.json { listing::json(&status)? } else { for_people(&status) };
            out.write_all(text.as_bytes()).map_err(CliError::Output)
        }
    }
}

/// Waits for a starting node, and then for a valid certificate with the required names. Warns of missing optional ones.
pub fn obtain(node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    poll(Timeout::of(Some(START_SECONDS_MAX)), out, || call::obtain(node, &GetStatus {}).map_err(Pending::because))?;
    renew(&CertificateRenew { new_keys: false, if_missing: true }, node, out)
}

fn renew(request: &CertificateRenew, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    call::obtain(node, request)?;

    let status = poll(Timeout::of(Some(ATTEMPT_SECONDS_MAX)), out, || {
        let status = call::obtain(node, &GetCertificate {}).map_err(Pending::because)?;
        let is_complete = request.if_missing && status.serves_clients() && status.missing_names.is_empty();
        let retries_soon = status.retries_at.is_some_and(|time| time <= ticks::unix_seconds().0 + PAUSE_SECONDS_MAX);
        let is_pending = status.is_ordering || retries_soon && !suffices(&status, request);
        if is_complete || !is_pending {
            return Ok(status);
        }

        let advice = vec!["only the leader of meta orders, so check that every node has `acme_directory`".to_owned()];
        Err(Pending { advice, ..Pending::because(format!("ordering a certificate from {}", status.directory)) })
    })?;

    match status.failure().filter(|_| !suffices(&status, request)) {
        Some(failure) => Err(CliError::NotNow(failure)),
        None => out.write_all(for_people(&status).as_bytes()).map_err(CliError::Output),
    }
}

/// Whether the command succeeds although the last order has failed.
fn suffices(status: &CertificateStatus, request: &CertificateRenew) -> bool {
    status.serves_clients() && (request.if_missing || !status.is_renewal_due)
}

fn for_people(status: &CertificateStatus) -> String {
    let mut lines = match status.expires_at.zip(status.renews_at) {
        Some((expiry, _)) if status.is_expired => {
            vec![format!("the certificate for {} expired at {}", status.names.join(", "), time(expiry))]
        }
        Some((expiry, renewal)) => vec![
            format!("the certificate is valid for {}", status.names.join(", ")),
            format!("it expires at {}; the cluster renews it from {}", time(expiry), time(renewal)),
        ],
        None => vec!["the cluster has no certificate from the CA yet".to_owned()],
    };
    lines.extend(status.account.iter().map(|url| format!("the account at the CA is {url}")));

    if status.expires_at.is_some() && !status.is_expired {
        lines.extend(status.missing_names.iter().map(|name| {
            let kind = if status.required_names.contains(name) { "required" } else { "optional" };
            format!("warning: the certificate lacks the {kind} name {name}")
        }));
    }
    lines.extend(
        status.unused_names.iter().map(|name| format!("the next renewal drops {name}, unless you add it to `acme_names`")),
    );

    lines.extend(status.is_ordering.then(|| format!("ordering a certificate from {}", status.directory)));
    lines.extend(status.failure().map(|failure| format!("the last attempt failed: {failure}")));
    lines.iter().map(|line| terminal::line(line)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_renewal_is_an_error_unless_the_node_says_that_none_is_due() {
        let request = CertificateRenew { new_keys: false, if_missing: false };
        for (status, expected) in
            [(r#"{"expires_at":1,"is_renewal_due":false}"#, true), (r#"{"expires_at":1,"is_renewal_due":true}"#, false)]
        {
            assert_eq!(suffices(&serde_json::from_str(status).unwrap(), &request), expected, "{status}");
        }
    }
}
