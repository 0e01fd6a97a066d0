//! Reads a list of rooms, as `prosodyctl shell` and `ejabberdctl` print it and as editors save it.

use std::collections::BTreeSet;
use std::path::Path;

use conclave_config::{Need, decode_text};
use conclave_xmpp::BareJid;

use crate::admin::call::CliError;
use crate::cli::moving::report::{Kind, Report};

const PROMPT: &str = "prosody>";

/// A wrong line is reported, and costs no other line.
pub(super) fn read(path: &Path, report: &Report) -> Result<BTreeSet<BareJid>, CliError> {
    let unusable = |what: String| CliError::Refused(format!("the list {} {what}", path.display()));
    let bytes = std::fs::read(path).map_err(|cause| unusable(format!("cannot be read: {}", Need::Read.explain(path, &cause))))?;
    let text = decode_text(&bytes).map_err(|cause| unusable(cause.to_string()))?.replace("\r\n", "\n").replace('\r', "\n");
    // A copy of Prosody's interactive shell begins with a banner.
    let first_prompt = text.lines().position(|line| line.starts_with(PROMPT)).unwrap_or(0);
    let mut rooms = BTreeSet::new();
    for (index, line) in text.lines().enumerate().filter(|(index, line)| *index >= first_prompt || line.contains('@')) {
        let Some(room) = entry(line) else { continue };
        let place = format!("{}, line {}: {room:.100}", path.display(), index + 1);
        rooms.extend(report.settle(Kind::Rooms, place, named_jid(room).map_err(Into::into))?);
    }
    if rooms.is_empty() { Err(unusable("names no room".to_owned())) } else { Ok(rooms) }
}

/// The address of a room or an account.
pub(super) fn named_jid(text: &str) -> Result<BareJid, String> {
    if !text.contains('@') {
        return Err("expected an address of the form name@domain".to_owned());
    }
    BareJid::parse(text).map_err(|cause| format!("invalid address: {cause}"))
}

fn entry(line: &str) -> Option<&str> {
    // If Prosody's shell reads from a pipe, the first room follows the prompt.
    let line = line.trim().trim_start_matches("prosody> | ").trim_start_matches("| ").trim_matches('"');
    // The name of a room can begin with #, but has no space.
    let is_comment = line.starts_with('#') && (line.contains(' ') || !line.contains('@'));
    (!(matches!(line, "" | "|") || is_comment || line.starts_with(PROMPT) || line.starts_with("OK: "))).then_some(line)
}
