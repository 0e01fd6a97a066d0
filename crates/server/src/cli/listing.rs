//! Fetches lists page by page, and formats them.

use conclave_daemon::admin::call::{CliError, connect};
use conclave_daemon::admin::pages::Row;
use conclave_daemon::admin::{Page, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use serde::Serialize;

use crate::args::AsJson;
use crate::complaint::complain;

/// Fetches all pages. `ask` builds the request for the next page from the key of the last row fetched.
pub(crate) fn all<T: Row, R>(node: &WhichNode, ask: impl Fn(Option<String>) -> R) -> Result<Vec<T>, CliError>
where
    R: SocketRequest<Output = Page<T>>,
{
    let mut client = connect(node)?;
    let mut all: Vec<T> = Vec::new();
    loop {
        let after = all.last().map(|row| row.key().to_owned());
        let Page { rows, more } = client.obtain(&ask(after))?;
        let is_last = !more || rows.is_empty();
        all.extend(rows);
        if is_last {
            return Ok(all);
        }
    }
}

/// Formats `lines` as JSON, or as one line of text each. Without JSON, an empty list prints the `none` argument to standard
/// error. Standard output then stays empty, as scripts expect.
pub(crate) fn print<T: Serialize>(
    lines: &[T],
    form: &AsJson,
    none: &str,
    for_people: impl Fn(&T) -> String,
) -> Result<String, CliError> {
    if form.json {
        return json(&lines);
    }
    if lines.is_empty() {
        complain(&none);
    }
    Ok(lines.iter().map(|line| terminal::line(&for_people(line))).collect())
}

/// Pretty-printed JSON that is safe to show on a terminal.
pub(crate) fn json(value: &impl Serialize) -> Result<String, CliError> {
    serde_json::to_string_pretty(value).map(|text| terminal::json(&text) + "\n").map_err(|cause| CliError::Output(cause.into()))
}
