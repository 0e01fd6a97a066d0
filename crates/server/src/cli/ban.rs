//! `conclave ban`: bans remote addresses from the whole service.

use clap::Subcommand;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::bans::{BanAdd, BanDel, BanRow, BanShow, BanShown, ListBans};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_xmpp::Timestamp;

use crate::args::{AsJson, NodeArgs, WithJson};
use crate::cli::listing;
use crate::cli::user::change;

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

pub fn run(NodeArgs { command, node }: &NodeArgs<BanCommand>) -> Result<String, CliError> {
    match command {
        BanCommand::Add(request) => change(request, "is banned", node),
        BanCommand::Del(request) => change(&BanDel(request.clone()), "is not banned", node),
        BanCommand::List(form) => listing::print(&all(node)?, form, "no address is banned", describe),
        BanCommand::Show(WithJson { request, form }) => {
            let shown = obtain(node, request)?;
            if form.json { listing::json(&shown) } else { Ok(for_people(&shown)) }
        }
    }
}

pub(super) fn all(node: &WhichNode) -> Result<Vec<BanRow>, CliError> {
    listing::all(node, |after| ListBans { after })
}

fn describe(ban: &BanRow) -> String {
    let reason = ban.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
    format!("{} was banned at {} by {}{reason}", ban.jid, Timestamp(ban.time.saturating_mul(1000)), ban.actor)
}

fn for_people(shown: &BanShown) -> String {
    let mut lines = vec![shown.ban.as_ref().map_or_else(|| format!("{} is not banned", shown.jid), describe)];
    lines.extend(shown.server_refused_by.iter().map(|setting| format!("the setting `{setting}` shuts out its whole server")));
    lines.extend(shown.lists.iter().map(|list| format!("it is on the list {list}")));
    lines.iter().map(|line| terminal::line(line)).collect()
}
