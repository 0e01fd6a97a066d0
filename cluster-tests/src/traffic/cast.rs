//! The people of a play, and their rooms.

use std::collections::{BTreeMap, BTreeSet};

use super::kind::TrafficKind;
use crate::traffic::client::SERVICE;

/// The accounts that a cluster needs for all profiles. The password of all is "password".
pub const ACCOUNTS: [&str; 10] = ["user", "user2", "user3", "user4", "user5", "user6", "user7", "user8", "admin", LOOKER];

/// This account owns every room, and does nothing until the traffic is over. Then it looks at the rooms.
pub const LOOKER: &str = "looker";

/// The rooms and the people of a profile.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub struct Cast {
    pub rooms: Vec<TrafficRoom>,
    pub parts: Vec<Persona>,
}

/// A room of the play.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TrafficRoom {
    /// The local part of its address.
    pub local: String,
    /// What happens in it.
    pub kind: TrafficKind,
    /// The person who makes the room and keeps it, as an index of the parts. None if the first person who comes makes it.
    pub owner: Option<usize>,
    /// The affiliations of accounts, without the owner and the looker. They are set at the beginning, and again when the room is
    /// restored.
    pub ranks: BTreeMap<String, &'static str>,
}

/// A person of the play.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Persona {
    /// The local part of the address. If an account has several sessions, each is a part of its own.
    pub account: String,
    pub resource: String,
    /// The first nick.
    pub nick: String,
    /// The indices of the person's rooms.
    pub rooms: Vec<usize>,
    pub habit: Habit,
}

/// What a person does with its connection, besides what happens in its rooms.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub enum Habit {
    /// Keeps it.
    #[default]
    Steady,
    /// Closes it now and then, or lets it break, and comes back.
    Restless,
    /// Stops reading it now and then.
    Sleepy,
    /// Breaks it at the same time as the others do.
    Stormy,
    /// Asks for many pages of archives at once, and reads them slowly.
    Greedy,
}

impl Cast {
    /// A cast with this number of people, who are all in all these rooms. An account gets a second person, with another resource,
    /// only when every account has one. The people own the rooms in turn.
    pub(super) fn new(people: usize, habit: Habit, rooms: &[(&str, TrafficKind)]) -> Cast {
        let rooms: Vec<TrafficRoom> =
            rooms.iter().enumerate().map(|(at, (local, kind))| room(local, *kind, at % people)).collect();
        let parts = (0..people).map(|at| part(at, habit, (0..rooms.len()).collect())).collect();
        Cast { rooms, parts }.with_fresh_rooms()
    }

    /// If people make and destroy rooms in this play, everybody also gets a room that nobody has made before. Making it must work
    /// when the cluster is whole.
    fn with_fresh_rooms(mut self) -> Cast {
        if self.rooms.iter().any(|room| room.kind == TrafficKind::Race) {
            for (at, part) in self.parts.iter_mut().enumerate() {
                part.rooms.push(self.rooms.len());
                self.rooms.push(room(&format!("fresh{at}"), TrafficKind::Fresh, at));
            }
        }
        self
    }

    /// The account of a room's owner.
    pub(super) fn owner_of(&self, room: &TrafficRoom) -> Option<&str> {
        room.owner.map(|at| self.parts[at].account.as_str())
    }

    /// The accounts of all people but that of this part, sorted.
    pub(super) fn other_accounts(&self, at: usize) -> Vec<String> {
        let all: BTreeSet<&String> = self.parts.iter().map(|part| &part.account).collect();
        all.into_iter().filter(|account| **account != self.parts[at].account).cloned().collect()
    }
}

impl TrafficRoom {
    /// The bare JID of the room.
    pub fn jid(&self) -> String {
        format!("{}@{SERVICE}", self.local)
    }
}

impl Persona {
    /// The full JID of the person.
    pub fn jid(&self) -> String {
        format!("{}/{}", bare(&self.account), self.resource)
    }
}

/// The bare JID of an account.
pub(super) fn bare(account: &str) -> String {
    format!("{account}@localhost")
}

pub(super) fn room(local: &str, kind: TrafficKind, owner: usize) -> TrafficRoom {
    TrafficRoom { local: local.to_owned(), kind, owner: (kind != TrafficKind::Race).then_some(owner), ranks: BTreeMap::new() }
}

/// The person with this index. The looker is none of the people.
fn part(at: usize, habit: Habit, rooms: Vec<usize>) -> Persona {
    let accounts = ACCOUNTS.len() - 1;
    let account = ACCOUNTS[at % accounts].to_owned();
    let round = at / accounts;
    Persona { resource: format!("talk{}", round + 1), nick: format!("{account}.{round}"), account, rooms, habit }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everybody_has_an_address_of_its_own() {
        let cast = Cast::new(24, Habit::Steady, &[("a", TrafficKind::Talk), ("b", TrafficKind::Race)]);
        let mut jids: Vec<String> = cast.parts.iter().map(Persona::jid).collect();
        jids.sort();
        jids.dedup();
        assert_eq!(jids.len(), 24);
        assert!(cast.parts.iter().all(|part| part.account != LOOKER));
        assert_eq!((cast.rooms[0].owner, cast.rooms[1].owner, cast.rooms.len()), (Some(0), None, 2 + 24));
    }
}
