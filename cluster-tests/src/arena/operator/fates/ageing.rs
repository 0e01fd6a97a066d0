//! Lets hours pass in a moment. The nodes restart with the clocks and the running times that they would have by then.

use std::fs;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use conclave_node::membership::raft_dir;
use conclave_xmpp::Timestamp;
use sha2::{Digest, Sha256};

use crate::arena::operator::Finding;
use crate::arena::operator::site::Site;

const HOUR_MS: u64 = 3_600_000;

impl Site {
    pub(super) fn age(&mut self, hours: u64) -> Result<(), Finding> {
        let end = self.fates.model.hour + hours;
        loop {
            let stop = self.fates.model.next_stop(end);
            self.restart_after(stop - self.fates.model.hour)?;
            self.fates.model.age_until(stop);
            if stop == end {
                return Ok(());
            }
            self.check_fates()?;
        }
    }

    pub(super) fn restart_after(&mut self, hours: u64) -> Result<(), Finding> {
        self.start_all()?;
        self.note(&format!("{hours} hours pass"));

        let nodes = self.arena.nodes();
        nodes.iter().try_for_each(|node| self.kill(*node))?;

        let ms = hours * HOUR_MS;
        self.troubles.clocks_ahead_ms += ms as i64;
        for node in &nodes {
            add_running_time(&raft_dir(&self.arena.node_dir(*node)).join("undo-window"), ms)?;
            self.give_present_time(*node)?;
        }

        self.fates.refused.clear();
        self.start(&nodes)?;
        self.await_healthy()?;

        // Nodes delete expired segments hourly, and whenever they release a limit. No step sets this one.
        self.run("trash erase", &["archive_bytes_max"]).map(drop)
    }

    /// Without the saved time, the node would take the hours for downtime, in which nothing ages.
    pub(super) fn give_present_time(&self, node: u32) -> Result<(), String> {
        let ahead_ms = self.troubles.clocks_ahead_ms;
        self.arena.set_clock(node, ahead_ms, 0)?;

        let real = SystemTime::now().duration_since(UNIX_EPOCH).map_err(|error| error.to_string())?;
        let now = Timestamp((real.as_millis() as u64).saturating_add_signed(ahead_ms));
        let path = self.arena.node_dir(node).join("time");
        fs::write(&path, now.to_string()).map_err(|error| format!("{}: {error}", path.display()))
    }
}

fn add_running_time(window: &Path, ms: u64) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("{}: {error}", window.display());
    let text = fs::read_to_string(window).map_err(failed)?;

    let later = later_window(&text, ms).ok_or_else(|| format!("{} has an unknown format", window.display()))?;
    fs::write(window, later).map_err(failed)
}

/// The window of a node that has run for `ms` longer, with steady clocks and limits. Only the last sample of each rule stays in
/// force meanwhile. The edit goes by the text, so it covers the rules of every version.
fn later_window(file: &str, ms: u64) -> Option<String> {
    let (content, _checksum) = file.rsplit_once('\n')?;
    let mut lines = content.lines().peekable();
    let running_ms = lines.next()?.parse::<u64>().ok()? + ms;

    let mut text = format!("{running_ms}\n");
    while let Some(line) = lines.next() {
        let [rule, value, _seen_ms] = Vec::from_iter(line.split(' '))[..] else { return None };
        let is_former = lines.peek().is_some_and(|next| next.split(' ').next() == Some(rule));
        text += &if is_former { format!("{line}\n") } else { format!("{rule} {value} {running_ms}\n") };
    }

    let checksum = hex::encode(Sha256::digest(&text));
    Some(text + &checksum)
}

#[cfg(test)]
mod tests {
    use conclave_cluster::erasure::UndoWindow;
    use conclave_meta::Limit;
    use conclave_muc::ClockGaps;

    use super::*;

    #[test]
    fn a_lowered_limit_is_in_force_after_the_window_has_aged_by_undo_hours() {
        let sample = |window: &mut UndoWindow, days: u64| {
            let value_of = |limit| if limit == Limit::UndoHours { 72 } else { days };
            window.sample(window.running_ms(), value_of, Timestamp(window.running_ms()), &ClockGaps::default());
        };
        let mut window = UndoWindow::default();
        sample(&mut window, 30);
        sample(&mut window, 2);

        for (hours, mildest) in [(71, None), (72, Some(2))] {
            let mut later = UndoWindow::from_text(&later_window(&window.to_text(), hours * HOUR_MS).unwrap()).unwrap();
            sample(&mut later, 2);
            assert_eq!(later.mildest(Limit::ArchiveDays), mildest, "{hours} hours");
        }
    }
}
