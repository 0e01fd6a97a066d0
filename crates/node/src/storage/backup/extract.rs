//! Reads single rooms and accounts, or meta, from a backup.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::Path;

use bytes::Bytes;
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::{Account, AccountData, FullName, Payloads};
use conclave_archive::{Archive, ArchiveReader};
use conclave_cluster::ShardMap;
use conclave_cluster::shard::{stored_accounts, stored_room, stored_trash, values};
use conclave_meta::{Meta, Undecodable};
use conclave_muc::import_export::ArchivePage;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{Context, Outcome, Room};
use conclave_xmpp::{BareJid, Element, Fragment, Timestamp, stanza_text};

use super::{BackupError, BackupHeader, BackupReader, BackupSection, group_of, name_of};
use crate::membership::META;
use crate::storage::archives::{answer_from, export_from, repeat_wipes};

pub struct BackedUpRoom {
    pub room: Room,
    /// Whether the room had ended, and waited in the trash.
    pub is_trashed: bool,
    /// What the backup lacks of the archive of the room's shard.
    pub lacks: Vec<String>,
    archive: ArchiveReader,
    context: Context,
}

pub struct BackedUpAccount {
    pub jid: BareJid,
    pub login: Account,
    pub full_name: Option<FullName>,
    /// What the backup lacks of the archive of the account's shard.
    pub lacks: Vec<String>,
    shard: ShardData,
}

/// Those of the wanted rooms and accounts that a backup has.
#[derive(Default)]
pub struct Extract {
    /// A room precedes those of its address in the trash, which begin with the newest.
    pub rooms: Vec<BackedUpRoom>,
    pub accounts: Vec<BackedUpAccount>,
}

/// What the shard of an account has of it.
struct ShardData {
    data: AccountData,
    /// The records of its large payloads and unarchived messages.
    values: BTreeMap<Vec<u8>, Fragment>,
    archive: ArchiveReader,
}

/// A shard that has a wanted room or account.
struct WantedShard {
    archive: Archive,
    lacks: Vec<String>,
    rooms: Vec<BareJid>,
    accounts: Vec<BareJid>,
    records: Vec<(Bytes, Bytes)>,
    /// The keys of the wanted accounts' values. `None` before the first value, which follows the accounts' own records.
    value_keys: Option<BTreeSet<Vec<u8>>>,
}

/// Reads a whole backup. A shard's archive precedes its state, which says whose the messages are. So the archives of the wanted
/// shards are restored below `scratch`.
pub fn extract(
    (head, mut reader): (BackupHeader, BackupReader<impl Read>),
    wanted: &BTreeSet<BareJid>,
    scratch: &Path,
) -> Result<Extract, BackupError> {
    let unwritten =
        |cause: io::Error| BackupError::Read(io::Error::other(format!("cannot write {}: {cause}", scratch.display())));

    let mut shards = BTreeMap::new();
    for jid in wanted {
        let group = group_of(ShardMap::new(head.shards).shard_of(jid));
        let shard = match shards.entry(group) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(WantedShard::create(&scratch.join(group.0.to_string())).map_err(unwritten)?),
        };
        if jid.domain() == head.domain { shard.accounts.push(jid.clone()) } else { shard.rooms.push(jid.clone()) }
    }

    let damaged = |group| move |cause: Undecodable| BackupError::Damaged { place: name_of(group), reason: cause.to_string() };
    let needs_meta = shards.values().any(|shard| !shard.accounts.is_empty());
    let mut meta = Vec::new();
    while let Some(section) = reader.next_section()? {
        match section {
            BackupSection::Archive(chunk) => {
                let Some(shard) = shards.get_mut(&chunk.group) else { continue };
                chunk.records.iter().try_for_each(|record| shard.archive.append(record)).map_err(unwritten)?;
                shard.lacks.extend(chunk.lacks);
            }
            BackupSection::Group(header) => {
                for pair in reader.pairs() {
                    let pair = pair?;
                    match shards.get_mut(&header.group) {
                        Some(shard) => shard.offer(pair).map_err(damaged(header.group))?,
                        None if header.group == META && needs_meta => meta.push(pair),
                        None => {}
                    }
                }
            }
            BackupSection::File(_) => {}
        }
    }
    reader.close()?;

    let context = Context::outside_a_cluster(Default::default(), Timestamp(head.time.saturating_mul(1000)));
    let meta = Meta::read(&meta).map_err(damaged(META))?;

    let mut found = Extract::default();
    for (group, mut shard) in shards {
        repeat_wipes(&mut shard.archive).map_err(unwritten)?;
        found.rooms.extend(shard.read_rooms(&context).map_err(damaged(group))?);
        for jid in &shard.accounts {
            found.accounts.extend(shard.read_account(jid, &meta).map_err(damaged(group))?);
        }
    }
    Ok(found)
}

impl WantedShard {
    fn create(dir: &Path) -> io::Result<WantedShard> {
        let archive = Archive::open(dir)?;
        Ok(WantedShard {
            archive,
            lacks: Vec::new(),
            rooms: Vec::new(),
            accounts: Vec::new(),
            records: Vec::new(),
            value_keys: None,
        })
    }

