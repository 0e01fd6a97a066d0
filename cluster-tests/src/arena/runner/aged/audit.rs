//! Checks the disk of each replica. Queries cannot do that: a home answers for all replicas, and a node serves the files of others.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use conclave_meta::REPLICAS;
use conclave_xmpp::BareJid;

use super::holdings::{Holdings, ShardHoldings};
use crate::judge::journal::checkpoints;
use crate::traffic::client::SERVER;

/// A sentence for each kind of acknowledged data that one of these stopped nodes should have, and lacks.
pub(super) fn losses(acknowledged: &Holdings, nodes: &BTreeMap<u32, PathBuf>) -> Vec<String> {
    let mut losses = Vec::new();
    for (node, dir) in nodes {
        let of_node = losses_of_node(acknowledged, *node, dir).unwrap_or_else(|unreadable| vec![unreadable]);
        losses.extend(of_node.iter().map(|loss| format!("the disk of node {node}: {loss}")));
    }
    losses
}

fn losses_of_node(acknowledged: &Holdings, node: u32, dir: &Path) -> Result<Vec<String>, String> {
    let meta = checkpoints::meta(dir)?;
    let mut losses = Vec::new();

    for name in &acknowledged.accounts {
        let account = BareJid::from_stored(&format!("{name}@{SERVER}"));
        if meta.accounts().credentials(&account).is_none() {
            losses.push(format!("meta lacks the account {name}"));
        }
    }

    for (shard, due) in &acknowledged.shards {
        let voters = meta.topology().placement(*shard).map(|placement| placement.voters.clone()).unwrap_or_default();
        if voters.len() < REPLICAS {
            losses.push(format!("shard {shard} has only the replicas {voters:?}"));
        }
        if voters.contains(&node) {
            let stored = ShardHoldings::read(dir, *shard)?;
            losses.extend(missing(due, &stored).iter().map(|what| format!("shard {shard} lacks {what}")));
        }
    }
    Ok(losses)
}

fn missing(due: &ShardHoldings, stored: &ShardHoldings) -> Vec<String> {
    let mut missing = Vec::new();

    let messages: Vec<_> = due.messages.difference(&stored.messages).collect();
    if let Some(first) = messages.first() {
        missing.push(format!("{} of {} archived messages, from entry {} on", messages.len(), due.messages.len(), first.index));
    }

    let files = due.files.difference(&stored.files).count();
    if files > 0 {
        missing.push(format!("{files} of {} files", due.files.len()));
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::super::holdings::Message;
    use super::*;

    fn holdings(bodies: &[&str], files: &[&str]) -> ShardHoldings {
        let messages = bodies.iter().zip(1..).map(|(body, index)| Message { index, archive: 1, body: body.as_bytes().to_vec() });
        ShardHoldings { messages: messages.collect(), files: files.iter().map(ToString::to_string).collect() }
    }

    #[test]
    fn a_replica_may_have_more_but_nothing_less_or_altered() {
        let due = holdings(&["a", "b", "c"], &["x", "y"]);
        assert!(missing(&due, &holdings(&["a", "b", "c", "d"], &["x", "y", "z"])).is_empty());

        let damaged = holdings(&["a", ""], &["x", "z"]);
        assert_eq!(missing(&due, &damaged), ["2 of 3 archived messages, from entry 2 on", "1 of 2 files"]);
    }
}
