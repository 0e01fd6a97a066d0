//! How people read the archive of a room: mostly a page of the newest messages, or what came after a message that they know. Some
//! read on.

use super::{View, chance};
use crate::dice::Dice;
use crate::judge::{Act, ActResult};

/// How many messages a page may have. Some pages are shorter than what was said, so that others follow.
const PAGES: [usize; 3] = [5, 20, 100];

/// A page that a person in the room asks for.
pub(in super::super) fn page(view: &View<'_>, dice: &mut Dice) -> Act {
    let max = *dice.pick(&PAGES);
    let heard: Vec<&String> = view.seat.heard.iter().map(|heard| &heard.stanza_id).collect();
    let known = (!heard.is_empty()).then(|| (*dice.pick(&heard)).clone());
    match dice.below(10) {
        0..4 => newest(max),
        4..8 => Act::Archive { after: known, before: None, max },
        8 => Act::Archive { after: None, before: known, max },
        _ => Act::Archive { after: None, before: None, max },
    }
}

pub(in super::super) fn newest(max: usize) -> Act {
    Act::Archive { after: None, before: Some(String::new()), max }
}

/// The page that follows this one in the same direction, if there is one.
pub(in super::super) fn next(act: &Act, answer: &ActResult) -> Option<Act> {
    let (Act::Archive { before, max, .. }, ActResult::Page { complete: false, first, last, .. }) = (act, answer) else {
        return None;
    };
    let max = *max;
    Some(match before {
        Some(_) => Act::Archive { after: None, before: Some(first.clone()?), max },
        None => Act::Archive { after: Some(last.clone()?), before: None, max },
    })
}

/// The next page, if the person reads on.
pub(in super::super) fn next_by_chance(act: &Act, answer: &ActResult, dice: &mut Dice) -> Option<Act> {
    next(act, answer).filter(|_| chance(60, dice))
}
