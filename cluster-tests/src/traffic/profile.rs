//! The kinds of traffic that a run can have.

use super::cast::{Cast, Habit, Persona};
use super::kind::TrafficKind;

/// A kind of traffic.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Profile {
    /// People talk.
    Chat,
    /// People enter, leave and change their nicks.
    Churn,
    /// Bans, kicks, voice, membership and passwords, while others speak and enter.
    Moderation,
    /// People make and destroy the same rooms through different nodes.
    Rooms,
    /// People want the same nicks, and register them.
    Nicks,
    /// People change their presence, more than anything else.
    Presence,
    /// Some clients do not read for a while.
    SlowReaders,
    /// All connections break at once, again and again.
    ReconnectStorm,
    /// Private messages, in rooms where not everybody knows who is who.
    Whispers,
    /// All of this.
    Mixed,
    /// Clients ask for many pages of archives at once, and read slowly.
    BusyReaders,
    /// A little talk in rooms, to which a run adds the devices of [`contacts`](super::contacts).
    Contacts,
    /// A little talk in rooms, to which a run adds the apps of [`phones`](super::phones).
    Phones,
    /// A little talk, so that many runs fit side by side.
    Light,
    /// Each user has two devices under one nick. One stays, and the other keeps coming and going.
    TwoDevices,
}

impl Profile {
    pub const ALL: [Profile; 15] = [
        Profile::Chat,
        Profile::Churn,
        Profile::Moderation,
        Profile::Rooms,
        Profile::Nicks,
        Profile::Presence,
        Profile::SlowReaders,
        Profile::ReconnectStorm,
        Profile::Whispers,
        Profile::Mixed,
        Profile::BusyReaders,
        Profile::Contacts,
        Profile::Phones,
        Profile::Light,
        Profile::TwoDevices,
    ];

    /// The profiles from which a seed chooses. A longer list would give every known seed another traffic.
    pub const BY_SEED: &[Profile] = Profile::ALL.split_at(12).0;

    /// The name in plans.
    pub fn name(self) -> &'static str {
        match self {
            Profile::Chat => "chat",
            Profile::Churn => "churn",
            Profile::Moderation => "moderation",
            Profile::Rooms => "rooms",
            Profile::Nicks => "nicks",
            Profile::Presence => "presence",
            Profile::SlowReaders => "slow_readers",
            Profile::ReconnectStorm => "reconnect_storm",
            Profile::Whispers => "whispers",
            Profile::Mixed => "mixed",
            Profile::BusyReaders => "busy_readers",
            Profile::Contacts => "contacts",
            Profile::Phones => "phones",
            Profile::Light => "light",
            Profile::TwoDevices => "two_devices",
        }
    }

    pub fn parse(name: &str) -> Result<Profile, String> {
        let names = || Profile::ALL.map(Profile::name).join(", ");
        Profile::ALL
            .into_iter()
            .find(|profile| profile.name() == name)
            .ok_or_else(|| format!("unknown traffic profile \"{name}\"; valid profiles are: {}", names()))
    }

    /// The invariants that this traffic puts to the test under all faults.
    pub fn promises(self) -> &'static [&'static str] {
        match self {
            Profile::Chat | Profile::Presence => &["I1", "I2", "I3", "I4", "I5", "I7", "I8", "I13", "I15", "I16", "I21"],
            Profile::Churn => &["I1", "I2", "I3", "I4", "I5", "I7", "I13", "I14", "I15", "I16", "I21"],
            Profile::Moderation => &["I1", "I3", "I4", "I5", "I8", "I9", "I10", "I13", "I15", "I16", "I21"],
            Profile::Rooms => &["I3", "I4", "I5", "I12", "I21"],
            Profile::Nicks => &["I1", "I3", "I4", "I5", "I9", "I11", "I13", "I16", "I21"],
            Profile::SlowReaders => &["I1", "I2", "I3", "I4", "I5", "I7", "I8", "I13", "I21", "I23"],
            Profile::BusyReaders => &["I1", "I2", "I3", "I4", "I5", "I7", "I8", "I13", "I21", "I24"],
            Profile::Contacts => &["I1", "I3", "I21", "I25", "I26", "I27", "I28", "I29"],
            Profile::Phones => &["I1", "I3", "I21", "I30", "I31", "I32"],
            Profile::Light | Profile::TwoDevices => &["I1", "I2", "I3", "I4", "I5", "I8", "I13", "I15", "I21"],
            Profile::ReconnectStorm => &["I1", "I2", "I3", "I4", "I5", "I7", "I8", "I13", "I14", "I15", "I21"],
            Profile::Whispers => &["I1", "I3", "I4", "I5", "I13", "I16", "I19", "I21"],
            Profile::Mixed => {
                &["I1", "I2", "I3", "I4", "I5", "I7", "I8", "I9", "I10", "I11", "I12", "I13", "I14", "I15", "I16", "I19", "I21"]
            }
        }
    }

    /// The settings that this traffic needs on the nodes, as variables of the environment.
    pub fn settings(self) -> &'static [(&'static str, &'static str)] {
        match self {
            // The pages of one burst are more stanzas than this. A run that filled queues of the usual size would record
            // hundreds of megabytes.
            Profile::BusyReaders => &[("CONCLAVE_OUTBOUND_QUEUE_STANZAS_MAX", "1100")],
            // The apps try spent tokens on purpose, from the address of all clients. Each idle shard costs processor time.
            Profile::Phones => &[("CONCLAVE_LOGIN_FAILURES_PER_MINUTE", "0"), ("CONCLAVE_SHARDS", "3")],
            _ => &[],
        }
    }

    /// The rooms and the people of this traffic.
    pub fn cast(self) -> Cast {
        use Habit::{Greedy, Restless, Sleepy, Steady, Stormy};
        use TrafficKind::{Churn, Moderation, Nicks, Presence, Race, Talk, Whispers};
        match self {
            Profile::Chat => Cast::new(12, Steady, &[("talk1", Talk), ("talk2", Talk), ("talk3", Talk), ("talk4", Talk)]),
            Profile::Churn => Cast::new(12, Restless, &[("churn1", Churn), ("churn2", Churn), ("churn3", Churn)]),
            Profile::Moderation => {
                let rooms = [("order1", Moderation), ("order2", Moderation), ("order3", Moderation), ("order4", Moderation)];
                Cast::new(9, Steady, &rooms).with_ranks()
            }
            Profile::Rooms => {
                Cast::new(9, Restless, &[("race1", Race), ("race2", Race), ("race3", Race), ("race4", Race), ("race5", Race)])
            }
            Profile::Nicks => Cast::new(12, Steady, &[("nicks1", Nicks), ("nicks2", Nicks)]).with_ranks(),
            Profile::Presence => Cast::new(12, Steady, &[("mood1", Presence), ("mood2", Presence)]),
            Profile::SlowReaders => Cast::new(12, Sleepy, &[("slow1", Talk), ("slow2", Talk), ("slow3", Presence)]),
            Profile::BusyReaders => Cast::new(8, Greedy, &[("busy1", Talk), ("busy2", Talk)]),
            Profile::Phones => Cast::new(3, Steady, &[("aside1", Talk), ("aside2", Talk)]),
            Profile::Contacts | Profile::Light => Cast::new(8, Steady, &[("aside1", Talk), ("aside2", Talk)]),
            Profile::ReconnectStorm => Cast::new(18, Stormy, &[("storm1", Talk), ("storm2", Talk), ("storm3", Talk)]),
            Profile::TwoDevices => Cast::new(6, Steady, &[("pairs1", Talk), ("pairs2", Talk)]).with_second_devices(),
            Profile::Whispers => Cast::new(10, Steady, &[("masks1", Whispers), ("masks2", Whispers)]),
            Profile::Mixed => {
                let rooms = [
                    ("talk1", Talk),
                    ("churn1", Churn),
                    ("order1", Moderation),
                    ("race1", Race),
                    ("nicks1", Nicks),
                    ("mood1", Presence),
                    ("masks1", Whispers),
                ];
                Cast::new(9, Restless, &rooms).with_ranks()
            }
        }
    }
}

