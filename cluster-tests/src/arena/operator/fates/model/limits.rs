//! What limits and the passing of time do to the fates.

use super::retention::DAY_HOURS;
use super::standing::{Cause, Standing, Wait};
use super::{Details, HolderId, ItemCopy, Model, Role};
use crate::arena::operator::fates::steps::{RoomLimit, Setting};

const ROOM_LIMIT: Cause = "a limit of its room";

/// The home copies an undelivered message on the day before its erasure. So the cluster must run at this hour of that day.
const LAST_DAY_HOURS: u64 = DAY_HOURS / 2;

impl Model {
    pub fn limit_room(&mut self, holder: HolderId, limit: RoomLimit) {
        let erases = !self.awaits_upgrade;
        let Some(room) = self.holders[holder].room_mut() else { return };
        let begins_to_erase = erases && !room.limit_erases;
        room.limit = limit;
        room.limit_erases = erases;

        // What has only been hidden so far begins to wait now.
        for copy in self.copies.iter_mut().filter(|copy| begins_to_erase && copy.holder == holder) {
            copy.by_room_limit.lift(self.hour);
        }
        self.apply_limits(self.hour);
    }

    pub fn limit_service(&mut self, setting: Setting, days: u64, now: bool) {
        self.has_files_days |= setting == Setting::FilesDays;
        if setting == Setting::ArchiveDays {
            self.messages.set(days, self.hour, now);
        }
        if setting == Setting::FilesDays || !self.has_files_days {
            self.files.set(days, self.hour, now);
        }
        self.apply_limits(self.hour);

        // With `--now`, the home has no day left for its copy.
        if now {
            self.doubt_expired_undelivered();
        }
    }

    pub fn has_limit(&self, setting: Setting) -> bool {
        match setting {
            Setting::ArchiveDays => self.messages.is_set(),
            Setting::FilesDays => self.files.is_set(),
        }
    }

    /// The next hour up to `end` at which the cluster must run.
    pub fn next_stop(&self, end: u64) -> u64 {
        let is_last_day = |hour: &u64| {
            let mut undelivered = self.copies.iter().filter(|copy| copy.is_undelivered());
            let erasure = hour + LAST_DAY_HOURS;
            undelivered
                .any(|copy| self.messages.may_erase(copy.born, erasure) && !self.messages.may_erase(copy.born, erasure - 1))
        };
        (self.hour + 1..end).find(is_last_day).unwrap_or(end)
    }

    /// The cluster has aged until `hour`, and all homes have become active again.
    pub fn age_until(&mut self, hour: u64) {
        let earlier = std::mem::replace(&mut self.hour, hour);
        self.apply_limits(earlier);

        for copy in &mut self.copies {
            let holder = &self.holders[copy.holder];
            let is_trimmed = holder.is_kept() && holder.room().is_some_and(|room| room.limit_erases);

            // A home notes the hidden lines when it becomes active. It need not look at a room in the trash.
            if let Standing::Waiting(wait) = &mut copy.by_room_limit {
                wait.gone_by = wait.gone_by.or(Wait::since(hour, wait.cause).gone_by).filter(|_| is_trimmed);
            }
            copy.by_room_limit.erase_if_due(hour);
        }

        for holder in &mut self.holders {
            holder.standing.erase_if_due(hour);
        }
        if self.awaits_upgrade {
            self.doubt_expired_undelivered();
        }
    }

    /// The model of a cluster that is restored at `hour` from a backup of this one.
    pub fn restored_at(&self, hour: u64) -> Model {
        let mut restored = Model { hour, ..self.clone() };
        restored.messages.wait_anew(hour);
        restored.files.wait_anew(hour);

        let holders = restored.holders.iter_mut().map(|holder| &mut holder.standing);
        let lines = restored.copies.iter_mut().map(|copy| &mut copy.by_room_limit);
        holders.chain(lines).for_each(|standing| standing.wait_anew(self.hour, hour));

        restored.apply_limits(hour);
        if restored.awaits_upgrade {
            restored.doubt_expired_undelivered();
        }
        restored
    }

    fn doubt_expired_undelivered(&mut self) {
        let is_expired = |copy: &&ItemCopy| copy.by_service_limit != Standing::Kept;
        let expired = Vec::from_iter(self.copies.iter().filter(is_expired).map(|copy| copy.id));

        for copy in self.copies.iter_mut().filter(|copy| copy.is_undelivered() && expired.contains(&copy.id)) {
            copy.by_service_limit.doubt();
        }
    }

    /// Hides what the limits exclude now, and shows the rest. They were last applied at the hour `earlier`.
    pub(super) fn apply_limits(&mut self, earlier: u64) {
        for index in 0..self.copies.len() {
            self.apply_room_limit(index, earlier);
            self.apply_service_limit(index);
        }
    }

    fn apply_room_limit(&mut self, index: usize, earlier: u64) {
        let holder = self.copies[index].holder;
        let Some(room) = self.holders[holder].room().filter(|_| self.copies[index].message().is_some()) else { return };
        let is_last = self.copies[index + 1..].iter().all(|later| later.holder != holder);
        let copy = &mut self.copies[index];

        let hidden_since = match room.limit {
            RoomLimit::None => None,
            RoomLimit::OneDay => Some(earlier.max(copy.born + DAY_HOURS)).filter(|since| *since <= self.hour),
            RoomLimit::OneMessage => (!is_last).then_some(earlier),
        };

        match hidden_since {
            Some(since) if room.limit_erases => copy.by_room_limit.hide(Wait { gone_by: None, ..Wait::since(since, ROOM_LIMIT) }),
            Some(_) => copy.by_room_limit.hide(Wait::endless(ROOM_LIMIT)),
            None => copy.by_room_limit.lift(self.hour),
        }
        if is_last && room.limit == RoomLimit::OneMessage && room.may_end_with_notice {
            copy.by_room_limit.doubt();
        }
    }

    fn apply_service_limit(&mut self, index: usize) {
        let copy = &mut self.copies[index];
        let standing = &mut copy.by_service_limit;

        match (&copy.role, &self.holders[copy.holder].details) {
            // A message is erased together with the segment of its day.
            (Role::Archived(_), _) => self.messages.apply(standing, copy.born, DAY_HOURS, self.hour, "`archive_days`"),
            (Role::Content, Details::File(_)) => self.files.apply(standing, copy.born, 0, self.hour, "`files_days`"),
            _ => {}
        }

        // Below feature level 22, `undo_hours` may be 0.
        if self.awaits_upgrade && standing.is_waiting() {
            standing.doubt();
        }
    }
}
