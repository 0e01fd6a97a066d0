//! Deleted accounts, and new accounts that get their names.

use conclave_accounts::{AccountRefusal, AccountRequest};
use conclave_xmpp::Credentials;

use super::*;

fn ann() -> BareJid {
    BareJid::parse("ann@example.org").unwrap()
}

fn add(meta: &mut Meta, salt: &[u8]) -> Result<MetaDone, MetaRefusal> {
    let credentials = Credentials::derive("secret", salt, 4096).unwrap();
    ask(meta, MetaRequest::Account(AccountRequest::Add(ann(), credentials)))
}

fn delete(meta: &mut Meta) -> Result<MetaDone, MetaRefusal> {
    ask(meta, MetaRequest::Account(AccountRequest::Delete(ann())))
}

fn clear(meta: &mut Meta, number: u64, shard: u16) {
    ask(meta, MetaRequest::Cleared { account: ann(), cleared: Deletion { number, shards: vec![shard], keeps_files: false } })
        .unwrap();
}

#[test]
fn a_name_is_free_when_the_last_shard_has_cleared_it() {
    let mut meta = cluster_of(3);
    add(&mut meta, b"first").unwrap();
    delete(&mut meta).unwrap();
    for shard in 0..8 {
        assert!(meta.deleted_accounts().awaits(&ann(), 1, shard));
        assert_eq!(add(&mut meta, b"second"), Err(MetaRefusal::Account(AccountRefusal::BeingDeleted(ann()))));
        // The home of a shard may report this twice.
        for _ in 0..2 {
            clear(&mut meta, 1, shard);
            assert!(!meta.deleted_accounts().awaits(&ann(), 1, shard));
        }
    }
    assert_eq!(add(&mut meta, b"second"), Ok(MetaDone::Account(ann())));
}

#[test]
fn a_late_word_about_an_earlier_account_of_the_name_clears_nothing() {
    let mut meta = cluster_of(3);
    for number in 1..=2 {
        add(&mut meta, b"salt").unwrap();
        delete(&mut meta).unwrap();
        clear(&mut meta, number - 1, 0);
        assert!(meta.deleted_accounts().awaits(&ann(), number, 0));
        (0..8).for_each(|shard| clear(&mut meta, number, shard));
    }
}

#[test]
fn the_next_account_of_the_name_does_not_run_the_service() {
    let mut meta = cluster_of(1);
    let admins = |admins: &str| MetaChange::Service([("admins".to_owned(), admins.to_owned())].into());
    meta.apply(&admins("ann@example.org bob@example.org"));
    add(&mut meta, b"salt").unwrap();
    delete(&mut meta).unwrap();
    assert_eq!(meta.service()["admins"], "bob@example.org");
}

#[test]
fn a_clone_has_the_same_lives_until_a_deletion_changes() {
    let mut meta = cluster_of(3);
    add(&mut meta, b"salt").unwrap();
    delete(&mut meta).unwrap();

    let published = meta.clone();
    assert!(published.has_lives_of(&meta));

    clear(&mut meta, 1, 0);
    assert!(!published.has_lives_of(&meta));
}
