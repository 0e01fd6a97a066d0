//! The backup file format: round trips, and errors that name the position of each fault.

use std::io;

use bytes::Bytes;
use conclave_meta::FEATURE_LEVEL;
use conclave_raft::{GroupId, Pair, ProgressCounter};
use prost::Message as _;
use sha2::{Digest, Sha256};

use super::*;

pub(super) fn head() -> BackupHeader {
    BackupHeader {
        version: "9.8.7".to_owned(),
        feature_level: FEATURE_LEVEL,
        time: 5,
        cluster: "c".to_owned(),
        domain: "example.org".to_owned(),
        service_domain: "rooms.example.org".to_owned(),
        shards: 2,
        salvaged: false,
    }
}

fn old_head() -> BackupHeader {
    BackupHeader { feature_level: 1, ..head() }
}

fn pairs(kind: &str, count: usize) -> Vec<Pair> {
    (0..count).map(|n| (format!("{kind}{n}\0head").into(), Bytes::from(vec![7; 200]))).collect()
}

fn records() -> Vec<Record> {
    (0..3).map(|index| Record { index, part: 1, time_ms: 2, owner: 3, kind: 4, id_hash: 5, body: vec![6; 40_000] }).collect()
}

fn written(head: &BackupHeader) -> Vec<u8> {
    let mut writer = Writer::begin(Vec::new(), head).unwrap();
    writer.group(META, 3, pairs("account/", 2).into_iter().map(Ok)).unwrap();
    writer.archive(GroupId(2), records(), Some("shard 1 lacks something".to_owned())).unwrap();
    // More than one part.
    writer.group(GroupId(2), 9, pairs("room/", 400).into_iter().map(Ok)).unwrap();
    writer.end().unwrap()
}

/// The same backup as older releases wrote it: each checksum covers all bytes before it, and the end has no hash.
fn in_old_format(format: u32, head: &BackupHeader) -> Vec<u8> {
    let new = written(head);
    let mut old = MAGIC.to_vec();

    for framed in parts(&new).into_iter().skip(1) {
        let mut part = wire::Part::decode(&framed[4..framed.len() - DIGEST_BYTES]).unwrap();
        match &mut part.part {
            Some(wire::part::Part::Head(first)) => first.format = format,
            Some(wire::part::Part::End(end)) => end.hash.clear(),
            _ => {}
        }

        let bytes = part.encode_to_vec();
        old.extend(u32::try_from(bytes.len()).unwrap().to_be_bytes());
        old.extend(bytes);

        let checksum = Sha256::digest(&old);
        old.extend_from_slice(&checksum[..]);
    }
    old
}

fn read(bytes: &[u8]) -> Result<(BackupHeader, Contents), BackupError> {
    let (head, mut reader) = BackupReader::open(bytes)?;
    let contents = Contents::read(&mut reader)?;
    reader.close().map(|()| (head, contents))
}

#[test]
fn what_is_written_is_read() {
    let (found, contents) = read(&written(&head())).unwrap();
    assert_eq!(found, head());
    assert_eq!((contents.accounts, contents.rooms, contents.archived, contents.missing(&found)), (2, 400, 3, vec![0]));
    let bytes = written(&head());
    let (_, mut reader) = BackupReader::open(&bytes[..]).unwrap();
    assert_eq!(reader.next_section().unwrap(), Some(BackupSection::Group(GroupHeader { group: META, index: 3 })));
    assert_eq!(reader.pairs().collect::<Result<Vec<_>, _>>().unwrap(), pairs("account/", 2));
    let (mut found, mut lacks) = (Vec::new(), Vec::new());
    while let Some(BackupSection::Archive(archived)) = reader.next_section().unwrap() {
        assert_eq!(archived.group, GroupId(2));
        found.extend(archived.records);
        lacks.extend(archived.lacks);
    }
    assert_eq!((found, lacks), (records(), vec!["shard 1 lacks something".to_owned()]));
}

#[test]
fn every_flipped_bit_and_every_cut_is_found() {
    assert_faults_are_found(written(&head()));
    assert_faults_are_found(in_old_format(1, &old_head()));
}

fn assert_faults_are_found(whole: Vec<u8>) {
    read(&whole).unwrap();
    let places = (0..whole.len()).filter(|at| *at < 1000 || at % 997 == 0 || *at > whole.len() - 200);
    for at in places {
        let mut bytes = whole.clone();
        bytes[at] ^= 1 << (at % 8);
        assert!(read(&bytes).is_err(), "byte {at}");
        assert!(read(&whole[..at]).is_err(), "cut at {at}");
    }
    let mut longer = whole.clone();
    longer.push(0);
    assert_eq!(said(&longer), "is damaged in its end: unexpected data follows the end marker. Use another backup");
}

