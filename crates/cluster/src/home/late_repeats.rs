//! Handles late retries. An edge retries a request whose answer was lost. The retry is late if a newer request of the same
//! session is already in the log.

use conclave_meta::Incarnation;
use conclave_muc::Change;
use conclave_xmpp::{BareJid, Stanza, StanzaError};

use super::answers::Asking;
use super::context::HomeContext;
use crate::delivery::request::{Request, RequestKind};

impl HomeContext<'_> {
    /// Whether `request` is a retry whose unlogged answer is on its way.
    pub fn is_answered(&self, from: Incarnation, request: &Request) -> bool {
        let session = request.session.id;
        let number = request.number;

        // An admin retries an announcement after its answer has arrived, and needs another answer.
        let is_announcement = matches!(request.kind, RequestKind::DirectStanza(..)) && request.session.jid.local().is_none();
        let was_sent = !is_announcement && self.shared.answered.has(from.node, session, number);
        let is_answered = was_sent || self.shared.barrier.answers(from.node, session, number);

        // Decide a retried `LeaveRooms` again, even if it was answered. The edge may have retried an earlier join too, which
        // could have put the session back into a room.
        is_answered && !matches!(request.kind, RequestKind::LeaveRooms(_))
    }

    /// Whether a newer request of the same session is in the log or in flight.
    ///
    /// Requests arrive in order, so `request` must then be a retry. Its first attempt produced no log entry, and the answer was
    /// lost. Executing it now would reorder the session's requests.
    pub fn is_overtaken(&self, request: &Request) -> bool {
        let session = request.session.id;
        let number = request.number;
        self.shard.repeats.has_later(session, number) || self.shared.ahead.has_later(session, number)
    }

    /// Answers a late retry without executing it. The client gets an error. A presence update is dropped silently instead,
    /// because a newer presence may have superseded it.
    pub fn decline(&mut self, room: &BareJid, change: &Change, stanza: &Stanza, asking: Asking<'_>) {
        if matches!(change, Change::Presence(_)) {
            return self.done(asking);
        }
        self.refuse_late(room, stanza, asking);
    }

    pub fn refuse_late(&mut self, room: &BareJid, stanza: &Stanza, asking: Asking<'_>) {
        let error = StanzaError::wait("the request was not carried out, and the original error was lost; try again");
        self.refuse(room, stanza, asking, &error);
    }
}
