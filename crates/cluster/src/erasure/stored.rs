//! The window as a text file: the running time, a line for each sample, and the SHA-256 of all that.

use conclave_meta::Limit;
use sha2::{Digest, Sha256};

use super::series::Series;
use super::{Rule, UndoWindow};

const CALENDAR: &str = "calendar";
const SHARD: &str = "shard";
const TRASH: &str = "trash";
const TRASH_CALENDAR: &str = "trash_calendar";

impl UndoWindow {
    /// The content of the file.
    pub fn to_text(&self) -> String {
        let mut text = format!("{}\n", self.running_ms);
        for (rule, series) in &self.series {
            text.extend(series.samples().map(|(value, seen_ms)| format!("{} {value} {seen_ms}\n", rule.name())));
        }

        let checksum = hex::encode(Sha256::digest(&text));
        text + &checksum
    }

    /// `None` if the file is damaged. Skips the rules of later versions.
    pub fn from_text(file: &str) -> Option<UndoWindow> {
        let (text, checksum) = file.split_at(file.rfind('\n')? + 1);
        if hex::encode(Sha256::digest(text)) != checksum {
            return None;
        }

        let mut lines = text.lines();
        let mut window = UndoWindow { running_ms: lines.next()?.parse().ok()?, ..UndoWindow::default() };
        for line in lines {
            let [name, value, seen_ms] = Vec::from_iter(line.split(' '))[..] else { return None };
            let Some(rule) = Rule::named(name) else { continue };
            let (value, seen_ms) = (value.parse().ok()?, seen_ms.parse::<u64>().ok()?.min(window.running_ms));

            let series = window.series.entry(rule).or_insert_with(|| Series::of(value, seen_ms));
            series.note(value, 0, seen_ms.max(series.last_seen_ms()));
        }
        Some(window)
    }
}

impl Rule {
    fn name(self) -> String {
        match self {
            Rule::Limit(limit) => limit.key().to_owned(),
            Rule::Calendar => CALENDAR.to_owned(),
            Rule::TrashCalendar => TRASH_CALENDAR.to_owned(),
            Rule::ShardClock(shard) => format!("{SHARD}-{shard}"),
            Rule::TrashClock(shard) => format!("{TRASH}-{shard}"),
        }
    }

    fn named(name: &str) -> Option<Rule> {
        match name.split_once('-') {
            Some((SHARD, shard)) => shard.parse().ok().map(Rule::ShardClock),
            Some((TRASH, shard)) => shard.parse().ok().map(Rule::TrashClock),
            Some(_) => None,
            None if name == CALENDAR => Some(Rule::Calendar),
            None if name == TRASH_CALENDAR => Some(Rule::TrashCalendar),
            None => Limit::named(name).map(Rule::Limit),
        }
    }
}
