//! A room in which people send each other private messages, and only moderators know who is who. The moderators change.

use super::{View, say};
use crate::dice::Dice;
use crate::judge::Act;

pub(in super::super) fn wish(view: &View<'_>, dice: &mut Dice) -> Option<Act> {
    let another = view.another(dice);
    Some(match (dice.below(100), another) {
        (0..20, _) | (_, None) => say(dice),
        (20..30, Some(nick)) if view.is(&["owner"]) => {
            let role = *dice.pick(&["moderator", "participant", "participant"]);
            Act::Role { nick, role: role.to_owned() }
        }
        (30..34, _) => Act::Leave,
        (34..40, _) => Act::Ping,
        (_, Some(to)) => Act::Whisper { to, body: String::new() },
    })
}

/// When the cluster is whole, the owner makes another occupant a participant. The occupant may have been a moderator or not.
pub(in super::super) fn proof(another: Option<&str>) -> Vec<Act> {
    another.map(|nick| Act::Role { nick: nick.to_owned(), role: "participant".to_owned() }).into_iter().collect()
}
