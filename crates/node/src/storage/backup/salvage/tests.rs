use std::path::Path;

use conclave_accounts::Secret;
use conclave_archive::Archive;
use conclave_cluster::Shard;
use conclave_meta::{Authority, MetaRequest, NewNode};
use conclave_raft::{NodeId, Restoring};

use super::super::{BackupReader, BackupSection, Contents};
use super::*;
use crate::membership::tests::registration;
use crate::storage::archives::tests::{kept, retracted};

/// Meta of a cluster with one node and two shards.
fn meta() -> Meta {
    let mut meta = Meta::default();
    let begin = MetaRequest::Begin {
        cluster: "old".to_owned(),
        shards: 2,
        wait_for: 1,
        secret: Secret([1; 32]),
        authority: Authority { certificate: String::new(), key: String::new() },
        nodes: vec![NewNode { node: 7, peer: String::new() }],
        service: Default::default(),
    };
    for request in [begin, registration(7)] {
        let (changes, _) = meta.decide(&request).unwrap();
        changes.iter().for_each(|change| meta.apply(change));
    }
    meta
}

/// The directory of a node that has only the first shard.
fn node(root: &Path, cluster: &str) -> PathBuf {
    let dir = root.join(cluster);
    let mut made = Restoring::begin(&dir, "raft").unwrap();
    let pairs =
        |records: Vec<(Vec<u8>, Vec<u8>)>| records.into_iter().map(|(key, value)| Ok::<_, OpenError>((key.into(), value.into())));
    made.put(META, 5, pairs(meta().records())).unwrap();
    made.put(group_of(0), 6, pairs(Shard::default().freeze().collect())).unwrap();
    made.finish(cluster, NodeId(7)).unwrap();
    dir
}

fn salvaged(dirs: &[PathBuf], without: &[u16]) -> Result<(Contents, Vec<String>), String> {
    let (mut backup, mut said) = (Vec::new(), Vec::new());
    salvage(dirs, Omissions { shards: without, files: false }, &mut backup, &mut |line| said.push(line))
        .map_err(|error| error.to_string())?;
    let (_, mut reader) = BackupReader::open(&backup[..]).unwrap();
    Ok((Contents::read(&mut reader).unwrap(), said))
}

#[test]
fn a_shard_is_given_up_only_by_its_number() {
    let root = tempfile::tempdir().unwrap();
    let dirs = [node(root.path(), "old")];
    let refused = salvaged(&dirs, &[0]).unwrap_err();
    assert!(refused.contains("shard 1, which was on node 7.") && refused.ends_with("--without-shards 1"), "{refused}");
    let (contents, said) = salvaged(&dirs, &[1]).unwrap();
    assert_eq!(contents.groups.into_iter().collect::<Vec<_>>(), [META, group_of(0)]);
    assert_eq!(
        said,
        [
            "the accounts and settings: recovered up to entry 5",
            "shard 0: recovered up to entry 6, written at 1970-01-01T00:00:00.000Z"
        ]
    );
}

#[test]
fn a_directory_that_is_named_and_not_there_is_no_loss_to_pass_over() {
    let root = tempfile::tempdir().unwrap();
    let refused = salvaged(&[node(root.path(), "old"), root.path().join("odl")], &[1]).unwrap_err();
    assert!(refused.contains("odl cannot be read") && refused.ends_with("leave it out"), "{refused}");
}

#[test]
fn an_archive_has_what_the_log_has_and_not_what_it_retracts() {
    let root = tempfile::tempdir().unwrap();
    let (early, late) = (
        [kept(4, "a"), kept(5, "b"), kept(6, "c")],
        [kept(6, "c"), kept(7, "d"), retracted(8, 5), retracted(9, 7), kept(10, "f")],
    );
    let mut archive = Archive::open(root.path()).unwrap();
    records_of(&early).iter().for_each(|record| archive.append(record).unwrap());
    let mut writer = Writer::begin(Vec::new(), &BackupHeader::of(&meta(), 0, true)).unwrap();
    let remains = Remains::of([root.path().to_owned()]).unwrap();
    write_archive(&mut writer, 0, remains, (9, 9), &late).unwrap();
    let backup = writer.end().unwrap();
    let (_, mut reader) = BackupReader::open(&backup[..]).unwrap();
    let mut found = Vec::new();
    while let Some(BackupSection::Archive(archived)) = reader.next_section().unwrap() {
        found.extend(archived.records.into_iter().map(|record| (record.index, !record.body.is_empty())));
    }
    assert_eq!(found, [(4, true), (5, false), (6, true), (7, false), (8, true), (9, true)]);
}

#[test]
fn directories_of_two_clusters_are_not_mixed() {
    let root = tempfile::tempdir().unwrap();
    let refused = salvaged(&[node(root.path(), "one"), node(root.path(), "two")], &[1]).unwrap_err();
    assert!(refused.contains("belongs to the cluster one, and ") && refused.contains(" to two: "), "{refused}");
}

#[test]
fn archives_with_different_messages_at_one_index_are_not_mixed() {
    let roots = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let dirs = roots.each_ref().map(|root| root.path().to_owned());
    for (dir, text) in dirs.iter().zip(["yes", "no"]) {
        Archive::open(dir).unwrap().append_all(&records_of(&[kept(4, "a"), kept(5, text)])).unwrap();
    }

    let mut writer = Writer::begin(Vec::new(), &BackupHeader::of(&meta(), 0, true)).unwrap();
    let refused = write_archive(&mut writer, 0, Remains::of(dirs).unwrap(), (9, 5), &[]).unwrap_err().to_string();
    assert!(refused.contains("two histories of shard 0") && refused.contains("entry 5."), "{refused}");
}
