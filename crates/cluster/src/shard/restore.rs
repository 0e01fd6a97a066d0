//! Reads and adapts the records of a shard for backups and restores.

use conclave_meta::{Incarnation, NamesInShards, Undecodable};
use conclave_muc::Affiliation;
use conclave_xmpp::{Attachment, Timestamp};

use crate::shard::stored::HEAD;
use crate::shard::stored_sessions::GENERATION_PREFIX;
use crate::shard::{Shard, stored_accounts, stored_room};
use crate::wire::{self, room, sessions};

/// Collects the names in the records of restored shards, for `Meta::reconcile`.
#[derive(Default, Debug)]
pub struct NameScan {
    names: NamesInShards,
    /// The start of the last key of an account's data. An account has many records, and one of them is enough.
    last_owner_key: Vec<u8>,
}

impl NameScan {
    /// Reads one record of a shard's state store.
    pub fn note(&mut self, shard: u16, key: &[u8], value: &[u8]) -> Result<(), Undecodable> {
        self.names.note_shard(shard);

        if key.starts_with(GENERATION_PREFIX) {
            let (account, number) = sessions::decode_generation(value)?;
            self.names.note_deletion(shard, account, number);
        }

        if let Some(start) = stored_accounts::owner_part(key).filter(|start| *start != self.last_owner_key)
            && let Some(owner) = stored_accounts::owner_in(key, value)?
        {
            self.last_owner_key = start.to_vec();
            self.names.note_owner(shard, owner);
        }

        for (jid, affiliate) in stored_room::affiliates_in(key, value)? {
            // A group takes its own memberships back.
            if affiliate.affiliation >= Affiliation::Member && !affiliate.is_of_team {
                self.names.note_affiliate(jid);
            }
        }
        Ok(())
    }

    /// The names in the records so far.
    pub fn names(&self) -> &NamesInShards {
        &self.names
    }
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

/// When a shard last changed.
pub fn last_change(shard: &Shard) -> Timestamp {
    shard.time
}

#[cfg(test)]
mod tests {
    use conclave_accounts::{AccountStep, DataChange, SessionChange};
    use conclave_muc::Origin;
    use conclave_xmpp::{BareJid, Fragment, FullJid, Session};

    use super::*;
    use crate::shard::entry::{ShardChange, ShardEntry};

    #[test]
    fn a_scan_finds_the_deletions_and_the_owners_of_data() {
        let [ann, bob, eve] = ["ann@h", "bob@h", "eve@h"].map(BareJid::from_stored);
        let steps = [
            AccountStep::Session(SessionChange::Deleted { account: eve.clone(), generation: 1 }),
            AccountStep::Data(ann.clone(), DataChange::VCard(Some(Fragment::default()))),
            AccountStep::Data(bob.clone(), DataChange::RosterVersion(Some("1".into()))),
        ];

        let mut shard = Shard::default();
        for step in &steps {
            drop(shard.sessions.apply_step(step, 0));
        }

        let mut scan = NameScan::default();
        shard.freeze().for_each(|(key, value)| scan.note(3, &key, &value).unwrap());

        let mut expected = NamesInShards::default();
        expected.note_shard(3);
        expected.note_deletion(3, eve, 1);
        expected.note_owner(3, ann);
        expected.note_owner(3, bob);
        assert_eq!(scan.names(), &expected);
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
