//! Sets the limits of rooms, and the retention periods of the service.

use super::model::HolderId;
use super::steps::{HolderKind, RoomLimit, Setting, picked};
use crate::arena::operator::Finding;
use crate::arena::operator::site::Site;

impl RoomLimit {
    fn options(self) -> [&'static str; 2] {
        match self {
            RoomLimit::None => ["archivedays=0", "archivemessages=0"],
            RoomLimit::OneDay => ["archivedays=1", "archivemessages=0"],
            RoomLimit::OneMessage => ["archivedays=0", "archivemessages=1"],
        }
    }
}

impl Site {
    pub(super) fn limit_picked_room(&mut self, pick: u8, limit: RoomLimit) -> Result<(), Finding> {
        let Some(room) = picked(self.rooms_without(limit), pick) else { return self.skip("no room has another limit") };
        self.limit_room(room, limit)
    }

    pub(super) fn limit_service(&mut self, setting: Setting, days: u64, now: bool) -> Result<(), Finding> {
        // With a node down, `--now` takes effect although it fails.
        if now {
            self.start_all()?;
        }

        let value = days.to_string();
        let mut arguments = vec![setting.key(), &value];
        arguments.extend(now.then_some("--now"));

        if self.decide("settings set", &arguments)? {
            self.fates.model.limit_service(setting, days, now);
        }
        Ok(())
    }

    pub(super) fn lift_all_limits(&mut self) -> Result<(), Finding> {
        for setting in [Setting::ArchiveDays, Setting::FilesDays] {
            if self.fates.model.has_limit(setting) {
                self.limit_service(setting, 0, false)?;
            }
        }
        self.rooms_without(RoomLimit::None).into_iter().try_for_each(|room| self.limit_room(room, RoomLimit::None))
    }

    fn limit_room(&mut self, room: HolderId, limit: RoomLimit) -> Result<(), Finding> {
        let name = self.fates.model.name(room);
        let [days, messages] = limit.options();

        if self.decide("room set", &[&name, days, messages])? {
            self.fates.model.limit_room(room, limit);
        }
        Ok(())
    }

    fn rooms_without(&self, limit: RoomLimit) -> Vec<HolderId> {
        let model = &self.fates.model;
        let mut rooms = model.kept(HolderKind::Room);
        rooms.retain(|room| model.holders[*room].room().is_some_and(|room| room.limit != limit));
        rooms
    }
}
