//! The limits on events in a room. They keep a flooded room from starving the others of its shard.
//!
//! Each kind of event has a budget of its own, so that a flood of one kind does not keep people from talking. A budget is a number
//! of units per second, and at first as many at once. Entering and leaving are free, because all clients of a dead node come back
//! at once. Moderating is free, too.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Fragment, Message, Stanza, StanzaError, Timestamp};

use crate::affiliation::Affiliation;
use crate::change::{Change, Rename};
use crate::features::{mention, to_room};
use crate::letter::LETTERS_MAX;
use crate::request::Service;
use crate::room::{Existing, Outcome, Room};

/// Bytes of XML that a short line has at most, with the ids and requests that clients add to it.
const SHORT_BYTES_MAX: usize = 1024;

/// Short lines that one message counts as, at most. The budget belongs to all occupants, and one message must not use it up for
/// long.
const LINES_MAX: usize = 10;

/// Signals or presences that cost as much as one short line. A busy room has more of them than of talk: every reader sends some.
const SIGNALS_PER_LINE: u64 = 4;

/// Short lines that cost as much as one decline. Declines are rare, and people outside the room can send them.
const LINES_PER_DECLINE: u64 = 20;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Budget {
    Talk,
    /// Markers, reactions and other messages without a text. Clients send them unasked.
    Signals,
    /// Changes of presence and of nick.
    Presences,
    /// Lookups in the archive before a retraction. They are paid for even if the room then refuses the retraction.
    Lookups,
    Declines,
    /// Affiliates pay, too: all rooms share the node's queue of letters, and
    /// anybody can own a room. But nobody else can use up their budget.
    Invitations {
        of_affiliates: bool,
    },
    /// The same for mentions, in rooms that send copies to absent members.
    Mentions {
        of_affiliates: bool,
    },
}

impl Budget {
    /// The units per second in a room that allows `lines` short messages per second, and their name in an error.
    fn rate(self, lines: u64) -> (u64, &'static str) {
        match self {
            Budget::Talk => (lines, "messages"),
            Budget::Signals => (lines * SIGNALS_PER_LINE, "markers, reactions and similar messages"),
            Budget::Presences => (lines * SIGNALS_PER_LINE, "presence or nickname changes"),
            Budget::Lookups => (lines, "retractions"),
            Budget::Declines => (lines.div_ceil(LINES_PER_DECLINE), "declined invitations"),
            Budget::Invitations { .. } => (lines, "invitations"),
            Budget::Mentions { .. } => (lines, "mentions"),
        }
    }

    /// Units that one stanza costs, at most.
    fn units_max(self) -> u64 {
        if matches!(self, Budget::Invitations { .. } | Budget::Mentions { .. }) { LETTERS_MAX as u64 } else { LINES_MAX as u64 }
    }
}

/// What a stanza takes from one budget.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cost {
    budget: Budget,
    /// The number of letters, or of short lines that the stanza is as long as.
    units: u64,
}

impl Cost {
    fn of(stanza: &Message, content: &Fragment) -> Cost {
        Cost::by_size(if stanza.is_talk() { Budget::Talk } else { Budget::Signals }, content)
    }

    fn by_size(budget: Budget, content: &Fragment) -> Cost {
        let text = content.as_str();
        let lines = text.lines().count().max(text.len().div_ceil(SHORT_BYTES_MAX));
        Cost { budget, units: lines.clamp(1, LINES_MAX) as u64 }
    }
}

impl Room {
    /// The costs of a stanza of `sender`: that of the stanza itself, and that of its letters. Members, admins and owners pay only
    /// for letters; the pace of their sessions limits the rest. The membership of a whole domain exempts nobody.
    pub fn costs(&self, outcome: &Outcome, stanza: &Stanza, sender: &BareJid, service: &Service) -> [Option<Cost>; 2] {
        let Some(existing) = self.existing.as_deref() else { return [None, None] };
        let needed = if existing.affiliates.contains_key(sender) { Affiliation::Member } else { Affiliation::Admin };
        let is_affiliate = existing.authority(sender, service) >= needed;
        let letters = letters(existing, outcome, stanza, is_affiliate).filter(|cost| cost.units > 0);
        [if is_affiliate { None } else { own_cost(self, outcome, stanza) }, letters]
    }
}

