//! Rate-limits the logging of floods of similar events. Logs one line a minute, with the latest event and the number of events.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::sleep;

use crate::locks::Locked;
use crate::tasks;

const MINUTE: Duration = Duration::from_secs(60);

/// Collects events of one kind. The first is logged at once. Later ones are summarized at the end of each minute.
pub struct Seldom<T>(Arc<Mutex<Collected<T>>>);

struct Collected<T> {
    /// Whether the task that logs a summary each minute is running.
    is_awaited: bool,
    last: Option<T>,
    number: u64,
}

impl<T: Send + 'static> Seldom<T> {
    /// Records an event. `log` writes the log line; it receives the latest event and the number of events.
    pub fn note(&self, event: T, log: fn(&T, u64)) {
        let mut collected = self.0.locked();
        if collected.is_awaited {
            collected.last = Some(event);
            collected.number += 1;
            return;
        }
        collected.is_awaited = true;
        drop(collected);
        log(&event, 1);
        tasks::spawn(log_each_minute(self.0.clone(), log));
    }
}

/// Logs a summary each minute. Returns after a minute without events.
async fn log_each_minute<T>(events: Arc<Mutex<Collected<T>>>, log: fn(&T, u64)) {
    loop {
        sleep(MINUTE).await;
        let (last, number) = {
            let mut collected = events.locked();
            collected.is_awaited = collected.last.is_some();
            (collected.last.take(), std::mem::take(&mut collected.number))
        };
        match last {
            Some(last) => log(&last, number),
            None => return,
        }
    }
}

impl<T> Default for Seldom<T> {
    fn default() -> Seldom<T> {
        Seldom(Arc::new(Mutex::new(Collected { is_awaited: false, last: None, number: 0 })))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    static LOGGED: Mutex<Vec<(char, u64)>> = Mutex::new(Vec::new());

    #[tokio::test(start_paused = true)]
    async fn a_flood_is_one_line_a_minute() {
        let log = |event: &char, number| LOGGED.lock().unwrap().push((*event, number));
        let seldom = Seldom::default();
        "abcd".chars().for_each(|event| seldom.note(event, log));
        assert_eq!(*LOGGED.lock().unwrap(), [('a', 1)]);
        sleep(MINUTE * 2 / 3).await;
        seldom.note('e', log);
        sleep(MINUTE).await;
        assert_eq!(*LOGGED.lock().unwrap(), [('a', 1), ('e', 4)]);
        seldom.note('f', log);
        sleep(MINUTE * 3).await;
        seldom.note('g', log);
        assert_eq!(*LOGGED.lock().unwrap(), [('a', 1), ('e', 4), ('f', 1), ('g', 1)]);
    }
}
