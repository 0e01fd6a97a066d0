//! The place of a session in a room, as far as the session has been told.

use std::collections::{BTreeMap, VecDeque};

use conclave_xmpp::{Element, ns};
use tokio::time::Instant;

use super::answers::nick;
use crate::dice::Dice;
use crate::judge::Act;
use crate::traffic::client::{codes, is_error, is_subject, is_unavailable};
use crate::traffic::speaker::spoken;

/// The status code for an occupant that is out because of a fault (XEP-0045 §17.1.2).
pub(super) const LOST: &str = "333";

/// How many messages a person remembers.
const HEARD_MAX: usize = 40;

/// Where a session is, and whom it sees.
#[derive(Clone, Debug)]
pub(super) struct Seat {
    pub place: SeatState,
    /// The nick that the session has, or had there last, or will ask for.
    pub nick: String,
    pub affiliation: String,
    pub role: String,
    /// The other occupants, by their nicks.
    pub others: BTreeMap<String, Other>,
    /// The newest messages that the person was shown, the oldest first.
    pub heard: VecDeque<Heard>,
    /// The session does not ask for entry before this time.
    pub not_before: Instant,
}

/// A message that a person was shown.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Heard {
    /// The id that the room gave the message.
    pub stanza_id: String,
    /// The sender's nick.
    pub nick: Option<String>,
}

/// Whether a session is in a room.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum SeatState {
    Outside,
    /// It has asked for entry.
    Asking,
    /// It was told that it is in, and is being shown what was said before.
    Arriving,
    Inside,
}

/// Another occupant.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct Other {
    pub role: String,
    /// The bare JID, if the room shows it.
    pub jid: Option<String>,
}

/// A change of a session's place.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Turn {
    /// The session is in, and has been shown everything that was there before.
    Joined,
    /// The session is out, for this reason.
    Left(String),
}

impl Seat {
    /// A session outside, with the nick that it will ask for.
    pub fn outside(nick: &str) -> Seat {
        let none = || "none".to_owned();
        let others = BTreeMap::new();
        Seat {
            place: SeatState::Outside,
            nick: nick.to_owned(),
            affiliation: none(),
            role: none(),
            others,
            heard: VecDeque::new(),
            not_before: Instant::now(),
        }
    }

    /// Takes a stanza of the room. Returns the change of the session's place, if there is one.
    pub fn take(&mut self, stanza: &Element) -> Option<Turn> {
        if stanza.name() == "presence" && !is_error(stanza) {
            return self.take_presence(stanza);
        }
        if let Some((stanza_id, _, _)) = spoken(stanza) {
            self.heard.push_back(Heard { stanza_id, nick: nick(stanza) });
            if self.heard.len() > HEARD_MAX {
                // The newest message of the person stays, and that of others, so that `complete` finds one.
                let is_own = self.heard[0].nick.as_ref() == Some(&self.nick);
                self.heard.remove(usize::from(self.heard_from(is_own).count() == 1));
            }
        }
        if self.place == SeatState::Arriving && is_subject(stanza) {
            self.place = SeatState::Inside;
            return Some(Turn::Joined);
        }
        None
    }

    /// The messages by the person itself, or those by others.
    pub fn heard_from(&self, own: bool) -> impl DoubleEndedIterator<Item = &Heard> {
        self.heard.iter().filter(move |heard| (heard.nick.as_ref() == Some(&self.nick)) == own)
    }

    /// Fills in what a script leaves open: a text is the name of the send, and an id is that of the newest fitting message.
    pub fn complete(&self, act: &mut Act, send: &str, dice: &mut Dice) {
        let (own, wanted) = (matches!(act, Act::Retract { .. }), *dice.pick(&[0, 5, 20]));
        match act {
            Act::Presence { status: text } | Act::Whisper { body: text, .. } | Act::Subject { text } if text.is_empty() => {
                send.clone_into(text)
            }
            Act::Retract { id } | Act::Moderate { id } if id.is_empty() => {
                *id = self.heard_from(own).next_back().map(|heard| heard.stanza_id.clone()).unwrap_or_default();
            }
            Act::Enter { history, .. } => *history = history.or(Some(wanted)),
            _ => {}
        }
    }

    /// Notes that the session is out.
    pub fn go_out(&mut self) {
        self.place = SeatState::Outside;
        self.others.clear();
    }

    fn take_presence(&mut self, stanza: &Element) -> Option<Turn> {
        let (nick, codes) = (nick(stanza)?, codes(stanza));
        let own = codes.contains(&"110");
        match (own, is_unavailable(stanza)) {
            (true, true) if codes.contains(&"303") => {}
            (true, true) => return self.take_end(stanza, &codes),
            (true, false) => self.take_own(nick, item(stanza)),
            (false, true) => drop(self.others.remove(&nick)),
            (false, false) => {
                let (_, role, jid) = item(stanza);
                self.others.insert(nick, Other { role, jid });
            }
        }
        None
    }

