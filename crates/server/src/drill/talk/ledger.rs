//! Records what the clients of a talk have sent and received, and judges that record.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::Serialize;
use tokio::time::Instant;

use crate::plural::counted;

/// A message's id is its number in the whole talk.
pub(super) type MessageId = usize;

#[derive(Clone, Copy)]
pub(super) struct Said {
    pub id: MessageId,
    /// An index into the cast's rooms.
    pub room: usize,
    sender: usize,
    at: Instant,
}

pub(super) struct Ledger {
    nicks: Vec<String>,
    next_id: MessageId,
    round: Round,
}

/// What has happened since the last findings. Clients are indexes into the cast.
#[derive(Default)]
struct Round {
    said: BTreeMap<MessageId, Said>,
    /// The error of each message that the server has bounced.
    refused: BTreeMap<MessageId, String>,
    clients: BTreeMap<usize, Client>,
    doubled: BTreeSet<MessageId>,
    left: BTreeSet<String>,
}

#[derive(Default)]
struct Client {
    /// The messages in the order of their first arrival.
    order: Vec<MessageId>,
    heard: BTreeMap<MessageId, Instant>,
    has_lost_connection: bool,
    is_away: bool,
    longest_absence: Option<Duration>,
}

/// What the clients have noticed.
#[derive(Serialize, PartialEq, Eq, Debug)]
pub(crate) struct Findings {
    /// How many messages each client should have received.
    pub messages: usize,
    /// The longest way of a message between two clients that kept their connections. `None` if no client did.
    pub longest_pause_ms: Option<u128>,
    /// How many clients have resumed their sessions.
    pub resumed: usize,
    /// The longest time that one of those was without a connection.
    pub back_after_ms: Option<u128>,
    /// How many messages some client lacks.
    pub lost: usize,
    /// How many messages some client has received twice.
    pub doubled: usize,
    /// How many rooms have shown two orders, or have reversed the messages of one sender.
    pub reordered: usize,
    /// How many messages the server has bounced.
    pub refused: usize,
    /// The error of the first of those.
    pub refusal: Option<String>,
    /// The nicks of the clients that were seen leaving a room.
    pub left: BTreeSet<String>,
}

impl Ledger {
    pub fn new(nicks: Vec<String>) -> Ledger {
        Ledger { nicks, next_id: 0, round: Round::default() }
    }

    /// Records a new message. The messages take the rooms in turn.
    pub fn say(&mut self, sender: usize, rooms: usize, at: Instant) -> Said {
        let said = Said { id: self.next_id, room: self.next_id % rooms, sender, at };
        self.next_id += 1;
        self.round.said.insert(said.id, said);
        said
    }

    /// How many messages the talk has had.
    pub fn said(&self) -> usize {
        self.next_id
    }

    pub fn refuse(&mut self, id: MessageId, error: String) {
        self.round.refused.insert(id, error);
    }

    /// A message of an earlier round is a double, because a round passes only if everybody has all its messages.
    pub fn hear(&mut self, client: usize, id: MessageId, at: Instant) {
        let client = self.round.clients.entry(client).or_default();
        if !self.round.said.contains_key(&id) || client.heard.contains_key(&id) {
            self.round.doubled.insert(id);
            return;
        }

        client.heard.insert(id, at);
        client.order.push(id);
    }

    pub fn see_leave(&mut self, nick: &str) {
        self.round.left.insert(nick.to_owned());
    }

    pub fn lose_connection(&mut self, client: usize) {
        let client = self.round.clients.entry(client).or_default();
        client.has_lost_connection = true;
        client.is_away = true;
    }

    pub fn come_back(&mut self, client: usize, absence: Duration) {
        let client = self.round.clients.entry(client).or_default();
        client.is_away = false;
        client.longest_absence = client.longest_absence.max(Some(absence));
    }

    pub fn has_returned(&self, client: usize) -> bool {
        self.round.clients.get(&client).is_some_and(|client| client.longest_absence.is_some() && !client.is_away)
    }

