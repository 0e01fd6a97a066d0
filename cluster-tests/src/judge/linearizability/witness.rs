//! Checks whether the order of the log explains all answers.
//!
//! The log tells what the room keeps after each entry. So the state of the search is a position in the log. A call that changes
//! something is the entry that it made. A question fits at any position where its answer was true.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::linearizability::applied::{LastingState, RoomStates};
use crate::judge::linearizability::calls::RoomCall;
use crate::judge::linearizability::keys::{is_plain, plain};
use crate::judge::linearizability::search::{Found, Object, STEPS_MAX, Span, Stuck, search};
use crate::judge::{Act, ActResult, Breach, Deed, HistoryLine, LoggedEntry, NewRank};

/// A sentence shows at most this many characters of an entry. The proof has all of it.
const DEED_CHARS_MAX: usize = 120;

/// The result of a comparison with the log.
#[derive(Default)]
pub struct Compared {
    /// The contradictions between calls and log.
    pub breaches: Vec<Breach>,
    /// How many calls with an answer were compared.
    pub checked: usize,
    /// Whether the search reached its limit.
    pub gave_up: bool,
}

/// Compares the calls about a room with its log: `applied` has the lasting states of the room, and `all` has all entries of the
/// room that are not void.
pub fn compare(calls: &[RoomCall<'_>], applied: &RoomStates<'_>, all: &[&LoggedEntry]) -> Compared {
    let witness = Witness { applied, all };
    let calls: Vec<Placed<'_>> = calls.iter().filter_map(|call| witness.placed(call)).collect();
    let claimed: BTreeSet<usize> =
        calls.iter().filter(|placed| placed.call.may_have_happened()).flat_map(Placed::places).copied().collect();
    let mut compared =
        Compared { checked: calls.iter().filter(|placed| placed.call.answer().is_some()).count(), ..Compared::default() };
    compared.breaches.extend(calls.iter().filter_map(|placed| witness.lost(placed)));
    compared.breaches.extend(witness.unasked(&calls, &claimed));
    if compared.breaches.is_empty() {
        witness.search(&calls, &claimed, &mut compared);
    }
    compared
}

struct Witness<'a> {
    applied: &'a RoomStates<'a>,
    all: &'a [&'a LoggedEntry],
}

/// A call, and where it may be in the log.
struct Placed<'a> {
    call: &'a RoomCall<'a>,
    op: Op<'a>,
}

#[derive(Clone, Debug)]
enum Op<'a> {
    /// The call is one of these entries.
    Change(Vec<usize>),
    /// The call is one of these entries, or the account had registered this nick already.
    Register { jid: &'a str, nick: &'a str, places: Vec<usize> },
    /// The answer tells what the room kept. If it is known when that was, `after` has the possible positions in the log.
    Question { says: Vec<Says<'a>>, after: Option<BTreeSet<usize>> },
}