    fn take_own(&mut self, nick: String, (affiliation, role, _): (String, String, Option<String>)) {
        self.place = self.place.max(SeatState::Arriving);
        self.others.remove(&nick);
        (self.nick, self.affiliation, self.role) = (nick, affiliation, role);
    }

    fn take_end(&mut self, stanza: &Element, codes: &[&str]) -> Option<Turn> {
        // An earlier stay of the same address may end while this session asks for entry.
        if self.place < SeatState::Arriving && !codes.contains(&LOST) {
            return None;
        }
        self.go_out();
        let x = stanza.child("x", ns::MUC_USER);
        let destroyed = x.is_some_and(|x| x.child("destroy", ns::MUC_USER).is_some());
        let codes: Vec<&str> = codes.iter().copied().filter(|code| *code != "110").collect();
        Some(Turn::Left(match (destroyed, codes.is_empty()) {
            (true, _) => "removed: the room is destroyed".to_owned(),
            (false, true) => "left".to_owned(),
            (false, false) => format!("removed {}", codes.join(" ")),
        }))
    }
}

/// The affiliation, the role and the bare JID of the last item. If several sessions share a nick, all of them belong to the same
/// person.
fn item(presence: &Element) -> (String, String, Option<String>) {
    let items = presence.child("x", ns::MUC_USER).into_iter().flat_map(Element::children);
    let item = items.filter(|item| item.name() == "item").last();
    let attribute = |name| item.and_then(|item| item.attribute(name));
    let text = |name| attribute(name).unwrap_or("none").to_owned();
    let bare = |jid: &str| jid.split_once('/').map_or(jid, |(bare, _)| bare).to_owned();
    (text("affiliation"), text("role"), attribute("jid").map(bare))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traffic::client::stanza;

    fn take(seat: &mut Seat, nick: &str, kind: &str, inside: &str) -> Option<Turn> {
        let text = format!(
            "<presence from='r@s/{nick}' type='{kind}'><x xmlns='http://jabber.org/protocol/muc#user'>{inside}</x></presence>"
        );
        seat.take(&stanza(&text.replace(" type=''", "")))
    }

    const ITEM: &str = "<item affiliation='owner' role='moderator' jid='a@s/x'/>";
    const OWN: &str = "<item affiliation='member' role='participant'/><status code='110'/>";

    fn inside() -> Seat {
        let mut seat = Seat::outside("Me");
        assert_eq!(take(&mut seat, "A", "", ITEM), None);
        assert_eq!(take(&mut seat, "Me", "", OWN), None);
        let subject = stanza("<message type='groupchat' from='r@s'><subject/></message>");
        assert_eq!(seat.take(&subject), Some(Turn::Joined));
        assert_eq!(seat.take(&subject), None);
        seat
    }

    #[test]
    fn a_stay_begins_with_the_subject() {
        let seat = inside();
        assert_eq!((seat.place, seat.affiliation.as_str()), (SeatState::Inside, "member"));
        let other = Other { role: "moderator".to_owned(), jid: Some("a@s".to_owned()) };
        assert_eq!(seat.others, [("A".to_owned(), other)].into());
    }

    #[test]
    fn a_stay_ends_with_the_reason() {
        let why = |inside_x: &str| take(&mut inside(), "Me", "unavailable", inside_x);
        assert_eq!(why("<status code='110'/>"), Some(Turn::Left("left".to_owned())));
        assert_eq!(why("<status code='307'/><status code='110'/>"), Some(Turn::Left("removed 307".to_owned())));
        let destroyed = Some(Turn::Left("removed: the room is destroyed".to_owned()));
        assert_eq!(why("<destroy/><status code='110'/>"), destroyed);
        assert_eq!(why("<status code='303'/><status code='110'/>"), None);
    }

    #[test]
    fn the_end_of_an_earlier_stay_is_not_this_ones() {
        let mut seat = Seat::outside("Me");
        seat.place = SeatState::Asking;
        assert_eq!(take(&mut seat, "Me", "unavailable", "<status code='110'/>"), None);
        assert_eq!(seat.place, SeatState::Asking);
    }

    #[test]
    fn others_come_and_go() {
        let mut seat = inside();
        take(&mut seat, "A", "unavailable", "<item affiliation='owner' role='none'/><status code='303'/>");
        assert!(seat.others.is_empty());
    }
}
