//! Reads a list of rooms, as `prosodyctl shell` and `ejabberdctl` print it and as editors save it.

use std::collections::BTreeSet;
use std::path::Path;

use conclave_config::{EncodingError, Need, decode_text};
use conclave_daemon::admin::call::CliError;
use conclave_xmpp::BareJid;

use crate::cli::import_export::report::{Kind, Report};

const PROMPT: &str = "prosody>";
const ESCAPE: &str = "\\x{";

/// A wrong line is reported, and costs no other line.
pub(super) fn read(path: &Path, report: &Report) -> Result<BTreeSet<BareJid>, CliError> {
    let unusable = |what: String| CliError::Refused(format!("the list {} {what}", path.display()));
    let bytes = std::fs::read(path).map_err(|cause| unusable(format!("cannot be read: {}", Need::Read.explain(path, &cause))))?;
    let text = decoded(&bytes).map_err(unusable)?.replace("\r\n", "\n").replace('\r', "\n");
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

/// With Erlang 25, ejabberd 24 prints Latin-1, and any other character like `\x{5EAD}`. A wrong guess does no harm, because the old
/// server then has no such room.
fn decoded(bytes: &[u8]) -> Result<String, String> {
    let text = match decode_text(bytes) {
        Ok(text) => text,
        Err(EncodingError::NotUtf8(_)) => bytes.iter().copied().map(char::from).collect(),
        Err(cause) => return Err(cause.to_string()),
    };

    let mut parts = text.split(ESCAPE);
    let mut unescaped = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match escaped_character(part) {
            Some((character, rest)) => unescaped.extend([character].into_iter().chain(rest.chars())),
            None => unescaped.extend([ESCAPE, part]),
        }
    }
    Ok(unescaped)
}

/// Reads what follows [`ESCAPE`]. Returns the character and the text after it.
fn escaped_character(text: &str) -> Option<(char, &str)> {
    let (digits, rest) = text.split_once('}')?;
    let character = char::from_u32(u32::from_str_radix(digits, 16).ok()?)?;
    Some((character, rest))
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
