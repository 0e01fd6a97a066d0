//! The home proposes only what the budgets of the asking account allow.

use conclave_muc::{Budgets, Holdings, Outcome, Room, Service};
use conclave_xmpp::{BareJid, StanzaError};

use crate::ledger::Part;
use crate::shard::Shard;

/// Reserves what an outcome adds to the holdings of an account; `None` if it adds nothing, or if the account has no limits.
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
