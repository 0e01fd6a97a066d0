//! Queries for one party, and what a wipe leaves of a party in the index files.

use super::power::each_loss_during;
use super::*;
use crate::party::Parties;
use crate::record::word;
use crate::take_reads;

const OWNER: u64 = 1;

/// A day has enough records for three blocks of parties.
const PER_DAY: u64 = 2500;

/// The two records of the party `r` are the last of a block and the first of the next.
const RARE: [u64; 2] = [1023, 1024];
const RARE_BODY: &[u8] = b"r and s";

fn open_large(dir: &Path) -> Archive {
    Archive::open_with_parties(dir, party_names).unwrap()
}

/// One closed segment, and one record in the open one.
fn with_rare_party() -> (TempDir, Archive) {
    let line = |index: u64| {
        let body = if RARE.contains(&index) { RARE_BODY } else { b"a and b" };
        Record { index, time_ms: index / PER_DAY * DAY_MS, owner: OWNER, body: body.to_vec(), ..Record::default() }
    };
    let dir = temp_dir();
    let mut archive = open_large(dir.path());
    archive.append_all(&Vec::from_iter((0..=PER_DAY).map(line))).unwrap();
    archive.sync().unwrap();
    (dir, archive)
}

fn indexes_with(archive: &Archive, name: &str) -> Vec<u64> {
    let query = RecordQuery { party: Some(Party::named(name.as_bytes())), ..all(OWNER) };
    page(archive, &query).unwrap().records.iter().map(|record| record.index).collect()
}

fn index_path(dir: &Path) -> PathBuf {
    names::path(dir, 0, names::INDEX)
}

/// Where the parties begin in the index file: behind the header, one owner and the entries.
const PARTIES_AT: usize = 104 + 20 + 28 * PER_DAY as usize;

/// How often the index file has the parties of the rare records.
fn traces(dir: &Path) -> usize {
    let rare = Parties::named(party_names(OWNER, RARE_BODY).unwrap());
    fs::read(index_path(dir)).unwrap()[PARTIES_AT..].chunks(Parties::BYTES).filter(|bytes| *bytes == rare.0).count()
}

#[test]
fn a_query_for_a_party_reads_only_its_records() {
    let (_dir, archive) = with_rare_party();
    for name in ["r", "s"] {
        assert_eq!(indexes_with(&archive, name), RARE);
    }

    take_reads();
    assert_eq!(indexes_with(&archive, "new"), []);
    assert_eq!(take_reads(), 4, "the owner and three blocks");
}

#[test]
fn a_wipe_leaves_no_hash_of_a_party_even_after_a_power_loss() {
    let (dir, mut archive) = with_rare_party();
    let wipe = |archive: &mut Archive| assert_eq!(archive.wipe_all(&RARE.map(|index| (OWNER, index, 0))).unwrap(), 2);
    assert_eq!(traces(dir.path()), 2);

    each_loss_during(
        dir.path(),
        || wipe(&mut archive),
        |left, what| {
            let mut archive = open_large(left);
            assert_eq!(indexes_with(&archive, "r"), RARE, "{what}");

            wipe(&mut archive);
            assert_eq!((traces(left), archive.damaged()), (0, vec![]), "{what}");
        },
    );

    assert_eq!(traces(dir.path()), 0);
    assert_eq!(indexes_with(&archive, "new"), RARE, "the tombstone of a wiped record may have any party");
}

#[test]
fn the_wipe_of_an_owner_leaves_the_index_that_a_rebuild_gives() {
    let dir = temp_dir();
    let mut archive = open_large(dir.path());
    // The owners take turns, so no filler replaces their records, and nothing rebuilds the index.
    let line = |index: u64| Record { index, time_ms: index / PER_DAY * DAY_MS, owner: 1 + index % 2, ..record(0) };
    archive.append_all(&Vec::from_iter((0..=PER_DAY).map(line))).unwrap();
    let before = fs::read(index_path(dir.path())).unwrap();

    archive.wipe_owner(2, 0..=2000).unwrap();
    archive.wipe_owner(1, 0..=PER_DAY).unwrap();
    let wiped = fs::read(index_path(dir.path())).unwrap();

    archive.shared.mend(0).unwrap();
    assert!(wiped != before);
    assert!(wiped == fs::read(index_path(dir.path())).unwrap());
}