    /// Whether everybody has every message.
    pub fn is_complete(&self) -> bool {
        self.lost().next().is_none()
    }

    /// Judges the round, and begins the next one.
    pub fn take_findings(&mut self) -> Findings {
        let round = &self.round;
        let absences = Vec::from_iter(round.clients.values().filter_map(|client| client.longest_absence));
        let findings = Findings {
            messages: self.owed().count(),
            longest_pause_ms: round.longest_pause().as_ref().map(Duration::as_millis),
            resumed: absences.len(),
            back_after_ms: absences.iter().max().map(Duration::as_millis),
            lost: self.lost().count(),
            doubled: round.doubled.len(),
            reordered: round.reordered_rooms().len(),
            refused: round.refused.len(),
            refusal: round.refused.values().next().cloned(),
            left: round.left.clone(),
        };

        self.round = Round::default();
        findings
    }

    fn owed(&self) -> impl Iterator<Item = &MessageId> {
        self.round.said.keys().filter(|id| !self.round.refused.contains_key(id))
    }

    fn lost(&self) -> impl Iterator<Item = &MessageId> {
        let has = |client: usize, id| self.round.clients.get(&client).is_some_and(|client| client.heard.contains_key(id));
        self.owed().filter(move |id| !(0..self.nicks.len()).all(|client| has(client, id)))
    }
}

impl Round {
    fn longest_pause(&self) -> Option<Duration> {
        let has_stayed = |client: &Client| !client.has_lost_connection;
        let arrivals = self.clients.values().filter(|client| has_stayed(client)).flat_map(|client| &client.heard);

        let way = |(id, at): (&MessageId, &Instant)| {
            let said = &self.said[id];
            self.clients.get(&said.sender).is_none_or(has_stayed).then(|| *at - said.at)
        };
        arrivals.filter_map(way).max()
    }

    fn reordered_rooms(&self) -> BTreeSet<usize> {
        let mut reordered = BTreeSet::new();
        let mut first_orders: BTreeMap<usize, Vec<MessageId>> = BTreeMap::new();

        for client in self.clients.values() {
            for (room, order) in self.by_room(client) {
                let first = first_orders.entry(room).or_insert_with(|| order.clone());
                if !agree(first, &order) || !self.keeps_each_senders_order(&order) {
                    reordered.insert(room);
                }
            }
        }
        reordered
    }

    fn by_room(&self, client: &Client) -> BTreeMap<usize, Vec<MessageId>> {
        let mut rooms: BTreeMap<usize, Vec<MessageId>> = BTreeMap::new();
        for id in &client.order {
            rooms.entry(self.said[id].room).or_default().push(*id);
        }
        rooms
    }

    fn keeps_each_senders_order(&self, order: &[MessageId]) -> bool {
        let mut latest = BTreeMap::new();
        order.iter().all(|id| latest.insert(self.said[id].sender, id).is_none_or(|earlier| earlier < id))
    }
}

/// Whether two lists have their common messages in the same order.
fn agree(one: &[MessageId], other: &[MessageId]) -> bool {
    let places: BTreeMap<&MessageId, usize> = one.iter().zip(0..).collect();
    other.iter().filter_map(|id| places.get(id)).is_sorted()
}

impl Findings {
    /// The broken guarantees, in words. `None` if all have held.
    pub fn violation(&self) -> Option<String> {
        let some = |count: usize, noun, what: &str| (count > 0).then(|| format!("{} {what}", counted(count, noun)));
        let violations = [
            some(self.lost, "message", "lost"),
            some(self.doubled, "message", "doubled"),
            some(self.reordered, "room", "reordered"),
            some(self.refused, "message", &format!("refused ({})", self.refusal.as_deref().unwrap_or_default())),
            some(self.left.len(), "client", "seen leaving"),
            (self.messages == 0).then(|| "no message delivered".to_owned()),
        ];

        let violations = Vec::from_iter(violations.into_iter().flatten());
        (!violations.is_empty()).then(|| format!("expected each message once and in order, but found {}", violations.join(", ")))
    }
}

impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(time) = self.longest_pause_ms {
            writeln!(f, "longest pause for a connected client: {time} ms")?;
        }
        if let Some(time) = self.back_after_ms {
            writeln!(f, "{} lost the connection, and resumed within {time} ms", counted(self.resumed, "client"))?;
        }

        let left = Vec::from_iter(self.left.iter().map(String::as_str)).join(", ");
        writeln!(f, "seen leaving: {}", if left.is_empty() { "nobody" } else { &left })?;

        let Findings { messages, lost, doubled, reordered, .. } = self;
        write!(f, "{messages} messages; lost: {lost}; doubled: {doubled}; reordered: {reordered}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: &[MessageId] = &[0, 1, 2, 3, 4, 5];

    /// Two clients take turns with six messages. Message `id` reaches the first after `id` ms, and the second 100 ms later.
    fn ledger(rooms: usize, hears: [&[MessageId]; 2]) -> Ledger {
        let (mut ledger, start) = (Ledger::new(vec!["A".to_owned(), "B".to_owned()]), Instant::now());
        for id in ALL {
            ledger.say(id % 2, rooms, start);
        }
        for (client, ids) in hears.into_iter().enumerate() {
            for id in ids {
                ledger.hear(client, *id, start + Duration::from_millis((client * 100 + id) as u64));
            }
        }
        ledger
    }

    fn violation(ledger: &mut Ledger) -> String {
        let text = ledger.take_findings().violation().unwrap_or_default();
        text.trim_start_matches("expected each message once and in order, but found ").to_owned()
    }

    #[test]
    fn each_broken_guarantee_is_named() {
        let table: [(usize, [&[MessageId]; 2], &str); 7] = [
            (1, [ALL, ALL], ""),
            (3, [ALL, &[1, 0, 2, 3, 5, 4]], ""),
            (1, [ALL, &[1, 0, 2, 3, 4, 5]], "1 room reordered"),
            (1, [&[2, 1, 0, 3, 4, 5], &[2, 1, 0, 3, 4, 5]], "1 room reordered"),
            (1, [ALL, &ALL[..4]], "2 messages lost"),
            (1, [ALL, &[]], "6 messages lost"),
            (1, [ALL, &[0, 1, 1, 2, 3, 4, 5]], "1 message doubled"),
        ];
        for (rooms, hears, expected) in table {
            assert_eq!(violation(&mut ledger(rooms, hears)), expected, "{hears:?}");
        }
    }

    #[test]
    fn a_leave_a_refusal_and_a_late_double_fail() {
        let mut ledger = ledger(1, [&ALL[..5], &ALL[..5]]);
        assert!(!ledger.is_complete());
        ledger.refuse(5, "forbidden".to_owned());
        ledger.see_leave("B");
        assert!(ledger.is_complete());
        assert_eq!(violation(&mut ledger), "1 message refused (forbidden), 1 client seen leaving");

        ledger.hear(0, 3, Instant::now());
        assert_eq!(violation(&mut ledger), "1 message doubled, no message delivered");
    }

    #[test]
    fn the_pause_omits_the_clients_that_were_away() {
        assert_eq!(ledger(1, [ALL, ALL]).take_findings().longest_pause_ms, Some(105));

        let mut ledger = ledger(1, [ALL, ALL]);
        ledger.lose_connection(1);
        assert!(!ledger.has_returned(1));
        ledger.come_back(1, Duration::from_millis(80));
        assert!(ledger.has_returned(1) && !ledger.has_returned(0));

        let findings = ledger.take_findings();
        assert_eq!((findings.longest_pause_ms, findings.resumed, findings.back_after_ms), (Some(4), 1, Some(80)));
    }
}
