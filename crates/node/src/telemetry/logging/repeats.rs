//! Suppresses repeated warnings and errors: each is logged at most once a minute, with the number of suppressed repeats.

use std::collections::HashMap;
use std::fmt::{Debug, Write};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tracing::field::{Field, Visit};
use tracing::{Event, Level};

use crate::locks::Locked;

/// The minimum interval between two identical warnings.
const MINUTE: Duration = Duration::from_secs(60);

/// The maximum number of distinct warnings to track. If more occur in one minute, all are forgotten, and may be logged again.
const KNOWN_MAX: usize = 256;

/// The warnings that were logged in the last minute, keyed by a hash of their text.
#[derive(Default)]
pub(super) struct Repeats(Mutex<HashMap<u64, Said>>);

struct Said {
    at: Instant,
    left_out: u64,
}

impl Repeats {
    /// Decides whether to log `event`. Returns `None` to suppress it as a repeat, or else the number of repeats that were
    /// suppressed since it was last logged. Only warnings and errors are ever suppressed.
    pub(super) fn judge(&self, event: &Event<'_>, now: Instant) -> Option<u64> {
        if *event.metadata().level() > Level::WARN {
            return Some(0);
        }
        let mut text = Text(DefaultHasher::new());
        event.metadata().callsite().hash(&mut text.0);
        event.record(&mut text);
        self.judge_text(text.0.finish(), now)
    }

    fn judge_text(&self, text: u64, now: Instant) -> Option<u64> {
        let mut known = self.0.locked();
        if let Some(said) = known.get_mut(&text) {
            if now.duration_since(said.at) < MINUTE {
                said.left_out += 1;
                return None;
            }
            return Some(std::mem::replace(said, Said { at: now, left_out: 0 }).left_out);
        }
        if known.len() >= KNOWN_MAX {
            known.retain(|_, said| now.duration_since(said.at) < MINUTE);
        }
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(text, Said { at: now, left_out: 0 });
        Some(0)
    }
}

struct Text(DefaultHasher);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        field.name().hash(&mut self.0);
        // This write only feeds a hasher, so it cannot fail.
        let _ = write!(self, "{value:?}");
    }
}

impl Write for Text {
    fn write_str(&mut self, text: &str) -> std::fmt::Result {
        self.0.write(text.as_bytes());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_is_said_once_a_minute_with_a_count() {
        let (repeats, start) = (Repeats::default(), Instant::now());
        let at = |second| start + Duration::from_secs(second);
        assert_eq!(repeats.judge_text(1, at(0)), Some(0));
        assert_eq!(repeats.judge_text(2, at(1)), Some(0), "another text");
        assert_eq!([10, 20, 59].map(|second| repeats.judge_text(1, at(second))), [None; 3]);
        assert_eq!(repeats.judge_text(1, at(60)), Some(3));
        assert_eq!(repeats.judge_text(1, at(61)), None);
        for text in 100..2000 {
            assert_eq!(repeats.judge_text(text, at(62)), Some(0));
        }
        assert!(repeats.0.lock().unwrap().len() <= KNOWN_MAX);
    }
}
