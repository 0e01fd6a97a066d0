//! A room in which everybody changes its presence all the time.

use super::{View, presence_of_no_text, say};
use crate::dice::Dice;
use crate::judge::Act;

pub(in super::super) fn wish(_: &View<'_>, dice: &mut Dice) -> Option<Act> {
    Some(match dice.below(100) {
        0..80 => presence_of_no_text(),
        80..95 => say(dice),
        95..98 => Act::Leave,
        _ => Act::Ping,
    })
}
