//! Prepares the state of a new cluster from the backup of an old cluster.

use std::collections::BTreeSet;

use super::{Authority, Meta, MetaRefusal, UnixSeconds};
use crate::{Undecodable, wire};

/// The key of meta's header record, which contains the CA.
const HEAD: &[u8] = b"head";

/// The values that a restored cluster does not inherit from the old one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewCluster {
    /// The new cluster's name, a DNS label.
    pub name: String,
    /// The new cluster's CA.
    pub authority: Authority,
    /// The peer address of the new cluster's first node, `host:port`; empty if not yet known.
    pub peer: String,
    /// The shards whose states were restored. The others begin empty.
    pub shards: BTreeSet<u16>,
    /// The highest node id in any restored record. The restored meta may not know this id, if the node joined after meta was
    /// backed up.
    pub last_node: u32,
    /// When the backup was made.
    pub backed_up: UnixSeconds,
}

impl Meta {
    /// Turns this state into that of a new cluster with one node. Each part decides what it keeps. Returns the state and the node's id.
    ///
    /// That id is higher than all ids of the old cluster, and meta treats an unknown lower id as a removed node. So the homes
    /// detach the seats of all old nodes.
    ///
    /// # Errors
    ///
    /// The node ids are exhausted.
    pub fn restored(mut self, mut new: NewCluster) -> Result<(Meta, u32), MetaRefusal> {
        new.last_node = self.topology.last_node().max(new.last_node).checked_add(1).ok_or(MetaRefusal::NoNumberLeft)?;

        self.parts_mut().into_iter().for_each(|part| part.restore(&new));
        Ok((self, new.last_node))
    }
}

/// The value to back up for a record of meta. Omits the CA and the record of ACME, so that a backup cannot be used to
/// impersonate a node or the site.
pub fn for_backup(key: &[u8], value: &[u8]) -> Result<Vec<u8>, Undecodable> {
    if key != HEAD {
        return Ok(value.to_vec());
    }
    let mut head = wire::decode_head(value)?;
    head.topology.authority = head.topology.authority.map(|_| Authority { certificate: String::new(), key: String::new() });
    head.acme = Default::default();
    Ok(wire::encode_head(head))
}

/// Whether a record of meta's state is an account.
pub fn is_account(key: &[u8]) -> bool {
    key.starts_with(b"account/")
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::tests::{cluster_of, register};
    use super::super::{MetaDone, NodeState, Placement};
    use super::*;
    use crate::Incarnation;

    pub(crate) fn new_cluster(shards: &[u16], last_node: u32) -> NewCluster {
        NewCluster {
            name: "new".to_owned(),
            authority: Authority { certificate: "new".to_owned(), key: "new".to_owned() },
            peer: "h:1".to_owned(),
            shards: shards.iter().copied().collect(),
            last_node,
            backed_up: UnixSeconds(77),
        }
    }

    #[test]
    fn the_new_cluster_has_one_node_and_all_that_is_of_the_service() {
        let old = cluster_of(3);
        let lives: Vec<Incarnation> = (1..=3).map(|node| Incarnation { node, number: 1 }).collect();
        assert!(lives.iter().all(|life| old.topology().is_current(*life)));
        let shards: Vec<u16> = (0..old.topology().shards() - 1).collect();
        let (mut meta, node) = old.clone().restored(new_cluster(&shards, 5)).unwrap();
        assert_eq!(
            (node, meta.topology().last_node(), meta.topology().cluster(), meta.topology().last_backup()),
            (6, 6, "new", Some(UnixSeconds(77)))
        );
        assert_eq!((meta.service(), meta.topology().feature_level()), (old.service(), old.topology().feature_level()));
        assert!(meta.accounts().changes().eq(old.accounts().changes()));
        let (changes, done) = meta.decide(&register(node)).unwrap();
        changes.iter().for_each(|change| meta.apply(change));
        assert_eq!(done, MetaDone::Registered(Incarnation { node, number: 1 }));
        assert!(lives.iter().all(|life| meta.topology().incarnations().has_ended(*life)), "seats of old nodes have to end");
        assert_eq!(meta.topology().nodes()[&node].state, NodeState::Member);
        let here = Placement { target: vec![node], voters: vec![node], maker: None };
        assert!(
            shards.iter().all(|shard| meta.topology().placement(*shard) == Some(&here)),
            "what was restored is not made again"
        );
        let lost = Placement { voters: vec![], maker: Some(node), ..here };
        assert_eq!(meta.topology().placement(old.topology().shards() - 1), Some(&lost), "what is lost begins empty");
        assert_eq!(Meta::read(&meta.records()).unwrap().topology().nodes(), meta.topology().nodes());
    }

    #[test]
    fn a_backup_has_everything_of_meta_but_the_authority() {
        let meta = cluster_of(3);
        let records = meta.records();
        let kept: Vec<_> = records.iter().map(|(key, value)| (key, for_backup(key, value).unwrap())).collect();
        let key = meta.topology().authority().unwrap().key.as_bytes();
        let has_key = |value: &[u8]| value.windows(key.len()).any(|piece| piece == key);
        assert!(records.iter().any(|(_, value)| has_key(value)) && !kept.iter().any(|(_, value)| has_key(value)));
        let read = Meta::read(&kept).unwrap();
        assert_eq!(
            (read.topology().cluster(), read.topology().shards(), read.service()),
            (meta.topology().cluster(), meta.topology().shards(), meta.service())
        );
        assert_eq!(read.topology().nodes(), meta.topology().nodes());
        assert!(read.accounts().changes().eq(meta.accounts().changes()));
    }
}
