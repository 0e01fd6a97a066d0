//! Checks each proposal against the resource limits of the requester's account.

use conclave_muc::{Budgets, Holdings, Outcome, Room, Service};
use conclave_xmpp::{BareJid, StanzaError};

use crate::gateway::limits::{ALL_DOMAINS_FACTOR, registered_domain};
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
    if more.rooms > 0 && service.domains.is_foreign(asker) {
        check_domain(shard, asker, service).map_err(|error| error.by(room.jid().domain()))?;
    }
    shard.holdings.reserve(asker, more, budgets).map(Some).map_err(|error| error.by(room.jid().domain()))
}

/// A foreign domain makes addresses for free, so it has a limit of rooms as a whole.
fn check_domain(shard: &Shard, creator: &BareJid, service: &Service) -> Result<(), StanzaError> {
    let (ledger, max) = (shard.holdings.ledger(), service.budgets.rooms_max * service.remote_domain_factor);
    let is_foreign = |domain: &BareJid| service.domains.is_foreign(domain);
    let own = ledger.rooms_of_domains(|domain| is_foreign(domain) && registered_domain(domain) == registered_domain(creator));
    if max > 0 && (own >= max || ledger.rooms_of_domains(is_foreign) >= ALL_DOMAINS_FACTOR * max) {
        return Err(StanzaError::wait("users of other servers have created as many rooms as this service allows"));
    }
    Ok(())
}
