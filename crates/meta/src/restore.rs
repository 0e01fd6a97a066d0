//! Prepares the state of a new cluster from the backup of an old cluster.

use std::collections::BTreeSet;

use conclave_xmpp::{Attachment, Timestamp};

use super::{Authority, Meta, MetaRefusal, UnixSeconds};
use crate::incarnation::Incarnation;
use crate::shard::{Shard, stored_accounts, stored_room};
use crate::wire::{self, Undecodable, room, sessions};

/// The key of the header record of meta or of a shard. Meta's header contains the CA.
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
    let mut head = wire::meta::decode_head(value)?;
    head.topology.authority = head.topology.authority.map(|_| Authority { certificate: String::new(), key: String::new() });
    head.acme = Default::default();
    Ok(wire::meta::encode_head(head))
}

/// Adapts one state store record of a shard to the restored archive, and returns the new value.
///
/// `upto` is the log index at which that archive ends, or `None` if the backup has no archive. Without one, each room starts a
/// new archive from its recent history.
pub fn with_archive(key: &[u8], value: &[u8], upto: Option<u64>) -> Result<Vec<u8>, Undecodable> {
    if is_room(key) && upto.is_none() {
        return room::without_archive(value);
    }
    if key != HEAD {
        return Ok(value.to_vec());
    }

    let mut shard = Shard::default();
    wire::shard::load_head(&mut shard, value)?;
    // The settings may have changed between the backups of meta and of this shard. Its first home must take those of meta.
    shard.backend.is_logged = false;

    // Cap the index at the end of the restored archive. Otherwise a replica would try forever to fetch the missing entries.
    shard.archived = shard.archived.min(upto.unwrap_or(0));
    shard.has_archives &= upto.is_some();
    Ok(wire::shard::encode_head(&shard))
}

/// Marks a temporary room for the trash, and returns any other record as it is. A restored room has lost its occupants, and
/// would be erased before they are back.
pub fn as_recoverable(key: &[u8], value: &[u8]) -> Result<Vec<u8>, Undecodable> {
    if is_room(key) { room::as_recoverable(value) } else { Ok(value.to_vec()) }
}

/// If `key` is a shard's header record, returns the log index of the last change to the shard's archive. Otherwise returns
/// `None`.
pub fn archived_in(key: &[u8], value: &[u8]) -> Option<u64> {
    if key != HEAD {
        return None;
    }

    let mut shard = Shard::default();
    wire::shard::load_head(&mut shard, value).ok()?;
    Some(shard.archived)
}

/// The highest node id in a shard's state store record; 0 if the record contains no node id.
pub fn node_in(key: &[u8], value: &[u8]) -> Result<u32, Undecodable> {
    let attachments: Vec<Attachment> = if key.starts_with(b"session/") {
        vec![sessions::decode_bound(value)?.attachment]
    } else if stored_room::is_room_part(key, "occupant/") {
        room::decode_occupant(value)?.seats.iter().map(|seat| seat.attachment).collect()
    } else {
        return stored_accounts::node_in(key, value);
    };
    Ok(attachments.into_iter().map(|attachment| Incarnation::of(attachment).node).max().unwrap_or_default())
}

/// Whether `key` is the state store key of a room's header record. Each room has exactly one such record.
pub fn is_room(key: &[u8]) -> bool {
    key.starts_with(b"room/") && key.ends_with(b"\0head")
}

/// Whether a record of meta's state is an account.
pub fn is_account(key: &[u8]) -> bool {
    key.starts_with(b"account/")
}

/// When a shard last changed.
pub fn last_change(shard: &Shard) -> Timestamp {
    shard.time
}

#[cfg(test)]
pub(super) mod tests {
    use conclave_muc::Origin;
    use conclave_xmpp::{FullJid, Session};

    use super::super::tests::{cluster_of, register};
    use super::super::{MetaDone, NodeState, Placement};
    use super::*;
    use crate::shard::entry::{ShardChange, ShardEntry};

    pub(in crate::meta) fn new_cluster(shards: &[u16], last_node: u32) -> NewCluster {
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

    #[test]
    fn nodes_are_found_where_sessions_sit_or_are_bound() {
        let (mut shard, home) = (Shard::default(), Incarnation { node: 1, number: 1 });
        let session = |id| Session { jid: FullJid::parse("a@h/r").unwrap(), id };
        let at = |node| Incarnation { node, number: 1 }.attachment();
        let bind = conclave_accounts::SessionRequest::Bind { session: session(1), attachment: at(7), options: None };
        let bound = shard.sessions.decide(&bind, 9).unwrap().unwrap();
        let changes = [
            ShardChange::Activate { home, activation: 1, rewinds: false, packs: true },
            ShardChange::Session { origin: None::<Origin>, change: bound },
        ];
        for (index, change) in (0_u64..).zip(changes) {
            let entry = ShardEntry {
                time: Timestamp(5),
                clock: Default::default(),
                epoch: 0,
                number: index,
                acknowledged: 0,
                notes_use: true,
                archives: true,
                resumes: true,
                tombstone_delay_ms: 0,
                drops_events: false,
                trashes: false,
                trashes_temporary: false,
                forgets_answered: false,
                dates_members: false,
                change,
            };
            assert!(!shard.apply(index, &entry).void);
        }
        let named: Vec<u32> = shard.freeze().map(|(key, value)| node_in(&key, &value).unwrap()).collect();
        assert_eq!(named.into_iter().max(), Some(7));
        assert_eq!(last_change(&shard), Timestamp(5));
        let is_occupant = |key| stored_room::is_room_part(key, "occupant/");
        assert!(is_occupant(b"room/a@h\0occupant/n".as_slice()) && !is_occupant(b"room/occupant/@h\0head"));
        assert!(is_room(b"room/a@h\0head") && !is_room(b"room/a@h\0history/head"));
    }
}
