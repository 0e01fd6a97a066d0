//! Looks at every room through every node when the traffic is over. An owner who is not in the rooms asks about them, and then
//! enters them to be shown what was said there.

use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::{Duration, Instant};

use super::cast::{LOOKER, bare};
use super::scripts::archive;
use super::seat::{Seat, SeatState};
use super::sends::Settled;
use super::session::{Login, News, Session};
use super::stage::Stage;
use crate::judge::{Act, Event};

/// The most questions that are open at a time. One of them is three stanzas, and the server stops reading at 64 unanswered ones.
const UNDER_WAY_MAX: usize = 16;

/// How often the looker checks whether an answer has come.
const TICK: Duration = Duration::from_millis(100);

/// How many messages of the history the looker asks for when it enters. The people of the play ask for fewer.
const HISTORY_WANTED: usize = 50;

/// How many of the newest messages the looker reads through every node, and how many make a page when it reads a whole archive.
const NEWEST: usize = 20;
const PAGE: usize = 100;

/// Asks through every node at the same time who is in each room, who has which affiliation, how the room is configured, and what
/// was said there last. The sessions are called `looker@localhost/lookNODE#1`. They also share the archives, and each reads some
/// from the first message to the last. Then other sessions, called `looker@localhost/visitNODE#1`, enter the rooms
/// through one node after the other.
///
/// # Errors
///
/// A sentence that says which node lets nobody in, or breaks the connection.
pub(super) async fn look(stage: &Arc<Stage>) -> Result<(), String> {
    let (mut looks, doors) = (JoinSet::new(), stage.doors.beginning_with(1));
    let nodes = doors.len();
    for (place, (node, address)) in doors.into_iter().enumerate() {
        let stage = stage.clone();
        looks.spawn(async move {
            let looked = look_through((node, &address), (place, nodes), &stage).await;
            looked.map_err(|error| format!("node {node}: {error}"))
        });
    }
    let mut looked = Ok(());
    while let Some(one) = looks.join_next().await {
        looked = looked.and(one.unwrap_or_else(|error| Err(error.to_string())));
    }
    for (place, (node, address)) in stage.doors.beginning_with(1).into_iter().enumerate() {
        let visited = visit_through((node, &address), (place, nodes), stage).await;
        looked = looked.and(visited.map_err(|error| format!("node {node}: {error}")));
    }
    looked
}

/// `place` is the place of the node among all `nodes`. It tells which archives are read here.
async fn look_through(door: (u32, &str), (place, nodes): (usize, usize), stage: &Stage) -> Result<(), String> {
    let rooms = &stage.cast.rooms;
    let mut session = open("look", door, stage).await?;
    for (at, room) in rooms.iter().enumerate() {
        for (number, act) in questions().into_iter().enumerate() {
            answered(&mut session, UNDER_WAY_MAX).await?;
            let send = format!("look{}-{}-{number}", door.0, room.local);
            session.ask(&send, at, act).await.map_err(|error| error.to_string())?;
        }
    }
    answered(&mut session, 0).await?;
    for (at, room) in rooms.iter().enumerate().filter(|(at, room)| at % nodes == place && room.kind.is_kept()) {
        read(&mut session, at, &format!("read-{}", room.local)).await?;
    }
    session.end("left");
    session.close().await;
    Ok(())
}

/// Reads the archive of a room from the first page to the last.
async fn read(session: &mut Session<'_>, room: usize, name: &str) -> Result<(), String> {
    let mut next = Some(Act::Archive { after: None, before: None, max: PAGE });
    for number in 0.. {
        let Some(act) = next.take() else { break };
        session.ask(&format!("{name}-{number}"), room, act).await.map_err(|error| error.to_string())?;
        while session.sends.count() > 0 {
            let mut news = session.next(Instant::now() + TICK).await.map_err(|error| error.to_string())?;
            news.extend(session.expire());
            for news in news {
                if let News::Settled(Settled { act, event: Event::Ok { answer, .. }, .. }) = &news {
                    next = archive::next(act, answer);
                }
            }
        }
    }
    Ok(())
}

/// Enters all rooms that exist during the whole play, is shown their history, and leaves.
async fn visit_through(door: (u32, &str), (place, nodes): (usize, usize), stage: &Stage) -> Result<(), String> {
    let mut session = open("visit", door, stage).await?;
    // The session of each node has a nick of its own, so that no two sessions want the same one.
    let nick = format!("{LOOKER}{}", door.0);
    session.seats.iter_mut().for_each(|seat| seat.nick.clone_from(&nick));
    let kept = stage.cast.rooms.iter().enumerate().filter(|(_, room)| room.kind.is_kept());
    let kept: Vec<(usize, &str)> = kept.map(|(at, room)| (at, room.local.as_str())).collect();
    let enter = Act::Enter { nick, password: None, history: Some(HISTORY_WANTED) };
    ask_in_all(&mut session, &kept, &format!("enter{}", door.0), &enter).await?;
    if let Some((_, room)) = kept.iter().find(|(at, _)| session.seats[*at].place < SeatState::Arriving) {
        return Err(format!("its owner is not let into {room}"));
    }
    // Where joins are guarded, only occupants may read the archive.
    for (at, room) in kept.iter().filter(|(at, _)| stage.guard(*at).joins && at % nodes == place) {
        read(&mut session, *at, &format!("read-inside-{room}")).await?;
    }
    // A room shows a newcomer everything before it answers the newcomer's next request.
    ask_in_all(&mut session, &kept, &format!("leave{}", door.0), &Act::Leave).await?;
    session.end("left");
    session.close().await;
    Ok(())
}

/// Asks for the same act in all these rooms, and waits for the answers.
async fn ask_in_all(session: &mut Session<'_>, rooms: &[(usize, &str)], name: &str, act: &Act) -> Result<(), String> {
    for (at, room) in rooms {
        answered(session, UNDER_WAY_MAX).await?;
        session.ask(&format!("{name}-{room}"), *at, act.clone()).await.map_err(|error| error.to_string())?;
    }
    answered(session, 0).await
}

async fn open<'a>(what: &str, door: (u32, &str), stage: &'a Stage) -> Result<Session<'a>, String> {
    let jid = format!("{}/{what}{}", bare(LOOKER), door.0);
    let seats = stage.cast.rooms.iter().map(|_| Seat::outside(LOOKER)).collect();
    Session::open(door, &Login { jid: &jid, life: 1, resumes: false }, (&stage.cast.rooms, seats), &stage.recorder).await
}

/// Waits until no more than this many questions are open. The session gives up a question that gets no answer in time.
async fn answered(session: &mut Session<'_>, open_max: usize) -> Result<(), String> {
    while session.sends.count() > open_max {
        session.next(Instant::now() + TICK).await.map_err(|error| error.to_string())?;
        session.expire();
    }
    Ok(())
}

pub(super) fn questions() -> Vec<Act> {
    let lists = ["owner", "admin", "member", "outcast"].map(|list| Act::Affiliations { affiliation: list.to_owned() });
    [Act::Occupants, Act::Configuration, archive::newest(NEWEST)].into_iter().chain(lists).collect()
}
