//! The seats of a room, by the journal. The judge applies the entries itself, because it must not trust the program under test.

mod apply;

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::LoggedEntry;

/// All seats that a room ever had, over all of its lives.
#[derive(Default)]
pub(crate) struct Seating<'a> {
    /// Each time that a session took a seat, in the order of the log.
    pub seats: Vec<Seat<'a>>,
    /// Each time that a nick was taken or became free: the index, the nick, and whether it was taken.
    pub turns: Vec<(u64, &'a str, bool)>,
    /// Each time that a nick was taken: the entry, the nick, and the bare JID that took it.
    pub arrivals: Vec<(&'a LoggedEntry, &'a str, &'a str)>,
    /// For each nick, the ranges of indexes in which it was taken. The end of a range is the entry that freed the nick.
    pub taken: BTreeMap<&'a str, Vec<(u64, u64)>>,
    /// Each time that a nick became free, in the order of the log.
    pub departures: Vec<Departure<'a>>,
    /// After each entry that may change the occupants: the index, the number of taken nicks, and the number of detached sessions.
    pub crowd: Vec<(u64, usize, usize)>,
    /// The nick and the role that the sender of each message had, by the index of the message. Private messages
    /// and retractions are included.
    pub standing: BTreeMap<u64, SenderState<'a>>,
    /// For each stanza id, the position of its message among the entries.
    pub spoken: BTreeMap<&'a str, usize>,
    /// Whether the journal does not tell through which nodes all sessions were connected. Then it is not known who was lost with
    /// a node.
    pub vague: bool,
}

/// One time that a session sat under a nick. A session that takes another nick goes on in another seat.
#[derive(Clone, Debug)]
pub(crate) struct Seat<'a> {
    /// The full JID.
    pub jid: &'a str,
    pub nick: &'a str,
    pub taken: &'a LoggedEntry,
    pub until: Option<(&'a LoggedEntry, Gone)>,
    /// The roles of the session, each with the index from which on it had the role. A role is empty if the journal does not tell.
    pub roles: Vec<(u64, &'a str)>,
    /// The entries that detached the session.
    pub detached: Vec<&'a LoggedEntry>,
    /// The node and the incarnation through which the session was connected when the seat ended.
    pub via: Option<(u32, u32)>,
    /// The entry after the end of the seat that says that the node missed frames for good, in this incarnation or a later one.
    /// The node may have missed how the seat ended.
    pub missed: Option<&'a LoggedEntry>,
}

/// A nick becomes free.
#[derive(Clone, Debug)]
pub(crate) struct Departure<'a> {
    pub entry: &'a LoggedEntry,
    pub nick: &'a str,
    /// The bare JID that had the nick.
    pub bare: &'a str,
    pub how: Gone,
}

/// How a seat ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Gone {
    /// The session left (§7.14), or its stream ended.
    Left,
    /// The grace of the detached session ended.
    Expired,
    /// A moderator took the role away: status 307.
    Kicked,
    /// An affiliation changed: status 301 or 321, or 307 if the nick now belongs to another account.
    Disaffiliated,
    /// The configuration changed: status 322.
    Closed,
    /// The node of the session missed frames: status 333.
    Lost,
    /// Another session took over the seat.
    Replaced,
    /// The session took another nick.
    Renamed,
    /// The room ended.
    Destroyed,
}

/// The nick and the role of a sender at the time of its message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct SenderState<'a> {
    /// The nick of the sender's seat; none if it has no seat.
    pub nick: Option<&'a str>,
    /// The role; empty if the journal does not tell.
    pub role: &'a str,
}

