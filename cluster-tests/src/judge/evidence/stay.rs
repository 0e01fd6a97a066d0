//! Sessions in a room, and each time that they were in it.

use std::collections::BTreeMap;

use super::{Order, Presence, Reader, Room, Sight, full};
use crate::judge::{Act, Deed, Event, HistoryLine, by_session};

/// One session in one room.
pub(crate) struct Session<'a> {
    /// `jid#life`.
    pub name: &'a str,
    /// The full JID.
    pub jid: &'a str,
    pub stays: Vec<Stay<'a>>,
    /// Its requests to enter that the room may still grant.
    pending: Vec<Plea<'a>>,
}

/// A request to enter.
struct Plea<'a> {
    send: &'a str,
    at: u64,
    /// How many messages of the history it asks for, at most.
    wanted: Option<usize>,
}

/// One time that a session was in the room, or tried to enter it. A stay begins after the line with which the session left
/// before, and ends with the line with which it leaves. A session that enters again while it is inside is shown everything again,
/// and begins another stay.
#[derive(Default)]
pub(crate) struct Stay<'a> {
    /// All lines of the stay, with what they show.
    pub lines: Vec<(&'a HistoryLine, Option<Sight>)>,
    pub joined: Option<&'a HistoryLine>,
    /// When the session asked to enter. That may be a request that was answered with `wait`, because a node did not learn the
    /// outcome in time.
    pub asked: u64,
    /// How many messages of the history the session asked for; none if it gave no number. If it asked to enter more than once,
    /// one of these is right.
    pub wanted: Vec<Option<usize>>,
    pub left: Option<&'a HistoryLine>,
    /// The presence that told the session that it is no longer in the room.
    pub told: Option<(&'a HistoryLine, Presence)>,
    /// Whether the session was shown everything again. Then another stay follows, although the session has not left.
    pub renewed: bool,
    /// The session's request to leave.
    pub wishes: Option<&'a HistoryLine>,
    /// The entry that let the session in. If several are possible, these are the first and the last of them.
    pub entry: Option<(u64, u64)>,
    /// The session was shown everything up to this entry, or should have been.
    pub seen: u64,
}

/// All sessions of a room, in the order in which they first did something.
pub(super) fn sessions<'a>(room: &str, lines: &[&'a HistoryLine], reader: &mut Reader) -> Vec<Session<'a>> {
    let mut sessions = Vec::new();
    for (name, lines) in by_session(lines) {
        let mut session = Session { name, jid: full(name), stays: vec![Stay::default()], pending: Vec::new() };
        lines.into_iter().for_each(|line| session.take(line, room, reader));
        sessions.push(session);
    }
    sessions
}

impl<'a> Session<'a> {
    fn take(&mut self, line: &'a HistoryLine, room: &str, reader: &mut Reader) {
        let last = self.stays.len() - 1;
        let stay = &mut self.stays[last];
        let sight = match &line.event {
            Event::Seen { stanza } => Some(reader.read(stanza, room)),
            _ => None,
        };
        match (&line.event, &sight) {
            (Event::Invoke { send, act: Act::Enter { history, .. } }, _) => {
                self.pending.push(Plea { send, at: line.at, wanted: *history });
            }
            (Event::Refused { send, error }, _) if !error.starts_with("wait") => self.pending.retain(|plea| plea.send != send),
            (Event::Joined, _) if stay.joined.is_none() => {
                stay.let_in(line, &mut self.pending);
            }
            (_, Some(Sight::Subject { at_the_door: true, .. })) if stay.joined.is_some() => {
                return self.renew(line, sight);
            }
            (Event::Invoke { act: Act::Leave, .. }, _) => stay.wishes = Some(line),
            // A farewell that comes before the session is in belongs to the stay before.
            (_, Some(Sight::Presence(presence))) if presence.is_farewell() && stay.joined.is_some() => {
                stay.told = Some((line, presence.clone()));
            }
            _ => {}
        }
        let is_end = matches!(line.event, Event::Left { .. });
        stay.left = is_end.then_some(line);
        stay.lines.push((line, sight));
        if is_end {
            self.stays.push(Stay::default());
        }
    }

    /// The session is shown everything again. The lines of the stay that belong to this begin another stay, together with the
    /// present one.
    fn renew(&mut self, line: &'a HistoryLine, sight: Option<Sight>) {
        let Some(stay) = self.stays.last_mut() else { return };
        let mut is_own = false;
        let mut at_the_door = |(line, sight): &(&HistoryLine, Option<Sight>)| match (&line.event, sight) {
            (Event::Received { delayed, .. }, _) => *delayed && !is_own,
            (_, Some(Sight::Presence(presence))) if presence.unavailable => false,
            (_, Some(Sight::Presence(presence))) if presence.is_own() => !std::mem::replace(&mut is_own, true),
            (_, Some(Sight::Presence(_))) => is_own,
            // Requests of the session and their answers may come in between.
            (Event::Seen { .. } | Event::Joined, _) => false,
            _ => true,
        };
        let door = stay.lines.iter().rev().take_while(|line| at_the_door(line)).count();
        let mut lines = stay.lines.split_off(stay.lines.len() - door);
        lines.push((line, sight));
        stay.renewed = true;
        let mut next = Stay { lines, ..Stay::default() };
        next.let_in(line, &mut self.pending);
        self.stays.push(next);
    }
}

