//! Tells the homes of a private group's members about its talk, so that they wake the phones without a session, and notify the
//! sessions without a seat. This is not logged, so a crash can lose it. The messages stay in the archive.

use std::collections::BTreeMap;

use conclave_accounts::features::push::PushRequest;
use conclave_muc::change::Announcement;
use conclave_muc::{AbsenceSettings, Change, ClockTime, Room};
use conclave_xmpp::{BareJid, Jid};

use crate::home::context::HomeContext;
use crate::home::deadlines::Deadlines;
use crate::home::teams::AttachedTeams;
use crate::home::{HomeOutput, Notice};
use crate::shard::entry::ShardChange;

/// A room announces its talk for pushes at most this often. Each announcement is a request to many shards.
const PUSH_PAUSE_MS: u64 = 30_000;

/// The same for activity notices. It is short, because a person may be looking at the badge.
const NOTICE_PAUSE_MS: u64 = 2_000;

/// An announcement names at most this many speakers. With more, it names none, because hardly a member blocks them all.
const SPEAKERS_MAX: usize = 8;

#[derive(Debug)]
pub(super) struct MemberWakes([Announcer; 2]);

#[derive(Debug)]
struct Announcer {
    purpose: Purpose,
    pauses: Deadlines,
    /// For each pausing room, who has talked since its last announcement.
    speakers: BTreeMap<BareJid, Speakers>,
}

#[derive(Clone, Copy, Debug)]
enum Purpose {
    Push,
    Notice,
}

/// Maps each speaker's account to the addresses by which members can block it. It has at most `SPEAKERS_MAX + 1` entries.
type Speakers = BTreeMap<BareJid, Vec<Jid>>;

impl Default for MemberWakes {
    fn default() -> MemberWakes {
        let announcer = |purpose| Announcer { purpose, pauses: Deadlines::default(), speakers: BTreeMap::new() };
        MemberWakes([Purpose::Push, Purpose::Notice].map(announcer))
    }
}

impl MemberWakes {
    pub fn note_talk(&mut self, home: &mut HomeContext, change: &ShardChange) {
        self.0.iter_mut().for_each(|announcer| announcer.note_talk(home, change));
    }

    pub fn end_pauses(&mut self, home: &mut HomeContext) {
        self.0.iter_mut().for_each(|announcer| announcer.end_pauses(home));
    }

    pub fn next_deadline(&self) -> Option<ClockTime> {
        self.0.iter().filter_map(|announcer| announcer.pauses.next()).min()
    }
}

impl Announcer {
    fn note_talk(&mut self, home: &mut HomeContext, change: &ShardChange) {
        let ShardChange::Room { room, origin: Some(origin), change } = change else { return };
        if !self.purpose.is_enabled(home) {
            return;
        }

        let speaker = match change {
            Change::Announce(Announcement { from: Some(account), .. }) => account.clone(),
            _ => origin.session.jid.to_bare(),
        };
        let before = self.speakers.get_mut(room);
        if before.as_deref().is_some_and(|before| before.len() > SPEAKERS_MAX || before.contains_key(&speaker)) {
            return;
        }

        let Some(group) = home.shard.room(room).filter(|room| self.purpose.announces(room, change)) else { return };
        let addresses = match change {
            Change::Message(said) => group.public_addresses(&said.nick),
            Change::Announce(Announcement { from: Some(_), nick: Some(nick), .. }) => group.public_addresses(nick),
            _ => vec![room.clone().into()],
        };
        match before {
            None => self.announce(home, room, &Speakers::from([(speaker, addresses)])),
            Some(before) => _ = before.insert(speaker, addresses),
        }
    }

    fn end_pauses(&mut self, home: &mut HomeContext) {
        while let Some(room) = self.pauses.over(home.shared.clock) {
            if let Some(speakers) = self.speakers.remove(&room).filter(|speakers| !speakers.is_empty()) {
                self.announce(home, &room, &speakers);
            }
        }
    }

    fn announce(&mut self, home: &mut HomeContext, room: &BareJid, speakers: &Speakers) {
        self.pauses.set(room, Some(home.shared.clock.plus(self.purpose.pause_ms())));
        self.speakers.insert(room.clone(), Speakers::new());

        let Some(group) = home.shard.room(room) else { return };
        let mut by_shard = BTreeMap::<u16, Vec<BareJid>>::new();
        for member in self.purpose.members(home, group) {
            // An account need not hear of its own messages.
            if !home.shared.directory.domains.is_remote(member) && speakers.keys().any(|speaker| speaker != member) {
                by_shard.entry(home.shared.directory.map.shard_of(member)).or_default().push(member.clone());
            }
        }

        let named: Vec<_> = speakers.values().filter(|_| speakers.len() <= SPEAKERS_MAX).cloned().collect();
        for (shard, members) in by_shard {
            let request = match self.purpose {
                Purpose::Push => PushRequest::Talk(room.clone(), members, named.clone()),
                Purpose::Notice => PushRequest::Activity(room.clone(), members, named.clone()),
            };
            home.out.push(HomeOutput::Notice(Notice::Push(shard, request)));
        }
    }
}

impl Purpose {
    fn is_enabled(self, home: &HomeContext) -> bool {
        let directory = &home.shared.directory;
        match self {
            _ if !directory.domains.has_accounts => false,
            Purpose::Push => directory.domains.has_gateway,
            Purpose::Notice => directory.has_activity_notices,
        }
    }

    fn announces(self, room: &Room, change: &Change) -> bool {
        match self {
            Purpose::Push => room.wakes_members(change),
            Purpose::Notice => room.notifies_members(change),
        }
    }

    fn pause_ms(self) -> u64 {
        match self {
            Purpose::Push => PUSH_PAUSE_MS,
            Purpose::Notice => NOTICE_PAUSE_MS,
        }
    }

    fn members<'a>(self, home: &HomeContext, room: &'a Room) -> Vec<&'a BareJid> {
        match self {
            Purpose::Push => room.members_to_wake().collect(),
            Purpose::Notice => {
                let teams = AttachedTeams { teams: &home.shared.directory.teams, room };
                room.members_to_notify(AbsenceSettings { teams: &teams, guards_joins: home.guard(room.jid()).joins })
            }
        }
    }
}