/// The magic bytes, and then each part with its length and checksum.
fn parts(backup: &[u8]) -> Vec<&[u8]> {
    let (magic, mut rest) = backup.split_at(MAGIC.len());
    let mut parts = vec![magic];
    while let Some(length) = rest.first_chunk() {
        let (part, after) = rest.split_at(4 + u32::from_be_bytes(*length) as usize + DIGEST_BYTES);
        parts.push(part);
        rest = after;
    }
    parts
}

#[test]
fn every_missing_repeated_or_swapped_part_is_found() {
    let whole = written(&head());
    let parts = parts(&whole);
    for at in 1..parts.len() {
        let [mut missing, mut repeated, mut swapped] = [(); 3].map(|()| parts.clone());
        missing.remove(at);
        repeated.insert(at, parts[at]);
        swapped.swap(at - 1, at);
        assert!([missing, repeated, swapped].iter().all(|changed| read(&changed.concat()).is_err()), "part {at}");
    }
}

#[test]
fn an_old_program_can_verify_each_header() {
    let header = parts(&written(&head()))[..2].concat();
    let (before, checksum) = header.split_at(header.len() - DIGEST_BYTES);
    assert_eq!(&Sha256::digest(before)[..], checksum);
}

#[test]
fn data_of_an_old_level_is_written_in_the_newest_format_and_read_in_all() {
    assert_eq!(old_head().to_wire().format, FORMAT);

    let (_, contents) = read(&written(&head())).unwrap();
    for backup in [written(&old_head()), in_old_format(1, &old_head()), in_old_format(2, &old_head())] {
        assert_eq!(read(&backup).unwrap(), (old_head(), contents.clone()));
    }
}

#[test]
fn a_later_backup_repeats_the_parts_between_the_expired_and_the_new_messages() {
    let backup = |time, indexes: std::ops::Range<u64>, batch| {
        let mut writer = Writer::begin(Vec::new(), &BackupHeader { time, ..head() }).unwrap();
        let records = Vec::from_iter(indexes.map(|index| Record { index, body: vec![6; 1000], ..Record::default() }));
        records.chunks(batch).for_each(|records| writer.archive(GroupId(2), records.to_vec(), None).unwrap());
        writer.end().unwrap()
    };
    let earlier = backup(1, 0..5000, 100);
    let later = backup(2, 33..5050, 777);

    let known = parts(&earlier);
    let new_bytes: usize = parts(&later).into_iter().filter(|part| !known.contains(part)).map(<[u8]>::len).sum();
    assert!(new_bytes < later.len() / 10, "{new_bytes} of {}", later.len());
}

fn said(bytes: &[u8]) -> String {
    read(bytes).unwrap_err().to_string()
}

#[test]
fn faults_are_named_with_their_place() {
    let whole = written(&head());
    let mut flipped = whole.clone();
    flipped[whole.len() - 5000] ^= 1;
    assert_eq!(said(&flipped), "is damaged in shard 1: checksum mismatch. Use another backup");
    assert_eq!(said(&whole[..whole.len() - 5000]), "is truncated: it ends in shard 1. Check that it was copied completely");
    assert_eq!(said(b"PK"), "is not a Conclave backup");
    assert_eq!(said(&[b'x'; 100]), "is not a Conclave backup");
    let newer = written(&BackupHeader { feature_level: 1000, ..head() });
    assert!(said(&newer).starts_with("was created by Conclave 9.8.7, but this is Conclave "), "{}", said(&newer));
    let mut told = Vec::new();
    Writer::begin(&mut told, &head()).unwrap().fail("nobody leads shard 1".to_owned()).unwrap();
    assert_eq!(said(&told), "is incomplete: nobody leads shard 1");
}

#[test]
fn an_error_of_a_state_ends_the_backup() {
    let mut writer = Writer::begin(Vec::new(), &head()).unwrap();
    let broken = [Ok((Bytes::new(), Bytes::new())), Err(io::Error::other("torn"))];
    assert_eq!(writer.group(GroupId(1), 1, broken.into_iter()).unwrap_err().to_string(), "torn");
}

#[tokio::test(start_paused = true)]
async fn a_slow_state_keeps_the_receiver_waiting_only_while_it_makes_progress() {
    let progress = ProgressCounter::default();
    let work = async {
        for _ in 0..3 {
            progress.advance();
            tokio::time::sleep(10 * KEEPALIVE_INTERVAL).await;
        }
    };
    let writer = Writer::begin(Vec::new(), &head()).unwrap();
    let (writer, ()) = collection::keep_alive(writer, GroupId(2), &progress, work).await.unwrap();

    let bytes = writer.end().unwrap();
    let (_, mut reader) = BackupReader::open(&bytes[..]).unwrap();
    let sections: Vec<_> = std::iter::from_fn(|| reader.next_section().unwrap()).collect();
    let empty = BackupSection::Archive(ArchiveChunk { group: GroupId(2), records: Vec::new(), lacks: None });
    assert_eq!(sections, vec![empty; 3]);
}
