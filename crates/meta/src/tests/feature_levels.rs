//! A rolling upgrade, as the register sees it.

use super::*;

/// The highest levels of three successive versions.
const OLD: u32 = FEATURE_LEVEL_MIN;
const NEXT: u32 = OLD + 1;
const LATER: u32 = OLD + 2;

fn raise(meta: &mut Meta) -> Result<MetaDone, MetaRefusal> {
    let to = meta.topology().feature_level_to_ask_for();
    ask(meta, MetaRequest::RaiseFeatureLevel { to, undo_hours: 72, closes_rooms: false })
}

/// A cluster created by the previous release.
fn old_cluster_of(nodes: u32) -> Meta {
    let mut meta = cluster_of(nodes);
    meta.apply(&MetaChange::FeatureLevel(OLD));
    (1..=nodes).for_each(|node| drop(ask(&mut meta, register_at(node, OLD)).unwrap()));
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
    assert_eq!((meta.topology().feature_level(), meta.topology().feature_level_to_ask_for()), (OLD, OLD));
    ask(&mut meta, register_at(1, LATER)).unwrap();
    assert_eq!(raise(&mut meta), behind(&[2, 3], LATER));
    ask(&mut meta, register_at(3, NEXT)).unwrap();
    // Node 2 is down but still counts, because it must be able to read the log when it returns.
    ask(&mut meta, MetaRequest::End { incarnation: Incarnation { node: 2, number: 1 }, why: EndReason::Silent }).unwrap();
    assert_eq!(raise(&mut meta), behind(&[2, 3], LATER));
    assert_eq!(meta.topology().feature_level(), OLD);
    ask(&mut meta, register_at(2, LATER)).unwrap();
    // All nodes support `NEXT`, but not all support `LATER`.
    assert_eq!((raise(&mut meta), meta.topology().feature_level()), (Ok(MetaDone::Done), NEXT));
    assert_eq!(raise(&mut meta), behind(&[3], LATER));
    ask(&mut meta, register_at(3, LATER)).unwrap();
    assert_eq!((raise(&mut meta), meta.topology().feature_level()), (Ok(MetaDone::Done), LATER));
    assert_eq!((raise(&mut meta), meta.topology().feature_level()), (Ok(MetaDone::Done), LATER));
}

#[test]
fn an_old_program_does_not_come_back_below_the_level() {
    let mut meta = old_cluster_of(2);
    (1..=2).for_each(|node| drop(ask(&mut meta, register_at(node, NEXT)).unwrap()));
    ask(&mut meta, MetaRequest::Invite { peer: "h3:1".to_owned() }).unwrap();
    raise(&mut meta).unwrap();
    let before = meta.topology().nodes()[&1].clone();
    assert_eq!(ask(&mut meta, register_at(1, OLD)), behind(&[1], NEXT));
    assert_eq!(ask(&mut meta, register_at(3, OLD)), behind(&[3], NEXT));
    assert_eq!(meta.topology().nodes()[&1], before);
    ask(&mut meta, register_at(3, NEXT)).unwrap();
}
