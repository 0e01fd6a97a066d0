//! Tells the homes of a private group's members about its talk, so that they wake the phones without a session. This is not
//! logged, so a crash can lose it. The messages stay in the archive.

use std::collections::BTreeMap;

use conclave_accounts::features::push::PushRequest;
use conclave_muc::change::Announcement;
use conclave_muc::{Change, Room};
use conclave_xmpp::{BareJid, Feature, Jid};

use super::Rooms;
use crate::home::HomeOutput;
use crate::home::context::HomeContext;
use crate::home::deadlines::Deadlines;
use crate::shard::entry::ShardChange;

/// A room announces its talk at most this often. Each announcement is a request to many shards.
const PAUSE_MS: u64 = 30_000;

/// An announcement names at most this many speakers. With more, it names none, because hardly a member blocks them all.
const SPEAKERS_MAX: usize = 8;

#[derive(Debug, Default)]
pub(super) struct MemberWakes {
    pub pauses: Deadlines,
    /// For each pausing room, who has talked since its last announcement.
    speakers: BTreeMap<BareJid, Speakers>,
}

/// Maps each speaker's account to the addresses by which members can block it. It has at most `SPEAKERS_MAX + 1` entries.
type Speakers = BTreeMap<BareJid, Vec<Jid>>;

impl Rooms {
    pub(super) fn note_talk(&mut self, home: &mut HomeContext, change: &ShardChange) {
        let ShardChange::Room { room, origin: Some(origin), change } = change else { return };
        let domains = &home.shared.directory.domains;
        let has_push = domains.has_gateway && domains.has_accounts && home.has(Feature::Push);
        if !has_push {
            return;
        }

        let speaker = match change {
            Change::Announce(Announcement { from: Some(account), .. }) => account.clone(),
            _ => origin.session.jid.to_bare(),
        };
        let before = self.member_wakes.speakers.get_mut(room);
        if before.as_deref().is_some_and(|before| before.len() > SPEAKERS_MAX || before.contains_key(&speaker)) {
            return;
        }

        let Some(group) = home.shard.room(room).filter(|room| room.wakes_members(change)) else { return };
        let addresses = match change {
            Change::Message(said) => group.public_addresses(&said.nick),
            Change::Announce(Announcement { from: Some(_), nick: Some(nick), .. }) => group.public_addresses(nick),
            _ => vec![room.clone().into()],
        };
        match before {
            None => self.wake_members(home, room, &Speakers::from([(speaker, addresses)])),
            Some(before) => _ = before.insert(speaker, addresses),
        }
    }

    pub(super) fn end_pauses(&mut self, home: &mut HomeContext) {
        while let Some(room) = self.member_wakes.pauses.over(home.shared.clock) {
            if let Some(speakers) = self.member_wakes.speakers.remove(&room).filter(|speakers| !speakers.is_empty()) {
                self.wake_members(home, &room, &speakers);
            }
        }
    }

    fn wake_members(&mut self, home: &mut HomeContext, room: &BareJid, speakers: &Speakers) {
        self.member_wakes.pauses.set(room, Some(home.shared.clock.plus(PAUSE_MS)));
        self.member_wakes.speakers.insert(room.clone(), Speakers::new());

        let mut by_shard = BTreeMap::<u16, Vec<BareJid>>::new();
        for member in home.shard.room(room).into_iter().flat_map(Room::members_to_wake) {
            // An account needs no push for its own messages.
            if !home.shared.directory.domains.is_remote(member) && speakers.keys().any(|speaker| speaker != member) {
                by_shard.entry(home.shared.directory.map.shard_of(member)).or_default().push(member.clone());
            }
        }

        let named: Vec<_> = speakers.values().filter(|_| speakers.len() <= SPEAKERS_MAX).cloned().collect();
        for (shard, members) in by_shard {
            home.out.push(HomeOutput::Push(shard, PushRequest::Talk(room.clone(), members, named.clone())));
        }
    }
}
