//! Checks and creates the rooms of a group.

use std::collections::{BTreeMap, BTreeSet};

use conclave_meta::Teams;
use conclave_muc::import_export::list_items;
use conclave_muc::service_request::{ADOPTIONS_MAX, ServiceRequest};
use conclave_xmpp::{BareJid, Timestamp, is_dot_segment};

use crate::admin::rooms::Rooms;
use crate::admin::{AdminError, Reason};

/// The options of a new room, whatever `room_defaults` says. OMEMO needs real JIDs. A member who could invite could let in
/// people whom no removal from the group affects.
const OPTIONS: [(&str, &str); 5] =
    [("persistentroom", "1"), ("membersonly", "1"), ("whois", "anyone"), ("allowinvites", "0"), ("publicroom", "0")];

/// A local part can be longer than a room's name may be.
const TITLE_CHARS_MAX: usize = 64;

/// Fails unless the room exists and suits a group. Returns its `created`.
pub(in crate::admin::operations) async fn check(rooms: &dyn Rooms, room: &BareJid) -> Result<Option<Timestamp>, AdminError> {
    let (_, answer) = rooms.send(room.as_str(), ServiceRequest::CheckForTeam).await?;
    Ok(answer.and_then(|answer| Timestamp::parse(answer.attribute("created")?)))
}

/// Checks all rooms, and only then creates the missing ones. Returns each with its `created`.
pub(super) async fn provide(
    rooms: &dyn Rooms,
    teams: &Teams,
    wanted: Vec<BareJid>,
) -> Result<BTreeMap<BareJid, Option<Timestamp>>, AdminError> {
    let mut provided = BTreeMap::new();
    let mut missing = Vec::new();
    for room in wanted {
        match check(rooms, &room).await {
            Ok(created) => {
                check_unused(rooms, &room).await?;
                check_unattached(teams, &room, created)?;
                provided.insert(room, created);
            }
            Err(error) if error.reason != Reason::Absent => return Err(error),
            Err(_) if room.local().is_some_and(is_dot_segment) => {
                return Err(AdminError::invalid(format!("{room}: the name of a room cannot be one or two dots")));
            }
            Err(_) => {
                check_no_kept_archive(rooms, &room).await?;
                missing.push(room);
            }
        }
    }

    for room in missing {
        let title = title_of(&room);
        let options = OPTIONS.into_iter().chain([("roomname", title.as_str())]);
        let options = options.map(|(name, value)| (name.to_owned(), vec![value.to_owned()])).collect();
        rooms.send(room.as_str(), ServiceRequest::Create { options, affiliations: Default::default() }).await?;

        let created = check(rooms, &room).await?;
        provided.insert(room, created);
    }
    Ok(provided)
}

/// Those of `accounts` who are plain members of the room, and not through a group.
pub(super) async fn own_members(
    rooms: &dyn Rooms,
    room: &BareJid,
    accounts: &BTreeSet<BareJid>,
) -> Result<Vec<BareJid>, AdminError> {
    let (_, head) = rooms.send(room.as_str(), ServiceRequest::ReadHead).await?;
    let items = head.map(list_items).unwrap_or_default();

    let members = items.iter().filter(|item| item.attribute("affiliation") == Some("member"));
    Ok(members.filter_map(|item| item.attribute("jid")).map(BareJid::from_stored).filter(|jid| accounts.contains(jid)).collect())
}

pub(super) async fn adopt(rooms: &dyn Rooms, room: &BareJid, members: &[BareJid]) -> Result<(), AdminError> {
    for some in members.chunks(ADOPTIONS_MAX) {
        rooms.send(room.as_str(), ServiceRequest::AdoptMembers(some.to_vec())).await?;
    }
    Ok(())
}

/// The capitalised local part. If a private room's name equals its local part, Dino shows the members' names instead.
fn title_of(room: &BareJid) -> String {
    let mut letters = room.local().unwrap_or_default().chars();
    let initial = letters.next().into_iter().flat_map(char::to_uppercase);
    initial.chain(letters).take(TITLE_CHARS_MAX).collect()
}

/// The caller expects a new room. In a used one, the group would read the messages of others. An unused room passes, because a
/// failed attempt leaves one behind.
async fn check_unused(rooms: &dyn Rooms, room: &BareJid) -> Result<(), AdminError> {
    let (_, answer) = rooms.send(room.as_str(), ServiceRequest::CheckForTeam).await?;
    if answer.is_none_or(|answer| answer.attribute("unused").is_none()) {
        let text = format!("{room} already exists and is in use; choose another name, or create the group and then attach it");
        return Err(AdminError::conflict(text));
    }
    Ok(())
}

/// The room of a group without members looks unused. Its later members would read what the new group writes.
fn check_unattached(teams: &Teams, room: &BareJid, created: Option<Timestamp>) -> Result<(), AdminError> {
    let Some(team) = teams.of_room(room).find(|team| team.rooms.get(room) == Some(&created)) else { return Ok(()) };

    let text =
        format!("{room} belongs to the group {:?}; choose another name, or create the group and then attach it", team.name);
    Err(AdminError::conflict(text))
}

/// A new room would inherit the kept archive of a destroyed one. The home refuses to read the head of such an address.
async fn check_no_kept_archive(rooms: &dyn Rooms, room: &BareJid) -> Result<(), AdminError> {
    match rooms.send(room.as_str(), ServiceRequest::ReadHead).await {
        Err(error) if error.reason != Reason::Absent => Err(error),
        _ => Ok(()),
    }
}
