//! Backpressure for IQs (I24 in `docs/reference/guarantees.md`). A client's IQ waits until the session's queue has space for the
//! answer. Meanwhile the node handles no later stanza of that client, but keeps writing to its connection.
//!
//! Without stream management, the connection stops reading, so TCP makes the client wait. With stream management, the client's
//! acknowledgements free queue space, but they arrive behind the IQ. So the connection reads ahead, and handles them first.

use std::time::Duration;

use conclave_xmpp::stream::{Action, Managing};
use conclave_xmpp::{Stanza, ns};
use tokio::time::Instant;

use super::Connection;

/// The read-ahead limit, enough for about a thousand archive queries. While a stanza waits, the connection reads ahead to find
/// the client's `<a/>`. At this limit it stops reading, and so cannot receive an `<a/>`. Archive queries then stop waiting for
/// one.
const AHEAD_BYTES_MAX: usize = 256 * 1024;

/// How long an archive query waits for the client to free queue space with an `<a/>`. After this time, the query runs anyway. Its
/// results may then evict unacknowledged stanzas, which can make resumption fail.
const ACKNOWLEDGED_WITHIN: Duration = Duration::from_secs(5);

/// The state for reading ahead. When backpressure delays a client's stanza, the connection keeps reading to find XEP-0198 acks.
#[derive(Default)]
pub(super) struct Ahead {
    /// The bytes read from the client since the connection began to hold its stanzas back.
    bytes: usize,
    patience: Patience,
}

/// The state of the timeout for the client's next acknowledgement.
#[derive(Default)]
enum Patience {
    #[default]
    Unused,
    Until(Instant),
    Over,
}

impl Ahead {
    pub fn note_acknowledgement(&mut self) {
        self.patience = Patience::Unused;
    }

    /// Records that the client did not acknowledge in time. Until its next `<a/>`, archive queries run without waiting for
    /// acknowledgements.
    pub fn lose_patience(&mut self) {
        self.patience = Patience::Over;
    }

    pub fn count(&mut self, bytes: usize) {
        self.bytes += bytes;
    }

    /// Resets the count of bytes read ahead, and cancels a running `<a/>` timeout. Call when no stanza is held back any more.
    pub fn end(&mut self) {
        self.bytes = 0;
        if let Patience::Until(_) = self.patience {
            self.patience = Patience::Unused;
        }
    }

    /// The deadline for the client's next acknowledgement; `None` after a timeout. The first call sets the deadline.
    pub fn deadline(&mut self) -> Option<Instant> {
        if let Patience::Unused = self.patience {
            self.patience = Patience::Until(Instant::now() + ACKNOWLEDGED_WITHIN);
        }
        if let Patience::Until(deadline) = self.patience { Some(deadline) } else { None }
    }
}

/// Whether a stanza asks an archive for a page (XEP-0313 §4).
pub(super) fn asks_for_page(stanza: &Stanza) -> bool {
    matches!(stanza, Stanza::Iq(iq) if iq.is_request() && iq.payload().is_some_and(|payload| payload.is("query", ns::MAM)))
}

impl Connection {
    pub(super) fn next_action(&mut self) -> Option<Action> {
        if !self.is_held() {
            return self.actions.pop_front();
        }
        let managed = self.managed.as_mut()?;
        let (mut stanzas, mut acknowledged) = (0, None);
        self.actions.retain(|action| {
            match action {
                Action::Manage(Managing::Request) => managed.request(stanzas),
                // Counts are cumulative, so only the last acknowledgement matters.
                Action::Manage(Managing::Acknowledged(has)) => acknowledged = Some(*has),
                Action::Stanza(_) | Action::Refused(_) => stanzas += 1,
                _ => {}
            }
            !matches!(action, Action::Manage(Managing::Request | Managing::Acknowledged(_)))
        });
        acknowledged.map(|has| Action::Manage(Managing::Acknowledged(has)))
    }

    /// Whether the next queued action is a client's stanza that must wait, for outbound capacity or for the rate limit.
    pub(super) fn is_held(&self) -> bool {
        let (Some(Action::Stanza(stanza)), Some(session)) = (self.actions.front(), &self.session) else { return false };
        let outbound = session.handle().outbound();
        let has_capacity = match stanza {
            _ if asks_for_page(stanza) => outbound.has_room_for_page(self.awaits_acknowledgements()),
            Stanza::Iq(iq) if iq.is_request() => outbound.has_room_for_iq(),
            _ => true,
        };
        (!has_capacity || self.paced_until().is_some()) && session.is_heard()
    }

    /// When the rate limit allows the next read-ahead stanza; `None` if no such stanza must wait.
    ///
    /// The limit normally works by pausing reads. These stanzas have been read already, so they need a delay of their own.
    pub(super) fn paced_until(&self) -> Option<Instant> {
        self.managed.as_ref().filter(|managed| managed.ahead.bytes > 0).and_then(|_| self.meter.pause())
    }

    /// Whether the connection keeps reading behind a stanza that must wait. The client's acknowledgements may follow that stanza.
    pub(super) fn reads_ahead(&self) -> bool {
        let has_ended = matches!(self.actions.back(), Some(Action::Closing | Action::Close | Action::Broken));
        !has_ended && self.managed.as_ref().is_some_and(|managed| managed.ahead.bytes < AHEAD_BYTES_MAX)
    }

    fn awaits_acknowledgements(&self) -> bool {
        let awaits = self.managed.as_ref().map(|managed| (&managed.ticket, &managed.ahead.patience));
        self.reads_ahead() && matches!(awaits, Some((Some(_), Patience::Unused | Patience::Until(_))))
    }
}
