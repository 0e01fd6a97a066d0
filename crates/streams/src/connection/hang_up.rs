//! Routes what a client has sent before it hung up.
//!
//! A script often closes its socket right after its last stanza. The server's next write then fails, while stanzas still wait
//! in the socket. Without stream management, that client never learns which of them were lost.

use std::io;
use std::time::Duration;

use conclave_xmpp::stream::Action;
use tokio::time::{sleep, sleep_until};
use tracing::info;

use super::Connection;
use super::backpressure::asks_for_page;
use super::refusals::session_ended;
use super::transfer::read;
use crate::router;

/// How long a session outlives its client's socket. The rate limit still holds, and the session keeps its nicknames meanwhile.
const REMAINING_INPUT_MAX: Duration = Duration::from_secs(60);

enum Routed {
    All,
    UntilUnheard,
}

pub(super) fn is_hang_up(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset)
}

impl Connection {
    /// Writes nothing. Stanzas for the client stay in the session's queue, as after any lost connection.
    pub(super) async fn route_remaining_input(&mut self) {
        let Some(handle) = self.session.as_ref().map(|session| session.handle().clone()) else { return };

        let cause = tokio::select! {
            biased;
            routed = self.route_to_end() => match routed {
                Routed::All => return,
                Routed::UntilUnheard => "its session has ended, or the node is stopping",
            },
            _ = session_ended(handle.clone()) => "its session has ended",
            () = sleep(REMAINING_INPUT_MAX) => "it was far ahead of its rate limit",
        };
        info!(session = %handle.session.jid, "dropping the last stanzas of a client that has hung up, because {cause}");
    }

    async fn route_to_end(&mut self) -> Routed {
        while let Some(session) = self.session.as_mut().filter(|session| session.is_heard()) {
            match self.actions.pop_front() {
                // Nobody reads the results of an archive query, and they could fill the queue.
                Some(Action::Stanza(stanza)) if !asks_for_page(&stanza) => {
                    self.meter.count_local(&stanza, &self.terms.hub.service_domain);
                    router::route(&mut session.requests, stanza, &self.terms).await;
                }
                Some(Action::Closing | Action::Close) => return Routed::All,
                Some(Action::Skipped { stanzas }) => self.meter.count_skipped(stanzas),
                Some(_) => {}
                None => {
                    if let Some(pause) = self.meter.pause() {
                        sleep_until(pause).await;
                    }

                    let Ok(1..) = read(&mut self.io, &mut self.stream, &mut self.actions).await else { return Routed::All };
                }
            }
        }
        Routed::UntilUnheard
    }
}
