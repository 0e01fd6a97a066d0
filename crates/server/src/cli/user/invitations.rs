//! `conclave user invitations` and `conclave user uninvite`.

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::invitations::{
    InvitationRow, InvitationWithdrawn, LinkKind, UserInvitations, UserUninvite,
};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_meta::{ApiToken, InvitationId};
use conclave_xmpp::Timestamp;

use crate::args::AsJson;
use crate::cli::listing;

#[derive(Args, Debug)]
pub struct Uninvite {
    /// An id from `conclave user invitations`, or the link in quotes
    pub invitation: String,
}

/// Lists the invitations in the order of their expiry.
pub(super) fn list(form: &AsJson, node: &WhichNode) -> Result<String, CliError> {
    let mut lines: Vec<InvitationRow> = listing::all(node, |after| UserInvitations { after })?;
    lines.sort_by_key(|line| line.until);

    listing::print(&lines, form, "there are no unused invitations", |line| {
        let account = line.account.as_deref().unwrap_or("any name");
        let person = line.full_name.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
        let inviter = line.inviter.as_deref().or(line.issuer.as_deref()).unwrap_or("an operator");
        let purpose = if line.kind == LinkKind::Reset { "resets" } else { "for" };
        let until = Timestamp(line.until.saturating_mul(1000));
        let remark = if line.usable { "" } else { "; not usable now" };
        let ids: Vec<String> = line.groups.iter().map(u64::to_string).collect();
        let groups = if ids.is_empty() { String::new() } else { format!("; groups: {}", ids.join(", ")) };
        format!("{} {purpose} {account}{person}, from {inviter}, until {until}{groups}{remark}", line.id)
    })
}

pub(super) fn withdraw(asked: &Uninvite, node: &WhichNode) -> Result<String, CliError> {
    let given = asked.invitation.trim();
    let in_uri = given.split(';').find_map(|part| part.strip_prefix("preauth="));
    let in_url = given.split_once('#').map(|(_, fragment)| fragment);
    let invitation = match in_uri.or(in_url) {
        Some(token) => InvitationId::of(&ApiToken::digest_of(token)).to_string(),
        None => given.to_owned(),
    };

    let request = UserUninvite { invitation };
    let InvitationWithdrawn { id } = obtain(node, &request)?;
    Ok(terminal::line(&format!("invitation {id} withdrawn")))
}
