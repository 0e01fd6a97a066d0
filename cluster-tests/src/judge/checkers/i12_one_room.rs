//! I12, one room: there is at most one incarnation of a room at a time. If several sessions race to make it, exactly one is told
//! 201. Nothing of an old incarnation is delivered after its end was acknowledged, and the next incarnation inherits no
//! affiliation. This checker takes the order from the log. The search of I9 finds out whether the calls fit such an order.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::evidence::bare;
use crate::judge::linearizability::applied::tells_of;
use crate::judge::linearizability::calls::{CallOutcome, RoomCall, calls, rooms};
use crate::judge::linearizability::keys::{RoomKey, explain};
use crate::judge::linearizability::seats::{SeatNicks, entries_of_shard};
use crate::judge::{Act, ActResult, Breach, Deed, Event, HistoryLine, InvariantVerdict, LoggedEntry, NewRank, Run};

/// Checks every room. If the journal does not tell of a room, only what its makers were told can be judged.
pub fn check(run: &Run) -> InvariantVerdict {
    let (mut breaches, mut checked) = (Vec::new(), 0);
    let mut gave_up = None;
    for room in rooms(&run.history) {
        let calls = calls(&run.history, room);
        breaches.extend(made_over(run, room, &calls));
        if !tells_of(run, room) {
            let explained = explain(&RoomKey::Existence, &calls);
            breaches.extend(explained.breach);
            checked += explained.checked;
            gave_up = gave_up.or(explained.gave_up.then(|| format!("the search of makers of {room} reached its limit")));
            continue;
        }
        let lives = Lives::of(run, room);
        breaches.extend(lives.overlapping());
        breaches.extend(lives.makers(&calls));
        breaches.extend(lives.late(run, &calls));
        breaches.extend(lives.inherited(&calls));
        checked += lives.contested(&calls);
    }
    match gave_up {
        Some(why) if breaches.is_empty() => InvariantVerdict::Inconclusive(why),
        _ => InvariantVerdict::of(breaches, checked, "nobody raced to make a room, and none was made again"),
    }
}

/// The incarnations of one room.
struct Lives<'a> {
    room: &'a str,
    /// The entries of the whole shard, by index.
    entries: Vec<&'a LoggedEntry>,
    /// In the order of the log.
    lives: Vec<Life<'a>>,
    /// The number of the incarnation that each message belongs to, from 1, by stanza id.
    messages: BTreeMap<&'a str, usize>,
}

struct Life<'a> {
    /// The full JID of the session that made it.
    maker: &'a str,
    /// The entry that destroys it. A temporary room may end without one.
    destroyed: Option<&'a LoggedEntry>,
    /// Every affiliation that anybody has ever had in it, with the bare JID.
    granted: BTreeSet<(&'a str, &'a str)>,
}

/// For the number of a line, the last incarnation whose destruction had been acknowledged by then.
type Dead = BTreeMap<usize, usize>;

