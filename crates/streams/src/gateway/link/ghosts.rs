//! Writes the probes for ghosts, and ends their sessions. [`conclave_cluster::gateway::ghosts`] has the rules.
//!
//! A probe belongs to no session. So it starts no timeout, and a server that is only away keeps its seats. A component does not.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::ghosts::{Evidence, GhostSearch, TICK_MS, Way, probe};
use conclave_node::locks::Locked;
use conclave_node::sessions::session::handle::{EndCause, SessionHandle};
use conclave_node::ticks;
use conclave_xmpp::FullJid;
use conclave_xmpp::peer::End;
use tokio::sync::{Semaphore, SemaphorePermit};
use tracing::info;

use super::{Link, LinkKey, REPLY_BYTES_MAX};
use crate::gateway::Gateway;
use crate::gateway::addresses::Address;
use crate::peers::RemoteKind;

/// The sessions of one remote that leave their rooms at a time. Each logs several entries, and all remotes share the homes.
const ENDINGS_MAX: usize = 64;

pub(super) struct Ghosts {
    search: Mutex<GhostSearch>,
    endings: Semaphore,
}

impl Default for Ghosts {
    fn default() -> Ghosts {
        Ghosts { search: Mutex::default(), endings: Semaphore::new(ENDINGS_MAX) }
    }
}

/// The sessions with a seat behind one link.
type Seated<'a> = BTreeMap<&'a FullJid, Arc<SessionHandle>>;

impl Gateway {
    /// Never returns.
    pub(in crate::gateway) async fn search_ghosts(&self) {
        // Leaves can be lost while there is no gateway. The seats are known once the sessions have arrived.
        let inherited = self.addresses.locked().all();
        inherited.into_iter().for_each(|address| address.link.ghosts.search.locked().suspect_all());
        self.moves.wait().await;

        let mut ticks = ticks::every(Duration::from_millis(TICK_MS));
        loop {
            ticks.tick().await;
            if self.has_lease() {
                self.probe_all_links();
            }
        }
    }

    fn probe_all_links(&self) {
        let all = self.addresses.locked().all();
        let mut by_link = HashMap::<LinkKey, Seated>::new();
        for address in &all {
            if let Some(handle) = address.handle().filter(|handle| handle.has_seats()) {
                by_link.entry(LinkKey::new(&address.link.route, address.link.kind)).or_default().insert(&address.jid, handle);
            }
        }

        let patience_ms = u64::from(self.node.settings.limits.remote_patience_seconds) * 1000;
        let links: Vec<_> = self.links.locked().values().cloned().collect();
        for link in links {
            let seated = by_link.remove(&LinkKey::new(&link.route, link.kind)).unwrap_or_default();
            let sessions = link.probe(&seated, patience_ms);
            if sessions > 0 {
                info!(peer = %link.route.remote, sessions, "removing occupants whose sessions no longer exist at a peer");
                self.hub.metrics.remote_ghosts.inc_by(sessions);
            }
        }
    }

    /// Notes what a stanza to a room says about its sender. Returns true if it answers a probe, and must go no further.
    pub(in crate::gateway) fn intercept_probe(&self, remote: &RemoteStanza) -> bool {
        let Some(evidence) = Evidence::of(remote) else { return false };

        let address = remote.from.to_full().and_then(|jid| self.addresses.locked().get(&jid).cloned());
        if let Some(address) = address {
            address.link.ghosts.search.locked().note(&address.jid, evidence);
        }
        evidence.answers_probe()
    }

    /// Paces the sessions that a remote loses at once. A client that is back does not wait.
    pub(in crate::gateway) async fn turn_to_end<'a>(&self, address: &'a Address) -> Option<SemaphorePermit<'a>> {
        tokio::select! {
            turn = address.link.ghosts.endings.acquire() => turn.ok(),
            () = address.wait_for_work() => None,
            () = self.resigned.cancelled() => None,
        }
    }
}

impl Link {
    /// Takes the end of any stream with the remote. Only servers close their streams when nothing is wrong.
    pub fn suspect_ghosts(&self, end: &End) {
        if self.kind != RemoteKind::Server || end.is_abrupt() {
            self.ghosts.search.locked().suspect_all();
        }
    }

    /// Returns how many sessions it has ended.
    fn probe(&self, seated: &Seated, patience_ms: u64) -> u64 {
        let way = match (self.kind, self.is_connected()) {
            (RemoteKind::Server, true) => Way::Far,
            (RemoteKind::Server, false) => Way::Unopened,
            (_, true) => Way::Near,
            (RemoteKind::Component, false) => Way::Detached { patience_ms },
            (_, false) => Way::Blocked,
        };

        let write = |address: &FullJid| {
            // The other half is for the reader's replies.
            let has_space = self.state.locked().replies.bytes.len() < REPLY_BYTES_MAX / 2;
            if has_space && let Some(room) = seated.get(address).and_then(|handle| handle.any_room()) {
                self.reply(&probe(&room, ticks::wall_clock().0).for_receiver(address.as_str()));
            }
            has_space
        };

        // The reader takes this lock too, so a new join either saves the session or goes to the next one.
        let mut search = self.ghosts.search.locked();
        let ghosts = search.tick(&seated.keys().copied().collect(), way, ticks::now(), write);

        let mut ended = 0;
        for handle in ghosts.iter().filter_map(|ghost| seated.get(ghost)) {
            handle.end(EndCause::MissedStanzas);
            ended += 1;
        }
        ended
    }
}
