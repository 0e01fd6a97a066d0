//! An IQ waits until the session's queue has space for the answer (I24 in `docs/guarantees.md`). Later stanzas wait too; the
//! connection keeps writing.
//!
//! Without stream management, the connection reads nothing meanwhile, so TCP makes the client wait. With stream management, queue
//! space also depends on the client's acknowledgements, which arrive behind the IQ. So the connection reads ahead, and handles
//! those acknowledgements first.

use std::time::Duration;

use conclave_xmpp::stream::{Action, Managing};
use conclave_xmpp::{Stanza, ns};
use tokio::time::Instant;

use super::Connection;

/// The most bytes that the connection reads past a waiting stanza in search of the client's `<a/>`. About a thousand archive
/// queries fit. At this limit reading stops, so archive queries no longer wait for an `<a/>`.
const AHEAD_BYTES_MAX: usize = 256 * 1024;

/// How long an archive query waits for the client to free queue space with an `<a/>`. The query then runs anyway, and its results
/// may push out stanzas that a resumption needs.
const ACKNOWLEDGED_WITHIN: Duration = Duration::from_secs(5);

/// While backpressure holds a client's stanza back, the connection reads ahead for XEP-0198 acks. This is the state for that.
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

    /// Call when the wait for the client's `<a/>` has timed out. Archive queries do not wait for one again until the client has
    /// sent one.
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

    /// Until when the rate limit delays stanzas that the connection has read ahead; `None` if it delays none. The limit normally
    /// just pauses reading, which has no effect on such stanzas.
    pub(super) fn paced_until(&self) -> Option<Instant> {
        self.managed.as_ref().filter(|managed| managed.ahead.bytes > 0).and_then(|_| self.meter.pause())
    }

    /// Whether the connection keeps reading while a client's stanza is held back, in order to find the client's acknowledgements.
    pub(super) fn reads_ahead(&self) -> bool {
        let has_ended = matches!(self.actions.back(), Some(Action::Closing | Action::Close | Action::Broken));
        !has_ended && self.managed.as_ref().is_some_and(|managed| managed.ahead.bytes < AHEAD_BYTES_MAX)
    }

    fn awaits_acknowledgements(&self) -> bool {
        let awaits = self.managed.as_ref().map(|managed| (&managed.ticket, &managed.ahead.patience));
        self.reads_ahead() && matches!(awaits, Some((Some(_), Patience::Unused | Patience::Until(_))))
    }
}