impl<'a> Stay<'a> {
    /// The session is in. A room answers requests to enter in their order, but the first one may never have reached it.
    fn let_in(&mut self, line: &'a HistoryLine, pending: &mut Vec<Plea<'a>>) {
        let first = self.lines.first().map_or(line.at, |(line, _)| line.at);
        (self.joined, self.asked) = (Some(line), pending.first().map_or(first, |plea| plea.at));
        self.wanted = pending.iter().map(|plea| plea.wanted).collect();
        pending.drain(..pending.len().min(1));
    }

    /// The entry that began the stay, if only one is possible.
    pub fn entered(&self) -> Option<u64> {
        self.entry.filter(|(first, last)| first == last).map(|(entry, _)| entry)
    }

    /// The line that ends the stay for the session: the room says that it is out, it is shown everything again, or its connection
    /// ends.
    pub fn end(&self) -> Option<&'a HistoryLine> {
        let renewed = self.lines.last().filter(|_| self.renewed).map(|(line, _)| *line);
        let told = self.told.as_ref().map(|(line, _)| *line);
        [told, self.left, renewed].into_iter().flatten().min_by_key(|line| line.at)
    }

    /// The groupchat messages that the session was shown: the line, the stanza id, and whether the message is history.
    pub fn shown(&self) -> impl Iterator<Item = (&'a HistoryLine, &'a str, bool)> {
        self.lines.iter().filter_map(|(line, _)| match &line.event {
            Event::Received { stanza_id, delayed, .. } => Some((*line, stanza_id.as_str(), *delayed)),
            _ => None,
        })
    }

    /// The presences that the session was shown.
    pub fn presences(&self) -> impl Iterator<Item = (&'a HistoryLine, &Presence)> {
        self.lines.iter().filter_map(|(line, sight)| match sight {
            Some(Sight::Presence(presence)) => Some((*line, presence)),
            _ => None,
        })
    }

    /// The nick under which the session was let in.
    fn nick(&self) -> Option<&str> {
        self.presences().find(|(_, presence)| presence.is_own() && !presence.unavailable)?.1.nick.as_deref()
    }

    /// The lines that prove the stay: its beginning, and the last groupchat message that the session was shown.
    pub fn proof(&self) -> Vec<&'a HistoryLine> {
        let last_shown = self.lines.iter().rev().map(|(line, _)| *line).find(|line| matches!(line.event, Event::Received { .. }));
        self.joined.into_iter().chain(last_shown).collect()
    }
}

/// Finds the entries that began the stays. For one full JID, stays and entries have the same order. But there may be more entries
/// than stays, because the answer to a request that was granted may be lost.
pub(super) fn locate(room: &mut Room<'_>, order: &Order) {
    let index = |stanza_id: &str| room.seating.spoken.get(stanza_id).map(|place| room.entries[*place].index);
    let sittings = sittings(room);
    let mut stays: Vec<(&str, &mut Stay<'_>)> = Vec::new();
    for session in &mut room.sessions {
        let jid = session.jid;
        stays.extend(session.stays.iter_mut().filter(|stay| stay.joined.is_some()).map(|stay| (jid, stay)));
    }
    stays.sort_by_key(|(_, stay)| stay.joined.map_or(u64::MAX, |line| line.at));
    let mut before: BTreeMap<&str, u64> = BTreeMap::new();
    for (jid, stay) in stays {
        let Some(joined) = stay.joined else { continue };
        let history = stay.shown().filter(|shown| shown.2).filter_map(|shown| index(shown.1)).max().unwrap_or(0);
        let live = stay.shown().filter(|shown| !shown.2).filter_map(|shown| index(shown.1));
        let (first, seen) = live.fold((u64::MAX, history), |(first, seen), index| (first.min(index), seen.max(index)));
        let floor = history.max(before.get(jid).copied().unwrap_or(0));
        let (asked, nick) = (stay.asked, stay.nick());
        let may_be = |sitting: &&Sitting<'_>| {
            let in_order = sitting.from > floor && sitting.from < first;
            let in_time = order.decided(sitting.from) <= joined.at && order.done(sitting.from) >= asked;
            in_order && in_time && nick.is_none_or(|nick| nick == sitting.nick)
        };
        let mut candidates: Vec<&Sitting<'_>> = sittings.get(jid).into_iter().flatten().filter(may_be).collect();
        // Keep only the seats that lasted beyond everything that the session was shown. If there are none, the session was shown
        // something after its seat had ended, and every seat remains possible.
        if candidates.iter().any(|sitting| sitting.to > seen) {
            candidates.retain(|sitting| sitting.to > seen);
        }
        if let (Some(first), Some(last)) = (candidates.first(), candidates.last()) {
            before.insert(jid, first.from);
            stay.entry = Some((first.from, last.from));
        }
        stay.seen = seen.max(stay.entry.map_or(0, |entry| entry.0));
    }
}

/// The range of entries in which a session sits in the room, under one nick or several.
struct Sitting<'a> {
    from: u64,
    to: u64,
    /// The nick at the beginning.
    nick: &'a str,
}

fn sittings<'a>(room: &Room<'a>) -> BTreeMap<&'a str, Vec<Sitting<'a>>> {
    let mut sittings: BTreeMap<&str, Vec<Sitting<'_>>> = BTreeMap::new();
    for seat in &room.seating.seats {
        let of_jid = sittings.entry(seat.jid).or_default();
        let to = seat.until.map_or(u64::MAX, |(entry, _)| entry.index);
        match of_jid.last_mut() {
            Some(last) if matches!(seat.taken.deed, Deed::Rename { .. }) => last.to = to,
            _ => of_jid.push(Sitting { from: seat.taken.index, to, nick: seat.nick }),
        }
    }
    sittings
}
