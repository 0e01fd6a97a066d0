//! Repeats that come too late: the answer to a request was lost, and a later request of the same session is already in the log.

use conclave_muc::Change;
use conclave_xmpp::{BareJid, Stanza, StanzaError};

use super::asking::Asking;
use super::{Home, Output};
use crate::delivery::request::Request;
use crate::shard::Shard;

impl Home {
    /// Whether a later request of the session is in the log, or in flight. If so, the home had decided this request before that
    /// one without logging it, and the answer was lost. Carrying it out now would reverse the order.
    pub(super) fn is_overtaken(&self, shard: &Shard, request: &Request) -> bool {
        let (session, number) = (request.session.id, request.number);
        shard.repeats.has_later(session, number) || self.ahead.has_later(session, number)
    }

    /// Tells the session that its overtaken request was not carried out. A presence gets no such error, because a later one may
    /// have made it superfluous.
    pub(super) fn decline(
        &mut self,
        room: &BareJid,
        change: &Change,
        stanza: &Stanza,
        asking: Asking<'_>,
        out: &mut Vec<Output>,
    ) {
        if matches!(change, Change::Presence(_)) {
            return self.done(asking, out);
        }
        let error = StanzaError::wait("the request was not carried out, and the original error was lost; try again");
        self.refuse(room, stanza, asking, &error, out);
    }
}
