//! What an `Activate` entry does to the rooms of the first releases. The packing of old lists has its own modules.

use conclave_muc::archive::ArchivedMessage;
use conclave_muc::steps::counted;

use super::Shard;

impl Shard {
    /// Marks every room without a last-used time as used now. Rooms did not record that time before feature level 3.
    pub(super) fn begin_to_note_use(&mut self) {
        for (jid, room) in counted(self.rooms.iter_mut()).filter(|(_, room)| room.lacks_time_of_use()) {
            self.dirty.room(jid, room);
            room.take_for_used(self.time);
        }
        self.may_lack_time_of_use = false;
    }

    /// Starts an archive for each room that was created before feature level 4. Returns the recent history of those rooms, to be
    /// archived. The messages are in log order, as the archive requires.
    pub(super) fn begin_to_archive(&mut self) -> Vec<ArchivedMessage> {
        let mut kept = Vec::new();
        for (jid, room) in self.rooms.iter_mut().filter(|(_, room)| room.lacks_archive()) {
            self.dirty.room(jid, room);
            kept.extend(room.begin_archive());
        }

        kept.sort_by_key(|kept| kept.index);
        kept
    }
}
