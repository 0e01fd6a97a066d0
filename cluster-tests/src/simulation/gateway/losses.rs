//! What a change of the gateway can lose: the stanzas in the remote's stream, and the leaves of its users.

use std::collections::BTreeSet;

use conclave_cluster::gateway::ghosts::{Evidence, GhostSearch, Way};
use conclave_xmpp::FullJid;

use super::remote::Writer;

#[derive(Default)]
pub struct Losses {
    /// The gateway whose stream may hold unread stanzas, of which the home knows nothing.
    unreported: Option<Writer>,
    seated: BTreeSet<FullJid>,
    ghosts: BTreeSet<FullJid>,
}

impl Losses {
    pub fn note_opened(&mut self, writer: Writer) {
        let former = self.unreported.replace(writer);
        assert!(former.is_none(), "no silent gap: {writer:?} opens a stream, and nobody has reported that of {former:?}");
    }

    pub fn note_closed(&mut self, writer: Writer) {
        self.unreported.take_if(|open| *open == writer);
    }

    pub fn note_reported(&mut self) {
        self.unreported = None;
    }

    /// Seats this many users. The remote has lost the session of every other one.
    pub fn seat_users(&mut self, count: u64) {
        self.seated = (0..count).filter_map(|number| FullJid::from_stored(&format!("{number}@far.example/r"))).collect();
        self.ghosts = self.seated.iter().step_by(2).cloned().collect();
    }

    pub fn has_ghosts(&self) -> bool {
        !self.ghosts.is_empty()
    }

    /// Runs one tick of a gateway's search.
    pub fn answer_probes(&mut self, search: &mut GhostSearch, now: u64) {
        let mut bounces = Vec::new();
        let ended = search.tick(&self.seated.iter().collect(), Way::Far, now, |address| {
            bounces.extend(self.ghosts.get(address).cloned());
            true
        });

        for address in &ended {
            assert!(self.ghosts.remove(address), "only ghosts leave: {address} has a session");
            self.seated.remove(address);
        }
        for address in &bounces {
            search.note(address, Evidence::Gone);
        }
    }
}
