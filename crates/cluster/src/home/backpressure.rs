//! The home counts each write in its node's [`UnsavedWrites`], from the proposal to the checkpoint.
//!
//! A write that does not fit is refused, and never held. A session's requests keep their order, so its talk would wait too.

use std::collections::VecDeque;
use std::sync::Arc;

use conclave_xmpp::StanzaError;

use super::Home;
use super::answers::Asking;
use super::context::HomeContext;
use crate::delivery::request::{Request, RequestKind};
use crate::unsaved::{BUSY_TEXT, COMMAND_ID, IMPORT_ID, Reservation, UnsavedWrites, Writer};

/// The unsaved writes of one activation. They stop counting with its end, because their entries may never commit.
#[derive(Debug, Default)]
pub(super) struct Backpressure {
    /// `None` means no limit.
    unsaved: Option<Arc<UnsavedWrites>>,
    /// Oldest first. The node's limit bounds their number, except for the writes that cannot wait.
    writes: VecDeque<Write>,
}

#[derive(Debug)]
struct Write {
    /// The log index of the request's last entry; a little lower if Raft logs entries of its own before that.
    index: u64,
    reservation: Reservation,
}

impl HomeContext<'_> {
    /// Runs `propose`, which adds `bytes` to the next checkpoint, unless the requester has too many unsaved bytes.
    pub fn admit_write<T>(
        &mut self,
        asking: Asking<'_>,
        bytes: usize,
        propose: impl FnOnce(&mut Self) -> T,
    ) -> Result<T, StanzaError> {
        let Some(unsaved) = self.shared.backpressure.unsaved.as_ref().filter(|_| bytes > 0) else { return Ok(propose(self)) };
        let Some(reservation) = reserve(unsaved, asking.request, bytes) else {
            self.shared.refused.unsaved += 1;
            return Err(StanzaError::wait(BUSY_TEXT));
        };

        let proposed = self.shared.ahead.proposed();
        let result = propose(self);
        if self.shared.ahead.proposed() > proposed {
            self.hold_until_saved(reservation);
        }
        Ok(result)
    }

    /// Runs `propose` for a batch of the packing, if the last one is saved and the node has room for `bytes`.
    pub fn admit_packing(&mut self, bytes: usize, propose: impl FnOnce(&mut Self)) {
        let Some(unsaved) = self.shared.backpressure.unsaved.clone() else { return propose(self) };
        if self.shared.backpressure.writes.iter().any(|write| *write.reservation.writer() == Writer::Packing) {
            return;
        }

        if let Some(reservation) = unsaved.reserve(Writer::Packing, bytes) {
            propose(self);
            self.hold_until_saved(reservation);
        }
    }

    /// Keeps `reservation` until a checkpoint has stored the newest proposal.
    fn hold_until_saved(&mut self, reservation: Reservation) {
        let index = self.shard.applied() + self.shared.ahead.len() as u64;
        let writes = &mut self.shared.backpressure.writes;
        debug_assert!(writes.back().is_none_or(|last| last.index <= index), "writes are in the order of the log");
        writes.push_back(Write { index, reservation });
    }

    /// Whether imports and groups, which have one share together, may add records.
    pub fn has_room_for_bulk_writes(&self) -> bool {
        self.shared.backpressure.unsaved.as_ref().is_none_or(|unsaved| unsaved.has_room_for_imports())
    }

    /// Counts `bytes` of the newest proposal against that share.
    pub fn count_bulk_write(&mut self, bytes: usize) {
        if let Some(unsaved) = self.shared.backpressure.unsaved.as_ref().filter(|_| bytes > 0) {
            let reservation = unsaved.force_reserve(bytes);
            self.hold_until_saved(reservation);
        }
    }

    /// Whether the import of another account may begin. Counts a refusal otherwise.
    pub fn admit_import(&mut self) -> bool {
        let has_room = self.has_room_for_bulk_writes();
        self.shared.refused.unsaved += u64::from(!has_room);
        has_room
    }
}

/// `None` if the request has to wait.
fn reserve(unsaved: &Arc<UnsavedWrites>, request: &Request, bytes: usize) -> Option<Reservation> {
    let sender = request.session.jid.to_bare();
    match &request.kind {
        // The account's login works already, so its data must follow at once.
        RequestKind::Import(_) => Some(unsaved.force_reserve(bytes)),
        RequestKind::Room(room, stanza) if sender.as_str() == room.domain() => match stanza.head().id.as_deref() {
            Some(IMPORT_ID) => unsaved.reserve(Writer::Imports, bytes),
            Some(COMMAND_ID) => unsaved.reserve(Writer::Account(sender), bytes),
            // The node retries no other request of the service.
            _ => Some(unsaved.force_reserve(bytes)),
        },
        _ => unsaved.reserve(Writer::Account(sender), bytes),
    }
}

impl Home {
    pub(crate) fn count_writes_in(&mut self, unsaved: Option<Arc<UnsavedWrites>>) {
        self.shared.backpressure.unsaved = unsaved;
    }

    pub(crate) fn release_writes(&mut self, index: u64) {
        let writes = &mut self.shared.backpressure.writes;
        let saved = writes.partition_point(|write| write.index <= index);
        writes.drain(..saved);
        if writes.is_empty() {
            writes.shrink_to_fit();
        }
    }

    pub(crate) fn needs_checkpoint(&self) -> bool {
        let Backpressure { unsaved, writes } = &self.shared.backpressure;
        !writes.is_empty() && unsaved.as_ref().is_some_and(|unsaved| unsaved.needs_checkpoint())
    }
}
