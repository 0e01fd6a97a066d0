//! The shutdown of a node whose occupants cannot keep their seats, because no other node is running or the homes did not detach
//! the seats in time.

use conclave_muc::removed_by_shutdown;

use super::{Edge, Sessions};

impl<H: Clone> Edge<H> {
    /// Notifies all occupants of this edge of the shutdown (XEP-0045 §11.2), and forgets them. The rooms keep the seats, so a
    /// client that returns soon gets them back.
    pub fn service_ends(&mut self, sessions: &impl Sessions<Handle = H>) {
        self.begin_again(sessions);
        for (room, seats) in std::mem::take(&mut self.rooms) {
            for (_, nick, handle) in seats.sitting() {
                sessions.send(handle, &removed_by_shutdown(&room, nick));
            }
        }
    }
}
