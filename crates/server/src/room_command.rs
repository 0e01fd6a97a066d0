//! `conclave room`: lists, shows, makes, changes and destroys rooms.

mod idle;
mod lists;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::Write;

use crate::admin::asking::{AskError, connect};
use crate::admin::rooms::{RoomLine, RoomShown};
use crate::admin::{Answer, Ask};
use crate::args::{AsJson, Room, RoomCommand, WhichNode};
use crate::listing::json;
use crate::terminal;

/// Carries out a command, and prints the result.
pub fn run(room: &Room, out: &mut impl Write) -> Result<(), AskError> {
    let text = match &room.command {
        RoomCommand::List(form) => lists::rooms(&room.node, form)?,
        RoomCommand::Show { room: name, form } => show(name, &room.node, form)?,
        RoomCommand::Set { room: name, options, form } if options.is_empty() => lists::options(name, &room.node, form)?,
        RoomCommand::Affiliations { room: name, form } => lists::affiliations(name, &room.node, form)?,
        RoomCommand::Occupants { room: name, form } => lists::occupants(name, &room.node, form)?,
        RoomCommand::Audit { room: name, form } => lists::moderations(name, &room.node, form)?,
        RoomCommand::Idle { days, destroy: false, form } => idle::list(*days, &room.node, form)?,
        RoomCommand::Idle { days, destroy: true, form } => idle::destroy(*days, &room.node, form, out)?,
        command => change(command, &room.node)?,
    };
    out.write_all(text.as_bytes()).map_err(AskError::Output)
}

fn change(command: &RoomCommand, node: &WhichNode) -> Result<String, AskError> {
    let (ask, done) = match command.clone() {
        RoomCommand::Create { room, options, owner, affiliations } => {
            let affiliations = affiliations.into_iter().collect();
            (Ask::RoomCreate { room, owner, options: grouped(options), affiliations }, "created".to_owned())
        }
        RoomCommand::Set { room, options, .. } => (Ask::RoomSet { room, options: grouped(options) }, "changed".to_owned()),
        RoomCommand::Affiliate { room, jid, affiliation, reason, seconds } => {
            let done = format!("the affiliation of {jid} is {affiliation} now");
            (Ask::RoomAffiliate { room, jid, affiliation, reason, seconds }, done)
        }
        RoomCommand::Role { room, nick, role, reason, seconds } => {
            let done = format!("the role of {nick} is {role} now");
            (Ask::RoomRole { room, nick, role, reason, seconds }, done)
        }
        RoomCommand::Kick { room, nick, reason } => {
            let done = format!("{nick} was kicked");
            (Ask::RoomKick { room, nick, reason }, done)
        }
        RoomCommand::Say { room, text, id } => (Ask::RoomSay { room, body: text, id }, "message sent".to_owned()),
        RoomCommand::Invite { room, jid, reason } => {
            let done = format!("{jid} is invited");
            (Ask::RoomInvite { room, jid, reason }, done)
        }
        RoomCommand::Destroy { room, reason, alternate } => {
            (Ask::RoomDestroy { room, reason, alternate, idle_days: None }, "destroyed".to_owned())
        }
        // These change nothing, and have been dealt with.
        _ => return Err(AskError::strange()),
    };
    match connect(node)?.obtain(&ask)? {
        Answer::RoomChanged { room } if done.contains(' ') => Ok(terminal::line(&format!("{room}: {done}"))),
        Answer::RoomChanged { room } | Answer::RoomDestroyed { room } => Ok(terminal::line(&format!("{room} {done}"))),
        _ => Err(AskError::strange()),
    }
}

/// An option that is given several times has several values.
fn grouped(options: Vec<(String, String)>) -> BTreeMap<String, Vec<String>> {
    let mut grouped: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (name, value) in options {
        grouped.entry(name).or_default().push(value);
    }
    grouped
}

/// That a room does not exist is an error for people and scripts. JSON has a field for it.
fn show(name: &str, node: &WhichNode, form: &AsJson) -> Result<String, AskError> {
    let asked = Ask::RoomShow { room: name.to_owned() };
    let Answer::Room(shown) = connect(node)?.obtain(&asked)? else { return Err(AskError::strange()) };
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
        None if home_answered => Err(AskError::Refused(format!("there is no room {room}; its home would be {home}"))),
        None => Err(AskError::Refused(format!("cannot tell whether {room} exists: its home is not responding; home: {home}"))),
    }
}

fn of_room(line: &RoomLine) -> String {
    let plural = if line.occupants == 1 { "" } else { "s" };
    let detached = if line.detached == 0 { String::new() } else { format!(", {} of them detached", line.detached) };
    let kind = if line.persistent { "persistent" } else { "temporary" };
    let traits: String = line.traits.iter().map(|word| format!(", {word}")).collect();
    format!("{} occupant{plural}{detached}; {kind}{traits}", line.occupants)
}