    /// Keeps the record if it is wanted. A key does not tell the address of a room in the trash.
    fn offer(&mut self, (key, value): (Bytes, Bytes)) -> Result<(), Undecodable> {
        let is_of_room = |room| key.starts_with(stored_trash::PREFIX) || key.starts_with(&stored_room::prefix(room));
        let is_wanted = if key.starts_with(values::PREFIX) {
            self.value_keys()?.contains(&key[..])
        } else {
            self.rooms.iter().any(is_of_room) || self.accounts.iter().any(|account| stored_accounts::is_of(account, &key))
        };

        if is_wanted {
            self.records.push((key, value));
        }
        Ok(())
    }

    fn value_keys(&mut self) -> Result<&BTreeSet<Vec<u8>>, Undecodable> {
        let mut keys = BTreeSet::new();
        for account in self.accounts.iter().filter(|_| self.value_keys.is_none()) {
            let data = stored_accounts::read_one(account, self.records())?;
            keys.extend(values::values_of(&data).map(values::key));
        }
        Ok(self.value_keys.get_or_insert(keys))
    }

    fn records(&self) -> impl Iterator<Item = (&[u8], &[u8])> + Clone {
        self.records.iter().map(|(key, value)| (&key[..], &value[..]))
    }

    fn read_rooms(&self, context: &Context) -> Result<Vec<BackedUpRoom>, Undecodable> {
        let rooms = stored_room::read(self.records().filter(|(key, _)| !key.starts_with(stored_trash::PREFIX)))?;
        let trash = stored_trash::read(self.records())?;

        let backed_up = |room, is_trashed| BackedUpRoom {
            room,
            is_trashed,
            lacks: self.lacks.clone(),
            archive: self.archive.reader(),
            context: context.clone(),
        };
        let existing = rooms.into_values().filter(|room| !room.is_absent()).map(|room| backed_up(room, false));
        let trashed = trash.after(0).rev().map(|(_, trashed)| &trashed.room).filter(|room| self.rooms.contains(room.jid()));
        Ok(existing.chain(trashed.map(|room| backed_up(room.clone(), true))).collect())
    }

    fn read_account(&self, jid: &BareJid, meta: &Meta) -> Result<Option<BackedUpAccount>, Undecodable> {
        let Some(login) = meta.accounts().holder(jid).cloned() else { return Ok(None) };
        let data = stored_accounts::read_one(jid, self.records())?;

        let keys: BTreeSet<_> = values::values_of(&data).map(values::key).collect();
        let own = self.records().filter(|(key, _)| keys.contains(*key));
        let values = own.map(|(key, xml)| (key.to_vec(), Fragment::from_stored(&String::from_utf8_lossy(xml)))).collect();

        Ok(Some(BackedUpAccount {
            jid: jid.clone(),
            login,
            full_name: meta.teams().full_name(jid).cloned(),
            lacks: self.lacks.clone(),
            shard: ShardData { data, values, archive: self.archive.reader() },
        }))
    }
}

/// Reads a whole backup, and returns its meta.
pub fn read_meta(mut reader: BackupReader<impl Read>) -> Result<Meta, BackupError> {
    let mut records = Vec::new();
    while let Some(section) = reader.next_section()? {
        match section {
            BackupSection::Group(header) if header.group == META => records = reader.pairs().collect::<Result<_, _>>()?,
            BackupSection::Group(_) => reader.pairs().try_for_each(|pair| pair.map(drop))?,
            BackupSection::Archive(_) | BackupSection::File(_) => {}
        }
    }

    reader.close()?;
    Meta::read(&records).map_err(|cause| BackupError::Damaged { place: name_of(META), reason: cause.to_string() })
}

impl BackedUpRoom {
    /// The first page of the archive, or the page after a stanza id.
    pub fn page(&self, after: Option<String>) -> Result<ArchivePage, String> {
        // Only a room without an archive answers in another way.
        let Ok(Outcome::Archive(query)) = ServiceRequest::ReadArchive(after).decided_by(&self.room, &self.context) else {
            return Ok(ArchivePage::default());
        };
        let stanzas = answer_from(self.archive.clone(), &query).map_err(|cause| cause.to_string())?;
        let stanzas = stanzas.iter().map(|stanza| stanza_text::element(&stanza.for_receiver(""))).collect::<Result<Vec<_>, _>>();
        let page = stanzas.ok().and_then(|stanzas| ArchivePage::read(stanzas.into_iter().flat_map(Element::into_children)));
        page.ok_or_else(|| "its archive cannot be read".to_owned())
    }
}

impl BackedUpAccount {
    /// A page of the account's export, with all messages that the backup has.
    pub fn page(&self, cursor: ExportCursor) -> Result<ExportPage, String> {
        let ShardData { data, values, archive } = &self.shard;
        let find = |serial| values.get(&values::key(serial)).cloned();
        let payloads = Payloads::new(&find);

        let page = match (cursor, data.archive) {
            (ExportCursor::Contacts, _) => ExportPage::contacts(&self.jid, data),
            (ExportCursor::Storage, _) => ExportPage::storage(data, &payloads),
            (ExportCursor::Offline, _) => ExportPage::offline(data, &payloads),
            (ExportCursor::Archive(after), Some(id)) => {
                export_from(archive.clone(), &self.jid, id, after).map_err(|cause| cause.to_string())?
            }
            (ExportCursor::Archive(_) | ExportCursor::Reports(_), _) => ExportPage::last(String::new()),
        };
        payloads.into_missing().is_empty().then_some(page).ok_or_else(|| "the backup lacks some of its records".to_owned())
    }
}
