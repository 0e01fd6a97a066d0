//! The backend's settings in one shard's log. I35 and I36 judge each entry by the settings before it, so those must follow the
//! operator's: they never go back, and they are logged when the operator is told so.

use crate::judge::evidence::Evidence;
use crate::judge::{BackendEvent, Breach, ChosenSettings, Deed, LoggedEntry};

pub(super) struct LoggedSettings<'a> {
    /// In the order of the log. Empty in a run with fixed settings, where no entry can excuse a missing event or yes.
    pub changes: Vec<(&'a LoggedEntry, &'a ChosenSettings)>,
}

impl<'a> LoggedSettings<'a> {
    pub fn of(evidence: &Evidence<'a>, shard: u16) -> LoggedSettings<'a> {
        if versions(evidence).is_empty() {
            return LoggedSettings { changes: Vec::new() };
        }

        let entries = evidence.run.journal.iter().filter(|entry| entry.shard == shard && !entry.void);
        let changes = entries.filter_map(|entry| match &entry.deed {
            Deed::BackendSettings { settings } => Some((entry, settings)),
            _ => None,
        });
        LoggedSettings { changes: changes.collect() }
    }

    pub fn before(&self, entry: &LoggedEntry) -> Option<&'a ChosenSettings> {
        self.changes.iter().rfind(|(change, _)| change.index < entry.index).map(|(_, settings)| *settings)
    }

    /// Whether `entry` needs a question of this type, if its room is one of the configured ones.
    pub fn guards(&self, entry: &LoggedEntry, room: &str, kind: &str) -> bool {
        let Some(settings) = self.before(entry) else { return true };
        let prefixes = if kind == "join.requested" { &settings.guarded_joins } else { &settings.guarded_messages };
        prefixes.iter().any(|prefix| prefix == "*" || room.starts_with(prefix.as_str()))
    }
}

pub(super) fn check(evidence: &Evidence<'_>, shard: u16) -> Result<(), Breach> {
    let logged = LoggedSettings::of(evidence, shard);
    let versions = versions(evidence);

    let mut version = 0;
    for &(entry, settings) in &logged.changes {
        let Some(skipped) = versions[version..].iter().position(|set| *set == settings) else {
            let what = format!("entry {} of shard {shard} has old or unknown settings", entry.index);
            return Err(Breach::new(what, &[]).with(&[entry]));
        };
        version += skipped;
    }

    for &(line, event) in &evidence.backend {
        let BackendEvent::InForce { settings } = event else { continue };
        let committed = evidence.orders[&shard].possibly_at(line.at);
        if !logged.changes.iter().any(|(entry, logged)| entry.index <= committed && *logged == settings) {
            return Err(Breach::new(format!("shard {shard} confirms settings that it has not logged"), &[line]));
        }
    }
    Ok(())
}

/// What the operator has set, the oldest first.
fn versions<'a>(evidence: &Evidence<'a>) -> Vec<&'a ChosenSettings> {
    let versions = evidence.backend.iter().filter_map(|&(_, event)| match event {
        BackendEvent::Set { settings } => Some(settings),
        _ => None,
    });
    versions.collect()
}
