//! A scenario: its clients, then its steps.

use std::path::{Path, PathBuf};

use conclave_xmpp::{Element, FullJid};

use crate::block::{Block, blocks, is_comment};
use crate::cast::{Cast, ScriptClient};
use crate::domains::{Rename, renamed};
use crate::fault::{self, FaultKind, Victim};
use crate::stanza_text::{LineError, stanzas};

/// A `.scs` file.
#[derive(Clone, Debug)]
pub struct Script {
    /// The file that it was read from.
    pub path: PathBuf,
    /// Its first comment.
    pub title: Option<String>,
    /// Its `## tag` lines.
    pub tags: Vec<String>,
    /// The clients, in order of appearance.
    pub clients: Vec<ScriptClient>,
    pub steps: Vec<ScriptStep>,
    /// The domains that were replaced when it was read.
    pub renames: Vec<Rename>,
}

/// One thing that a client does or sees, or that happens to a node.
#[derive(Clone, Debug)]
pub struct ScriptStep {
    /// The line on which it begins, from 1.
    pub line: usize,
    /// The text of that line.
    pub text: String,
    /// The client of the step, as an index into [`Script::clients`]. `None` if the step is about nodes.
    pub client: Option<usize>,
    pub act: StepAction,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepAction {
    /// Logs in and binds a resource. The client sends no initial presence.
    Connect,
    /// Closes the stream.
    Disconnect,
    Send(Vec<Element>),
    /// Waits for stanzas in this order, each with the line on which it stands.
    Receive(Vec<(usize, Element)>),
    /// Makes sure that nothing comes for a while.
    ReceiveNothing,
    /// Resumes the session (XEP-0198) at another node.
    Resume,
    Fault(Victim, FaultKind),
    /// Ends all faults.
    Recover,
}

/// Why a script cannot be played.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    #[error("{}: {source}", path.display())]
    Unreadable { path: PathBuf, source: std::io::Error },
    /// A line is not in the scansion language.
    #[error("{}:{line}: {what}", path.display())]
    Wrong {
        path: PathBuf,
        /// The line, from 1.
        line: usize,
        /// What is wrong, and how to write it.
        what: String,
    },
}

impl Script {
    pub fn read(path: &Path) -> Result<Script, ScriptError> {
        Script::read_renamed(path, &[])
    }

    /// Reads a script, and replaces domains in it.
    pub fn read_renamed(path: &Path, renames: &[Rename]) -> Result<Script, ScriptError> {
        let unreadable = |source| ScriptError::Unreadable { path: path.to_owned(), source };
        let text = renamed(&std::fs::read_to_string(path).map_err(unreadable)?, renames);
        Ok(Script { renames: renames.to_vec(), ..Script::parse(path, &text)? })
    }

    /// Reads the text of a script. `path` is for error messages.
    pub fn parse(path: &Path, text: &str) -> Result<Script, ScriptError> {
        let text = text.trim_start_matches('\u{feff}');
        parse(path, text).map_err(|fault| fault.in_file(path))
    }

    /// Every client's name and address, which [`stanzas`] needs.
    pub fn names(&self) -> Vec<(&str, &FullJid)> {
        names(&self.clients)
    }

    /// The first step that needs a [`Cluster`](crate::Cluster).
    pub fn first_fault(&self) -> Option<&ScriptStep> {
        self.steps.iter().find(|step| matches!(step.act, StepAction::Resume | StepAction::Fault(..) | StepAction::Recover))
    }

    /// The error for a line of this script.
    pub fn wrong(&self, line: usize, what: String) -> ScriptError {
        ScriptError::Wrong { path: self.path.clone(), line, what }
    }
}

impl ScriptStep {
    /// The stanzas that the step sends.
    pub fn sent(&self) -> &[Element] {
        match &self.act {
            StepAction::Send(stanzas) => stanzas,
            _ => &[],
        }
    }
}

impl LineError {
    /// The same fault, with the name of the file.
    pub fn in_file(self, path: &Path) -> ScriptError {
        ScriptError::Wrong { path: path.to_owned(), line: self.line, what: self.what }
    }
}

