//! A room that the first person who comes makes, through any node. Its owners destroy it again.

use std::collections::BTreeMap;

use super::{View, chance, say};
use crate::dice::Dice;
use crate::judge::Act;
use crate::traffic::cast::LOOKER;
use crate::traffic::kind::affiliation;

pub(in super::super) fn wish(view: &View<'_>, dice: &mut Dice) -> Option<Act> {
    if view.is(&["owner"]) && chance(10, dice) {
        return Some(Act::Destroy);
    }
    Some(match dice.below(100) {
        0..15 => Act::Leave,
        15..20 => Act::Ping,
        _ => say(dice),
    })
}

/// What the maker of the room does at once: it opens the room. The room is temporary, because nobody can make a persistent one
/// again for a month after its destruction.
pub(in super::super) fn opening(dice: &mut Dice) -> Vec<Act> {
    let listed = chance(50, dice).then(|| ("publicroom".to_owned(), "1".to_owned()));
    vec![Act::Configure { fields: listed.into_iter().collect::<BTreeMap<_, _>>() }, affiliation(LOOKER, "owner")]
}
