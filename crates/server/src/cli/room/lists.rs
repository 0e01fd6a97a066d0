//! The lists that the subcommands of `conclave room` print.

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::utc;
use conclave_daemon::admin::node_states::parked::remark;
use conclave_daemon::admin::operations::affiliations::{RoomAffiliations, RoomModerations};
use conclave_daemon::admin::operations::join_requests::RoomRequests;
use conclave_daemon::admin::operations::occupants::RoomOccupants;
use conclave_daemon::admin::operations::rooms::{OptionRows, RoomList, RoomOptions, RoomShow};
use conclave_daemon::admin::rooms::OptionRow;
use conclave_daemon::args::WhichNode;

use super::of_room;
use crate::args::{AsJson, ListArgs};
use crate::cli::listing;

/// Lists the rooms, as in `garden@conference.example.org: 3 occupants, 1 of them detached; persistent, members-only`.
pub(super) fn rooms(node: &WhichNode, ListArgs { prefix, form }: &ListArgs) -> Result<String, CliError> {
    let rooms = listing::all(node, |after| RoomList { after, prefix: prefix.clone() })?;
    let none = if prefix.is_some() { "no room begins with this prefix" } else { "there are no rooms" };
    listing::print(&rooms, form, none, |line| format!("{}: {}", line.room, of_room(line)))
}

/// Lists a room's options with their labels, as in `membersonly=0  Only members may enter`.
pub(super) fn options(request: RoomShow, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let OptionRows { options } = obtain(node, &RoomOptions(request))?;
    listing::print(&options, form, "the room has no options", |OptionRow { name, label, values, choices }| {
        let choices = if choices.is_empty() { String::new() } else { format!(": {}", choices.join(", ")) };
        let set = if values.is_empty() { vec![String::new()] } else { values.clone() };
        let set: Vec<String> = set.iter().map(|value| format!("{name}={value}")).collect();
        format!("{}  ({label}{choices})", set.join(" "))
    })
}

/// Lists a room's affiliations, as in `romeo@example.org: owner, with the nick Romeo (founder)`.
pub(super) fn affiliations(request: &RoomAffiliations, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let all = listing::all(node, |after| RoomAffiliations { after, ..request.clone() })?;
    listing::print(&all, form, "this room has no affiliations", |line| {
        let nick = line.nick.as_ref().map_or_else(String::new, |nick| format!(", with the nick {nick}"));
        let reason = line.reason.as_ref().map_or_else(String::new, |reason| format!(" ({reason})"));
        format!("{}: {}{}{nick}{reason}", line.jid, line.affiliation, until(line.until))
    })
}

/// Lists the requests to join, as in `tybalt@example.org: as Tybalt, until 2026-10-29 02:00:00 UTC (a cousin of Juliet)`.
pub(super) fn requests(request: &RoomRequests, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let all = listing::all(node, |after| RoomRequests { after, ..request.clone() })?;
    listing::print(&all, form, "no request to join this room is waiting", |line| {
        let text = line.text.as_ref().map_or_else(String::new, |text| format!(" ({text})"));
        format!("{}: as {},{}{text}", line.jid, line.nick, until(Some(line.until)))
    })
}

/// Lists each occupant's nick, JID, role and affiliation, as in `Romeo: romeo@example.org, moderator, owner`.
pub(super) fn occupants(request: &RoomOccupants, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let all = listing::all(node, |after| RoomOccupants { after, ..request.clone() })?;
    listing::print(&all, form, "this room has no occupants", |line| {
        let rank = if line.affiliation == "none" { String::new() } else { format!(", {}", line.affiliation) };
        format!("{}: {}, {}{}{rank}{}", line.nick, line.jid, line.role, until(line.until), remark(line.parked))
    })
}

/// Lists the moderation log. Each line has the time, the actor, the change and the reason:
///
/// `2026-10-29 02:00:00 UTC  romeo@example.org: tybalt@example.org is outcast until 2026-10-29 04:00:00 UTC now (brawling)`
pub(super) fn moderations(request: &RoomModerations, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let all = listing::all(node, |after| RoomModerations { after, ..request.clone() })?;
    listing::print(&all, form, "the moderation log of this room is empty", |line| {
        let given = match (&line.role, &line.affiliation) {
            (Some(role), _) if role == "none" => "was kicked".to_owned(),
            (Some(given), _) | (None, Some(given)) => format!("is {given}{} now", until(line.until)),
            (None, None) => "has changed".to_owned(),
        };
        let nick = line.nick.as_ref().map_or_else(String::new, |nick| format!(", {nick},"));
        let reason = line.reason.as_ref().map_or_else(String::new, |reason| format!(" ({reason})"));
        format!("{}  {}: {}{nick} {given}{reason}", utc(line.time.saturating_mul(1000)), line.by, line.jid)
    })
}

fn until(seconds: Option<u64>) -> String {
    seconds.map_or_else(String::new, |seconds| format!(" until {}", utc(seconds.saturating_mul(1000))))
}
