//! Per-room rate limits. They keep a flooded room from starving the other rooms of its shard.
//!
//! Each kind of event has its own budget, so that a flood of one kind does not block the conversation. A budget is a rate in
//! units per second, and allows a burst of one second's worth. Joins and leaves are free, because all clients of a crashed node
//! rejoin at once. Moderation is free, too.

use std::collections::BTreeMap;

use conclave_xmpp::{BareJid, Fragment, LeakyBucket, Message, Stanza, StanzaError, Timestamp};

use crate::affiliation::Affiliation;
use crate::change::{Change, Rename};
use crate::features::{mention, non_groupchat};
use crate::letter::LETTERS_MAX;
use crate::request::Service;
use crate::room::{Outcome, Room, RoomState};

/// The bytes of XML that count as one unit against a rate limit. One unit covers a short message with its usual metadata, such as
/// ids and receipt requests.
const SHORT_BYTES_MAX: usize = 1024;

/// The maximum cost of one message, in units of `SHORT_BYTES_MAX`. All occupants share the room's rate limit, so one long message
/// must not block them for long.
const LINES_MAX: usize = 10;

/// Presences and messages without text, such as chat markers, get this multiple of the rate limit for text messages. Even
/// occupants who only read send such stanzas, so a busy room has more of them.
const SIGNALS_PER_LINE: u64 = 4;

/// The rate limit for declined invitations is the limit for messages divided by this number. It is low because declines are rare,
/// and non-occupants can send them.
const LINES_PER_DECLINE: u64 = 20;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Budget {
    Talk,
    /// The rate limit for chat markers, reactions and other messages without text. Clients send such messages automatically.
    Signals,
    /// The rate limit for changes of presence and of nick.
    Presences,
    /// Archive lookups for a message that a user wants to retract or correct. A lookup counts even if the room then refuses.
    Lookups,
    Declines,
    /// Invitations to the room. Affiliated users have a separate budget, which other users cannot exhaust. Even owners need a
    /// limit, because any user can create a room. An owner could otherwise flood the node's letter queue, which all rooms share.
    Invitations {
        of_affiliates: bool,
    },
    /// Mentions, in rooms that forward them to absent members. Affiliated senders have a separate budget, which other users
    /// cannot exhaust.
    Mentions {
        of_affiliates: bool,
    },
}

impl Budget {
    /// Returns this budget's limit per second, and the name that error messages use for the counted stanzas. `lines` is the
    /// room's limit of messages per second.
    fn rate(self, lines: u64) -> (u64, &'static str) {
        match self {
            Budget::Talk => (lines, "messages"),
            Budget::Signals => (lines * SIGNALS_PER_LINE, "markers, reactions and similar messages"),
            Budget::Presences => (lines * SIGNALS_PER_LINE, "presence or nickname changes"),
            Budget::Lookups => (lines, "retractions or late corrections"),
            Budget::Declines => (lines.div_ceil(LINES_PER_DECLINE), "declined invitations"),
            Budget::Invitations { .. } => (lines, "invitations"),
            Budget::Mentions { .. } => (lines, "mentions"),
        }
    }

    /// The maximum number of units that one stanza can be charged against this rate limit.
    fn units_max(self) -> u64 {
        if matches!(self, Budget::Invitations { .. } | Budget::Mentions { .. }) { LETTERS_MAX as u64 } else { LINES_MAX as u64 }
    }
}

/// The cost of a stanza against one of a room's rate limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Cost {
    budget: Budget,
    /// The amount to charge. Each invitation or mention costs one unit. A message or presence costs one unit per
    /// `SHORT_BYTES_MAX` bytes.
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
    /// Returns what a stanza costs against the room's rate limits. The first cost is for the stanza itself, and the second for
    /// the letters that it causes. `None` means no cost.
    ///
    /// Members, admins and owners do not pay the first cost, because the per-session rate limit is enough for them. A sender who
    /// is a member only through its domain does pay.
    pub fn costs(&self, outcome: &Outcome, stanza: &Stanza, sender: &BareJid, service: &Service) -> [Option<Cost>; 2] {
        let Some(existing) = self.existing.as_deref() else { return [None, None] };
        let needed =
            if existing.affiliates.contains_key(&existing.as_listed(sender)) { Affiliation::Member } else { Affiliation::Admin };
        let is_affiliate = existing.authority(sender, service) >= needed;
        let letters = letters(existing, outcome, stanza, is_affiliate).filter(|cost| cost.units > 0);
        [if is_affiliate { None } else { own_cost(self, outcome, stanza) }, letters]
    }
}

