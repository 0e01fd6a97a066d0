//! `conclave room idle`: lists and destroys unused rooms.

use std::io::Write;

use conclave_daemon::admin::call::{CliError, connect};
use conclave_daemon::admin::cluster::day;
use conclave_daemon::admin::operations::rooms::{RoomDestroy, RoomIdle};
use conclave_daemon::admin::rooms::IdleRoomRow;
use conclave_daemon::admin::{Reason, Refusal, RoomChanged};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::AsJson;
use crate::cli::listing;

/// Lists the idle rooms, as in `garden@conference.example.org: last used on 2026-01-31`.
pub(super) fn list(days: u32, node: &WhichNode, form: &AsJson) -> Result<String, CliError> {
    listing::print(&rooms(days, node)?, form, "no room has been idle that long", |line| {
        format!("{}: last used on {}", line.room, day(line.used))
    })
}

/// Destroys the rooms that have been idle for `days`. Prints each room at once, so that a later failure does not hide what was
/// destroyed.
pub(super) fn destroy(days: u32, node: &WhichNode, form: &AsJson, out: &mut impl Write) -> Result<String, CliError> {
    let rooms = rooms(days, node)?;
    let mut client = connect(node)?;
    let mut destroyed = Vec::new();
    for IdleRoomRow { room, .. } in rooms {
        let ask = RoomDestroy { room, reason: None, alternate: None, idle_days: Some(days), now: false };
        match client.ask(&ask)? {
            Ok(RoomChanged { room, .. }) => {
                if !form.json {
                    writeln!(out, "{} destroyed", terminal::escaped(&room)).map_err(CliError::Output)?;
                }
                destroyed.push(room);
            }
            // Skip a room that a user has joined or destroyed since it was listed as idle.
            Err(Refusal::Refused { reason: Reason::Exists | Reason::Absent, .. }) => {}
            Err(refusal) => return Err(refusal.into()),
        }
    }
    if form.json || destroyed.is_empty() {
        return listing::print(&destroyed, form, "no room has been idle that long", String::clone);
    }
    Ok(String::new())
}

fn rooms(days: u32, node: &WhichNode) -> Result<Vec<IdleRoomRow>, CliError> {
    listing::all(node, |after| RoomIdle { days, after, prefix: None })
}
