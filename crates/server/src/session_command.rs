//! `conclave session`: lists and ends the sessions of clients.

use std::io::Write;

use crate::admin::asking::{AskError, connect};
use crate::admin::sessions::SessionLine;
use crate::admin::{Answer, Ask};
use crate::args::{Session, SessionCommand};
use crate::listing;

/// Carries out a command, and prints the result.
pub fn run(asked: &Session, out: &mut impl Write) -> Result<(), AskError> {
    let text = match &asked.command {
        SessionCommand::List(form) => {
            let take = |answer| match answer {
                Answer::Sessions { sessions, more } => Some((sessions, more)),
                _ => None,
            };
            let ask = |behind| Ask::SessionList { behind };
            let sessions = listing::all(&asked.node, ask, take, |line: &SessionLine| &line.jid)?;
            listing::print(&sessions, form, "there are no sessions", |line| format!("{} on node {}", line.jid, line.node))?
        }
        SessionCommand::End { jid } => {
            let ask = Ask::SessionEnd { jid: jid.clone() };
            let Answer::SessionsEnded { sessions } = connect(&asked.node)?.obtain(&ask)? else { return Err(AskError::strange()) };
            let plural = if sessions == 1 { "" } else { "s" };
            format!("{sessions} session{plural} closed\n")
        }
    };
    out.write_all(text.as_bytes()).map_err(AskError::Output)
}