impl<'a> Lives<'a> {
    fn of(run: &'a Run, room: &'a str) -> Lives<'a> {
        let entries = entries_of_shard(&run.journal, room);
        let mut lives = Lives { room, entries: Vec::new(), lives: Vec::new(), messages: BTreeMap::new() };
        for entry in entries.iter().copied().filter(|entry| entry.room.as_deref() == Some(room)) {
            if let Deed::Join { jid, creates: true, .. } = &entry.deed {
                let granted = BTreeSet::from([(bare(jid), "owner")]);
                lives.lives.push(Life { maker: jid, destroyed: None, granted });
            }
            let number = lives.lives.len();
            let Some(life) = lives.lives.last_mut() else { continue };
            match &entry.deed {
                Deed::Destroy => life.destroyed = life.destroyed.or(Some(entry)),
                Deed::Message { stanza_id, .. } => drop(lives.messages.insert(stanza_id, number)),
                Deed::Moderate { items } => life.granted.extend(items.iter().filter_map(granted)),
                _ => {}
            }
        }
        Lives { entries, ..lives }
    }

    /// How many incarnations test the invariant: those that end or follow another one, or a single one that several sessions
    /// wanted to make.
    fn contested(&self, calls: &[RoomCall<'_>]) -> usize {
        let enters = || calls.iter().filter(|call| matches!(call.act, Act::Enter { .. }));
        let known = enters().filter(|call| is_made(call)).filter_map(|call| call.ended).map(|(number, _)| number).min();
        let wanted: BTreeSet<&str> =
            enters().filter(|call| known.is_none_or(|known| call.invoked < known)).map(|call| call.by()).collect();
        match &self.lives[..] {
            [only] if only.destroyed.is_none() => usize::from(wanted.len() > 1),
            lives => lives.len(),
        }
    }

    /// Finds entries that make the room while it exists, and entries that change it while it does not exist.
    fn overlapping(&self) -> Vec<Breach> {
        let (mut seats, mut breaches, mut made, mut persistent) = (SeatNicks::default(), Vec::new(), false, false);
        for entry in &self.entries {
            if entry.room.as_deref() == Some(self.room) {
                let creates = matches!(entry.deed, Deed::Join { creates: true, .. });
                let there = made && (persistent || !seats.is_empty());
                let what = match (creates, there, made) {
                    (true, true, _) => Some("makes the room anew while it is there"),
                    (false, _, false) if needs_a_room(&entry.deed) => Some("happens in a room that is not there"),
                    _ => None,
                };
                let breach = |what| Breach::new(format!("{}: entry {} {what}", self.room, entry.index), &[]).with(&[entry]);
                breaches.extend(what.map(breach));
                (made, persistent) = match &entry.deed {
                    Deed::Destroy => (false, false),
                    Deed::Configure { fields, .. } => (made, fields.get("persistentroom").is_some_and(|value| value == "1")),
                    _ if creates => (true, false),
                    _ => (made, persistent),
                };
            }
            seats.apply(self.room, entry);
        }
        breaches
    }

    /// Finds sessions that are told 201 more often or less often than they made the room.
    fn makers(&self, calls: &[RoomCall<'_>]) -> Vec<Breach> {
        let enters: Vec<&RoomCall<'_>> = calls.iter().filter(|call| matches!(call.act, Act::Enter { .. })).collect();
        let all: BTreeSet<&str> = enters.iter().map(|call| call.by()).collect();
        let judge = |by: &str| {
            let made = self.lives.iter().filter(|life| life.maker == by).count();
            let own: Vec<&&RoomCall<'_>> = enters.iter().filter(|call| call.by() == by).collect();
            let told: Vec<&&RoomCall<'_>> = own.iter().copied().filter(|call| is_made(call)).collect();
            let open = own.iter().filter(|call| call.outcome == CallOutcome::Unknown).count();
            let (calls, what) = match () {
                () if told.len() > made => {
                    (&told, format!("is told {} times that it made the room, and made it {made} times", told.len()))
                }
                () if made > told.len() + open => {
                    (&own, format!("made the room {made} times, and is told so {} times", told.len()))
                }
                () => return None,
            };
            let lines: Vec<&HistoryLine> = calls.iter().flat_map(|call| call.lines()).collect();
            Some(Breach::new(format!("{}: {by} {what}", self.room), &lines))
        };
        all.into_iter().filter_map(judge).collect()
    }

    /// Finds out when the destruction of each incarnation was acknowledged. If a session has destroyed the room several times,
    /// its n-th acknowledgement is for its n-th destruction in the log, or for a later one.
    fn dead(&self, calls: &[RoomCall<'_>]) -> Dead {
        let mut count: BTreeMap<&str, usize> = BTreeMap::new();
        let mut dead = Dead::new();
        for call in calls.iter().filter(|call| matches!((call.act, call.answer()), (Act::Destroy, Some(_)))) {
            let nth = count.entry(call.by()).or_default();
            let by = |life: &Life<'_>| life.destroyed.is_some_and(|entry| entry.by.as_deref() == Some(call.by()));
            let number = self.lives.iter().enumerate().filter(|(_, life)| by(life)).nth(*nth).map(|(at, _)| at + 1);
            dead.extend(call.returned().zip(number));
            *nth += 1;
        }
        let mut last = 0;
        for number in dead.values_mut() {
            last = last.max(*number);
            *number = last;
        }
        dead
    }

    /// Finds messages of an old incarnation: the session has been shown a later one, or the incarnation had ended before the
    /// session came.
    fn late(&self, run: &Run, calls: &[RoomCall<'_>]) -> Vec<Breach> {
        let dead = self.dead(calls);
        let came: BTreeMap<usize, usize> = calls
            .iter()
            .filter(|call| matches!(call.act, Act::Enter { .. }))
            .map(|call| (call.invoked, dead.range(..call.invoked).next_back().map_or(0, |(_, number)| *number)))
            .collect();
        let mut at_least: BTreeMap<&str, (usize, &HistoryLine)> = BTreeMap::new();
        let mut breaches = Vec::new();
        for (number, line) in run.history.lines.iter().enumerate().filter(|(_, line)| line.room == self.room) {
            let known = at_least.entry(&line.session).or_insert((0, line));
            match &line.event {
                Event::Invoke { .. } => {
                    if let Some(over) = came.get(&number).filter(|over| **over >= known.0) {
                        *known = (over + 1, line);
                    }
                }
                Event::Received { stanza_id, .. } => {
                    let Some(of) = self.messages.get(stanza_id.as_str()).copied() else { continue };
                    if of < known.0 {
                        let what = format!(
                            "{}: {} is shown {stanza_id} of incarnation {of}, after incarnation {}",
                            self.room, line.session, known.0
                        );
                        breaches.push(Breach::new(what, &[known.1, line]));
                    } else {
                        *known = (of, line);
                    }
                }
                _ => {}
            }
        }
        breaches
    }

    /// Finds affiliations that were granted in an incarnation that is over, and not again since.
    fn inherited(&self, calls: &[RoomCall<'_>]) -> Vec<Breach> {
        let dead = self.dead(calls);
        let judge = |call: &RoomCall<'_>| {
            let over = dead.range(..call.invoked).next_back().map(|(_, number)| *number)?;
            let (old, new) = self.lives.split_at(over.min(self.lives.len()));
            let granted = |lives: &[Life<'_>], held: &(&str, &str)| lives.iter().any(|life| life.granted.contains(held));
            let held = held(call).into_iter().find(|held| granted(old, held) && !granted(new, held))?;
            let what =
                format!("{}: {} is {} as in an incarnation that is over, and nobody made it so since", self.room, held.0, held.1);
            Some(Breach::new(what, &call.lines()))
        };
        calls.iter().filter_map(judge).collect()
    }
}

/// Finds sessions that make the room while another session is in it. The other one came before, has not left, and speaks there
/// afterwards.
fn made_over(run: &Run, room: &str, calls: &[RoomCall<'_>]) -> Vec<Breach> {
    let made: Vec<&RoomCall<'_>> = calls.iter().filter(|call| is_made(call)).collect();
    let said = calls.iter().filter(|call| matches!(call.answer(), Some(ActResult::Reflected { .. })));
    let mut said: BTreeMap<usize, &RoomCall<'_>> = said.map(|call| (call.invoked, call)).collect();
    let mut stays: BTreeMap<&str, (usize, &HistoryLine)> = BTreeMap::new();
    let mut breaches = Vec::new();
    for (number, line) in run.history.lines.iter().enumerate().filter(|(_, line)| line.room == room) {
        match &line.event {
            Event::Joined => drop(stays.insert(&line.session, (number, line))),
            Event::Left { .. } => drop(stays.remove(line.session.as_str())),
            _ => {}
        }
        let Some(said) = said.remove(&number) else { continue };
        let Some((joined, came)) = stays.get(line.session.as_str()) else { continue };
        let within = |made: &&&RoomCall<'_>| made.invoked > *joined && made.returned().is_some_and(|end| end < number);
        if let Some(made) = made.iter().find(|made| within(made)) {
            let what = format!("{room}: {} makes the room while {} is in it", made.asked.session, line.session);
            let proof: Vec<&HistoryLine> = [*came].into_iter().chain(made.lines()).chain(said.lines()).collect();
            breaches.push(Breach::new(what, &proof));
            stays.remove(line.session.as_str());
        }
    }
    breaches
}

fn is_made(call: &RoomCall<'_>) -> bool {
    matches!(call.answer(), Some(ActResult::Inside { created: true, .. }))
}

fn needs_a_room(deed: &Deed) -> bool {
    matches!(
        deed,
        Deed::Join { .. }
            | Deed::Rename { .. }
            | Deed::Message { .. }
            | Deed::Whisper { .. }
            | Deed::Moderate { .. }
            | Deed::Register { .. }
            | Deed::Unregister { .. }
            | Deed::Configure { .. }
            | Deed::Destroy
    )
}

fn granted(item: &NewRank) -> Option<(&str, &str)> {
    match item {
        NewRank::Affiliation { jid, affiliation, .. } => Some((jid, affiliation)),
        NewRank::Role { .. } => None,
    }
}

/// The affiliations that an answer tells of, with the bare JIDs that have them.
fn held<'a>(call: &RoomCall<'a>) -> Vec<(&'a str, &'a str)> {
    match (call.act, call.answer()) {
        (Act::Affiliations { affiliation }, Some(ActResult::Jids { jids })) => {
            jids.iter().map(|jid| (jid.as_str(), affiliation.as_str())).collect()
        }
        (_, Some(ActResult::Inside { affiliation, .. })) if !call.inside => vec![(call.bare(), affiliation)],
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::search_helpers!();

    const RACE: &str = "a/x asks e1 enter a\nb/y asks e2 enter b\na/x told e1 created a\nb/y told e2 inside b none";

    #[test]
    fn of_two_who_race_one_makes_the_room() {
        passes(RACE, "1 a/x creates a\n2 b/y join b", 1);
        let both = RACE.replace("inside b none", "created b");
        let found = breaches(&both, "1 a/x creates a\n2 b/y join b");
        assert_eq!(found, ["r@s: b/y is told 1 times that it made the room, and made it 0 times"]);
        let found = breaches(&both, "1 a/x creates a\n2 b/y creates b");
        assert!(found[0].starts_with("r@s: entry 2 makes the room anew while it is there"), "{found:?}");
    }

    #[test]
    fn who_makes_the_room_is_told_so() {
        let silent = RACE.replace("created a", "inside a owner");
        assert_eq!(
            breaches(&silent, "1 a/x creates a\n2 b/y join b"),
            ["r@s: a/x made the room 1 times, and is told so 0 times"]
        );
        passes(&RACE.replace("told e1 created a", "unknown e1"), "1 a/x creates a\n2 b/y join b", 1);
        passes(&RACE.replace("told e1 created a", "unknown e1"), "1 c/z creates a\n2 b/y join b", 1);
    }

    #[test]
    fn a_temporary_room_ends_with_its_last_occupant_and_a_persistent_one_does_not() {
        let both = "a/x asks e1 enter a\na/x told e1 created a\nb/y asks e2 enter b\nb/y told e2 created b";
        passes(both, "1 a/x creates a\n2 a/x leave left a/x\n3 b/y creates b", 2);
        let found = breaches(both, "1 a/x creates a\n2 a/x configure persistentroom=1\n3 a/x leave left a/x\n4 b/y creates b");
        assert!(found[0].starts_with("r@s: entry 4 makes the room anew while it is there"), "{found:?}");
    }

    #[test]
    fn nothing_happens_in_a_room_that_is_not_there() {
        let history = "a/x asks e1 enter a\na/x told e1 created a\na/x asks d1 destroy\na/x told d1 done";
        passes(history, "1 a/x creates a\n2 a/x destroy", 1);
        let found = breaches(history, "1 a/x creates a\n2 a/x destroy\n3 b/y join b");
        assert!(found[0].starts_with("r@s: entry 3 happens in a room that is not there"), "{found:?}");
    }

    /// Made, talked in, destroyed, and made again.
    const TWO: &str =
        "a/x asks e1 enter a\na/x told e1 created a\na/x received i2\na/x asks d1 destroy\na/x told d1 done\na/x left destroyed
        b/y asks e2 enter b\nb/y told e2 created b";
    const TWO_LOG: &str =
        "1 a/x creates a\n2 a/x message i2\n3 a/x affiliation c member\n4 a/x destroy\n5 b/y creates b\n6 b/y message i6";

    #[test]
    fn what_was_said_before_the_end_is_not_shown_after_it() {
        passes(&format!("{TWO}\nb/y received i6"), TWO_LOG, 2);
        let found = breaches(&format!("{TWO}\nb/y shown i2"), TWO_LOG);
        assert_eq!(found, ["r@s: b/y is shown i2 of incarnation 1, after incarnation 2"]);
        let late = "a/x asks e1 enter a\na/x told e1 created a\na/x received i6\na/x received i2\nb/y asks e2 enter b\nb/y told e2 created b";
        assert_eq!(breaches(late, TWO_LOG), ["r@s: a/x is shown i2 of incarnation 1, after incarnation 2"]);
        // A session that was in the room before may be shown late what was said in time.
        passes(&format!("c/z received i2\n{TWO}\nc/z received i2"), TWO_LOG, 2);
    }

    #[test]
    fn a_room_that_is_made_again_inherits_no_affiliation() {
        let asks = format!("{TWO}\nb/y asks q1 affiliations member\nb/y told q1 jids");
        passes(&asks, TWO_LOG, 2);
        let found = breaches(&format!("{asks} c"), TWO_LOG);
        assert_eq!(found, ["r@s: c is member as in an incarnation that is over, and nobody made it so since"]);
        passes(&format!("{asks} c"), &format!("{TWO_LOG}\n7 b/y affiliation c member"), 2);
        let enters = format!("{TWO}\na/z asks e3 enter a\na/z told e3 inside a owner");
        let found = breaches(&enters, &format!("{TWO_LOG}\n7 a/z join a"));
        assert_eq!(found, ["r@s: a is owner as in an incarnation that is over, and nobody made it so since"]);
    }

    #[test]
    fn without_a_log_a_room_is_judged_by_what_was_told() {
        let inside = "a/x joined\nb/y asks e2 enter b\nb/y told e2 created b\na/x asks s1 say\na/x told s1 reflected 1";
        let history = format!("a/x asks e1 enter a\na/x told e1 created a\n{inside}");
        assert_eq!(breaches(&history, ""), ["r@s: b/y makes the room while a/x is in it"]);
        let left = history.replace("a/x asks s1", "a/x left itself\na/x asks s1");
        passes(&left, "", 2);
        let over = "a/x asks e1 enter a\na/x told e1 created a\na/x asks d1 destroy\na/x told d1 done\nb/y asks e2 enter b\nb/y told e2 inside b none";
        assert!(breaches(over, "")[0].contains("Existence"));
    }

    #[test]
    fn a_run_in_which_no_room_is_made_tests_nothing() {
        assert!(matches!(check(&run("a/x asks s1 say\na/x told s1 reflected 1", "1 - leave")), InvariantVerdict::Untested(_)));
    }
}
