//! Checks each proposal against the resource limits of the requester's account.

use conclave_muc::{Budgets, Holdings, Outcome, Room, Service};
use conclave_xmpp::{BareJid, StanzaError};

use crate::gateway::limits::{ALL_DOMAINS_FACTOR, registered_domain};
use crate::ledger::Part;
use crate::room_quota::RoomCount;
use crate::shard::Shard;

/// Reserves the resources that `outcome` needs, and counts them against the limits of the account `asker`. Returns `None` if
/// nothing is needed or the account has no limits. `counted` has the rooms of all shards, if `outcome` creates one.
pub(super) fn reserve(
    shard: &Shard,
    room: &Room,
    outcome: &Outcome,
    counted: Option<&RoomCount>,
    asker: &BareJid,
    service: &Service,
) -> Result<Option<Part>, StanzaError> {
    let (Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) = outcome else { return Ok(None) };
    let budgets = service.budgets_of(asker);
    let more = if budgets == Budgets::default() { Holdings::default() } else { room.growth(change, asker) };
    if more == Holdings::default() {
        return Ok(None);
    }

    if let Some(counted) = counted.filter(|_| more.rooms > 0 && service.is_stranger(asker)) {
        check_domain(counted, asker, service).map_err(|error| error.by(room.jid().domain()))?;
    }

    let rooms = counted.map(|counted| counted.of_creator);
    shard.holdings.reserve(asker, more, rooms, budgets).map(Some).map_err(|error| error.by(room.jid().domain()))
}

/// A foreign domain makes addresses for free, so it has a limit of rooms as a whole.
fn check_domain(counted: &RoomCount, creator: &BareJid, service: &Service) -> Result<(), StanzaError> {
    let max = service.budgets.rooms_max * service.remote_domain_factor;
    let mut own = 0;
    let mut all = 0;
    for (domain, rooms) in counted.by_domain.iter().filter(|(domain, _)| service.is_stranger(domain)) {
        own += if registered_domain(domain) == registered_domain(creator) { *rooms } else { 0 };
        all += rooms;
    }

    if max > 0 && (own >= max || all >= ALL_DOMAINS_FACTOR * max) {
        return Err(StanzaError::wait(
            "users of other servers have created as many rooms as this service allows \
             (`rooms_per_account_max`, `remote_domain_factor`)",
        ));
    }
    Ok(())
}
