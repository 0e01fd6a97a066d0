//! A room in which people talk. They take back what they said, read what was said before, and invite each other.

use super::{View, archive, chance, presence_of_no_text, say};
use crate::dice::Dice;
use crate::judge::Act;
use crate::traffic::cast::bare;

pub(in super::super) fn wish(view: &View<'_>, dice: &mut Dice) -> Option<Act> {
    if view.is(&["owner"]) && chance(8, dice) {
        return view.message(false, dice).map(|id| Act::Moderate { id });
    }

    let act = match dice.below(100) {
        0..73 => say(dice),
        73..78 => Act::Subject { text: String::new() },
        78..83 => presence_of_no_text(),
        83..87 => Act::Ping,
        87..93 => archive::page(view, dice),
        93..97 => return view.message(true, dice).map(|id| Act::Retract { id }),
        _ => Act::Invite { jid: format!("{}/talk1", bare(&view.accounts[dice.below(view.accounts.len())])) },
    };
    (!chance(5, dice)).then_some(act)
}
