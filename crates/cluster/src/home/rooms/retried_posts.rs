//! The reply to a retried post names the stanza id of the original. That id derives from a log index, which a speculative room
//! only guesses. So the committed room replies.

use conclave_muc::service_request::post::IN_FLIGHT_TEXT;
use conclave_muc::{Context, Outcome, RoomRequest};
use conclave_xmpp::{BareJid, Condition, Stanza, StanzaError};

use crate::home::answers::Asking;
use crate::home::context::HomeContext;

impl HomeContext<'_> {
    pub(super) fn answer_retried_post(
        &mut self,
        room: &BareJid,
        stanza: &Stanza,
        retry: &RoomRequest,
        asking: Asking<'_>,
        context: &Context,
    ) {
        match self.shard.room(room).map(|committed| committed.decide(retry, context)) {
            Some(Ok(Outcome::Send(effects))) => self.answer(room, effects, asking),
            _ => self.refuse(room, stanza, asking, &StanzaError::new(Condition::ResourceConstraint).text(IN_FLIGHT_TEXT)),
        }
    }
}
