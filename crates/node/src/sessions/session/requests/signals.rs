//! Lets a client's signals wait for the next beat, until the client does anything else.
//!
//! The signals of remotes never wait. Many users share a remote's stream, and its acknowledgements.

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::signals::HeldSignals;
use conclave_xmpp::Stanza;

use super::Requests;
use crate::edge::hub::HomeDecision;
use crate::sessions::session::ack_counter::Turn;
use crate::ticks;

impl Requests {
    /// Call this before routing a client's stanza. Even one that this node answers itself releases the signals, because its
    /// acknowledgement follows theirs.
    pub fn note_client_stanza(&mut self, stanza: &Stanza) {
        self.routes_signal = matches!(stanza, Stanza::Message(message) if message.is_only_signal());
        if !self.routes_signal {
            self.release_signals();
        }
    }

    /// The session's signals whose beat is still to come. The request of another session may have released them.
    pub fn held_signals(&self) -> Option<HeldSignals> {
        self.signals.filter(|held| held.beat > ticks::now())
    }

    pub fn release_signals(&mut self) {
        if let Some(held) = self.held_signals() {
            self.hub.release_signals(held.shard);
        }
        self.signals = None;
    }

    /// Passes the stanza that is being routed to the edge of `shard`.
    pub(super) fn ask_or_hold(&mut self, shard: u16, kind: RequestKind, turn: Turn) -> HomeDecision {
        let beat = self.routes_signal.then(|| self.count_signal(shard).beat);
        self.hub.ask(&self.handle, shard, kind, Turn { beat, ..turn })
    }

    fn count_signal(&mut self, shard: u16) -> HeldSignals {
        let held = self.held_signals().and_then(|held| held.with_another(shard)).unwrap_or_else(|| {
            self.release_signals();
            HeldSignals { shard, beat: self.hub.next_beat(), count: 1 }
        });

        self.signals = Some(held);
        held
    }
}
