//! Gets one answer from several equal servers. A slow server keeps its chance while the next one is asked (RFC 8305 §5).

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::gate::CALLS_MAX;

/// The shortest wait for a server before the next one is asked too (RFC 8305 §5). It bounds the connections of one login.
const DELAY_MIN: Duration = Duration::from_millis(250);

/// Remembers where to begin, so that a dead server does not delay every login.
pub(crate) struct Failover<S>(watch::Sender<Option<Outcome<S>>>);

#[derive(Clone, Copy)]
struct Outcome<S> {
    server: S,
    has_failed: bool,
}

impl<S: Copy + PartialEq> Failover<S> {
    pub fn new() -> Failover<S> {
        Failover(watch::Sender::new(None))
    }

    /// Returns the first answer, or the causes of all failures. Each attempt must limit its own time.
    pub async fn ask<T, F>(&self, mut servers: Vec<S>, attempt: impl Fn(S) -> F) -> Result<T, String>
    where
        F: Future<Output = Result<T, String>>,
    {
        let first = self.first_of(&servers).unwrap_or(0);
        servers.rotate_left(first);

        // This leaves half of the time to the last server.
        let delay = (CALLS_MAX / 2 / servers.len().max(1) as u32).max(DELAY_MIN);
        let mut waiting = servers.into_iter();
        let mut running = FuturesUnordered::new();
        let mut causes = Vec::new();

        loop {
            if let Some(server) = waiting.next() {
                let answer = attempt(server);
                running.push(async move { (server, answer.await) });
            }

            let ended = tokio::select! {
                biased;
                ended = running.next() => ended,
                () = sleep(delay), if waiting.len() > 0 => continue,
            };
            match ended {
                Some((server, Ok(answer))) => {
                    self.0.send_replace(Some(Outcome { server, has_failed: false }));
                    return Ok(answer);
                }
                Some((_, Err(cause))) if causes.contains(&cause) => {}
                Some((_, Err(cause))) => causes.push(cause),
                None => return Err(causes.join("; ")),
            }
        }
    }

    /// Notes that a server has failed after its answer. The next call asks it last.
    pub fn note_failure(&self, server: S) {
        self.0.send_replace(Some(Outcome { server, has_failed: true }));
    }

    fn first_of(&self, servers: &[S]) -> Option<usize> {
        let last = (*self.0.borrow())?;
        let index = servers.iter().position(|server| *server == last.server)?;
        Some(index + usize::from(last.has_failed))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_next_server_is_asked_after_a_failure_or_a_delay_and_the_first_answer_wins() {
        // Each server has its milliseconds and its answer.
        for (servers, expected, expected_ms) in [
            (vec![(900, Ok("a")), (0, Ok("b"))], Ok("a"), 900),
            (vec![(3900, Ok("a")), (3900, Ok("b")), (0, Err("c")), (0, Err("d"))], Ok("a"), 3900),
            (vec![(4000, Err("a")), (10, Ok("b"))], Ok("b"), 1010),
            (vec![(10, Err("a")), (10, Ok("b"))], Ok("b"), 20),
            (vec![(10, Err("a")), (10, Err("b")), (10, Err("a"))], Err("a; b"), 30),
        ] {
            let attempt = |(ms, answer): (u64, Result<&'static str, &'static str>)| async move {
                sleep(Duration::from_millis(ms)).await;
                answer.map_err(str::to_owned)
            };

            let began = Instant::now();
            assert_eq!(Failover::new().ask(servers, attempt).await, expected.map_err(str::to_owned));
            assert_eq!(began.elapsed().as_millis(), expected_ms);
        }
    }
}
