//! Notifies the occupants on a stopping node that the service is shutting down. Normally the homes detach their seats instead.
//! The edge uses this fallback if the homes are too slow, or if no other node is running.

use conclave_muc::removed_by_shutdown;

use super::{Edge, Sessions};

impl<H: Clone> Edge<H> {
    /// Tells all occupants on this edge that the service is shutting down (XEP-0045 §11.2), and forgets them. The rooms keep the
    /// seats, so a client that returns soon regains its seat.
    pub fn service_ends(&mut self, sessions: &impl Sessions<Handle = H>) {
        self.begin_again(sessions);
        for (room, seats) in std::mem::take(&mut self.rooms) {
            for (_, nick, handle) in seats.sitting() {
                sessions.send(handle, &removed_by_shutdown(&room, nick));
            }
        }
    }
}
