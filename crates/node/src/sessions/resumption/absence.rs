//! A node that was frozen or cut off checks that it still holds its resumable sessions, before it writes to their clients.
//!
//! Its edges catch up on old frames before they hear of an adoption. A client that got those stanzas here would have a count that
//! the new holder must refuse.

use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_cluster::journal::adoption::{CONTACT_EVERY, Contact};
use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::{JournalWriter, Mode};
use crate::locks::Locked;
use crate::sessions::hub::Hub;
use crate::sessions::session::arrival::locate;
use crate::sessions::session::handle::{EndCause, SessionHandle};
use crate::sessions::session::table::SessionTable;
use crate::{tasks, ticks};

/// How long writes wait for the account's home. It is below the edge's timeout, whose errors must reach the client in time (I18).
const PAUSE_MAX: Duration = Duration::from_secs(4);

#[derive(Debug, Default)]
pub(super) struct Absence {
    contact: Mutex<Contact>,
    /// The paused sessions whose check has not begun.
    paused: Mutex<Vec<Arc<SessionHandle>>>,
    has_paused: Notify,
}

impl JournalWriter {
    /// Pauses the clients' resumable sessions if this node has been absent. An edge calls this before it delivers a frame.
    pub(crate) fn note_contact(&self, sessions: &SessionTable) {
        // The other edges wait for this lock until all sessions are paused.
        let mut contact = self.absence.contact.locked();
        if !contact.renew(ticks::elapsed()) || self.mode() == Mode::Alone {
            return;
        }

        for handle in sessions.all() {
            if handle.header().is_some_and(|header| header.has_client()) {
                handle.outbound().set_paused(true);
                self.absence.paused.locked().push(handle);
            }
        }
        self.absence.has_paused.notify_one();
    }
}

/// Notes the contact of an idle node, and starts the checks of paused sessions. Ends with the hub.
pub(crate) async fn watch(journal: Arc<JournalWriter>, hub: Weak<Hub>) {
    let mut ticks = ticks::every(CONTACT_EVERY);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = journal.absence.has_paused.notified() => {}
        }

        let Some(hub) = hub.upgrade() else { return };
        journal.absence.contact.locked().grace = hub.grace();
        if hub.shards().any(|shard| hub.home_of(shard).is_some()) {
            journal.note_contact(&hub.sessions);
        }

        let paused = std::mem::take(&mut *journal.absence.paused.locked());
        if !paused.is_empty() {
            tasks::spawn(async move { join_all(paused.iter().map(|handle| check(&hub, handle))).await });
        }
    }
}

async fn check(hub: &Hub, handle: &SessionHandle) {
    let account = handle.session.jid.to_bare();
    match timeout(PAUSE_MAX, locate(hub, &account, handle.session.id)).await {
        Ok(Ok(Some(at))) if at.moves > handle.moves() => handle.end(EndCause::Moved),
        _ => handle.outbound().set_paused(false),
    }
}
