//! Chooses the nodes that a fault hits.

use super::fault::Scene;
use crate::dice::Dice;

/// The home of one of the rooms. If there are no rooms, or if that home must be spared, the leader of some shard.
pub(super) fn home(scene: Scene<'_>, dice: &mut Dice) -> Result<(u32, String), String> {
    let members = scene.arena.nodes();
    let may_suffer = |node: &u32| members.contains(node) && !scene.spared.contains(node);
    if !scene.rooms.is_empty() {
        let room = dice.pick(scene.rooms);
        if let Some(home) = scene.arena.home(room).filter(may_suffer) {
            return Ok((home, format!("the home of {room}")));
        }
    }
    let groups = scene.arena.status().map(|status| status.groups).unwrap_or_default();
    let led = groups.iter().filter_map(|group| Some((group.leader.filter(may_suffer)?, group.shard?)));
    let led: Vec<_> = led.collect();
    if led.is_empty() {
        return one(scene, dice).map(|node| (node, "the node that was chosen because no home may be hit".to_owned()));
    }
    let (leader, shard) = *dice.pick(&led);
    Ok((leader, format!("the leader of shard {shard}")))
}

/// Any member of the cluster that has a process, is not frozen, and may suffer.
pub(super) fn one(scene: Scene<'_>, dice: &mut Dice) -> Result<u32, String> {
    let awake = scene.arena.awake();
    let awake: Vec<u32> = other_victims(scene, &[]).into_iter().filter(|node| awake.contains(node)).collect();
    if awake.is_empty() { Err("no node is left".to_owned()) } else { Ok(*dice.pick(&awake)) }
}

/// The [`home`] or any [`one`] node, with equal chances, and a phrase that names the home.
pub(super) fn home_or_any(scene: Scene<'_>, dice: &mut Dice) -> Result<(u32, String), String> {
    let (home, why) = home(scene, dice)?;
    let any = one(scene, dice)?;
    Ok((*dice.pick(&[home, any]), format!("{why} is node {home}")))
}

/// The same items in a random order.
pub(super) fn shuffled<T>(mut items: Vec<T>, dice: &mut Dice) -> Vec<T> {
    for left in (1..items.len()).rev() {
        items.swap(left, dice.below(left + 1));
    }
    items
}

/// All members of the cluster except these.
pub(super) fn others(scene: Scene<'_>, but: &[u32]) -> Vec<u32> {
    scene.arena.nodes().into_iter().filter(|node| !but.contains(node)).collect()
}

/// As [`others`], without the nodes that must be spared.
pub(super) fn other_victims(scene: Scene<'_>, but: &[u32]) -> Vec<u32> {
    others(scene, but).into_iter().filter(|node| !scene.spared.contains(node)).collect()
}

/// An error if no two nodes run, or if they have no leader. Nodes that do not talk to each other cannot feel that a wire breaks.
pub(super) fn two_talk(scene: Scene<'_>) -> Result<(), String> {
    let is_led = scene.arena.status().is_some_and(|status| status.groups.iter().any(|group| group.leader.is_some()));
    if is_led && scene.arena.awake().len() >= 2 { Ok(()) } else { Err("no two nodes talk".to_owned()) }
}
