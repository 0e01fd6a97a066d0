//! `conclave room`: lists, shows, creates, changes and destroys rooms.

mod idle;
mod lists;
mod messages;
mod purge;
#[cfg(test)]
mod tests;

use std::io::Write;

use clap::Subcommand;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::affiliations::{RoomAffiliate, RoomAffiliations, RoomModerations};
use conclave_daemon::admin::operations::archive::{RoomMessage, RoomMessages, RoomRetract};
use conclave_daemon::admin::operations::join_requests::{RoomApprove, RoomDecline, RoomRequests};
use conclave_daemon::admin::operations::messages::{RoomInvite, RoomSay};
use conclave_daemon::admin::operations::mutes::{RoomMute, RoomUnmute};
use conclave_daemon::admin::operations::occupants::{RoomKick, RoomOccupants, RoomRole};
use conclave_daemon::admin::operations::rooms::{OptionValues, RoomCreate, RoomDestroy, RoomIdle, RoomSet, RoomShow};
use conclave_daemon::admin::rooms::{RoomRow, RoomShown};
use conclave_daemon::admin::{RoomChanged, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::{AsJson, ListArgs, NodeArgs, WithJson};
use crate::cli::listing::json;
use crate::cli::{effect, trash};
use crate::complaint::complain;
use crate::plural::counted;

#[derive(Subcommand, Clone, Debug)]
pub enum RoomCommand {
    /// List all rooms
    List(ListArgs),
    /// Show a room and its home node; the home is shown even if the room does not exist yet
    Show(WithJson<RoomShow>),
    /// Create a room with its options and affiliations atomically; users can join it immediately
    Create {
        /// garden or garden@conference.example.org
        room: String,
        /// Options as in `conclave room set`; omitted options follow the setting `room_defaults`, but the room is always persistent
        #[arg(value_name = "OPTION=VALUE", value_parser = pair)]
        options: Vec<(String, String)>,
        /// The first owner; without one, only service admins can manage the room
        #[arg(long, value_name = "JID")]
        owner: Option<String>,
        /// Set a user's affiliation; can be repeated
        #[arg(long = "affiliate", value_name = "JID=AFFILIATION", value_parser = last_pair)]
        affiliations: Vec<(String, String)>,
    },
    /// Change options of a room; with no options given, list all options and their values
    #[command(after_help = SET_HELP)]
    Set {
        /// garden or garden@conference.example.org
        room: String,
        /// Such as roomname=Garden or membersonly=1
        #[arg(value_name = "OPTION=VALUE", value_parser = pair)]
        options: Vec<(String, String)>,
        #[command(flatten)]
        form: AsJson,
    },
    /// List the affiliations of a room
    Affiliations(WithJson<RoomAffiliations>),
    /// Set a user's affiliation with a room
    Affiliate(RoomAffiliate),
    /// List the requests to join a room that wait for an answer
    Requests(WithJson<RoomRequests>),
    /// Approve a request to join; the applicant becomes a member, and is told
    Approve(RoomApprove),
    /// Decline a request to join; the applicant is told, and can ask again
    Decline(RoomDecline),
    /// List the occupants of a room
    Occupants(WithJson<RoomOccupants>),
    /// Set the role of an occupant
    Role(RoomRole),
    /// Mute an account for a time, even if it has left the room
    Mute(RoomMute),
    /// End the timed mute of an account
    Unmute(RoomUnmute),
    /// Show the moderation log of a room: its last 200 role and affiliation changes
    Audit(WithJson<RoomModerations>),
    /// Kick an occupant, who can rejoin
    Kick(RoomKick),
    /// Send a message from the room to all occupants
    Say(RoomSay),
    /// List or search the archived messages of a room
    Messages(WithJson<RoomMessages>),
    /// Show one archived message
    Message(WithJson<RoomMessage>),
    /// Retract a message and its corrections; the occupants are notified
    Retract(RoomRetract),
    /// List the messages of one sender in all rooms, or retract them. Its files go into the trash. Quotes and backups stay
    Purge(purge::PurgeArgs),
    /// Invite a user; in a members-only room the user becomes a member
    Invite(RoomInvite),
    /// List empty persistent rooms that have had no activity for a number of days
    Idle {
        #[command(flatten)]
        request: RoomIdle,
        /// Destroy these rooms with all their data, which waits in the trash
        #[arg(long)]
        destroy: bool,
        #[command(flatten)]
        form: AsJson,
    },
    /// Destroy a room with all its data, which waits in the trash; its occupants are notified
    #[command(after_help = DESTROY_HELP)]
    Destroy(RoomDestroy),
}

const DESTROY_HELP: &str = "A destroyed persistent room leaves a tombstone for 31 days: users who try to join get the reason \
and the alternate room. During that time only service admins can recreate the room, with `conclave room create` or by \
joining it.";

const SET_HELP: &str = "Repeat an option to give it several values, and use OPTION= to clear a text or a list. Other options keep \
their values.";

fn pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or_else(|| "expected OPTION=VALUE, such as roomname=Garden".to_owned())?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Splits a `JID=AFFILIATION` argument at its last `=`, because the JID may contain `=` too.
fn last_pair(text: &str) -> Result<(String, String), String> {
    let (jid, affiliation) = text.rsplit_once('=').ok_or_else(|| "expected JID=AFFILIATION, such as romeo=member".to_owned())?;
    Ok((jid.to_owned(), affiliation.to_owned()))
}

pub fn run(NodeArgs { command, node }: &NodeArgs<RoomCommand>, out: &mut impl Write) -> Result<(), CliError> {
    let text = match command.clone() {
        RoomCommand::List(asked) => lists::rooms(node, &asked),
        RoomCommand::Show(WithJson { request, form }) => show(request, node, &form),
        RoomCommand::Create { room, options, owner, affiliations } => {
            let create = RoomCreate { room, owner, options: grouped(options), affiliations: affiliations.into_iter().collect() };
            change(node, &create, " created")
        }
        RoomCommand::Set { room, options, form } if options.is_empty() => lists::options(RoomShow { room }, node, &form),
        RoomCommand::Set { room, options, .. } => set(node, &RoomSet { room, options: grouped(options) }),
        RoomCommand::Affiliations(WithJson { request, form }) => lists::affiliations(&request, node, &form),
        RoomCommand::Affiliate(set) => {
            change(node, &set, &format!(": the affiliation of {} is {} now", set.jid, set.affiliation))
        }
        RoomCommand::Requests(WithJson { request, form }) => lists::requests(&request, node, &form),
        RoomCommand::Approve(approve) => change(node, &approve, &format!(": {} is a member now", approve.jid)),
        RoomCommand::Decline(decline) => change(node, &decline, &format!(": the request of {} is declined", decline.jid)),
        RoomCommand::Occupants(WithJson { request, form }) => lists::occupants(&request, node, &form),
        RoomCommand::Role(set) => change(node, &set, &format!(": the role of {} is {} now", set.nick, set.role)),
        RoomCommand::Mute(mute) => change(node, &mute, &format!(": {} is muted", mute.jid)),
        RoomCommand::Unmute(unmute) => change(node, &unmute, &format!(": {} has no timed mute now", unmute.jid)),
        RoomCommand::Audit(WithJson { request, form }) => lists::moderations(&request, node, &form),
        RoomCommand::Kick(kick) => change(node, &kick, &format!(": {} was kicked", kick.nick)),
        RoomCommand::Say(say) => change(node, &say, ": message sent"),
        RoomCommand::Invite(invite) => change(node, &invite, &format!(": {} is invited", invite.jid)),
        RoomCommand::Purge(asked) => return asked.run(node, out),
        RoomCommand::Messages(WithJson { request, form }) => messages::list(request, node, &form),
        RoomCommand::Message(WithJson { request, form }) => messages::show(request, node, &form),
        RoomCommand::Retract(retract) => change(node, &retract, ": message retracted"),
        RoomCommand::Idle { request, destroy: false, form } => idle::list(request.days, node, &form),
        RoomCommand::Idle { request, destroy: true, form } => idle::destroy(request.days, node, &form, out),
        RoomCommand::Destroy(destroy) => trash::with_advice(node, &destroy.room, || change(node, &destroy, " destroyed")),
    }?;
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}

/// Sends a request that changes a room, and returns the line to print: the room's JID, followed by the text `done`.
fn change(node: &WhichNode, request: &impl SocketRequest<Output = RoomChanged>, done: &str) -> Result<String, CliError> {
    let RoomChanged { room, effect, .. } = obtain(node, request)?;
    Ok(effect::line(&format!("{room}{done}"), &effect))
}

/// The options by which a room limits its archive.
pub(super) const ROOM_LIMITS: [&str; 2] = ["archivedays", "archivemessages"];

fn set(node: &WhichNode, request: &RoomSet) -> Result<String, CliError> {
    let output = set_options(node, request)?;

    let is_limit = |name: &str| ROOM_LIMITS.iter().any(|limit| name.ends_with(limit));
    if request.options.iter().any(|(name, values)| is_limit(name) && values.iter().any(|value| !matches!(&**value, "" | "0"))) {
        complain(&"the room hides the messages beyond its limits now, and erases them after `undo_hours` unless you raise those");
    }
    Ok(output)
}

/// An empty room ends when it stops being persistent.
fn set_options(node: &WhichNode, request: &RoomSet) -> Result<String, CliError> {
    let may_end = request.options.keys().any(|name| name.ends_with("persistentroom"));
    let set = || {
        let RoomChanged { room, effect, .. } = obtain(node, request)?;
        if effect.unchanged {
            return Ok(effect::line(&format!("{room} has these options"), &effect));
        }

        let shown = may_end.then(|| obtain(node, &RoomShow { room: room.clone() }).ok()).flatten();
        let done = match shown.filter(|shown| shown.home_answered).map(|shown| shown.exists) {
            Some(None) => "destroyed, because it is empty and no longer persistent",
            Some(Some(row)) if !row.persistent => "changed; it ends when its last occupant leaves",
            _ => "changed",
        };
        Ok(effect::line(&format!("{room} {done}"), &effect))
    };
    if may_end { trash::with_advice(node, &request.room, set) } else { set() }
}

/// Groups the values by option name, so a repeated option gets several values.
fn grouped(options: Vec<(String, String)>) -> OptionValues {
    let mut grouped = OptionValues::new();
    for (name, value) in options {
        grouped.entry(name).or_default().push(value);
    }
    grouped
}

/// Shows a room. A missing room is an error, except with `--json`, which reports it in the field `exists`.
fn show(request: RoomShow, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    let shown = obtain(node, &request)?;
    if form.json {
        return json(&shown);
    }
    let RoomShown { room, shard, home, epoch, exists, home_answered } = shown;
    let room = terminal::escaped(&room);
    let home = home.map_or_else(|| "none right now".to_owned(), |node| format!("node {node}"));
    let epoch = epoch.map_or_else(String::new, |epoch| format!(", epoch {epoch}"));
    let home = format!("{home} (shard {shard}{epoch})");
    match exists {
        Some(line) => Ok(format!("{room}: {}\nhome: {home}\n", of_room(&line))),
        None if home_answered => Err(CliError::Refused(format!("there is no room {room}; its home would be {home}"))),
        None => Err(CliError::Refused(format!("cannot tell whether {room} exists: its home is not responding; home: {home}"))),
    }
}

fn of_room(line: &RoomRow) -> String {
    let occupants = counted(line.occupants, "occupant");
    let detached = if line.detached == 0 { String::new() } else { format!(", {} of them detached", line.detached) };
    let kind = if line.persistent { "persistent" } else { "temporary" };
    let traits: String = line.traits.iter().map(|word| format!(", {word}")).collect();
    format!("{occupants}{detached}; {kind}{traits}")
}
