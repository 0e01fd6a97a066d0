//! With more than three nodes, no node has a replica of every shard. Probes bring the other shards' counts of rooms, for the limits
//! of the service. A shard without a reachable home keeps its last count.

use std::sync::Arc;

use conclave_cluster::ledger::RoomCount;
use conclave_xmpp::BareJid;

use super::wire::{DomainRooms, ShardRooms};
use crate::shards::shard_task::Replicas;

/// The shards without a replica on this node.
pub(super) fn wanted(replicas: &Replicas, shards: u16) -> Vec<u32> {
    (0..shards).filter(|shard| replicas.get(*shard).is_none()).map(u32::from).collect()
}

/// The rooms of `shard`, if its home is on this node.
pub(super) fn report(replicas: &Replicas, shard: u32) -> Option<ShardRooms> {
    let RoomCount { rooms, by_domain } = replicas.rooms_at_home(shard.try_into().ok()?)?;
    let domains = by_domain.iter().map(|(domain, rooms)| DomainRooms { domain: domain.to_string(), rooms: *rooms }).collect();
    Some(ShardRooms { shard, rooms: rooms as u64, domains })
}

pub(super) fn note(replicas: &Replicas, ShardRooms { shard, rooms, domains }: &ShardRooms) {
    let by_domain = Arc::new(domains.iter().map(|of| (BareJid::from_stored(&of.domain), of.rooms)).collect());
    if let Ok(shard) = u16::try_from(*shard) {
        replicas.note_remote_rooms(shard, RoomCount { rooms: *rooms as usize, by_domain });
    }
}
