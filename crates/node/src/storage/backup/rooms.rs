//! Reads single rooms, or meta, from a backup.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::Path;

use conclave_archive::{Archive, ArchiveReader};
use conclave_cluster::ShardMap;
use conclave_cluster::meta::Meta;
use conclave_cluster::shard::{stored_room, stored_trash};
use conclave_cluster::wire::Undecodable;
use conclave_muc::moving::ArchivePage;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::{Context, Outcome, Room};
use conclave_xmpp::{BareJid, Element, Timestamp, stanza_text};

use super::{BackupError, BackupHeader, BackupReader, BackupSection, group_of, name_of};
use crate::membership::META;
use crate::storage::archives::{answer_from, repeat_wipes};

pub struct BackedUpRoom {
    pub room: Room,
    /// Whether the room had ended, and waited in the trash.
    pub is_trashed: bool,
    /// What the backup lacks of the archive of the room's shard.
    pub lacks: Vec<String>,
    archive: ArchiveReader,
    context: Context,
}

/// Reads a whole backup, and returns those of the `wanted` rooms that it has. A shard's archive precedes its state, which says whose
/// the messages are. So the archives of the wanted shards are restored below `scratch`.
///
/// In the result, a room precedes those of its address in the trash, which begin with the newest.
pub fn read_rooms(
    (head, mut reader): (BackupHeader, BackupReader<impl Read>),
    wanted: &BTreeSet<BareJid>,
    scratch: &Path,
) -> Result<Vec<BackedUpRoom>, BackupError> {
    let unwritten =
        |cause: io::Error| BackupError::Read(io::Error::other(format!("cannot write {}: {cause}", scratch.display())));
    let context = Context::outside_a_cluster(Default::default(), Timestamp(head.time.saturating_mul(1000)));
    let (mut shards, mut found) = (BTreeMap::new(), Vec::new());
    for group in BTreeSet::from_iter(wanted.iter().map(|room| group_of(ShardMap::new(head.shards).shard_of(room)))) {
        shards.insert(group, (Archive::open(&scratch.join(group.0.to_string())).map_err(unwritten)?, Vec::new()));
    }
    while let Some(section) = reader.next_section()? {
        match section {
            BackupSection::Archive(chunk) => {
                let Some((archive, lacks)) = shards.get_mut(&chunk.group) else { continue };
                chunk.records.iter().try_for_each(|record| archive.append(record)).map_err(unwritten)?;
                lacks.extend(chunk.lacks);
            }
            BackupSection::Group(header) => {
                let is_other = |key: &[u8]| {
                    !key.starts_with(stored_trash::PREFIX)
                        && !wanted.iter().any(|room| key.starts_with(&stored_room::prefix(room)))
                };
                let pairs = reader
                    .pairs()
                    .filter(|pair| !pair.as_ref().is_ok_and(|(key, _)| is_other(key)))
                    .collect::<Result<Vec<_>, _>>()?;
                let Some((mut archive, lacks)) = shards.remove(&header.group) else { continue };
                repeat_wipes(&mut archive).map_err(unwritten)?;

                let damaged =
                    |cause: Undecodable| BackupError::Damaged { place: name_of(header.group), reason: cause.to_string() };
                let records = || pairs.iter().map(|(key, value)| (&key[..], &value[..]));
                let rooms =
                    stored_room::read(records().filter(|(key, _)| !key.starts_with(stored_trash::PREFIX))).map_err(damaged)?;
                let trash = stored_trash::read(records()).map_err(damaged)?;

                let backed_up = |room, is_trashed| BackedUpRoom {
                    room,
                    is_trashed,
                    lacks: lacks.clone(),
                    archive: archive.reader(),
                    context: context.clone(),
                };
                let trashed = trash.after(0).rev().map(|(_, trashed)| &trashed.room).filter(|room| wanted.contains(room.jid()));
                found.extend(rooms.into_values().filter(|room| !room.is_absent()).map(|room| backed_up(room, false)));
                found.extend(trashed.map(|room| backed_up(room.clone(), true)));
            }
            BackupSection::File(_) => {}
        }
    }
    reader.close().map(|()| found)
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