/// One fact that an answer tells about the room.
#[derive(Clone, Debug)]
enum Says<'a> {
    /// All accounts with an affiliation.
    List { affiliation: &'a str, jids: &'a [String] },
    /// The affiliation of one account.
    Affiliation { jid: &'a str, affiliation: &'a str },
    /// The registered nick of one account.
    Nick { jid: &'a str, nick: Option<&'a str> },
    /// The subject of the room.
    Subject(&'a str),
    /// The configuration of the room.
    Fields(&'a BTreeMap<String, String>),
    /// The room exists.
    Exists,
}

impl<'a> Object for Witness<'a> {
    type State = usize;
    type Op = Op<'a>;

    fn after(&self, place: &usize, op: &Op<'a>) -> Vec<usize> {
        let kept = &self.applied.kept[*place];
        match op {
            Op::Change(places) => places.contains(place).then_some(place + 1).into_iter().collect(),
            Op::Register { jid, nick, places } => {
                let own = kept.nicks.get(*jid).is_some_and(|own| own == nick).then_some(*place);
                places.contains(place).then_some(place + 1).into_iter().chain(own).collect()
            }
            Op::Question { says, after } => {
                let here = after.as_ref().is_none_or(|places| places.contains(place));
                (here && says.iter().all(|says| says.is_true(kept))).then_some(*place).into_iter().collect()
            }
        }
    }

    fn is_question(&self, op: &Op<'a>) -> bool {
        matches!(op, Op::Question { .. })
    }

    fn may_end(&self, place: &usize) -> bool {
        *place == self.applied.entries.len()
    }
}

impl<'a> Witness<'a> {
    /// Finds where a call may be in the log. None if the call is about nothing that a room keeps.
    fn placed(&self, call: &'a RoomCall<'a>) -> Option<Placed<'a>> {
        let op = match (call.act, call.answer()) {
            (Act::Affiliation { jid, affiliation }, _) => Op::Change(self.entries(call, |deed| sets(deed, jid, affiliation))),
            (Act::Configure { fields }, _) => Op::Change(self.entries(call, |deed| configures(deed, fields))),
            (Act::Configuration, Some(ActResult::Fields { fields })) => {
                Op::Question { says: vec![Says::Exists, Says::Fields(fields)], after: None }
            }
            (Act::Destroy, _) => Op::Change(self.entries(call, |deed| matches!(deed, Deed::Destroy))),
            (Act::Subject { text }, _) => Op::Change(self.entries(call, |deed| is_subject(deed, text, call.answer()))),
            (Act::Register { nick }, _) => {
                let places = self.entries(call, |deed| matches!(deed, Deed::Register { nick: entered, .. } if entered == nick));
                Op::Register { jid: call.bare(), nick, places }
            }
            (Act::Unregister, _) => {
                let gives_back = |deed: &Deed| matches!(deed, Deed::Unregister { .. }) || sets(deed, call.bare(), "none");
                Op::Change(self.entries(call, gives_back))
            }
            (Act::Affiliations { affiliation }, Some(ActResult::Jids { jids })) => {
                Op::Question { says: vec![Says::Exists, Says::List { affiliation, jids }], after: None }
            }
            (Act::Registration, Some(ActResult::Nicks { nicks })) => {
                let nick = nicks.first().map(String::as_str);
                Op::Question { says: vec![Says::Exists, Says::Nick { jid: call.bare(), nick }], after: None }
            }
            (Act::Enter { .. }, answer) => self.entering(call, answer)?,
            _ => return None,
        };
        Some(Placed { call, op })
    }

    fn entering(&self, call: &'a RoomCall<'a>, answer: Option<&'a ActResult>) -> Option<Op<'a>> {
        let Some(ActResult::Inside { nick, created: false, affiliation, .. }) = answer else {
            let places = self.entries(call, |deed| matches!(deed, Deed::Join { creates: true, .. }));
            // A request to enter that was refused or never answered has usually made no room. It counts only if the log has an
            // entry of it.
            return (answer.is_some() || !places.is_empty()).then_some(Op::Change(places));
        };
        let is_this = |entry: &&&LoggedEntry| matches!(&entry.deed, Deed::Join { jid, nick: taken, .. } if jid == call.by() && taken == nick);
        let after: BTreeSet<usize> = self.all.iter().filter(is_this).map(|entry| self.applied.position(entry.index)).collect();
        // A session that was inside already is told its affiliation again, and the log has no join for that.
        let known = !call.inside && !after.is_empty();
        let mut says = vec![Says::Exists, Says::Affiliation { jid: call.bare(), affiliation }];
        says.extend(call.subject.as_deref().filter(|_| known).map(Says::Subject));
        Some(Op::Question { says, after: known.then_some(after) })
    }

    /// The positions of the entries that this call may be.
    fn entries(&self, call: &RoomCall<'_>, is_it: impl Fn(&Deed) -> bool) -> Vec<usize> {
        let by = |entry: &LoggedEntry| match &entry.deed {
            Deed::Join { jid, .. } => jid == call.by(),
            _ => entry.by.as_deref() == Some(call.by()),
        };
        let places = self.applied.entries.iter().enumerate().filter(|(_, entry)| by(entry) && is_it(&entry.deed));
        places.map(|(place, _)| place).collect()
    }

    /// Finds a change that was acknowledged and is not in the log.
    fn lost(&self, placed: &Placed<'_>) -> Option<Breach> {
        let Placed { call, op } = placed;
        let lost = call.answer().is_some() && matches!(op, Op::Change(places) if places.is_empty());
        let what = || format!("{} is told that this is done, and the log has no entry of it", call.asked.session);
        lost.then(|| Breach::new(what(), &call.lines()))
    }

    /// Finds entries by sessions of this history that none of them asked for, or that were refused.
    fn unasked(&self, calls: &[Placed<'_>], claimed: &BTreeSet<usize>) -> Vec<Breach> {
        let sessions: BTreeSet<&str> = calls.iter().map(|placed| placed.call.by()).collect();
        let by = |entry: &'a LoggedEntry| match &entry.deed {
            Deed::Join { jid, .. } => Some(jid.as_str()),
            _ => entry.by.as_deref(),
        };
        let unclaimed = self.applied.entries.iter().enumerate().filter(|(place, _)| !claimed.contains(place));
        let unasked = unclaimed.filter(|(_, entry)| by(entry).is_some_and(|by| sessions.contains(by)));
        let breach = |(place, entry): (usize, &&LoggedEntry)| {
            let refused: Vec<&HistoryLine> =
                calls.iter().filter(|placed| placed.places().contains(&place)).flat_map(|placed| placed.call.lines()).collect();
            let why = if refused.is_empty() { "nobody asked for" } else { "was refused to whoever asked for" };
            Breach::new(format!("{why} what the log has: {}", written(entry)), &refused).with(&[entry])
        };
        unasked.map(breach).collect()
    }

    fn search(&self, calls: &[Placed<'a>], claimed: &BTreeSet<usize>, compared: &mut Compared) {
        let happened: Vec<&Placed<'a>> = calls.iter().filter(|placed| placed.call.may_have_happened()).collect();
        let span =
            |placed: &&Placed<'a>| Span { op: placed.op.clone(), invoked: placed.call.invoked, returned: placed.call.returned() };
        let mut spans: Vec<Span<Op<'a>>> = happened.iter().map(span).collect();
        // The log also has entries that no client of this history made. They may come at any time.
        let others = (0..self.applied.entries.len()).filter(|place| !claimed.contains(place));
        spans.extend(others.map(|place| Span { op: Op::Change(vec![place]), invoked: 0, returned: None }));
        match search(self, 0, &spans, STEPS_MAX) {
            Found::Order(_) => {}
            Found::GaveUp => compared.gave_up = true,
            Found::Stuck(stuck) => compared.breaches.push(self.stuck(&stuck, &happened)),
        }
    }

    fn stuck(&self, stuck: &Stuck<usize>, calls: &[&Placed<'_>]) -> Breach {
        let place = stuck.state;
        let around =
            |place: usize| self.applied.entries.get(place).map_or("the end of the log".to_owned(), |entry| written(entry));
        let before = place.checked_sub(1).map_or("the beginning of the log".to_owned(), around);
        let Some(placed) = stuck.call.and_then(|call| calls.get(call)) else {
            let what = format!("the log goes on behind all calls with what nobody is known to have asked for: {}", around(place));
            return Breach::new(what, &[]).with(self.applied.entries.get(place..=place).unwrap_or_default());
        };
        let told = match &placed.op {
            Op::Question { says, .. } => {
                let kept = &self.applied.kept[place];
                let wrong: Vec<String> = says.iter().filter(|says| !says.is_true(kept)).map(|says| says.against(kept)).collect();
                let wrong = if wrong.is_empty() { "the answer was true at another time".to_owned() } else { wrong.join("; ") };
                format!("{} is answered what the log does not say at that time: {wrong}", placed.call.asked.session)
            }
            _ => format!("{} is told that this is done, and in the log it is not done by then", placed.call.asked.session),
        };
        let what =
            format!("{told}. Explained so far are {} calls, up to {before}; next comes {}", stuck.order.len(), around(place));
        let around: Vec<&LoggedEntry> = self.applied.entries[place.saturating_sub(1)..].iter().take(2).copied().collect();
        Breach::new(what, &placed.call.lines()).with(&around)
    }
}

impl Placed<'_> {
    fn places(&self) -> &[usize] {
        match &self.op {
            Op::Change(places) | Op::Register { places, .. } => places,
            Op::Question { .. } => &[],
        }
    }
}

impl Says<'_> {
    fn is_true(&self, kept: &LastingState) -> bool {
        match self {
            Says::List { affiliation, jids } => {
                let mut jids: Vec<&str> = jids.iter().map(String::as_str).collect();
                jids.sort_unstable();
                jids == kept.of_affiliation(affiliation)
            }
            Says::Affiliation { jid, affiliation } => kept.affiliation(jid) == *affiliation,
            Says::Nick { jid, nick } => kept.nicks.get(*jid).map(String::as_str) == *nick,
            Says::Subject(text) => kept.subject == *text,
            Says::Fields(fields) => agree(fields, &kept.fields),
            Says::Exists => kept.exists,
        }
    }

    /// Says what the room keeps, and what the answer says instead.
    fn against(&self, kept: &LastingState) -> String {
        match self {
            Says::List { affiliation, jids } => {
                let kept = kept.of_affiliation(affiliation);
                format!("those with {affiliation} are [{}], and not [{}]", kept.join(", "), jids.join(", "))
            }
            Says::Affiliation { jid, affiliation } => format!("{jid} is {}, and not {affiliation}", kept.affiliation(jid)),
            Says::Nick { jid, nick } => {
                let name = |nick: Option<&str>| nick.map_or("no nick".to_owned(), |nick| format!("the nick {nick}"));
                format!("{jid} has {}, and not {}", name(kept.nicks.get(*jid).map(String::as_str)), name(*nick))
            }
            Says::Subject(text) => format!("the subject is {:?}, and not {text:?}", kept.subject),
            Says::Fields(fields) => {
                let differs =
                    |(name, value): &(&String, &String)| kept.fields.get(*name).is_some_and(|kept| plain(kept) != plain(value));
                let differing = fields.iter().filter(differs);
                let shown = differing.map(|(name, value)| format!("{name} is {:?}, and not {value:?}", kept.fields[name]));
                shown.collect::<Vec<_>>().join("; ")
            }
            Says::Exists => "there is no room".to_owned(),
        }
    }
}

fn sets(deed: &Deed, of: &str, to: &str) -> bool {
    let is = |item: &NewRank| matches!(item, NewRank::Affiliation { jid, affiliation, .. } if jid == of && affiliation == to);
    matches!(deed, Deed::Moderate { items } if items.iter().any(is))
}

fn configures(deed: &Deed, asked: &BTreeMap<String, String>) -> bool {
    matches!(deed, Deed::Configure { fields, .. } if agree(asked, fields))
}

/// Whether the fields that both have are equal.
fn agree(some: &BTreeMap<String, String>, all: &BTreeMap<String, String>) -> bool {
    let plain_fields = some.iter().filter(|(name, _)| is_plain(name));
    let mut known = plain_fields.filter_map(|(name, value)| Some((value, all.get(name)?)));
    known.all(|(one, other)| plain(one) == plain(other))
}

fn is_subject(deed: &Deed, text: &str, answer: Option<&ActResult>) -> bool {
    let Deed::Message { subject: Some(subject), stanza_id, .. } = deed else { return false };
    let named = !matches!(answer, Some(ActResult::Reflected { stanza_id: told }) if told != stanza_id);
    subject == text && named
}

/// The entry in short: a configuration alone is longer than a line.
fn written(entry: &LoggedEntry) -> String {
    let deed = serde_json::to_string(&entry.deed).unwrap_or_default();
    let short: String = deed.chars().take(DEED_CHARS_MAX).collect();
    let rest = if short.len() < deed.len() { "…" } else { "" };
    format!("entry {} of shard {}: {short}{rest}", entry.index, entry.shard)
}