impl Cast {
    fn with_second_devices(mut self) -> Cast {
        let second = |first: &Persona| Persona { resource: "second".to_owned(), habit: Habit::Restless, ..first.clone() };
        let seconds: Vec<Persona> = self.parts.iter().map(second).collect();
        self.parts.extend(seconds);
        self
    }

    /// In rooms of the kind moderation, the account after the owner is an admin. In rooms of the kind nicks, all people are
    /// members, because only members may register a nick.
    fn with_ranks(mut self) -> Cast {
        let rank = |kind, at, owner: usize| match kind {
            TrafficKind::Moderation if at == owner + 1 => Some("admin"),
            TrafficKind::Nicks => Some("member"),
            _ => None,
        };
        for room in &mut self.rooms {
            let owner = room.owner.unwrap_or_default();
            let account = self.parts[owner].account.clone();
            let others = self.parts.iter().enumerate().filter(|(_, part)| part.account != account);
            room.ranks = others.filter_map(|(at, part)| Some((part.account.clone(), rank(room.kind, at, owner)?))).collect();
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_profile_has_its_name_its_people_and_rooms_in_bounds() {
        for profile in Profile::ALL {
            assert_eq!(Profile::parse(profile.name()), Ok(profile));
            let cast = profile.cast();
            let rooms = cast.rooms.iter().filter(|room| room.kind != TrafficKind::Fresh).count();
            assert!((2..=8).contains(&rooms), "{profile:?} has {rooms} rooms");
            let phones = if profile == Profile::Phones { crate::traffic::phones::APPS } else { 0 };
            assert!((8..=24).contains(&(cast.parts.len() + phones)), "{profile:?} has {} people", cast.parts.len());
            assert!(!profile.promises().is_empty(), "{profile:?} is there for nothing");
        }
        let error = Profile::parse("noise").expect_err("there is none");
        assert!(error.starts_with("unknown traffic profile \"noise\"; valid profiles are: chat, churn"), "{error}");
    }
}
