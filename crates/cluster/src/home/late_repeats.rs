//! Late retries: the answer to a request was lost, and a later request of the same session is already in the log.

use conclave_muc::Change;
use conclave_xmpp::{BareJid, Stanza, StanzaError};

use super::requests::Asking;
use super::{Home, HomeOutput};
use crate::delivery::request::Request;
use crate::shard::Shard;

impl Home {
    /// Whether a later request of the session is in the log or in flight. If so, the home has already decided this request
    /// without logging it, and the answer was lost. Executing it now would reorder the two.
    pub(super) fn is_overtaken(&self, shard: &Shard, request: &Request) -> bool {
        let (session, number) = (request.session.id, request.number);
        shard.repeats.has_later(session, number) || self.ahead.has_later(session, number)
    }

    /// Refuses a late retry with an error. A presence update gets no error, because a later one may have superseded it.
    pub(super) fn decline(
        &mut self,
        room: &BareJid,
        change: &Change,
        stanza: &Stanza,
        asking: Asking<'_>,
        out: &mut Vec<HomeOutput>,
    ) {
        if matches!(change, Change::Presence(_)) {
            return self.done(asking, out);
        }
        let error = StanzaError::wait("the request was not carried out, and the original error was lost; try again");
        self.refuse(room, stanza, asking, &error, out);
    }
}