fn parse(path: &Path, text: &str) -> Result<Script, LineError> {
    let mut lines = text.lines().enumerate().map(|(index, line)| (index + 1, line));
    let cast = Cast::parse(&mut lines)?;
    let blocks = blocks(lines).map_err(|line| LineError { line, what: "this line must follow a step".to_owned() })?;
    let steps = blocks.iter().map(|block| step(block, &cast.clients)).collect::<Result<_, _>>()?;
    Ok(Script { path: path.to_owned(), title: cast.title, tags: cast.tags, clients: cast.clients, steps, renames: Vec::new() })
}

fn names(clients: &[ScriptClient]) -> Vec<(&str, &FullJid)> {
    clients.iter().map(|client| (client.name.as_str(), &client.jid)).collect()
}

fn step(block: &Block<'_>, clients: &[ScriptClient]) -> Result<ScriptStep, LineError> {
    let fault = |what: String| LineError { line: block.line, what };
    let Some((client, rest)) = whose(block.head, clients) else {
        let act = fault::parse(block.head, clients).unwrap_or_else(|| Err(no_client(block.head, clients))).map_err(fault)?;
        return Ok(ScriptStep { line: block.line, text: block.head.to_owned(), client: None, act: alone(block, "", act)? });
    };

    let (verb, after) = verb(rest);
    let act = match verb {
        "connects" => alone(block, after, StepAction::Connect)?,
        "disconnects" => alone(block, after, StepAction::Disconnect)?,
        "resumes" => alone(block, after, StepAction::Resume)?,
        "receives" if after == "nothing" => alone(block, "", StepAction::ReceiveNothing)?,
        "sends" => StepAction::Send(written(block, after, clients)?.into_iter().map(|(_, stanza)| stanza).collect()),
        "receives" => StepAction::Receive(written(block, after, clients)?),
        other => return Err(fault(format!("unknown action `{other}`; use `connects`, `disconnects`, `sends:` or `receives:`"))),
    };
    Ok(ScriptStep { line: block.line, text: block.head.to_owned(), client: Some(client), act })
}

/// The client whose name begins the line, and the rest of the line. The longest name wins, so `Anna's phone` is not taken for
/// `Anna`.
pub(crate) fn whose<'a>(head: &'a str, clients: &[ScriptClient]) -> Option<(usize, &'a str)> {
    let named = clients.iter().enumerate().filter_map(|(index, client)| {
        let rest = head.strip_prefix(client.name.as_str())?;
        rest.starts_with([' ', '\t']).then_some((index, client.name.len(), rest.trim()))
    });
    named.max_by_key(|(_, length, _)| *length).map(|(index, _, rest)| (index, rest))
}

pub(crate) fn no_client(head: &str, clients: &[ScriptClient]) -> String {
    let known: Vec<&str> = clients.iter().map(|client| client.name.as_str()).collect();
    format!("`{head}` does not begin with a client's name; the clients are: {}", known.join(", "))
}

/// The verb without its colon, and the text after it on the line.
fn verb(rest: &str) -> (&str, &str) {
    let end = rest.find([':', ' ', '\t']).unwrap_or(rest.len());
    let after = rest[end..].trim_start();
    (&rest[..end], after.strip_prefix(':').unwrap_or(after).trim())
}

fn alone(block: &Block<'_>, after: &str, act: StepAction) -> Result<StepAction, LineError> {
    let below = block.body.iter().find(|(_, line)| !is_comment(line));
    match below {
        Some((line, _)) => Err(LineError { line: *line, what: format!("`{}` takes no indented lines", block.head) }),
        None if after.is_empty() => Ok(act),
        None => Err(LineError { line: block.line, what: format!("unexpected `{after}`") }),
    }
}

/// The stanzas of a step. They are on its line, below it, or both.
fn written(block: &Block<'_>, after: &str, clients: &[ScriptClient]) -> Result<Vec<(usize, Element)>, LineError> {
    let first = (!after.is_empty()).then_some((block.line, after));
    let body: Vec<(usize, &str)> = first.into_iter().chain(block.body.iter().copied()).collect();
    let stanzas = stanzas(&body, &names(clients))?;
    if stanzas.is_empty() {
        return Err(LineError { line: block.line, what: "a stanza is missing: write it indented below this line".to_owned() });
    }
    Ok(stanzas)
}

#[cfg(test)]
#[path = "script_tests.rs"]
mod tests;
