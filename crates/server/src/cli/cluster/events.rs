//! `conclave cluster events`.

use std::io::Write;

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::utc;
use conclave_daemon::admin::events::{GetEvents, NodeEvent, NodeEvents};
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;

use crate::args::AsJson;
use crate::cli::listing;

pub(super) fn show(form: &AsJson, which: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let NodeEvents { events } = obtain(which, &GetEvents {})?;
    let text = if form.json { listing::json(&events)? } else { lines(&events) };
    out.write_all(text.as_bytes()).map_err(CliError::Output)
}

fn lines(events: &[NodeEvent]) -> String {
    events.iter().map(|event| terminal::line(&format!("{}  {}", utc(event.time_ms), event.text))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_is_a_line_with_its_time_in_utc() {
        let (event, text) = ("node_ended".to_owned(), "node 2 was stopped".to_owned());
        let event = NodeEvent { time_ms: 1_793_239_200_120, node: 1, event, about: Some(2), life: Some(3), text };
        assert_eq!(lines(&[event]), "2026-10-29 02:00:00 UTC  node 2 was stopped\n");
    }
}
