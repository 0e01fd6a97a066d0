//! `conclave ban`: bans remote addresses from the whole service.

use std::io::Write;

use clap::{Args, Subcommand};
use conclave_xmpp::Timestamp;

use crate::admin::call::{CliError, obtain};
use crate::admin::operations::bans::{BanAdd, BanDel, BanLine, BanShow, BanShown, ListBans};
use crate::admin::{Done, SocketRequest};
use crate::args::{AsJson, WhichNode, WithJson};
use crate::cli::listing;
use crate::terminal;

#[derive(Args, Debug)]
pub struct BanArgs {
    #[command(subcommand)]
    pub command: BanCommand,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Subcommand, Debug)]
pub enum BanCommand {
    /// Remove a remote user from all rooms, and refuse the user's stanzas. Messages and affiliations stay
    Add(BanAdd),
    /// Lift a ban
    Del(BanShow),
    /// List the bans
    List(AsJson),
    /// Show whether an address is banned, and which shared lists have it
    Show(WithJson<BanShow>),
}

pub fn run(BanArgs { command, node }: &BanArgs, out: &mut impl Write) -> Result<(), CliError> {
    let text = match command {
        BanCommand::Add(request) => change(node, request, "is banned")?,
        BanCommand::Del(request) => change(node, &BanDel(request.clone()), "is not banned")?,
        BanCommand::List(form) => listing::print(&all(node)?, form, "no address is banned", describe)?,
        BanCommand::Show(WithJson { request, form }) => {
            let shown = obtain(node, request)?;
            if form.json { listing::json(&shown)? } else { for_people(&shown) }
        }
    };
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}

pub(super) fn all(node: &WhichNode) -> Result<Vec<BanLine>, CliError> {
    listing::all(node, |after| ListBans { after })
}

fn change(node: &WhichNode, request: &impl SocketRequest<Output = Done>, outcome: &str) -> Result<String, CliError> {
    let Done { account } = obtain(node, request)?;
    Ok(terminal::line(&format!("{account} {outcome}")))
}

fn describe(ban: &BanLine) -> String {
    let reason = ban.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    format!("{} was banned at {} by {}{reason}", ban.jid, Timestamp(ban.time.saturating_mul(1000)), ban.actor)
}

fn for_people(shown: &BanShown) -> String {
    let mut lines = vec![shown.ban.as_ref().map_or_else(|| format!("{} is not banned", shown.jid), describe)];
    lines.extend(shown.lists.iter().map(|list| format!("it is on the list {list}")));
    lines.iter().map(|line| terminal::line(line)).collect()
}
