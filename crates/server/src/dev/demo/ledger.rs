//! Records what the demo clients sent and received, and checks the delivery guarantees against that record.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::{Duration, Instant};

#[derive(Default)]
pub struct DemoLog {
    /// The ids of the messages that each client sent, in sending order.
    said: BTreeMap<&'static str, Vec<String>>,
    /// The ids of the messages that the server bounced.
    refused: BTreeSet<String>,
    heard: BTreeMap<&'static str, Vec<(String, Instant)>>,
    entered: BTreeMap<&'static str, Vec<Instant>>,
    /// Each leave that a client observed, as the observer's nick and the nick that left.
    left: Vec<(&'static str, String)>,
}

/// Whether the delivery guarantees held during the demo.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct DemoVerdict {
    /// The number of messages that every client that stayed connected should have received.
    pub messages: usize,
    /// The longest time without a message, among the clients that stayed connected.
    pub gap: Duration,
    /// The nicks of the clients whose connections broke.
    pub broken: Vec<&'static str>,
    /// The nicks that left the room, as seen by the clients that stayed connected.
    pub left: BTreeSet<String>,
    /// Messages that never reached a client although it stayed connected.
    pub lost: BTreeSet<String>,
    /// Messages that a client received more than once.
    pub doubled: BTreeSet<String>,
    /// The clients that saw the messages in the wrong order. The first client that stayed connected defines the right order.
    pub disordered: BTreeSet<&'static str>,
}

impl DemoLog {
    /// Records that a client sends a message, and returns the id for that message.
    pub fn say(&mut self, nick: &'static str) -> String {
        let said = self.said.entry(nick).or_default();
        let id = format!("{nick}-{}", said.len() + 1);
        said.push(id.clone());
        id
    }

    /// Records that the server bounced a message.
    pub fn refuse(&mut self, id: &str) {
        self.refused.insert(id.to_owned());
    }

    pub fn hear(&mut self, nick: &'static str, id: &str, at: Instant) {
        self.heard.entry(nick).or_default().push((id.to_owned(), at));
    }

    /// Records that a client has joined or rejoined the room.
    pub fn enter(&mut self, nick: &'static str, at: Instant) {
        self.entered.entry(nick).or_default().push(at);
    }

    /// Records that the client `nick` saw `who` leave.
    pub fn see_leave(&mut self, nick: &'static str, who: &str) {
        self.left.push((nick, who.to_owned()));
    }

    /// How long after `since` the client rejoined the room.
    pub fn entered_after(&self, nick: &str, since: Instant) -> Option<Duration> {
        let entered = self.entered.get(nick)?.iter().find(|at| **at > since)?;
        Some(*entered - since)
    }

    pub fn verdict(&self) -> DemoVerdict {
        let (stayed, broken): (Vec<_>, Vec<_>) = self.entered.keys().partition(|nick| self.entered[*nick].len() == 1);
        let owed = self.owed(&stayed);
        let ids = |nick: &str| self.heard.get(nick).into_iter().flatten().map(|(id, _)| id.as_str());
        let mut verdict = DemoVerdict { messages: owed.len(), broken, ..DemoVerdict::default() };
        for nick in &stayed {
            let heard: BTreeSet<&str> = ids(nick).collect();
            verdict.lost.extend(owed.iter().filter(|id| !heard.contains(*id)).map(|id| (*id).to_owned()));
            verdict.gap = verdict.gap.max(self.gap(nick));
        }
        for nick in self.heard.keys() {
            let mut once = BTreeSet::new();
            verdict.doubled.extend(ids(nick).filter(|id| !once.insert(*id)).map(str::to_owned));
        }
        let order: Vec<&str> = stayed.first().map(|nick| ids(nick).collect()).unwrap_or_default();
        verdict.disordered = self.heard.keys().copied().filter(|nick| !is_within(ids(nick), &order)).collect();
        verdict.left = self.left.iter().filter(|(nick, _)| stayed.contains(nick)).map(|(_, who)| who.clone()).collect();
        verdict
    }

    /// The messages that must be delivered. A message counts if its sender stayed connected or received the room's reflection of
    /// it. Bounced messages do not count.
    fn owed(&self, stayed: &[&'static str]) -> BTreeSet<&str> {
        let own = |nick: &str, id: &str| self.heard.get(nick).into_iter().flatten().any(|(heard, _)| heard == id);
        let said = self.said.iter().flat_map(|(nick, ids)| ids.iter().map(move |id| (*nick, id.as_str())));
        said.filter(|(nick, id)| (stayed.contains(nick) || own(nick, id)) && !self.refused.contains(*id))
            .map(|(_, id)| id)
            .collect()
    }

    fn gap(&self, nick: &str) -> Duration {
        let heard = self.heard.get(nick).map_or(&[][..], Vec::as_slice);
        heard.windows(2).map(|pair| pair[1].1 - pair[0].1).max().unwrap_or_default()
    }
}

impl DemoVerdict {
    /// Whether the demo passed. It must have seen messages, with no loss, duplicate or reordering. No client may have left or
    /// disconnected unexpectedly.
    pub fn holds(&self) -> bool {
        // One broken connection is expected, because one client is on the node that is killed.
        self.messages > 0
            && self.broken.len() <= 1
            && self.left.is_empty()
            && self.lost.is_empty()
            && self.doubled.is_empty()
            && self.disordered.is_empty()
    }
}

/// Whether `ids` and `order` list their common ids in the same order.
fn is_within<'a>(ids: impl Iterator<Item = &'a str>, order: &[&str]) -> bool {
    let places: BTreeMap<&str, usize> = order.iter().enumerate().map(|(place, id)| (*id, place)).collect();
    let found: Vec<usize> = ids.filter_map(|id| places.get(id).copied()).collect();
    found.is_sorted()
}