fn own_cost(room: &Room, outcome: &Outcome, stanza: &Stanza) -> Option<Cost> {
    let seat = match outcome {
        Outcome::Log(Change::Presence(seat) | Change::Rename(Rename { seat, .. })) => Some(seat),
        // Joins and reconnects are not rate-limited. But a join from a session that is already in the room counts as a presence
        // update.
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
        // Charge a declined invitation even if the room does not deliver the decline. Otherwise the rate limit would reveal to an
        // outsider whether the addressee is in the room.
        Outcome::Send(_) | Outcome::Nothing => {
            non_groupchat::said(message, "decline").next().map(|_| Cost { budget: Budget::Declines, units: 1 })
        }
        _ => None,
    }
}

fn letters(existing: &RoomState, outcome: &Outcome, stanza: &Stanza, of_affiliates: bool) -> Option<Cost> {
    match (outcome, stanza) {
        (Outcome::Letters { letters, .. }, _) => {
            Some(Cost { budget: Budget::Invitations { of_affiliates }, units: letters.len() as u64 })
        }
        (Outcome::Log(Change::Message(_) | Change::Subject { .. }), Stanza::Message(message))
            if existing.config.forward_mentions =>
        {
            // Charge for every mention, forwarded or not. The room forwards only mentions of absent accounts. If only those were
            // charged, the rate limit would reveal whether an account is in the room.
            let mentions = message.payloads.iter().filter(|payload| mention::is_mention(payload)).take(LETTERS_MAX);
            Some(Cost { budget: Budget::Mentions { of_affiliates }, units: mentions.count() as u64 })
        }
        _ => None,
    }
}

/// The rate limiter for all rooms of a shard.
#[derive(Debug, Default)]
pub struct RoomPace(BTreeMap<Budget, Levels>);

impl RoomPace {
    /// Charges `cost` to the room, or returns an error that says when to retry. A `per_second` of 0 means no limit.
    pub fn count(&mut self, room: &BareJid, cost: Cost, per_second: u32, now: Timestamp) -> Result<(), StanzaError> {
        let (per_second, what) = cost.budget.rate(u64::from(per_second));
        let levels = self.0.entry(cost.budget).or_default();
        levels.count(room, cost, per_second, now).map_err(|wait| {
            StanzaError::wait(format!(
                "this room is limited to {per_second} {what} per second (`room_messages_per_second`); try again in {wait} ms"
            ))
        })
    }
}

/// The state of one rate limit: a leaky bucket for each room. Empty buckets are removed from time to time.
#[derive(Debug, Default)]
struct Levels {
    /// The bucket of each room, in microseconds.
    levels: BTreeMap<BareJid, LeakyBucket<u64>>,
    /// When `levels` has this many entries, the empty buckets are removed.
    sweep_at: usize,
}

/// The minimum number of buckets at which `sweep` removes the empty ones.
const SWEEP_MIN: usize = 64;

const SECOND: u64 = 1_000_000;

impl Levels {
    /// Charges `cost` to the room. If the room is over its limit, the error holds the milliseconds to wait.
    fn count(&mut self, room: &BareJid, cost: Cost, per_second: u64, now: Timestamp) -> Result<(), u64> {
        let Some(unit) = SECOND.checked_div(per_second) else { return Ok(()) };
        let now = now.0.saturating_mul(1000);
        self.sweep(now);

        // If the clock was set back, the level may be very high. Cap it, so that the room is not blocked for long.
        let bucket = self.levels.entry(room.clone()).or_default();
        bucket.cap(SECOND + cost.budget.units_max() * unit, now);

        if let Some(until) = bucket.overfull_until(SECOND, now) {
            return Err((until - now).div_ceil(1000));
        }

        bucket.add(cost.units * unit, now);
        Ok(())
    }

    /// Removes the empty buckets, but only when the map has grown to `sweep_at` entries. This keeps the amortized cost low. The
    /// crate has no timer, so `count` calls this function.
    fn sweep(&mut self, now: u64) {
        if self.levels.len() >= self.sweep_at {
            self.levels.retain(|_, bucket| !bucket.is_empty(now));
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

    /// Sends 100 stanzas of this cost to a room that allows ten short lines per second. Returns how many it accepts.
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
            "this room is limited to 10 messages per second (`room_messages_per_second`); try again in 100 ms"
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
            "this room is limited to 40 markers, reactions and similar messages per second (`room_messages_per_second`); \
             try again in 25 ms"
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
