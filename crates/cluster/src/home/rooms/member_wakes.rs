//! Tells the homes of a private group's members about its talk, so that they wake the phones without a session. This is not
//! logged, so a crash can lose it. The messages stay in the archive.

use std::collections::BTreeMap;

use conclave_accounts::features::push::PushRequest;
use conclave_muc::{Change, Room};
use conclave_xmpp::{BareJid, Feature};

use super::Rooms;
use crate::home::HomeOutput;
use crate::home::context::HomeContext;
use crate::home::deadlines::Deadlines;
use crate::shard::entry::ShardChange;

/// A room announces its talk at most this often. Each announcement is a request to many shards.
const PAUSE_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct MemberWakes {
    pub pauses: Deadlines,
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

impl Rooms {
    pub(super) fn note_talk(&mut self, home: &mut HomeContext, change: &ShardChange) {
        let ShardChange::Room { room, origin: Some(origin), change: Change::Message(said) } = change else { return };
        let domains = &home.shared.directory.domains;
        let has_push = domains.has_gateway && domains.has_accounts && home.has(Feature::Push);
        let before = self.member_wakes.speakers.get_mut(room);
        if !has_push
            || before.as_deref() == Some(&Speakers::Several)
            || !home.shard.room(room).is_some_and(|room| room.wakes_members(said))
        {
            return;
        }

        let speaker = Speakers::Only(origin.session.jid.to_bare());
        match before {
            None => self.wake_members(home, room, &speaker),
            Some(before @ Speakers::Nobody) => *before = speaker,
            Some(before) if *before != speaker => *before = Speakers::Several,
            Some(_) => {}
        }
    }

    pub(super) fn end_pauses(&mut self, home: &mut HomeContext) {
        while let Some(room) = self.member_wakes.pauses.over(home.shared.clock) {
            if let Some(speakers) = self.member_wakes.speakers.remove(&room).filter(|speakers| *speakers != Speakers::Nobody) {
                self.wake_members(home, &room, &speakers);
            }
        }
    }

    fn wake_members(&mut self, home: &mut HomeContext, room: &BareJid, speakers: &Speakers) {
        self.member_wakes.pauses.set(room, Some(home.shared.clock.plus(PAUSE_MS)));
        self.member_wakes.speakers.insert(room.clone(), Speakers::Nobody);

        let mut by_shard = BTreeMap::<u16, Vec<BareJid>>::new();
        for member in home.shard.room(room).into_iter().flat_map(Room::members_to_wake) {
            if !home.shared.directory.domains.is_remote(member)
                && !matches!(speakers, Speakers::Only(speaker) if speaker == member)
            {
                by_shard.entry(home.shared.directory.map.shard_of(member)).or_default().push(member.clone());
            }
        }
        home.out.extend(by_shard.into_iter().map(|(to, members)| HomeOutput::Push(to, PushRequest::Talk(room.clone(), members))));
    }
}
