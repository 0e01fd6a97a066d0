//! `conclave cluster upgrade`: raises the feature level, and says what the cluster keeps from then on.

use std::io::Write;

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::Upgraded;
use conclave_daemon::admin::operations::cluster::Upgrade;
use conclave_daemon::admin::operations::rooms::RoomList;
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_meta::Limit;
use conclave_muc::summary::LIMITS_ONLY_HIDE;
use conclave_xmpp::Feature;

use super::say;
use crate::cli::room::ROOM_LIMITS;
use crate::cli::setup::{self, Retention};
use crate::cli::{effect, listing};
use crate::complaint::complain;

pub(super) fn run(node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let Upgraded { from, to, notes } = obtain(node, &Upgrade {})?;
    if from == to {
        return say(out, &format!("the feature level is already {to}, and no node supports a higher one"));
    }
    say(out, &format!("the feature level is {to} now; it was {from}"))?;
    effect::print_notes(&notes);

    // The level has risen, so a failure of the report must not fail the command.
    let is_reported = Feature::KeepingDefaults.exists_at(to) && !Feature::KeepingDefaults.exists_at(from);
    if is_reported && let Err(cause) = report_retention(node) {
        complain(&format!("cannot say what the cluster keeps: {cause}; see `conclave settings list`"));
    }
    Ok(())
}

fn report_retention(node: &WhichNode) -> Result<(), CliError> {
    let settings = setup::of_cluster(node)?;

    let messages = Retention::of(Limit::ArchiveDays, &settings).unwrap_or_default();
    let files = Retention::of(Limit::FilesDays, &settings).unwrap_or_default();
    complain(&format!(
        "messages are kept {messages} (`archive_days`), and uploaded files {files} (`files_days`), as before; `conclave settings \
         set` changes that"
    ));

    match Limit::UndoHours.value_in(&settings).unwrap_or_default() {
        0 => complain(&"the trash is off, as this node's settings ask; `conclave settings set undo_hours 72` turns it on"),
        hours => complain(&format!("the trash is on: whatever ends can be undone for {hours} h (`undo_hours`)")),
    }

    let defaults = settings.get("room_defaults");
    if defaults.is_some_and(|defaults| ROOM_LIMITS.iter().any(|limit| defaults.contains(limit))) {
        complain(&"in new rooms, the limits in `room_defaults` now erase the messages that they hide");
    }
    report_hiding_rooms(node)
}

fn report_hiding_rooms(node: &WhichNode) -> Result<(), CliError> {
    let mut rooms = listing::all(node, |after| RoomList { after, prefix: None })?;
    rooms.retain(|row| row.traits.iter().any(|name| name == LIMITS_ONLY_HIDE));

    for row in rooms {
        complain(&format!(
            "the limits of {} only hide messages, as before; once `archivedays` or `archivemessages` changes, they erase them",
            terminal::escaped(&row.room)
        ));
    }
    Ok(())
}