impl<'a> Seating<'a> {
    /// Applies the entries of one room.
    pub fn of(entries: &[&'a LoggedEntry]) -> Seating<'a> {
        apply::apply(entries)
    }

    /// Whether `is` holds for the taken nicks after any of the entries from one index to another.
    pub fn any_crowd(&self, from: u64, to: u64, mut is: impl FnMut(&BTreeSet<&'a str>) -> bool) -> bool {
        let mut nicks = BTreeSet::new();
        let mut turns = self.turns.iter().peekable();
        let mut index = from;
        loop {
            while let Some((_, nick, comes)) = turns.next_if(|turn| turn.0 <= index) {
                if *comes {
                    nicks.insert(*nick)
                } else {
                    nicks.remove(nick)
                };
            }
            if is(&nicks) {
                return true;
            }
            match turns.peek() {
                Some(turn) if turn.0 <= to => index = turn.0,
                _ => return false,
            }
        }
    }

    /// The nicks that are taken after an entry.
    pub fn crowd_at(&self, index: u64) -> BTreeSet<&'a str> {
        let mut crowd = BTreeSet::new();
        self.any_crowd(index, index, |nicks| {
            crowd.clone_from(nicks);
            true
        });
        crowd
    }

    /// The number of taken nicks and of detached sessions after each of the entries from one index to another.
    pub fn counts(&self, from: u64, to: u64) -> impl Iterator<Item = (usize, usize)> {
        let begin = self.crowd.partition_point(|count| count.0 <= from);
        let before = begin.checked_sub(1).map_or((0, 0), |at| (self.crowd[at].1, self.crowd[at].2));
        let later = self.crowd[begin..].iter().take_while(move |count| count.0 <= to);
        std::iter::once(before).chain(later.map(|count| (count.1, count.2)))
    }

    /// The entry that ended the stay of the session that took a seat at this index. A change of its nick does not end the stay.
    /// None if the session still sits.
    pub fn end_of(&self, jid: &str, taken: u64) -> Option<(&'a LoggedEntry, Gone)> {
        let mut seats = self.seats.iter().filter(|seat| seat.jid == jid && seat.taken.index >= taken);
        seats.find_map(|seat| seat.until.filter(|(_, how)| *how != Gone::Renamed))
    }

    /// The last entry by which a session took a seat under this nick, or by which the nick became free.
    pub fn last_of(&self, nick: &str) -> Option<&'a LoggedEntry> {
        let seat = self.seats.iter().rfind(|seat| seat.nick == nick).map(|seat| seat.taken);
        let gone = self.departures.iter().rfind(|gone| gone.nick == nick).map(|gone| gone.entry);
        seat.into_iter().chain(gone).max_by_key(|entry| entry.index)
    }
}

impl Seat<'_> {
    /// Whether the session sits here after the entry with this index.
    pub fn covers(&self, index: u64) -> bool {
        self.taken.index <= index && self.ends_after(index)
    }

    /// The roles that the session has after any of the entries from one index to another.
    pub fn roles_within(&self, from: u64, to: u64) -> impl Iterator<Item = &str> {
        let begin = self.roles.partition_point(|role| role.0 <= from).saturating_sub(1);
        let sits = self.taken.index <= to && self.until.is_none_or(|(entry, _)| entry.index >= from);
        let roles = self.roles[begin..].iter().take_while(move |role| sits && role.0 <= to);
        roles.map(|(_, role)| *role)
    }

    /// Whether the seat ends only after the entry with this index, or not at all.
    pub fn ends_after(&self, index: u64) -> bool {
        self.until.is_none_or(|(entry, _)| entry.index > index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::run;

    #[test]
    fn entering_by_another_nick_ends_a_stay_only_if_another_session_has_the_jid() {
        for (session, end) in [(1, None), (2, Some(Gone::Left))] {
            let run = run(&format!("= create A ada\n= session=1 join B bob\n= session={session} join B rob"));
            let seating = Seating::of(&run.journal.iter().collect::<Vec<_>>());
            assert_eq!(seating.end_of("B", 0).map(|(_, how)| how), end);
            assert_eq!(seating.crowd_at(u64::MAX), ["ada", "rob"].into());
        }
    }
}
