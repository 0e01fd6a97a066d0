//! What people do in their rooms, as the dice decide: one file for each kind of room. An empty text is replaced by the name of
//! the send.

pub(super) mod archive;
pub(super) mod churn;
pub(super) mod moderation;
pub(super) mod nicks;
pub(super) mod presence;
pub(super) mod race;
pub(super) mod talk;
pub(super) mod whispers;

use super::seat::Seat;
use crate::dice::Dice;
use crate::judge::Act;

/// Texts that a server might damage: they have a meaning in XML, are not Latin, or begin and end with a space.
const TEXTS: [&str; 6] = [
    "<b>&amp;\"'</b> ]]>",
    " two  spaces ",
    "line\nline\ttab",
    "Grüße, мир, 世界, 🦀",
    "e\u{301} is \u{e9}",
    "\u{202e}right to left\u{202c}",
];

/// What a person sees of a room that it is in.
pub(super) struct View<'a> {
    /// The person's own place, and the other occupants.
    pub seat: &'a Seat,
    /// The accounts of the play, without the looker's and the person's own.
    pub accounts: &'a [String],
}

impl View<'_> {
    /// The nick of another occupant.
    fn another(&self, dice: &mut Dice) -> Option<String> {
        let nicks: Vec<&String> = self.seat.others.keys().collect();
        (!nicks.is_empty()).then(|| (*dice.pick(&nicks)).clone())
    }

    /// The id of a message that the person remembers, by itself or by somebody else.
    fn message(&self, own: bool, dice: &mut Dice) -> Option<String> {
        let ids: Vec<&String> = self.seat.heard_from(own).map(|heard| &heard.stanza_id).collect();
        (!ids.is_empty()).then(|| (*dice.pick(&ids)).clone())
    }

    /// Gives another account an affiliation. The account may be in the room or not.
    fn standing(&self, affiliation: &str, dice: &mut Dice) -> Act {
        let at = dice.below(self.accounts.len());
        super::kind::affiliation(&self.accounts[at], affiliation)
    }

    fn is(&self, affiliations: &[&str]) -> bool {
        affiliations.contains(&self.seat.affiliation.as_str())
    }
}

/// True in this many of a hundred cases.
fn chance(percent: usize, dice: &mut Dice) -> bool {
    dice.below(100) < percent
}

/// A message. Its text is the name of the send, or sometimes a text that is hard to pass on.
pub(super) fn say(dice: &mut Dice) -> Act {
    let body = chance(25, dice).then(|| match dice.below(10) {
        0 => "long ".repeat(600),
        _ => format!("{} {}", dice.below(1000), dice.pick(&TEXTS)),
    });
    Act::Say { body }
}

fn presence_of_no_text() -> Act {
    Act::Presence { status: String::new() }
}
