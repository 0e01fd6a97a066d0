//! Discards a node's corrupt data so that it can start again. Only an operator may request this, and only for a node without
//! peers.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use crate::consensus;
use crate::data_dir::DataDir;
use crate::disk;
use crate::log::{self, Log, LogError};
use crate::open_error::advice;
use crate::settings::Sizes;
use crate::state::{self, Scope, StateError, StateStore};
use crate::{OpenError, log_jump};

/// A report for the operator of the data that a repair discarded.
#[derive(Debug)]
pub struct Loss {
    /// One sentence for each piece of discarded data; empty if nothing was corrupt.
    pub lost: Vec<String>,
    /// The directory in which the repair saved the damaged log files; `None` if it saved none.
    pub copy: Option<PathBuf>,
}

impl fmt::Display for Loss {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lost.is_empty() {
            return write!(formatter, "No corruption found; nothing was changed.");
        }
        writeln!(formatter, "Discarded:")?;
        self.lost.iter().try_for_each(|lost| writeln!(formatter, "  {lost}"))?;
        match &self.copy {
            Some(copy) => write!(formatter, "The original files are in {}.", copy.display()),
            None => write!(formatter, "The original files are next to the new ones."),
        }
    }
}

/// Discards the corrupt data of a stopped node without peers, so that it can start again. Keeps a copy of the corrupt files.
///
/// Fails if the node has peers. Such a node must not vote after losing acknowledged entries, and its peers may still have them.
pub fn accept_loss(dir: &Path) -> Result<Loss, OpenError> {
    let data_dir = DataDir::inspect(dir)?;
    if !data_dir.record.alone {
        let reason = "this node has peers, so accepting data loss is not allowed".to_owned();
        return Err(OpenError::Damaged { file: dir.join("identity"), offset: None, reason, advice: advice(false, "") });
    }
    let mut loss = Loss { lost: Vec::new(), copy: None };
    let log = repair_log(&data_dir, &mut loss)?;
    repair_state(&data_dir, &log, &mut loss)?;
    log.close();
    Ok(loss)
}

fn repair_log(data_dir: &DataDir, loss: &mut Loss) -> Result<Log, OpenError> {
    let settings = || disk::log_settings(Sizes::default(), data_dir);
    match Log::open(settings()) {
        Err(LogError::Damaged { .. }) => {
            log_jump::mark_entries_lost(&data_dir.path)?;
            let copy = free_name(&data_dir.path, "log.damaged");
            let report = log::accept_loss(settings(), &copy).map_err(|error| disk::log_error(error, ""))?;
            loss.lost.push(report.to_string());
            loss.copy = Some(copy);
            Log::open(settings()).map_err(|error| disk::log_error(error, ""))
        }
        opened => opened.map_err(|error| disk::log_error(error, "")),
    }
}

/// Repairs the state store. A lost checkpoint must be rebuilt from the group's log. If the needed entries have been purged, the
/// group gets an empty state.
///
/// Nothing is salvaged from a corrupt database: in tests with flipped bits, sled returned either everything or nothing.
fn repair_state(data_dir: &DataDir, log: &Log, loss: &mut Loss) -> Result<(), OpenError> {
    let dir = &data_dir.path;
    let failed = |error: StateError| disk::state_error(dir, error);
    let (state, stored) = match disk::read_state(dir, log, Scope::All) {
        Ok(opened) => opened,
        Err(StateError::Damaged { path, reason }) => {
            let aside = state::set_aside(dir).map_err(|source| OpenError::Io { what: "move aside", path, source })?;
            loss.lost.push(format!("State database: {reason}. It was moved to {}.", aside.display()));
            (StateStore::open(dir).map_err(failed)?, BTreeMap::new())
        }
        Err(error) => return Err(failed(error)),
    };
    for group in disk::raft_groups(log) {
        let extent = log.extent(group);
        // A group that has lost its log and its state has no voters. It could neither elect a leader nor be created again. So
        // mark its log as purged. The code below then makes this node the group's only voter.
        if extent.purged.is_none() && extent.last.is_none() && !stored.contains_key(&group) {
            log.purge(group, 0, consensus::beginning_at(0), None).map_err(|error| disk::log_error(error, ""))?;
        }
        let Some((purged, note)) = log.extent(group).purged else { continue };
        if stored.get(&group).is_none_or(|stored| stored.index < purged) {
            let note =
                consensus::alone_at(note, data_dir.record.node).map_err(|error| disk::unreadable(dir, error.to_string()))?;
            state.replace(group, purged, note, std::iter::empty()).map_err(failed)?;
            loss.lost.push(match extent.purged {
                Some(_) => format!(
                    "Group {group}: all state up to entry {purged}. The group restarts empty and applies the later entries."
                ),
                None => format!("Group {group}: all entries. The group restarts empty."),
            });
        }
    }
    state.close();
    Ok(())
}

fn free_name(dir: &Path, name: &str) -> PathBuf {
    (1..).map(|n| dir.join(format!("{name}-{n}"))).find(|path| !path.exists()).unwrap_or_else(|| dir.join(name))
}