fn own_cost(room: &Room, outcome: &Outcome, stanza: &Stanza) -> Option<Cost> {
    let seat = match outcome {
        Outcome::Log(Change::Presence(seat) | Change::Rename(Rename { seat, .. })) => Some(seat),
        // Everybody may enter, or come back. But an occupant that enters again changes its presence by that.
        Outcome::Log(Change::Join(join)) if join.replaces.is_none() && room.nick_of(&join.seat.session).is_some() => {
            Some(&join.seat)
        }
        _ => None,
    };
    if let Some(seat) = seat {
        return Some(Cost::by_size(Budget::Presences, &seat.presence));
    }
    let Stanza::Message(message) = stanza else { return None };
    match outcome {
        Outcome::Log(Change::Message(said) | Change::Subject { said, .. }) => Some(Cost::of(message, &said.content)),
        Outcome::LookUp(_) => Some(Cost { budget: Budget::Lookups, units: 1 }),
        Outcome::Log(Change::Private(private)) => Some(Cost::of(message, &private.content)),
        // A decline that reaches nobody costs the same. Otherwise a refusal would tell strangers who is in the room.
        Outcome::Send(_) | Outcome::Nothing => {
            to_room::said(message, "decline").next().map(|_| Cost { budget: Budget::Declines, units: 1 })
        }
        _ => None,
    }
}

fn letters(existing: &Existing, outcome: &Outcome, stanza: &Stanza, of_affiliates: bool) -> Option<Cost> {
    match (outcome, stanza) {
        (Outcome::Letters { letters, .. }, _) => {
            Some(Cost { budget: Budget::Invitations { of_affiliates }, units: letters.len() as u64 })
        }
        (Outcome::Log(Change::Message(_) | Change::Subject { .. }), Stanza::Message(message))
            if existing.config.forward_mentions =>
        {
            // Every mention costs the same. Otherwise a refusal would tell whether an account is in the room.
            let mentions = message.payloads.iter().filter(|payload| mention::is_mention(payload)).take(LETTERS_MAX);
            Some(Cost { budget: Budget::Mentions { of_affiliates }, units: mentions.count() as u64 })
        }
        _ => None,
    }
}

/// The limits for all rooms of a shard.
#[derive(Debug, Default)]
pub struct RoomPace(BTreeMap<Budget, Levels>);

impl RoomPace {
    /// Counts a stanza, or refuses it and says when to try again. A rate of 0 accepts any number.
    pub fn count(&mut self, room: &BareJid, cost: Cost, per_second: u32, now: Timestamp) -> Result<(), StanzaError> {
        let (per_second, what) = cost.budget.rate(u64::from(per_second));
        let levels = self.0.entry(cost.budget).or_default();
        levels.count(room, cost, per_second, now).map_err(|wait| {
            StanzaError::wait(format!("this room is limited to {per_second} {what} per second; try again in {wait} ms"))
        })
    }
}

/// How much of one budget each room has used. It stores nothing for a room that has no messages left to work off.
#[derive(Debug, Default)]
struct Levels {
    /// For each room, the time in microseconds at which it will have worked off all messages that it accepted.
    levels: BTreeMap<BareJid, u64>,
    /// The number of stored rooms at which the next sweep takes place.
    sweep_at: usize,
}

/// Up to this many rooms are stored without a sweep.
const SWEEP_MIN: usize = 64;

const SECOND: u64 = 1_000_000;

impl Levels {
    /// Counts a stanza, or returns after how many milliseconds the room takes another.
    fn count(&mut self, room: &BareJid, cost: Cost, per_second: u64, now: Timestamp) -> Result<(), u64> {
        let Some(unit) = SECOND.checked_div(per_second) else { return Ok(()) };
        let now = now.0.saturating_mul(1000);
        self.sweep(now);
        // A level is never further in the future than this. A level that is comes from a clock that was set back since.
        let level = self.levels.get(room).copied().unwrap_or(0).clamp(now, now + SECOND + cost.budget.units_max() * unit);
        let ahead = level - now;
        let refused = ahead > SECOND;
        self.levels.insert(room.clone(), if refused { level } else { level + cost.units * unit });
        if refused { Err((ahead - SECOND).div_ceil(1000)) } else { Ok(()) }
    }

