//! Checks each proposal against the resource limits of the requester's account.

use conclave_muc::{Budgets, Holdings, Outcome, Room, Service};
use conclave_xmpp::{BareJid, StanzaError};

use crate::ledger::Part;
use crate::shard::Shard;

/// Reserves the resources that `outcome` needs, and counts them against the limits of the account `asker`. Returns `None` if
/// nothing is needed or the account has no limits.
pub(super) fn reserve(
    shard: &Shard,
    room: &Room,
    outcome: &Outcome,
    asker: &BareJid,
    service: &Service,
) -> Result<Option<Part>, StanzaError> {
    let (Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) = outcome else { return Ok(None) };
    let budgets = service.budgets_of(asker);
    let more = if budgets == Budgets::default() { Holdings::default() } else { room.growth(change, asker) };
    if more == Holdings::default() {
        return Ok(None);
    }
    shard.holdings.reserve(asker, more, budgets).map(Some).map_err(|error| error.by(room.jid().domain()))
}
