//! The requests of an administrator about rooms: how they are read, and how the answers look.

use conclave_cluster::delivery::request::Search;
use conclave_muc::change::Destruction;
use conclave_muc::service_request::{Listed, ListedModeration, ServiceRequest, ShownOption};
use conclave_xmpp::{BareJid, Element, Jid, Timestamp};

use super::acting::NotDone;
use super::addresses::Domains;
use super::listener::{later, unavailable};
use super::paging::page;
use super::rooms::{AffiliationLine, IdleRoomLine, ModerationLine, OccupantLine, OptionLine, RoomLine, Rooms, UserRoomLine};
use super::{Answer, Ask, Reason};

pub(crate) async fn answer(ask: Ask, rooms: &dyn Rooms, domains: &Domains) -> Answer {
    match ask {
        Ask::RoomList { behind } => {
            let listed = |rooms: Vec<RoomLine>| {
                let (rooms, more) = page(rooms, behind.as_deref(), |line| &line.room);
                Answer::Rooms { rooms, more }
            };
            later(rooms.list(), listed).await
        }
        Ask::RoomShow { room } => match domains.room(&room) {
            Ok(room) => later(rooms.show(room), Answer::Room).await,
            Err(text) => invalid(text),
        },
        Ask::RoomIdle { days: 0, .. } => invalid("the number of days must be at least 1".to_owned()),
        Ask::RoomIdle { days, behind } => idle(rooms, days, behind.as_deref()).await,
        Ask::RoomInvite { room, jid, reason } => match domains.room(&room).and_then(|room| Ok((room, domains.account(&jid)?))) {
            Ok((room, jid)) => invite(rooms, room, jid, reason).await,
            Err(text) => invalid(text),
        },
        ask => match read(ask, domains) {
            Ok((room, request, behind)) => act(rooms, room, request, behind.as_deref()).await,
            Err(text) => invalid(text),
        },
    }
}

/// The room, the request to it, and the last line of the answer before.
fn read(ask: Ask, domains: &Domains) -> Result<(BareJid, ServiceRequest, Option<String>), String> {
    let (room, request, behind) = match ask {
        Ask::RoomCreate { room, owner, options, affiliations } => {
            // The owner comes last, so nothing else in the request can take that away.
            let owner = owner.map(|owner| (owner, "owner".to_owned()));
            let all = affiliations.into_iter().chain(owner);
            let affiliations =
                all.map(|(jid, affiliation)| Ok((domains.person(&jid)?, affiliation))).collect::<Result<_, String>>()?;
            (room, ServiceRequest::Create { options, affiliations }, None)
        }
        Ask::RoomSet { room, options } => (room, ServiceRequest::Configure(options), None),
        Ask::RoomOptions { room } => (room, ServiceRequest::ReadOptions, None),
        Ask::RoomAffiliations { room, behind } => (room, ServiceRequest::ListAffiliations, behind),
        Ask::RoomAffiliate { room, jid, affiliation, reason, seconds } => {
            (room, ServiceRequest::Affiliate { jid: domains.person(&jid)?, affiliation, reason, seconds }, None)
        }
        Ask::RoomRole { room, nick, role, reason, seconds } => {
            (room, ServiceRequest::GiveRole { nick, role, reason, seconds }, None)
        }
        Ask::RoomModerations { room, behind } => (room, ServiceRequest::ListModerations, behind),
        Ask::RoomOccupants { room, behind } => (room, ServiceRequest::ListOccupants, behind),
        Ask::RoomKick { room, nick, reason } => (room, ServiceRequest::Kick { nick, reason }, None),
        Ask::RoomSay { room, body, id } => (room, ServiceRequest::Say { body, id }, None),
        Ask::RoomDestroy { room, reason, alternate, idle_days } => {
            let alternate = alternate.map(|alternate| domains.any_room(&alternate)).transpose()?;
            let end = Destruction { alternate, reason, ..Destruction::default() };
            (room, ServiceRequest::Destroy { end, idle_days }, None)
        }
        _ => return Err("not a room request".to_owned()),
    };
    Ok((domains.room(&room)?, request, behind))
}

async fn act(rooms: &dyn Rooms, room: BareJid, request: ServiceRequest, behind: Option<&str>) -> Answer {
    let asked = rooms.act(room.clone(), request.clone());
    later(asked, |done| done.map_or_else(|why| not_done(&room, why), |said| said_of(&room, &request, said, behind))).await
}

