//! Executes a call. It continues if the client disconnects, because a change must not be left half done.

use conclave_node::Node;
use serde_json::json;
use tracing::info;

use super::calls::{Gives, Work};
use super::problem::Problem;
use super::reply::{Reply, reply, room};
use crate::admin::listener::answer;
use crate::admin::{Answer, Ask, Reason};

/// Executes `work`. `limit` is the page size, and `token` is the name of the caller's token.
pub async fn carry_out(work: Work, gives: &Gives, limit: usize, token: &str, node: &Node) -> Result<Reply, Problem> {
    match work {
        Work::Ask(ask) => reply(answer(ask, node).await, gives, limit),
        Work::ShowRoom(name) => show_room(name, node).await,
        Work::DestroyIdle { days, behind, reason } => {
            let (rooms, next) = idle_rooms(days, behind, limit, node).await?;
            destroy_idle(days, rooms, next, reason, token, node).await
        }
    }
}

async fn show_room(name: String, node: &Node) -> Result<Reply, Problem> {
    let shown = match answer(Ask::RoomShow { room: name.clone() }, node).await {
        Answer::Room(shown) => shown,
        other => return Err(refusal(other)),
    };
    if shown.exists.is_none() {
        return room(shown, Vec::new());
    }
    match answer(Ask::RoomOptions { room: name }, node).await {
        Answer::Options { options } => room(shown, options),
        other => Err(refusal(other)),
    }
}

/// The rooms of one page, and the last of them if more follow.
async fn idle_rooms(
    days: u32,
    behind: Option<String>,
    limit: usize,
    node: &Node,
) -> Result<(Vec<String>, Option<String>), Problem> {
    match answer(Ask::RoomIdle { days, behind }, node).await {
        Answer::IdleRooms { rooms, more } => {
            let more = more || rooms.len() > limit;
            let rooms: Vec<String> = rooms.into_iter().take(limit).map(|line| line.room).collect();
            let next = rooms.last().filter(|_| more).cloned();
            Ok((rooms, next))
        }
        other => Err(refusal(other)),
    }
}

/// The home checks again that each room is idle, because a user may have joined since it was listed.
async fn destroy_idle(
    days: u32,
    rooms: Vec<String>,
    mut next: Option<String>,
    reason: Option<String>,
    token: &str,
    node: &Node,
) -> Result<Reply, Problem> {
    let mut destroyed = Vec::new();
    for room in rooms {
        let ask = Ask::RoomDestroy { room, reason: reason.clone(), alternate: None, idle_days: Some(days) };
        match answer(ask, node).await {
            Answer::RoomDestroyed { room } => {
                info!(token, room, "HTTP API: idle room destroyed");
                destroyed.push(room);
            }
            // It was used or destroyed meanwhile.
            Answer::Refused { reason: Reason::Absent | Reason::Invalid | Reason::Exists, .. } => {}
            other if destroyed.is_empty() => return Err(refusal(other)),
            // The client continues after the last destroyed room.
            _ => {
                next = destroyed.last().cloned();
                break;
            }
        }
    }
    Ok(Reply::json(json!({"destroyed": destroyed, "next": next})))
}

fn refusal(answer: Answer) -> Problem {
    match answer {
        Answer::Refused { reason, text } => Problem::refused(reason, text),
        _ => Problem::strange(),
    }
}
