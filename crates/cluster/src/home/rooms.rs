//! The part of a home that serves rooms. The rules are in `conclave_muc`.

pub(super) mod archive_queries;
mod budgets;
mod endings;
mod grace;
mod histories;
mod join_requests;
mod letters;
mod list_reads;
mod member_wakes;
mod offline_copies;
pub(super) mod parked_sessions;
mod privilege_uses;
mod questions;
mod requests;
mod retried_posts;
mod shared_whispers;
mod trash;
pub(super) mod trashed_messages;
pub(super) mod trimming;
mod unseating;

use std::collections::{BTreeMap, VecDeque};

use conclave_muc::room_pace::RoomPace;
use conclave_muc::voice_pace::VoicePace;
use conclave_muc::{Change, ClockTime};

use super::context::{Commit, HomeContext};
use super::deadlines::{Deadlines, NEXT_TICK};
use super::scan::Scan;
use crate::shard::entry::ShardChange;
use grace::DetachedSeat;
use member_wakes::MemberWakes;
use offline_copies::CopyPauses;
use privilege_uses::PrivilegeUses;
use questions::RelayedIqs;
pub(super) use requests::ToRoom;
use shared_whispers::SharedWhispers;
use trash::TrashUpkeep;
use trimming::TrimChecks;
use unseating::Unseating;

/// What a home knows about its rooms beyond the log.
#[derive(Debug, Default)]
pub(super) struct Rooms {
    pace: RoomPace,
    voice_pace: VoicePace,
    questions: RelayedIqs,
    /// Maps the id of a parked session to its node. It lists only sessions that share their nick with another session.
    parked: BTreeMap<u64, u32>,
    shared_whispers: SharedWhispers,
    /// When the home next checks the rooms' histories for expired messages, in monotonic milliseconds.
    next_trim: u64,
    trim_scan: Scan,
    /// The detached seats, in the order in which their grace periods began.
    grace: VecDeque<DetachedSeat>,
    endings: Deadlines,
    /// Finds the bans and mutes from before this activation.
    ending_scan: Scan,
    member_wakes: MemberWakes,
    copy_pauses: CopyPauses,
    unseating: Unseating,
    privilege_uses: PrivilegeUses,
    trash: TrashUpkeep,
    trims: TrimChecks,
}

impl Rooms {
    /// Starts the timers that the committed rooms need.
    pub fn activated(&mut self, home: &mut HomeContext, now: u64) {
        self.begin_graces(home, home.shard.seating.keys(), 0, now);
        self.ending_scan = Scan::begin();
        self.inherit_endings(home);
    }

    pub fn committed(&mut self, home: &mut HomeContext, commit: &Commit) {
        match commit.change {
            ShardChange::Room {
                room,
                change: Change::Moderate(_) | Change::Admit(_) | Change::Invite(_) | Change::Request(_),
                ..
            } => {
                if let Some(room) = home.shard.room(room) {
                    self.endings.note(room);
                }
            }
            ShardChange::Room { room, change: Change::Private(private), .. } => {
                if let Some(room) = home.shard.room(room) {
                    self.shared_whispers.note(room, private);
                }
            }
            ShardChange::Room { room, change: Change::Configure(_), .. } => {
                if let Some(room) = home.shard.room(room) {
                    self.endings.note(room);
                    self.trims.note(room);
                }
            }
            ShardChange::Trash(_) => {
                for restored in commit.applied.rooms.iter().filter_map(|room| home.shard.room(room)) {
                    self.endings.note(restored);
                    self.trims.note(restored);
                }
            }
            ShardChange::Ended(attachment) => {
                self.parked.retain(|_, node| *node != attachment.node());
                self.begin_graces(home, commit.applied.rooms.iter(), commit.index, commit.now);
            }
            _ => {}
        }

        if commit.is_ours {
            let letters = letters::to_mentioned(home, commit);
            home.out.extend(letters);
            self.member_wakes.note_talk(home, commit.change);
            self.copy_pauses.note_commit(home, commit);
        }

        for room in &commit.applied.rooms {
            self.fail_iqs_to_departed(home, room);
        }
    }

    pub fn tick(&mut self, home: &mut HomeContext, now: u64) {
        self.member_wakes.end_pauses(home);
        self.copy_pauses.end_pauses(home);
        self.expire_seats(home, now);
        self.empty_trash(home);
        self.trim_rooms(home, now);
    }

    /// When a tick next has work for this part. The pattern names each field, so that a new timer cannot be forgotten here.
    pub fn next_deadline(&self) -> Option<ClockTime> {
        // The ticks of a resting replica are enough for histories and the trash.
        let Rooms {
            grace,
            endings,
            ending_scan,
            member_wakes,
            copy_pauses,
            unseating,
            trims,
            privilege_uses: _,
            trash: _,
            next_trim: _,
            trim_scan: _,
            pace: _,
            voice_pace: _,
            questions: _,
            parked: _,
            shared_whispers: _,
        } = self;

        if !grace.is_empty() || ending_scan.is_running() || unseating.is_running() || trims.has_work() {
            return Some(NEXT_TICK);
        }
        [endings.next(), member_wakes.next_deadline(), copy_pauses.next_deadline()].into_iter().flatten().min()
    }
}
