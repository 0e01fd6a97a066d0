//! Lists that commands get in pages and print.

use serde::Serialize;

use crate::admin::asking::{AskError, connect};
use crate::admin::{Answer, Ask};
use crate::args::{AsJson, WhichNode};
use crate::complaint::complain;
use crate::terminal;

/// Fetches all pages. `ask` gets the key of the last item. `take` extracts the items of a response, and whether more follow.
pub(crate) fn all<T>(
    node: &WhichNode,
    ask: impl Fn(Option<String>) -> Ask,
    take: impl Fn(Answer) -> Option<(Vec<T>, bool)>,
    key: impl Fn(&T) -> &str,
) -> Result<Vec<T>, AskError> {
    let mut client = connect(node)?;
    let mut all: Vec<T> = Vec::new();
    loop {
        let behind = all.last().map(|line| key(line).to_owned());
        let (lines, more) = take(client.obtain(&ask(behind))?).ok_or_else(AskError::strange)?;
        let came = !lines.is_empty();
        all.extend(lines);
        if !(more && came) {
            return Ok(all);
        }
    }
}

/// The lines as JSON, or one a line for people. If there are none, people are told so on standard error, so that scripts get an
/// empty output.
pub(crate) fn print<T: Serialize>(
    lines: &[T],
    form: &AsJson,
    none: &str,
    for_people: impl Fn(&T) -> String,
) -> Result<String, AskError> {
    if form.json {
        return json(&lines);
    }
    if lines.is_empty() {
        complain(&none);
    }
    Ok(lines.iter().map(|line| terminal::line(&for_people(line))).collect())
}

/// Something as JSON that people can read, too.
pub(crate) fn json(value: &impl Serialize) -> Result<String, AskError> {
    serde_json::to_string_pretty(value).map(|text| terminal::json(&text) + "\n").map_err(|cause| AskError::Output(cause.into()))
}
