//! A copy of a room's seats, for the code that delivers stanzas. The room's effects keep the copy up to date. It resolves an
//! audience to sessions and their views.

use std::collections::BTreeMap;

use conclave_xmpp::{Attachment, FullJid, Nick, Session};

use crate::effect::{Audience, SeatChange, View};
use crate::steps::counted;

/// The sessions in a room. `H` is the caller's handle for a session, such as a queue or an address.
#[derive(Clone, Debug)]
pub struct Seats<H> {
    seated: BTreeMap<FullJid, SeatLocation<H>>,
    by_nick: BTreeMap<Nick, Vec<FullJid>>,
    /// The number of seats in each group.
    groups: BTreeMap<SeatGroup, usize>,
    real_jids_for_all: bool,
}

/// All that decides where a broadcast goes and in which view, unless it names the seat's nick.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct SeatGroup {
    attachment: Attachment,
    moderator: bool,
    versioned: bool,
}

#[derive(Clone, Debug)]
struct SeatLocation<H> {
    /// The session's id, which distinguishes it from earlier sessions with the same full JID.
    id: u64,
    nick: Nick,
    group: SeatGroup,
    handle: H,
}

impl<H> Default for Seats<H> {
    fn default() -> Seats<H> {
        Seats { seated: BTreeMap::new(), by_nick: BTreeMap::new(), groups: BTreeMap::new(), real_jids_for_all: false }
    }
}

impl<H> Seats<H> {
    /// Applies one change. For a new seat, `find` must supply the session's handle. If `find` returns `None`, the seat is left
    /// out.
    pub fn apply(&mut self, change: &SeatChange, find: impl FnOnce(&Session) -> Option<H>) {
        match change {
            SeatChange::Taken { session, attachment, nick, moderator, versioned } => {
                self.remove(&session.jid);
                if let Some(handle) = find(session) {
                    let group = SeatGroup { attachment: *attachment, moderator: *moderator, versioned: *versioned };
                    self.insert(session.jid.clone(), SeatLocation { id: session.id, nick: nick.clone(), group, handle });
                }
            }
            SeatChange::Left(session) => drop(self.remove(session)),
            SeatChange::Moderator(nick, moderator) => {
                for jid in self.by_nick.get(nick).cloned().unwrap_or_default() {
                    if let Some(mut place) = self.remove(&jid) {
                        place.group.moderator = *moderator;
                        self.insert(jid, place);
                    }
                }
            }
            SeatChange::RealJidsForAll(shown) => self.real_jids_for_all = *shown,
        }

        debug_assert_eq!(self.groups.values().sum::<usize>(), self.seated.len(), "each seat is in one group");
        debug_assert!(self.by_nick.len() <= self.seated.len(), "a nick is indexed without a seat");
    }

    fn insert(&mut self, jid: FullJid, place: SeatLocation<H>) {
        let jids = self.by_nick.entry(place.nick.clone()).or_insert_with(|| Vec::with_capacity(1));
        jids.insert(jids.partition_point(|other| *other < jid), jid.clone());
        *self.groups.entry(place.group).or_default() += 1;
        self.seated.insert(jid, place);
    }