impl fmt::Display for DemoVerdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |ids: &BTreeSet<String>| match ids.len() {
            0 => "0".to_owned(),
            count => format!(
                "{count} ({}{})",
                ids.iter().take(5).cloned().collect::<Vec<_>>().join(", "),
                if count > 5 { ", …" } else { "" }
            ),
        };
        if self.broken.len() > 1 {
            writeln!(f, "more than one client lost its connection: {}", self.broken.join(", "))?;
        }
        let left = if self.left.is_empty() { "nobody".to_owned() } else { named(&self.left) };
        writeln!(f, "longest pause for a connected client: {} ms", self.gap.as_millis())?;
        writeln!(f, "seen leaving the room: {left}")?;
        write!(
            f,
            "{} messages; lost: {}; duplicated: {}; same order for all: ",
            self.messages,
            named(&self.lost),
            named(&self.doubled)
        )?;
        if self.disordered.is_empty() {
            return f.write_str("yes");
        }
        let others: Vec<&str> = self.disordered.iter().copied().collect();
        write!(f, "no, {} saw a different order", others.join(" and "))
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    /// `A` and `B` stay, and `C` comes back. `hears` has the messages that each of them hears, and when, in milliseconds.
    fn verdict(hears: [&[(&str, u64)]; 3], more: impl FnOnce(&mut DemoLog)) -> (bool, String) {
        let (mut ledger, start) = (DemoLog::default(), Instant::now());
        for nick in ["A", "B", "C"] {
            ledger.enter(nick, start);
            ledger.say(nick);
            ledger.say(nick);
        }
        ledger.enter("C", start + Duration::from_secs(1));
        for (nick, heard) in ["A", "B", "C"].into_iter().zip(hears) {
            heard.iter().for_each(|(id, at)| ledger.hear(nick, id, start + Duration::from_millis(*at)));
        }
        more(&mut ledger);
        let verdict = ledger.verdict();
        (verdict.holds(), verdict.to_string())
    }

    fn report(left: &str, messages: usize, lost: &str, duplicated: &str, same_order: &str) -> String {
        format!(
            "longest pause for a connected client: 250 ms\nseen leaving the room: {left}\n\
             {messages} messages; lost: {lost}; duplicated: {duplicated}; same order for all: {same_order}"
        )
    }

    const ALL: &[(&str, u64)] = &[("A-1", 0), ("B-1", 50), ("C-1", 100), ("A-2", 350), ("B-2", 400)];

    #[test]
    fn all_is_well_when_those_who_stay_hear_everything_in_one_order() {
        // Nobody heard the last message of `C`, whose connection broke. `C` did not get it back either, so it does not count as
        // lost.
        let expected = report("nobody", 4, "0", "0", "yes");
        assert_eq!(verdict([ALL, ALL, &[("A-1", 0), ("B-2", 400)]], |_| {}), (true, expected));
        let expected = report("nobody", 3, "0", "0", "yes");
        assert_eq!(verdict([&ALL[..4], &ALL[..4], &[]], |ledger| ledger.refuse("B-2")), (true, expected));
    }

    #[test]
    fn each_broken_guarantee_is_named() {
        let expected = report("nobody", 4, "1 (B-2)", "0", "yes");
        assert_eq!(verdict([ALL, &ALL[..4], &[]], |_| {}), (false, expected));
        let expected = report("nobody", 5, "1 (C-2)", "0", "yes");
        assert_eq!(verdict([ALL, ALL, &[("C-2", 120)]], |_| {}), (false, expected));
        let expected = report("nobody", 4, "0", "1 (A-1)", "yes");
        assert_eq!(verdict([ALL, ALL, &[("A-1", 0), ("A-1", 1)]], |_| {}), (false, expected));
        let expected = report("nobody", 4, "0", "0", "no, C saw a different order");
        assert_eq!(verdict([ALL, ALL, &[("B-2", 0), ("A-1", 1)]], |_| {}), (false, expected));
        let expected = report("1 (C)", 4, "0", "0", "yes");
        assert_eq!(verdict([ALL, ALL, &[]], |ledger| ledger.see_leave("A", "C")), (false, expected));
        let expected = report("nobody", 4, "0", "0", "yes");
        assert_eq!(verdict([ALL, ALL, &[]], |ledger| ledger.see_leave("C", "C")), (true, expected));
        let expected = format!("more than one client lost its connection: B, C\n{}", report("nobody", 4, "0", "0", "yes"));
        assert_eq!(verdict([ALL, ALL, &[]], |ledger| ledger.enter("B", Instant::now())), (false, expected));
        assert!(!DemoLog::default().verdict().holds());
    }
}
