//! What is wrong with the settings, and where.

use std::fmt;
use std::path::PathBuf;

use crate::ErrorList;

/// How many errors a refusal lists. A file with more is probably no settings file.
const COMPLAINTS_MAX: usize = 20;

/// The errors in the settings, one line each. There is at least one.
#[derive(Debug, thiserror::Error)]
#[error("the settings cannot be used\n  {}", .lines.join("\n  "))]
pub struct SettingsError {
    lines: Vec<String>,
}

pub(super) type Complaints = ErrorList<Complaint>;

pub(super) fn no_complaints() -> Complaints {
    ErrorList::new(COMPLAINTS_MAX)
}

#[derive(Debug)]
pub(super) struct Complaint {
    place: ValueSource,
    text: String,
}

/// Where a setting's value came from. The variants sort in the order in which these sources are read.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum ValueSource {
    /// A position in the settings file. `line` and `column` count from 1.
    File {
        path: PathBuf,
        line: usize,
        column: usize,
    },
    WholeFile(PathBuf),
    Variable(String),
    /// A command-line flag, including its leading dashes.
    Flag(String),
    /// The error has no single source: a setting is missing, or a combination of settings is invalid.
    Nowhere,
}

impl SettingsError {
    pub(super) fn new(complaints: Complaints) -> SettingsError {
        let remainder = complaints.remainder();
        let mut complaints = complaints.into_first();
        complaints.sort_by(|one, other| one.place.cmp(&other.place));
        SettingsError { lines: complaints.iter().map(Complaint::to_string).chain(remainder).collect() }
    }

    pub(super) fn of(complaint: Complaint) -> SettingsError {
        SettingsError { lines: vec![complaint.to_string()] }
    }
}

impl ValueSource {
    /// Describes the source for a message, such as a flag or a position in the file.
    pub(super) fn source(&self) -> String {
        match self {
            ValueSource::File { path, line, .. } => format!("file {}:{line}", path.display()),
            ValueSource::Variable(name) => format!("variable {name}"),
            ValueSource::Flag(name) => format!("flag {name}"),
            ValueSource::WholeFile(_) | ValueSource::Nowhere => self.to_string(),
        }
    }
}

impl Complaint {
    pub(super) fn new(place: ValueSource, text: impl Into<String>) -> Complaint {
        Complaint { place, text: text.into() }
    }
}

impl fmt::Display for Complaint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.place {
            ValueSource::Nowhere => f.write_str(&self.text),
            place => write!(f, "{place}: {}", self.text),
        }
    }
}

impl fmt::Display for ValueSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ValueSource::File { path, line, column } => write!(f, "{}:{line}:{column}", path.display()),
            ValueSource::WholeFile(path) => write!(f, "{}", path.display()),
            ValueSource::Variable(name) | ValueSource::Flag(name) => f.write_str(name),
            ValueSource::Nowhere => Ok(()),
        }
    }
}
