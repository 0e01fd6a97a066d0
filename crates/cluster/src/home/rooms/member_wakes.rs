//! Tells the homes of a private group's members about its talk, so that they wake the phones without a session. This is not
//! logged, so a crash can lose it. The messages stay in the archive.

use std::collections::BTreeMap;

use conclave_accounts::features::push::PushRequest;
use conclave_muc::{Change, Room};
use conclave_xmpp::{BareJid, Feature};

use super::endings::Endings;
use super::{Home, HomeOutput};
use crate::shard::Shard;
use crate::shard::entry::ShardChange;

/// A room announces its talk at most this often. Each announcement is a request to many shards.
const PAUSE_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct MemberWakes {
    pub pauses: Endings,
    /// For each pausing room, who has talked since its last announcement.
    speakers: BTreeMap<BareJid, Speakers>,
}

#[derive(PartialEq, Eq, Debug)]
enum Speakers {
    Nobody,
    /// This account needs no push for its own messages.
    Only(BareJid),
    Several,
}

impl Home {
    pub(super) fn note_talk(&mut self, shard: &Shard, change: &ShardChange, out: &mut Vec<HomeOutput>) {
        let ShardChange::Room { room, origin: Some(origin), change: Change::Message(said) } = change else { return };
        let domains = &self.directory.domains;
        let has_push = domains.has_gateway && domains.has_accounts && self.settings.has(Feature::Push);
        let before = self.member_wakes.speakers.get_mut(room);
        if !has_push
            || before.as_deref() == Some(&Speakers::Several)
            || !shard.room(room).is_some_and(|room| room.wakes_members(said))
        {
            return;
        }
        let speaker = Speakers::Only(origin.session.jid.to_bare());
        match before {
            None => self.wake_members(shard, room, &speaker, out),
            Some(before @ Speakers::Nobody) => *before = speaker,
            Some(before) if *before != speaker => *before = Speakers::Several,
            Some(_) => {}
        }
    }

    pub(super) fn end_pauses(&mut self, shard: &Shard, out: &mut Vec<HomeOutput>) {
        while let Some(room) = self.member_wakes.pauses.over(self.clock) {
            if let Some(speakers) = self.member_wakes.speakers.remove(&room).filter(|speakers| *speakers != Speakers::Nobody) {
                self.wake_members(shard, &room, &speakers, out);
            }
        }
    }

    fn wake_members(&mut self, shard: &Shard, room: &BareJid, speakers: &Speakers, out: &mut Vec<HomeOutput>) {
        self.member_wakes.pauses.set(room, Some(self.clock.plus(PAUSE_MS)));
        self.member_wakes.speakers.insert(room.clone(), Speakers::Nobody);
        let mut by_shard = BTreeMap::<u16, Vec<BareJid>>::new();
        for member in shard.room(room).into_iter().flat_map(Room::members_to_wake) {
            if !self.directory.domains.is_remote(member) && !matches!(speakers, Speakers::Only(speaker) if speaker == member) {
                by_shard.entry(self.directory.map.shard_of(member)).or_default().push(member.clone());
            }
        }
        out.extend(by_shard.into_iter().map(|(to, members)| HomeOutput::Push(to, PushRequest::Talk(room.clone(), members))));
    }
}
