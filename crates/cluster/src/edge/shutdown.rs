//! Lets the edge of a stopping node tell its own occupants that the service is shutting down. This is the fallback if no other
//! node is running, or if the homes did not detach the occupants' seats in time.

use conclave_muc::removed_by_shutdown;

use super::{Edge, Sessions};

impl<H: Clone> Edge<H> {
    /// Notifies all occupants of this edge of the shutdown (XEP-0045 §11.2), and forgets them. The rooms keep the seats, so a
    /// client that returns soon regains its seat.
    pub fn service_ends(&mut self, sessions: &impl Sessions<Handle = H>) {
        self.begin_again(sessions);
        for (room, seats) in std::mem::take(&mut self.rooms) {
            for (_, nick, handle) in seats.sitting() {
                sessions.send(handle, &removed_by_shutdown(&room, nick));
            }
        }
    }
}
