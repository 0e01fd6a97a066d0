//! Messages at an even rate, and what each occupant hears of them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, interval, sleep};

use crate::Result;
use crate::client::{Ear, Mark, message};

/// How long the last messages may take to arrive.
const LAST_MAX: Duration = Duration::from_secs(10);

/// Everything that one occupant heard.
#[derive(Default)]
pub struct Heard {
    /// The numbers of messages and when they came, in that order.
    pub messages: Vec<(u32, Instant)>,
    /// The numbers of messages that were refused.
    pub refused: Vec<u32>,
    /// The stanzas that showed somebody leaving, and when they came.
    pub left: Vec<(String, Instant)>,
    /// When the stream ended, if it did.
    pub ended: Option<Instant>,
}

/// The listening task writes to it, and the measurement reads it at the end.
pub type SharedHeard = Rc<RefCell<Heard>>;

/// Listens until the stream ends or the task is aborted.
pub fn listen(mut ear: Ear) -> (SharedHeard, JoinHandle<()>) {
    let heard = SharedHeard::default();
    let hearing = heard.clone();
    let task = spawn_local(async move {
        // The read may fail if the node was killed. That ends the stream too.
        while ear.read().await.unwrap_or(false) {
            let (now, mut heard) = (Instant::now(), hearing.borrow_mut());
            ear.marks(|mark| match mark {
                Mark::Message(number) => heard.messages.push((number, now)),
                Mark::Refused(number) => heard.refused.push(number),
                Mark::Left(stanza) => heard.left.push((String::from_utf8_lossy(stanza).into_owned(), now)),
                Mark::Request => {}
            });
        }
        hearing.borrow_mut().ended = Some(Instant::now());
    });
    (heard, task)
}

/// Several senders that speak in turn.
pub struct Speech {
    pub room: String,
    pub mouths: Vec<OwnedWriteHalf>,
    /// The time between two messages, from whichever sender.
    pub every: Duration,
    /// When each message was written, by its number.
    pub said: Rc<RefCell<Vec<Instant>>>,
    /// The senders stop when this is false.
    pub goes_on: Rc<Cell<bool>>,
}

impl Speech {
    /// Speaks at an even rate, and does not wait for answers. Returns the connections, because an occupant whose connection is
    /// dropped leaves.
    pub async fn speak(mut self) -> Result<Vec<OwnedWriteHalf>> {
        let mut turns = interval(self.every);
        for number in 0_u32.. {
            turns.tick().await;
            if !self.goes_on.get() {
                break;
            }
            let line = message(&self.room, number);
            self.said.borrow_mut().push(Instant::now());
            let turn = number as usize % self.mouths.len();
            self.mouths[turn].write_all(line.as_bytes()).await?;
        }
        Ok(self.mouths)
    }
}

/// Waits until each occupant has heard of every message, but no longer than [`LAST_MAX`].
pub async fn await_last(hearings: &[SharedHeard], messages: usize) {
    let start = Instant::now();
    let owed = |hearing: &SharedHeard| {
        let heard = hearing.borrow();
        heard.messages.len() + heard.refused.len() < messages
    };
    while start.elapsed() < LAST_MAX && hearings.iter().any(owed) {
        sleep(Duration::from_millis(20)).await;
    }
}
