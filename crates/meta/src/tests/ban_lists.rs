use super::{ask, cluster_of, settings};
use crate::{BanListEdit, BanListSource, MetaChange, MetaRefusal, MetaRequest};

fn edit(list: &str, revision: u64, added: &[u8], removed: &[u8]) -> MetaRequest {
    let hashes = |bytes: &[u8]| bytes.iter().map(|byte| [*byte; 32]).collect();
    MetaRequest::EditBanList(BanListEdit { list: list.to_owned(), revision, added: hashes(added), removed: hashes(removed) })
}

#[test]
fn a_list_takes_only_its_next_revision_and_ends_with_its_setting() {
    let mut meta = cluster_of(1);
    meta.apply(&MetaChange::Service(settings(&[("ban_lists", "a/n b/n")])));
    ask(&mut meta, edit("a/n", 1, &[1, 2], &[])).unwrap();
    ask(&mut meta, edit("b/n", 1, &[3], &[])).unwrap();
    assert_eq!(ask(&mut meta, edit("a/n", 1, &[], &[1])), Err(MetaRefusal::BanListChanged));

    ask(&mut meta, MetaRequest::Set { key: "ban_lists".to_owned(), value: "a/n".to_owned() }).unwrap();
    assert_eq!(["a/n", "b/n"].map(|name| meta.ban_list(name).hashes.size()), [2, 0]);
    assert_eq!(ask(&mut meta, edit("b/n", 1, &[3], &[])), Err(MetaRefusal::BanListChanged));

    ask(&mut meta, edit("a/n", 2, &[], &[1, 2])).unwrap();
    assert!(meta.ban_list("a/n").hashes.is_empty());
}

#[test]
fn the_setting_takes_up_to_four_nodes_at_domains() {
    let parse = |text: &str| BanListSource::parse_all(&Vec::from_iter(text.split(' ').map(str::to_owned)));
    assert_eq!(parse("Lists.Example/a/B").unwrap()[0].to_string(), "lists.example/a/B");

    for (text, words) in [
        ("lists.example", "has no node"),
        ("https://lists.example/n", "does not begin with a domain"),
        ("ann@lists.example/n", "does not begin with a domain"),
        ("lists.example/", "1 to 200"),
        ("a/n,b/n", "no space or comma"),
        ("a/1 a/2 a/3 a/4 a/5", "the maximum is 4"),
    ] {
        assert!(parse(text).unwrap_err().contains(words), "{text}");
    }
}