    /// Forgets rooms that have worked off all their messages. This crate has no timer, so `count` does it, and rarely enough to
    /// cost almost nothing.
    fn sweep(&mut self, now: u64) {
        if self.levels.len() >= self.sweep_at {
            self.levels.retain(|_, level| *level > now);
            self.sweep_at = (self.levels.len() * 2).max(SWEEP_MIN);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: Cost = Cost { budget: Budget::Talk, units: 1 };
    const SIGNAL: Cost = Cost { budget: Budget::Signals, units: 1 };

    fn room(text: &str) -> BareJid {
        BareJid::parse(text).unwrap()
    }

    /// How many of a hundred such messages a room accepts that takes ten short lines a second.
    fn taken(pace: &mut RoomPace, room: &BareJid, cost: Cost, now: u64) -> usize {
        (0..100).filter(|_| pace.count(room, cost, 10, Timestamp(now)).is_ok()).count()
    }

    #[test]
    fn a_second_s_worth_is_free_and_then_the_rate_holds() {
        let mut pace = RoomPace::default();
        let [room, other] = ["r@c", "s@c"].map(room);
        assert_eq!(taken(&mut pace, &room, LINE, 5000), 11);
        assert_eq!(taken(&mut pace, &other, LINE, 5000), 11, "each room has its own");
        assert_eq!(taken(&mut pace, &room, LINE, 5300), 3);
        assert_eq!(
            pace.count(&room, LINE, 10, Timestamp(5300)).unwrap_err().text.unwrap(),
            "this room is limited to 10 messages per second; try again in 100 ms"
        );
        assert_eq!(taken(&mut pace, &room, LINE, 60_000), 11);
        assert_eq!(taken(&mut pace, &room, LINE, 1000), 0, "a clock that is set back stops nobody");
        assert_eq!(taken(&mut pace, &room, LINE, 2100), 2, "for longer than the rule itself would");
        for number in 0..1000 {
            let room = BareJid::parse(&format!("r{number}@c")).unwrap();
            pace.count(&room, LINE, 10, Timestamp(70_000 + number * 1000)).unwrap();
        }
        assert!(pace.0[&Budget::Talk].levels.len() <= SWEEP_MIN, "rooms within the rule are forgotten");
        assert_eq!((0..1000).filter(|_| pace.count(&room, LINE, 0, Timestamp(0)).is_ok()).count(), 1000);
    }

    #[test]
    fn signals_never_use_up_the_budget_of_talk() {
        let (mut pace, room) = (RoomPace::default(), room("r@c"));
        assert_eq!(taken(&mut pace, &room, SIGNAL, 5000), 41);
        assert_eq!(taken(&mut pace, &room, LINE, 5000), 11);
        assert_eq!(
            pace.count(&room, SIGNAL, 10, Timestamp(5000)).unwrap_err().text.unwrap(),
            "this room is limited to 40 markers, reactions and similar messages per second; try again in 25 ms"
        );
    }

    #[test]
    fn a_message_costs_by_its_lines_and_by_its_size() {
        let cost = |body: &str| {
            let text = format!("<message xmlns='jabber:client' type='groupchat' to='r@c'><body>{body}</body></message>");
            let Ok(Stanza::Message(message)) = Stanza::from_text(text.as_bytes()) else { panic!("{text}") };
            Cost::of(&message, &Fragment::of(&message.payloads)).units
        };
        assert_eq!(cost("hi"), 1);
        assert_eq!(cost("one\ntwo\nthree"), 3);
        assert_eq!(cost(&"long ".repeat(1000)), 5);
        assert_eq!(cost(&"\n".repeat(5000)), 10, "one message never silences the room for long");
        let (mut pace, room) = (RoomPace::default(), room("r@c"));
        assert_eq!(taken(&mut pace, &room, Cost { budget: Budget::Talk, units: 5 }, 5000), 3);
        assert_eq!(taken(&mut pace, &room, LINE, 5500), 1);
    }
}
