//! The record of the events that the operator has set aside: one line of JSON for each, in a file beside the cursor's.
//!
//! A line has no text of users, because no retraction could erase it there. Its cursor finds the event in the feed.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use conclave_node::ticks;
use serde_json::{Value, json};
use tracing::warn;

use super::cursor_file::with_suffix;
use super::receiver::id_of;

/// Refuses what cannot be the id of an event, such as the id of its message.
pub(super) fn parse_id(text: &str) -> Result<String, &'static str> {
    let numbers = text.split('-').take_while(|part| part.parse::<u64>().is_ok());
    if numbers.count() != 3 {
        return Err("the id of an event looks like 7-42-1798761600120; the forwarder's log names it");
    }
    Ok(text.to_owned())
}

/// `cursor` is a place before the event.
pub(super) fn record(cursor_file: &Path, event: &Value, cursor: &str) -> Result<(), String> {
    let id = id_of(event);
    let time = ticks::wall_clock().to_string();
    let line = json!({"time": time, "id": id, "type": event["type"], "room": event["room"], "after": cursor});

    let path = with_suffix(cursor_file, ".set-aside");
    append(&path, &line).map_err(|cause| format!("cannot set the event {id} aside: cannot write {}: {cause}", path.display()))?;

    warn!(name: "event_set_aside", id, room = event["room"].as_str(), after = cursor, "an event was set aside");
    Ok(())
}

/// The next save of the cursor syncs the directory.
fn append(path: &Path, line: &Value) -> io::Result<()> {
    let mut file = File::options().create(true).append(true).open(path)?;
    file.write_all(format!("{line}\n").as_bytes())?;
    file.sync_all()
}
