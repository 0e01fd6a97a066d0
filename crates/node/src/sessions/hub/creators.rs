//! Asks remote shards how many rooms an account has, to enforce the limit on rooms per account. A shard is remote if it has no
//! replica on this node, which happens in clusters of more than three nodes.
//!
//! The count starts whenever an account asks a home on this node for a new room. That home does not wait for the result.
//! Otherwise one unreachable shard would block the creation of rooms in other shards.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::{RequestKind, Search};
use conclave_cluster::ledger;
use conclave_xmpp::BareJid;
use futures_util::future::join_all;
use tokio::sync::mpsc;

use super::Hub;
use crate::shards::shard_task::Replicas;

/// How many accounts can queue for a count of their rooms. If the queue is full, an account is skipped until it next creates a
/// room.
const WAITING_MAX: usize = 256;

pub(super) async fn count(hub: Weak<Hub>, replicas: Arc<Replicas>) {
    let (creators, mut waiting) = mpsc::channel(WAITING_MAX);
    replicas.ledger.watch_creators(move |account| drop(creators.try_send(account.clone())));
    let mut accounts = Vec::new();
    while waiting.recv_many(&mut accounts, WAITING_MAX).await > 0 {
        let Some(hub) = hub.upgrade() else { return };
        let accounts: BTreeSet<BareJid> = std::mem::take(&mut accounts).into_iter().collect();
        if hub.service().feature_level >= ledger::SINCE_LEVEL {
            join_all(accounts.iter().map(|account| count_elsewhere(&hub, &replicas, account))).await;
        }
    }
}

/// Counts the account's rooms in the shards without a local replica. A shard that does not answer counts as empty.
async fn count_elsewhere(hub: &Hub, replicas: &Replicas, account: &BareJid) {
    let shards = hub.shards().filter(|shard| replicas.get(*shard).is_none() && hub.home_of(*shard).is_some());
    let answers = join_all(shards.map(|shard| hub.ask_own(shard, RequestKind::Search(Search::CreatedBy(account.clone()))))).await;
    let rooms =
        answers.into_iter().map(|answer| if let Ok(Some(Verdict::Found(rooms))) = answer { rooms.len() as u64 } else { 0 });
    replicas.ledger.note_elsewhere(account, rooms.sum());
}
