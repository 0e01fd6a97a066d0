//! A rolling upgrade, as the register sees it.

use super::*;
use crate::wire;

fn raise(meta: &mut Meta) -> Result<MetaDone, MetaRefusal> {
    let to = meta.topology().feature_level_to_ask_for();
    ask(meta, MetaRequest::RaiseFeatureLevel { to, undo_hours: 72, closes_rooms: false })
}

/// A cluster created by a version of the first feature level.
fn old_cluster_of(nodes: u32) -> Meta {
    let mut meta = cluster_of(nodes);
    meta.apply(&MetaChange::FeatureLevel(0));
    (1..=nodes).for_each(|node| drop(ask(&mut meta, register_at(node, FEATURE_LEVEL_FIRST)).unwrap()));
    meta
}

#[test]
fn a_new_cluster_begins_at_the_highest_level_of_its_founder() {
    assert_eq!(cluster_of(1).topology().feature_level(), FEATURE_LEVEL);
}

fn behind(nodes: &[u32], level: u32) -> Result<MetaDone, MetaRefusal> {
    Err(MetaRefusal::Behind { nodes: nodes.to_vec(), level })
}

#[test]
fn the_level_rises_when_the_last_node_is_new() {
    let mut meta = old_cluster_of(3);
    assert_eq!(
        (meta.topology().feature_level(), meta.topology().feature_level_to_ask_for()),
        (FEATURE_LEVEL_FIRST, FEATURE_LEVEL_FIRST)
    );
    ask(&mut meta, register_at(1, 3)).unwrap();
    assert_eq!(raise(&mut meta), behind(&[2, 3], 3));
    ask(&mut meta, register_at(3, 2)).unwrap();
    // Node 2 is down but still counts, because it must be able to read the log when it returns.
    ask(&mut meta, MetaRequest::End { incarnation: Incarnation { node: 2, number: 1 }, why: EndReason::Silent }).unwrap();
    assert_eq!(raise(&mut meta), behind(&[2, 3], 3));
    assert_eq!(meta.topology().feature_level(), FEATURE_LEVEL_FIRST);
    ask(&mut meta, register_at(2, 3)).unwrap();
    // All nodes support level 2, but not all support level 3.
    assert_eq!((raise(&mut meta), meta.topology().feature_level()), (Ok(MetaDone::Done), 2));
    assert_eq!(raise(&mut meta), behind(&[3], 3));
    ask(&mut meta, register_at(3, 3)).unwrap();
    assert_eq!((raise(&mut meta), meta.topology().feature_level()), (Ok(MetaDone::Done), 3));
    assert_eq!((raise(&mut meta), meta.topology().feature_level()), (Ok(MetaDone::Done), 3));
}

#[test]
fn an_old_program_does_not_come_back_below_the_level() {
    let mut meta = old_cluster_of(2);
    (1..=2).for_each(|node| drop(ask(&mut meta, register_at(node, 2)).unwrap()));
    ask(&mut meta, MetaRequest::Invite { peer: "h3:1".to_owned() }).unwrap();
    raise(&mut meta).unwrap();
    let before = meta.topology().nodes()[&1].clone();
    assert_eq!(ask(&mut meta, register_at(1, 1)), behind(&[1], 2));
    assert_eq!(ask(&mut meta, register_at(3, 1)), behind(&[3], 2));
    assert_eq!(meta.topology().nodes()[&1], before);
    ask(&mut meta, register_at(3, 2)).unwrap();
}

#[test]
fn who_says_no_level_speaks_the_first() {
    // A version from before feature levels omits the field, which encodes like 0.
    let bytes = wire::meta::encode_request(&register_at(1, 0));
    assert_eq!(wire::meta::decode_request(&bytes).unwrap(), register_at(1, FEATURE_LEVEL_FIRST));
}