    fn remove(&mut self, jid: &FullJid) -> Option<SeatLocation<H>> {
        let place = self.seated.remove(jid)?;
        match self.by_nick.get_mut(&place.nick) {
            Some(jids) if jids.len() > 1 => jids.retain(|other| other != jid),
            _ => drop(self.by_nick.remove(&place.nick)),
        }
        match self.groups.get_mut(&place.group) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(self.groups.remove(&place.group)),
        }
        Some(place)
    }

    /// Whether every session sees real JIDs.
    pub fn shows_jids_to_all(&self) -> bool {
        self.real_jids_for_all
    }

    /// The number of seats.
    pub fn len(&self) -> usize {
        self.seated.len()
    }

    /// Whether no session has a seat.
    pub fn is_empty(&self) -> bool {
        self.seated.is_empty()
    }

    /// The caller's handle (`H`) for the seated session with this full JID, whatever its session id.
    pub fn find(&self, jid: &FullJid) -> Option<&H> {
        self.seated.get(jid).map(|place| &place.handle)
    }

    /// The caller's handle (`H`) for `session`; `None` if the session has no seat.
    pub fn get(&self, session: &Session) -> Option<&H> {
        self.place(session).map(|place| &place.handle)
    }

    /// All seated sessions, each with its nick and the caller's handle (`H`) for it.
    pub fn sitting(&self) -> impl Iterator<Item = (Session, &Nick, &H)> {
        counted(self.seated.iter()).map(|(jid, place)| (Session { jid: jid.clone(), id: place.id }, &place.nick, &place.handle))
    }

    fn place(&self, session: &Session) -> Option<&SeatLocation<H>> {
        self.seated.get(&session.jid).filter(|place| place.id == session.id)
    }

    /// Calls `send` for each session in `audience`, passing its handle and its view of the stanza. `shown_nick` names the
    /// occupant that the stanza is about. Skips sessions without a seat; the caller must deliver to those.
    pub fn each(&self, audience: &Audience, shown_nick: Option<&Nick>, mut send: impl FnMut(&H, View)) {
        self.each_place(audience, |place| send(&place.handle, self.view(place.group, shown_nick == Some(&place.nick))));
    }

    /// Like [`Seats::each`], but passes attachments. For a broadcast, one call can stand for thousands of sessions.
    pub fn each_attachment(&self, audience: &Audience, shown_nick: Option<&Nick>, mut send: impl FnMut(Attachment, View)) {
        let mut send = |group: SeatGroup, is_own| send(group.attachment, self.view(group, is_own));
        match whole(audience) {
            Audience::Everyone | Audience::RealJidViewers => {}
            Audience::Others(nick) if shown_nick == Some(nick) => {}
            _ => return self.each_place(audience, |place| send(place.group, shown_nick == Some(&place.nick))),
        }
        let own = || shown_nick.into_iter().flat_map(|nick| self.of_nick(nick));
        own().filter(|place| self.belongs(place.group, shown_nick, audience)).for_each(|place| send(place.group, true));
        for (group, count) in &self.groups {
            if self.belongs(*group, None, audience) && *count > own().filter(|place| place.group == *group).count() {
                send(*group, false);
            }
        }
    }

    fn each_place(&self, audience: &Audience, visit: impl FnMut(&SeatLocation<H>)) {
        let belongs = |place: &&SeatLocation<H>| self.belongs(place.group, Some(&place.nick), audience);
        match (audience, whole(audience)) {
            (Audience::Session(session), _) => self.place(session).into_iter().for_each(visit),
            (Audience::Sessions(sessions), _) => sessions.iter().filter_map(|session| self.place(session)).for_each(visit),
            (_, Audience::Occupant(nick)) => self.of_nick(nick).filter(belongs).for_each(visit),
            _ => counted(self.seated.values()).filter(belongs).for_each(visit),
        }
    }

    fn of_nick(&self, nick: &Nick) -> impl Iterator<Item = &SeatLocation<H>> {
        counted(self.by_nick.get(nick).into_iter().flatten()).filter_map(|jid| self.seated.get(jid))
    }

    /// `own` is the seat's nick; `None` stands for one that the audience does not name.
    fn belongs(&self, group: SeatGroup, own: Option<&Nick>, audience: &Audience) -> bool {
        match audience {
            Audience::Everyone => true,
            Audience::Others(nick) => own != Some(nick),
            Audience::RealJidViewers => group.moderator || self.real_jids_for_all,
            Audience::Occupant(nick) => own == Some(nick),
            Audience::Part { of, versioned } => group.versioned == *versioned && self.belongs(group, own, of),
            Audience::Session(_) | Audience::Sessions(_) => false,
        }
    }

    fn view(&self, group: SeatGroup, is_own: bool) -> View {
        if is_own {
            View::Own
        } else if group.moderator || self.real_jids_for_all {
            View::RealJids
        } else {
            View::Plain
        }
    }
}

fn whole(audience: &Audience) -> &Audience {
    if let Audience::Part { of, .. } = audience { of } else { audience }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn nick(number: u64) -> Nick {
        Nick::from_stored(&number.to_string())
    }

    fn change() -> impl Strategy<Value = SeatChange> {
        (0..6, 0..6, 0..3_u64, 0..2_u64, any::<[bool; 2]>()).prop_map(|(kind, jid, of, node, [moderator, versioned])| {
            let session = Session { jid: FullJid::from_stored(&format!("a@h/{jid}")).unwrap(), id: 1 };
            match kind {
                0 => SeatChange::Left(session.jid),
                1 => SeatChange::Moderator(nick(of), moderator),
                2 => SeatChange::RealJidsForAll(moderator),
                _ => SeatChange::Taken { session, attachment: Attachment(node), nick: nick(of), moderator, versioned },
            }
        })
    }

    proptest! {
        #[test]
        fn the_counts_and_the_index_agree_with_a_scan(changes in prop::collection::vec(change(), 0..30), shown in prop::option::of(0..3_u64)) {
            let (mut seats, shown) = (Seats::default(), shown.map(nick));
            changes.iter().for_each(|change| seats.apply(change, |_| Some(())));
            for of in [Audience::Everyone, Audience::RealJidViewers, Audience::Others(nick(0)), Audience::Occupant(nick(0))] {
                for audience in [Audience::Part { of: Box::new(of.clone()), versioned: true }, of] {
                    let mut found = BTreeSet::new();
                    seats.each_attachment(&audience, shown.as_ref(), |attachment, view| _ = found.insert((attachment, view)));
                    let scan = seats.seated.values().filter(|place| seats.belongs(place.group, Some(&place.nick), &audience));
                    let view = |place: &SeatLocation<()>| seats.view(place.group, shown.as_ref() == Some(&place.nick));
                    prop_assert_eq!(found, scan.map(|place| (place.group.attachment, view(place))).collect());
                }
            }
        }
    }
}
