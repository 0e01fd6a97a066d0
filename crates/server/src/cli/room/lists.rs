//! What `conclave room` lists.

use super::of_room;
use crate::admin::asking::{AskError, connect};
use crate::admin::cluster::utc;
use crate::admin::rooms::{AffiliationLine, ModerationLine, OccupantLine, OptionLine, RoomLine};
use crate::admin::{Answer, Ask};
use crate::args::{AsJson, WhichNode};
use crate::listing;

/// `garden@conference.example.org: 3 occupants, 1 of them detached; persistent, members-only`
pub(super) fn rooms(node: &WhichNode, form: &AsJson) -> Result<String, AskError> {
    let take = |answer| match answer {
        Answer::Rooms { rooms, more } => Some((rooms, more)),
        _ => None,
    };
    let rooms = listing::all(node, |behind| Ask::RoomList { behind }, take, |line: &RoomLine| &line.room)?;
    listing::print(&rooms, form, "there are no rooms", |line| format!("{}: {}", line.room, of_room(line)))
}

/// `membersonly=0  Only members may enter`
pub(super) fn options(room: &str, node: &WhichNode, form: &AsJson) -> Result<String, AskError> {
    let Answer::Options { options } = connect(node)?.obtain(&Ask::RoomOptions { room: room.to_owned() })? else {
        return Err(AskError::strange());
    };
    listing::print(&options, form, "the room has no options", |OptionLine { name, label, values, choices }| {
        let choices = if choices.is_empty() { String::new() } else { format!(": {}", choices.join(", ")) };
        let set = if values.is_empty() { vec![String::new()] } else { values.clone() };
        let set: Vec<String> = set.iter().map(|value| format!("{name}={value}")).collect();
        format!("{}  ({label}{choices})", set.join(" "))
    })
}

/// `romeo@example.org: owner, with the nick Romeo (founder)`
pub(super) fn affiliations(room: &str, node: &WhichNode, form: &AsJson) -> Result<String, AskError> {
    let ask = |behind| Ask::RoomAffiliations { room: room.to_owned(), behind };
    let take = |answer| match answer {
        Answer::Affiliations { affiliations, more } => Some((affiliations, more)),
        _ => None,
    };
    let all = listing::all(node, ask, take, |line: &AffiliationLine| &line.jid)?;
    listing::print(&all, form, "this room has no affiliations", |line| {
        let nick = line.nick.as_ref().map_or_else(String::new, |nick| format!(", with the nick {nick}"));
        let reason = line.reason.as_ref().map_or_else(String::new, |reason| format!(" ({reason})"));
        format!("{}: {}{}{nick}{reason}", line.jid, line.affiliation, until(line.until))
    })
}

/// `Romeo: romeo@example.org, moderator, owner`
pub(super) fn occupants(room: &str, node: &WhichNode, form: &AsJson) -> Result<String, AskError> {
    let ask = |behind| Ask::RoomOccupants { room: room.to_owned(), behind };
    let take = |answer| match answer {
        Answer::Occupants { occupants, more } => Some((occupants, more)),
        _ => None,
    };
    let all = listing::all(node, ask, take, |line: &OccupantLine| &line.nick)?;
    listing::print(&all, form, "this room has no occupants", |line| {
        let rank = if line.affiliation == "none" { String::new() } else { format!(", {}", line.affiliation) };
        format!("{}: {}, {}{}{rank}", line.nick, line.jid, line.role, until(line.until))
    })
}

/// `2026-10-29 02:00:00 UTC  romeo@example.org: tybalt@example.org is outcast until 2026-10-29 04:00:00 UTC now (brawling)`
pub(super) fn moderations(room: &str, node: &WhichNode, form: &AsJson) -> Result<String, AskError> {
    let ask = |behind| Ask::RoomModerations { room: room.to_owned(), behind };
    let take = |answer| match answer {
        Answer::Moderations { moderations, more } => Some((moderations, more)),
        _ => None,
    };
    let all = listing::all(node, ask, take, |line: &ModerationLine| &line.id)?;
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
