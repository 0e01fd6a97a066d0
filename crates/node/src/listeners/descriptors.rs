//! Limits the file descriptors of accepted connections. The remaining descriptors are a reserve for the log, the archives, peers
//! and admin commands, because a node that cannot open a file has to exit.
//!
//! The open file limit is per process, so the counter is a static.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use rustix::process::{Resource, getrlimit};

/// The file descriptors reserved on every node: about 20 for the idle process, 8 for admin commands, 32 for archive readers, and
/// 20 for peers.
const RESERVE_FOR_NODE: usize = 80;

/// The file descriptors reserved per shard: for the newest archive segment, an incoming snapshot and an outgoing snapshot.
const RESERVE_PER_SHARD: usize = 3;

/// With a high open file limit, the node reserves up to this many extra descriptors. They cover large clusters, and
/// unauthenticated connections to the peer ports.
const RESERVE_EXTRA_MAX: usize = 512;

/// Each [`Purpose`] variant has a higher connection limit than the one before; this is the maximum step. Health checks, for
/// example, can thus connect when XMPP clients have reached their limit.
const HEADROOM_MAX: usize = 64;

static TAKEN: AtomicUsize = AtomicUsize::new(0);

/// The cluster's number of shards, or the default number until the node knows its cluster.
static SHARDS: AtomicUsize = AtomicUsize::new(16);

/// What a connection is for. When file descriptors run short, earlier variants are rejected first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Purpose {
    /// An XMPP client, over any transport.
    Client,
    /// The connection of a rejected client. It stays open until the server has sent the reason for the rejection.
    Farewell,
    Api,
    /// Metrics and health checks. They are rejected last, because a node that fails its health checks is restarted.
    Monitoring,
}

/// A permit for one file descriptor, released on drop.
#[derive(Debug)]
pub struct Descriptor(());

impl Descriptor {
    /// Takes a permit for one file descriptor; `None` if connections already hold as many descriptors as `purpose` allows.
    pub fn take(purpose: Purpose) -> Option<Descriptor> {
        let max = connections_max(purpose);
        TAKEN.try_update(Relaxed, Relaxed, |taken| (taken < max).then_some(taken + 1)).ok().map(|_| Descriptor(()))
    }
}

impl Drop for Descriptor {
    fn drop(&mut self) {
        TAKEN.fetch_sub(1, Relaxed);
    }
}

/// Reserves enough file descriptors for a cluster of this many shards.
pub fn reserve_for(shards: usize) {
    SHARDS.store(shards, Relaxed);
}

/// The open file limit. It is read each time, so that `prlimit` takes effect without a restart.
pub fn limit() -> usize {
    getrlimit(Resource::Nofile).current.and_then(|limit| limit.try_into().ok()).unwrap_or(usize::MAX)
}

/// The number of descriptors that connections hold now.
pub fn taken() -> usize {
    TAKEN.load(Relaxed)
}

/// A new connection for `purpose` is refused once the total number of connections reaches this limit.
pub fn connections_max(purpose: Purpose) -> usize {
    share(limit(), SHARDS.load(Relaxed), purpose)
}

fn share(limit: usize, shards: usize, purpose: Purpose) -> usize {
    let extra = (limit.saturating_sub(256) / 8).min(RESERVE_EXTRA_MAX);
    // Reserve descriptors for the node's own worst case, but at most 3/4 of `limit`, so that some always remain for clients.
    let reserve = (RESERVE_FOR_NODE + RESERVE_PER_SHARD * shards + extra).min(limit / 4 * 3);
    let shared = limit - reserve;
    let later_purposes = Purpose::Monitoring as usize - purpose as usize;
    shared - later_purposes * (shared / 16).min(HEADROOM_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_leave_descriptors_to_the_api_to_monitoring_and_to_the_node() {
        let purposes = [Purpose::Client, Purpose::Farewell, Purpose::Api, Purpose::Monitoring];
        for (limit, shards, expected) in [
            (0, 16, [0; 4]),
            (128, 16, [26, 28, 30, 32]),
            (256, 16, [104, 112, 120, 128]),
            (1024, 16, [650, 700, 750, 800]),
            (65_536, 16, [64_704, 64_768, 64_832, 64_896]),
            (65_536, 1024, [61_680, 61_744, 61_808, 61_872]),
        ] {
            assert_eq!(purposes.map(|purpose| share(limit, shards, purpose)), expected, "{limit} files, {shards} shards");
        }
    }
}
