//! `conclave reload` and `conclave log`.

use std::io::Write;

use crate::admin::asking::{AskError, connect};
use crate::admin::{Answer, Ask};
use crate::args::WhichNode;

/// Makes a node read its certificate again.
pub fn reload(node: &WhichNode, out: &mut impl Write) -> Result<(), AskError> {
    obey(node, &Ask::Reload, out)
}

/// Changes what a node logs.
pub fn log(level: &str, seconds: Option<u64>, node: &WhichNode, out: &mut impl Write) -> Result<(), AskError> {
    obey(node, &Ask::Log { level: level.to_owned(), seconds }, out)
}

pub(crate) fn obey(node: &WhichNode, ask: &Ask, out: &mut impl Write) -> Result<(), AskError> {
    match connect(node)?.obtain(ask)? {
        Answer::Obeyed { text } => writeln!(out, "{text}").map_err(AskError::Output),
        _ => Err(AskError::strange()),
    }
}
