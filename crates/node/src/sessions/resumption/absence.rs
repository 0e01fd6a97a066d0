//! A node that was frozen or cut off checks that it still holds its resumable sessions, before it writes to their clients.
//!
//! Its edges catch up on old frames before they hear of an adoption. A client that got those stanzas here would have a count that
//! the new holder must refuse. If the node wrote to a client during the absence, it reclaims the session.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_cluster::journal::adoption::{CONTACT_EVERY, Contact, FormerCopy};
use conclave_meta::scores::ScoreVerdict;
use futures_util::future::join_all;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;

use super::{JournalWriter, Mode};
use crate::edge::hub::Hub;
use crate::locks::Locked;
use crate::sessions::session::arrival::locate;
use crate::sessions::session::handle::{EndCause, SessionHandle};
use crate::sessions::session::table::SessionTable;
use crate::{tasks, ticks};

/// How long writes wait for the account's home. It is below the edge's timeout, whose errors must reach the client in time (I18).
const PAUSE_MAX: Duration = Duration::from_secs(4);

/// How long the node tries to reclaim a session, and how long the client's connection stays open for that.
pub(super) const RECLAIM_MAX: Duration = Duration::from_secs(10);

/// For this long after a contact, frames skip the lock that all edges share. It is far below the shortest absence.
const FRESH_MS: u64 = 100;

#[derive(Debug, Default)]
pub(super) struct Absence {
    contact: Mutex<Contact>,
    /// Until this value of [`ticks::now`], `contact` needs no renewal.
    fresh_until: AtomicU64,
    /// The paused sessions whose check has not begun.
    paused: Mutex<Vec<Paused>>,
    has_paused: Notify,
    /// The sessions of all unfinished checks. An adopted one leaves the table before its check ends.
    checked: Mutex<Vec<Weak<SessionHandle>>>,
    /// Has a receiver for each unfinished check.
    checks: watch::Sender<()>,
}

#[derive(Debug)]
struct Paused {
    handle: Arc<SessionHandle>,
    copy: Option<FormerCopy>,
    _unfinished: watch::Receiver<()>,
}

impl JournalWriter {
    /// Pauses the clients' resumable sessions if this node has been absent. An edge calls this before it delivers a frame, and
    /// outside a `moment`.
    pub(crate) fn note_contact(&self, sessions: &SessionTable) {
        let now = ticks::now();
        if now < self.absence.fresh_until.load(Ordering::Acquire) {
            return;
        }

        // The other edges wait for this lock until all sessions are paused.
        let mut contact = self.absence.contact.locked();
        if contact.renew(ticks::elapsed()) && self.mode() != Mode::Alone {
            self.pause(sessions);
        }
        self.absence.fresh_until.store(now + FRESH_MS, Ordering::Release);
    }

    /// A batch that was under way at a freeze times out at the thaw, before any frame arrives. The node must check who holds its
    /// sessions before it writes the withheld stanzas.
    pub(super) fn pause_if_thawed(&self, sessions: &SessionTable) {
        let was_frozen = self.waits_since.locked().is_some_and(|since| since.elapsed() > 2 * CONTACT_EVERY);
        if was_frozen {
            self.note_contact(sessions);
        }
    }

    /// Waits until this node has reclaimed the sessions that it can, or for `RECLAIM_MAX`.
    pub async fn await_reclaims(&self) {
        let _ = timeout(RECLAIM_MAX, self.absence.checks.closed()).await;
    }

    /// Notes that the edge of `shard` has fallen behind the ring, so that none of the shard's sessions can be reclaimed.
    pub(crate) fn note_missed_frames(&self, shard: u16, sessions: &SessionTable) {
        let listed = sessions.all();
        let checked: Vec<_> = self.absence.checked.locked().iter().filter_map(Weak::upgrade).collect();
        listed.iter().chain(&checked).for_each(|handle| handle.note_missed_frames(shard));
    }

    fn pause(&self, sessions: &SessionTable) {
        let _still = self.standstill();
        let mut checked = self.absence.checked.locked();
        if self.absence.checks.is_closed() {
            checked.clear();
        }

        for handle in sessions.all() {
            if handle.header().is_some_and(|header| header.has_client()) {
                handle.outbound().set_paused(true);
                checked.push(Arc::downgrade(&handle));
                let paused = Paused { copy: handle.former_copy(), handle, _unfinished: self.absence.checks.subscribe() };
                self.absence.paused.locked().push(paused);
            }
        }
        self.absence.has_paused.notify_one();
    }
}

/// Notes the contact of an idle node, and starts the checks of paused sessions. Ends with the hub.
pub(crate) async fn watch(journal: Arc<JournalWriter>, hub: Weak<Hub>, score_verdicts: watch::Receiver<ScoreVerdict>) {
    let mut ticks = ticks::every(CONTACT_EVERY);
    loop {
        tokio::select! {
            _ = ticks.tick() => {}
            () = journal.absence.has_paused.notified() => {}
        }

        let Some(hub) = hub.upgrade() else { return };
        journal.absence.contact.locked().grace = hub.grace();

        // A node that is cut off stays subscribed to the homes on its own side, which do not know that they are deposed.
        let is_cut_off = score_verdicts.borrow().is_cut_off;
        if !is_cut_off && hub.shards().any(|shard| hub.home_of(shard).is_some()) {
            journal.note_contact(&hub.sessions);
        }

        let paused = std::mem::take(&mut *journal.absence.paused.locked());
        if !paused.is_empty() {
            tasks::spawn(async move { join_all(paused.iter().map(|paused| check(&hub, paused))).await });
        }
    }
}

async fn check(hub: &Hub, Paused { handle, copy, .. }: &Paused) {
    let account = handle.session.jid.to_bare();
    match timeout(PAUSE_MAX, locate(hub, &account, handle.session.id)).await {
        Ok(Ok(Some(at))) if at.moves > handle.moves() => handle.end(EndCause::Moved),
        _ if handle.why_ended() == Some(EndCause::Moved) => {}
        _ if handle.why_ended() == Some(EndCause::MissedStanzas) => return,
        _ => return handle.outbound().set_paused(false),
    }

    if let Some((copy, parking)) = copy.as_ref().zip(hub.peers.standby.parking())
        && handle.why_ended() == Some(EndCause::Moved)
    {
        parking.reclaim(handle, copy).await;
    }
}
