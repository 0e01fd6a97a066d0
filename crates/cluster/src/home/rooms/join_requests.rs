//! Requests to join: the limits of the whole shard, and the messages to applicants. The rules are in `conclave_muc`.

use conclave_muc::{Outcome, OutcomeNotice, Refusal, Room, Service, check_shard_requests};
use conclave_xmpp::BareJid;

use super::Rooms;
use crate::home::accounts::Accounts;
use crate::home::context::HomeContext;

/// Passes an outcome on, unless it adds a request beyond the limits of the shard. Entries in flight count.
pub(super) fn within_quotas(home: &HomeContext, outcome: Outcome, service: &Service) -> Result<Outcome, Refusal> {
    let Some(applicant) = outcome.if_allowed().applicant() else { return Ok(outcome) };
    let ahead = &home.shared.ahead;

    let unchanged = home.shard.rooms_with_requests().filter(|room| ahead.room(room.jid()).is_none());
    let rooms: Vec<&Room> = unchanged.chain(ahead.rooms()).collect();
    check_shard_requests(&rooms, applicant, service)?;
    Ok(outcome)
}

impl Rooms {
    /// The message enters the outbox before the room drops the request. So a crash between the two entries loses nothing.
    pub(super) fn tell_applicant(
        &mut self,
        home: &mut HomeContext,
        accounts: &mut Accounts,
        room: &BareJid,
        notice: OutcomeNotice,
    ) {
        let OutcomeNotice { to, stanza, told } = notice;
        accounts.post_for_room(home, room, &to, stanza);
        self.change_room(home, room, None, told);
    }
}