fn said_of(room: &BareJid, request: &ServiceRequest, said: Option<Element>, behind: Option<&str>) -> Answer {
    let lines = || said.as_ref().map(Listed::read).unwrap_or_default().into_iter();
    match request {
        ServiceRequest::ReadOptions => {
            let options = said.as_ref().map(ShownOption::read).unwrap_or_default();
            let line = |ShownOption { name, label, values, choices }| OptionLine { name, label, values, choices };
            Answer::Options { options: options.into_iter().map(line).collect() }
        }
        ServiceRequest::ListAffiliations => {
            let line = |Listed { jid, affiliation, nick, reason, until, .. }| AffiliationLine {
                jid,
                affiliation,
                nick,
                reason,
                until: until.map(seconds),
            };
            let (affiliations, more) = page(lines().map(line).collect(), behind, |line| &line.jid);
            Answer::Affiliations { affiliations, more }
        }
        ServiceRequest::ListOccupants => {
            let line = |Listed { jid, affiliation, nick, role, until, .. }| OccupantLine {
                nick: nick.unwrap_or_default(),
                jid: Jid::parse(&jid).map_or(jid, |jid| jid.to_bare().to_string()),
                role: role.unwrap_or_default(),
                affiliation,
                until: until.map(seconds),
            };
            let (occupants, more) = page(lines().map(line).collect(), behind, |line| &line.nick);
            Answer::Occupants { occupants, more }
        }
        ServiceRequest::ListModerations => {
            let moderations = said.as_ref().map(ListedModeration::read).unwrap_or_default();
            let (moderations, more) = page(moderations.into_iter().map(moderation).collect(), behind, |line| &line.id);
            Answer::Moderations { moderations, more }
        }
        ServiceRequest::Destroy { .. } => Answer::RoomDestroyed { room: room.to_string() },
        _ => Answer::RoomChanged { room: room.to_string() },
    }
}

fn moderation(ListedModeration { id, time, by, given }: ListedModeration) -> ModerationLine {
    let Listed { jid, nick, affiliation, role, reason, until } = given;
    let affiliation = Some(affiliation).filter(|affiliation| !affiliation.is_empty());
    ModerationLine { id, time: seconds(time), by, jid, nick, role, affiliation, reason, until: until.map(seconds) }
}

/// Since 1970.
fn seconds(time: Timestamp) -> u64 {
    time.0 / 1000
}

/// The first request to a members-only room makes the person a member, and the next one gets the invitation.
async fn invite(rooms: &dyn Rooms, room: BareJid, jid: BareJid, reason: Option<String>) -> Answer {
    let request = ServiceRequest::Invite { jid: jid.clone(), reason };
    let invited = async {
        let mut made = rooms.act(room.clone(), request.clone()).await?;
        let is_new_member = matches!(made, Ok(None));
        if is_new_member {
            made = rooms.act(room.clone(), request).await?;
        }
        let invitation = match made {
            Ok(Some(invitation)) => invitation,
            Ok(None) => {
                return Err(format!("{jid} is now a member of {room}, but the room's home did not create an invitation; retry"));
            }
            Err(why) => return Ok(not_done(&room, why)),
        };
        if rooms.invite(room.clone(), jid.clone(), invitation).await? {
            return Ok(Answer::RoomChanged { room: room.to_string() });
        }
        let member = if is_new_member { format!("; {jid} is now a member of {room} and can join it") } else { String::new() };
        let text = format!("{jid} is not online, so the invitation was not delivered{member}");
        Ok(Answer::Refused { reason: Reason::Absent, text })
    };
    later(Box::pin(invited), |answer| answer).await
}

async fn idle(rooms: &dyn Rooms, days: u32, behind: Option<&str>) -> Answer {
    later(rooms.search(Search::IdleFor(days)), |found| {
        let line = |found: conclave_cluster::delivery::answer::FoundRoom| IdleRoomLine {
            room: found.jid,
            used: found.used.unwrap_or_default().0 / 1000,
        };
        let (rooms, more) = page(found.into_iter().map(line).collect(), behind, |line: &IdleRoomLine| &line.room);
        Answer::IdleRooms { rooms, more }
    })
    .await
}

/// To [`Ask::UserRooms`].
pub(super) async fn of_user(rooms: &dyn Rooms, account: BareJid, behind: Option<&str>) -> Answer {
    later(rooms.search(Search::Of(account)), |found| {
        let line = |found: conclave_cluster::delivery::answer::FoundRoom| UserRoomLine {
            room: found.jid,
            affiliation: found.affiliation,
            nicks: found.nicks,
        };
        let (rooms, more) = page(found.into_iter().map(line).collect(), behind, |line: &UserRoomLine| &line.room);
        Answer::RoomsOfUser { rooms, more }
    })
    .await
}

fn not_done(room: &BareJid, why: NotDone) -> Answer {
    let reason = why.reason();
    match why {
        NotDone::NoRoom => Answer::Refused { reason, text: format!("there is no room {room}") },
        NotDone::Refused { text, .. } => Answer::Refused { reason, text: format!("{room}: {text}") },
        NotDone::Unknown(text) => unavailable(format!("{room}: {text}")),
    }
}

fn invalid(text: String) -> Answer {
    Answer::Refused { reason: Reason::Invalid, text }
}
