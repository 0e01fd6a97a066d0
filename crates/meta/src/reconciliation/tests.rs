use conclave_accounts::AccountRequest;

use super::super::tests::cluster_of;
use super::super::{MetaRequest, UnixSeconds};
use super::*;

const KEYS: Decoy = Decoy { secret: [7; 32], iterations: 4096 };

fn ann() -> BareJid {
    BareJid::from_stored("ann@h")
}

/// Meta after these events of Ann's name. The shards finish a deletion at once.
fn meta_after(story: &str) -> Meta {
    let mut meta = cluster_of(1);
    meta.apply(&MetaChange::Service([("domain".to_owned(), "h".to_owned())].into()));

    for (number, event) in (1..).zip(story.split_whitespace()) {
        let request = match event {
            "add" => MetaRequest::Account(AccountRequest::Add(ann(), KEYS.credentials(&ann()))),
            _ => MetaRequest::DeleteAccount { account: ann(), now: UnixSeconds(0) },
        };
        meta.decide(&request).unwrap().0.iter().for_each(|change| meta.apply(change));
        meta.apply(&MetaChange::Deletion(ann(), Deletion { number: number / 2, shards: Vec::new(), keeps_files: false }));
    }
    meta
}

fn names_in(shards: [&str; 2]) -> NamesInShards {
    let mut names = NamesInShards::default();
    for (shard, story) in (0..).zip(shards) {
        names.note_shard(shard);

        for event in story.split_whitespace() {
            match event {
                "delete" => names.note_deletion(shard, ann(), 1),
                "delete-bob" => names.note_deletion(shard, BareJid::from_stored("bob@h"), 2),
                _ => names.note_owner(shard, ann()),
            }
        }
    }
    names
}

#[test]
fn no_name_is_left_free_with_data_and_no_living_account_loses_any() {
    for (in_meta, in_shards, is_salvaged, account, reopened) in [
        ("add", ["", "data"], false, "kept", &[][..]),
        ("", ["", "data"], false, "locked", &[]),
        ("", ["data", ""], false, "locked", &[]),
        ("add", ["data", "delete"], false, "none", &[0]),
        ("add", ["", "delete data"], false, "locked", &[0]),
        ("", ["data", "delete"], false, "none", &[0]),
        ("add delete", ["data", "delete"], true, "none", &[0]),
        ("add delete add", ["data", "delete"], true, "doubted", &[]),
        // The first shard has begun empty, at an earlier restore.
        ("add delete add", ["data", "delete"], false, "kept", &[]),
        ("add delete add", ["data delete-bob", "delete delete-bob"], true, "kept", &[]),
    ] {
        let case = format!("{in_meta:?} {in_shards:?} {is_salvaged}");
        let mut meta = meta_after(in_meta);
        let reconciled = meta.reconcile(&names_in(in_shards), is_salvaged, &KEYS);
        let meta = Meta::read(&meta.records()).unwrap();

        let found = meta.accounts().get(&ann());
        assert_eq!(found.map(|found| found.is_suspended), (account != "none").then_some(account != "kept"), "{case}");
        assert_eq!(reconciled.suspended.len(), usize::from(account == "doubted"), "{case}");
        assert_eq!(reconciled.locked.len(), usize::from(account == "locked"), "{case}");
        assert_eq!(meta.deleted_accounts().get(&ann()).map_or(&[][..], |open| &open.shards), reopened, "{case}");

        let last_deletion = u64::from(in_shards.concat().contains("delete"));
        assert!(found.map_or(meta.next_generation(), |found| found.generation) >= last_deletion, "{case}");
    }
}
