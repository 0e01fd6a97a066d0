//! Tells the rooms of a session that its account has another avatar (XEP-0398 §4). Only the session's node knows these rooms.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::edge::PATIENCE_MS;
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::{BareJid, Session};
use tokio::sync::Notify;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::sleep;

use super::{HomeDecision, Hub, own_jid};
use crate::locks::Locked;
use crate::sessions::session::handle::SessionHandle;
use crate::ticks;

/// A session tells one room in this time. Otherwise one stanza could cause a thousand broadcasts at once.
const PAUSE: Duration = Duration::from_millis(200);

/// For this long after a change, a join with the old hash may still be in flight.
const JOINING_MS_MAX: u64 = 2 * PATIENCE_MS;

/// The sessions whose avatar has changed since the task last looked, by id.
#[derive(Debug, Default)]
pub(crate) struct NewAvatars {
    sessions: Mutex<HashMap<u64, Weak<SessionHandle>>>,
    changed: Notify,
}

impl NewAvatars {
    pub fn note(&self, handle: &Arc<SessionHandle>) {
        self.sessions.locked().insert(handle.session.id, Arc::downgrade(handle));
        self.changed.notify_one();
    }
}

/// The progress of one session.
struct Progress {
    handle: Weak<SessionHandle>,
    changed_at: u64,
    /// The rooms that were told, each with its answer while that is pending.
    told: BTreeMap<BareJid, Option<HomeDecision>>,
}

/// Runs until this node stops.
pub(super) async fn announce(hub: Weak<Hub>, new: Arc<NewAvatars>) {
    let service = hub.upgrade().map(|hub| Session { jid: own_jid(&hub.service_domain), id: hub.sessions.next_id() });
    let Some(service) = service else { return };

    let mut sessions = HashMap::new();
    loop {
        if sessions.is_empty() {
            new.changed.notified().await;
        } else {
            sleep(PAUSE).await;
        }

        let Some(hub) = hub.upgrade() else { return };
        for (id, handle) in new.sessions.locked().drain() {
            sessions.insert(id, Progress { handle, changed_at: ticks::now(), told: BTreeMap::new() });
        }
        sessions.retain(|_, progress| progress.tell_next(&hub, &service));
    }
}

impl Progress {
    /// Returns false when nothing is left to do.
    fn tell_next(&mut self, hub: &Hub, service: &Session) -> bool {
        let Some(handle) = self.handle.upgrade().filter(|handle| !handle.is_ended()) else { return false };
        self.take_answers();

        let next = handle.rooms().iter().find(|room| !self.told.contains_key(*room)).cloned();
        let Some(room) = next else {
            return self.told.values().any(Option::is_some) || ticks::now() < self.changed_at + JOINING_MS_MAX;
        };

        let hash = handle.profile().avatar.as_deref().unwrap_or_default().to_owned();
        let stanza = ServiceRequest::ShowAvatar { jid: handle.session.jid.to_bare(), hash }.stanza(&room);
        let answer = hub.ask_as(service, hub.shard_of(&room), RequestKind::Room(room.clone(), stanza.into()));
        self.told.insert(room, Some(answer));
        true
    }

    /// Forgets the rooms whose request has timed out, so that they are told again.
    fn take_answers(&mut self) {
        self.told.retain(|_, answer| match answer.as_mut().map(HomeDecision::try_recv) {
            Some(Ok(Some(_))) => {
                *answer = None;
                true
            }
            Some(Err(TryRecvError::Empty)) | None => true,
            Some(Ok(None) | Err(TryRecvError::Closed)) => false,
        });
    }
}
