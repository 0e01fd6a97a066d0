//! A room that people enter and leave all the time, and in which they change their nicks.

use super::{View, presence_of_no_text, say};
use crate::dice::Dice;
use crate::judge::Act;

pub(in super::super) fn wish(view: &View<'_>, dice: &mut Dice) -> Option<Act> {
    Some(match dice.below(100) {
        0..40 => say(dice),
        40..65 => Act::Leave,
        65..82 => Act::Rename { nick: another(&view.seat.nick, dice) },
        82..92 => presence_of_no_text(),
        _ => Act::Ping,
    })
}

/// Another nick that begins with the same name, so that no other person has it.
fn another(nick: &str, dice: &mut Dice) -> String {
    let name = nick.split_once('-').map_or(nick, |(name, _)| name);
    format!("{name}-{}", dice.below(10_000))
}
