//! `conclave group`: groups of accounts, which share contacts and rooms.

use clap::{Args, Subcommand};
use conclave_daemon::admin::SocketRequest;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::ranges;
use conclave_daemon::admin::operations::teams::replies::{GroupShown, RemainingRow, TeamRow, UnfitItems};
use conclave_daemon::admin::operations::teams::{
    GroupAdd, GroupAttach, GroupCreate, GroupDelete, GroupDetach, GroupList, GroupRemove, GroupSet, GroupShow,
};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::AsJson;
use crate::cli::{listing, trash};
use crate::plural::counted;

#[derive(Args, Debug)]
pub struct GroupArgs {
    #[command(subcommand)]
    pub command: GroupCommand,
    /// Print the output as JSON
    #[arg(long, global = true)]
    pub json: bool,
    #[command(flatten)]
    pub node: WhichNode,
}

#[derive(Subcommand, Clone, Debug)]
pub enum GroupCommand {
    /// Create a group, with its first members and rooms
    Create(GroupCreate),
    /// List the groups
    List(GroupList),
    /// Show the members and rooms of a group, and what they still lack
    Show(GroupShow),
    /// Change the name or the options of a group
    Set(GroupSet),
    /// Add accounts to a group: all of them, or none
    Add(GroupAdd),
    /// Remove a member, who loses the contacts and rooms that the group gave
    Remove(GroupRemove),
    /// Give the members an existing room; it must be persistent, members-only and without a password
    Attach(GroupAttach),
    /// Take a room from the members; the room stays
    Detach(GroupDetach),
    /// Delete a group, which waits in the trash; its accounts and rooms stay
    Del(GroupDelete),
}

pub fn run(args: &GroupArgs) -> Result<String, CliError> {
    match args.command.clone() {
        GroupCommand::List(request) => list(&request, args),
        GroupCommand::Create(request) => ask(&request, args),
        GroupCommand::Show(request) => ask(&request, args),
        GroupCommand::Set(request) => ask(&request, args),
        GroupCommand::Add(request) => ask(&request, args),
        GroupCommand::Remove(request) => ask(&request, args),
        GroupCommand::Attach(request) => ask(&request, args),
        GroupCommand::Detach(request) => ask(&request, args),
        GroupCommand::Del(request) => ask(&request, args),
    }
}

fn list(request: &GroupList, args: &GroupArgs) -> Result<String, CliError> {
    let groups = listing::all(&args.node, |after| GroupList { after, ..request.clone() })?;
    listing::print(&groups, &AsJson { json: args.json }, "there are no groups", summary)
}

fn ask(request: &impl SocketRequest<Output = GroupShown>, args: &GroupArgs) -> Result<String, CliError> {
    let group = obtain(&args.node, request)?;
    if let GroupCommand::Del(GroupDelete { now: false, .. }) = args.command {
        trash::advise_on_group(&args.node, &group.line);
    }
    if args.json {
        return listing::json(&group);
    }

    let mut lines = match args.command {
        GroupCommand::Del(_) => vec![format!("{} deleted", group.line.name)],
        _ => vec![summary(&group.line)],
    };
    if group.effect.unchanged {
        lines.push("nothing changed".to_owned());
    }
    lines.extend(group.effect.detail.iter().chain(&group.effect.notes).cloned());
    if let GroupCommand::Show(_) = args.command {
        lines.extend(group.members.iter().map(|member| format!("  {member}")));
    }
    lines.extend(remarks(&group));
    Ok(lines.iter().map(|line| terminal::line(line)).collect())
}

/// As in `Sales (id 1): 2 members, contacts; rooms: sales@conference.example.org`.
fn summary(TeamRow { id, name, contacts, ldap, ldap_filter, member_count, rooms }: &TeamRow) -> String {
    let members = counted(*member_count, "member");
    let contacts = if *contacts { "contacts" } else { "no contacts" };
    let ldap = if *ldap { ", takes new LDAP accounts" } else { "" };
    let filter = ldap_filter.as_ref().map(|filter| format!(", follows {filter}")).unwrap_or_default();
    let rooms = if rooms.is_empty() { "none".to_owned() } else { rooms.join(", ") };
    format!("{name} (id {id}): {members}, {contacts}{ldap}{filter}; rooms: {rooms}")
}

/// Where the shards differ from what the operator may expect.
fn remarks(group: &GroupShown) -> Vec<String> {
    let remains = |RemainingRow { room, jid, affiliation }: &RemainingRow| format!("{jid} remains {affiliation} in {room}");
    let mut lines: Vec<String> = group.remaining.iter().map(remains).collect();

    if group.unfit != UnfitItems::default() {
        let UnfitItems { contacts, bookmarks, affiliations } = group.unfit;
        lines.push(format!("did not fit: contacts {contacts}, bookmarks {bookmarks}, affiliations {affiliations}"));
    }
    if !group.pending.is_empty() {
        lines.push(format!("pending in shards {}: the change is stored, and they will follow it", ranges(&group.pending)));
    }
    lines
}