#[test]
fn a_wipe_reaches_the_index_file_of_a_segment_that_was_opened_again() {
    let (dir, archive) = with_rare_party();
    drop(archive);
    // A crash has left the closed segment as the last one.
    fs::remove_file(names::path(dir.path(), PER_DAY, names::SEGMENT)).unwrap();
    fs::remove_file(dir.path().join("synced")).unwrap();

    let mut archive = open_large(dir.path());
    assert!(!archive.segments()[0].closed);

    archive.wipe(OWNER, RARE[0], 0).unwrap();
    assert_eq!(traces(dir.path()), 1);
    assert_eq!(indexes_with(&archive, "new"), [RARE[0]]);
}

#[test]
fn a_query_or_a_wipe_rebuilds_a_corrupt_block_of_parties() {
    let (dir, mut archive) = with_rare_party();
    let rare_at = PARTIES_AT + RARE[0] as usize * Parties::BYTES;

    flip(&index_path(dir.path()), rare_at);
    assert_eq!(indexes_with(&archive, "r"), RARE);

    flip(&index_path(dir.path()), PARTIES_AT);
    archive.wipe(OWNER, RARE[0], 0).unwrap();
    assert_eq!((traces(dir.path()), archive.damaged()), (1, vec![]));
}

/// Rewrites the index file as 0.22.0 writes it.
fn write_version_1(dir: &Path) {
    let mut bytes = fs::read(index_path(dir)).unwrap();
    bytes.truncate(PARTIES_AT);
    bytes[8] = 1;

    let seed = crc32fast::hash(&[&bytes[..12], &bytes[16..104]].concat());
    bytes[12..16].copy_from_slice(&seed.to_le_bytes());

    let (owner, entries) = bytes[104..].split_at_mut(20);
    for (number, row) in (0_u64..).zip([owner].into_iter().chain(entries.chunks_mut(28))) {
        let (fields, sum) = row.split_at_mut(row.len() - 4);
        let mut checksum = crc32fast::Hasher::new_with_initial(seed);
        checksum.update(&number.to_le_bytes());
        checksum.update(fields);
        sum.copy_from_slice(&checksum.finalize().to_le_bytes());
    }
    fs::write(index_path(dir), bytes).unwrap();
}

#[test]
fn an_index_without_parties_serves_until_a_scrub_rebuilds_it() {
    let (dir, archive) = with_rare_party();
    drop(archive);
    write_version_1(dir.path());

    let mut archive = open_large(dir.path());
    archive.wipe(OWNER, RARE[0], 0).unwrap();
    assert_eq!(indexes_with(&archive, "r"), Vec::from_iter(0..PER_DAY));
    assert_eq!((word(&fs::read(index_path(dir.path())).unwrap(), 8), archive.reader().uncompared()), (1, 0));

    let name = names::segment_name(0);
    let mut check = archive.reader().check(&name).unwrap();
    check.step(u64::from(u32::MAX));
    assert_eq!(check.step(1), Checked::Suspect);

    archive.verify(&name).unwrap();
    assert_eq!(indexes_with(&archive, "r"), RARE);
    assert_eq!(traces(dir.path()), 1);
}

#[test]
fn a_sifted_page_has_what_passes_and_the_record_at_which_it_ends() {
    let (_dir, mut archive) = with_rare_party();
    let sifted = |archive: &Archive, query: RecordQuery| {
        let page = archive.reader().sifted_page(&query, |body| body == RARE_BODY).unwrap();
        (Vec::from_iter(page.records.iter().map(|record| record.index)), page.complete)
    };
    assert_eq!(sifted(&archive, all(OWNER)), (vec![1023, 1024, PER_DAY], true));
    assert_eq!(sifted(&archive, RecordQuery { backwards: true, max: 2001, ..all(OWNER) }), (vec![500, 1023, 1024], false));

    let long = |index| Record { index, time_ms: DAY_MS, owner: OWNER, body: vec![1; 400_000], ..Record::default() };
    archive.append_all(&Vec::from_iter((3001..=3005).map(long))).unwrap();
    assert_eq!(sifted(&archive, RecordQuery { backwards: true, ..all(OWNER) }), (vec![3003], false));
}
