//! Watches the sessions that have enabled push (XEP-0357), and asks for their pushes.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use conclave_accounts::features::push::{PhoneRooms, PushRequest, WakeRule};
use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::push_watch::PushWatch;
use conclave_xmpp::urgency::Urgency;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::time::sleep_until;

use super::Parking;
use crate::locks::Locked;
use crate::sessions::hub::{HomeDecision, Hub};
use crate::sessions::session::handle::SessionHandle;
use crate::ticks;

/// A push is late by up to this time. Its way to the phone takes longer.
const LOOK_EVERY: Duration = Duration::from_millis(500);

#[derive(Default)]
struct Phone {
    handle: Weak<SessionHandle>,
    watch: PushWatch,
    /// The request that the home has not confirmed yet.
    asked: Option<(Urgency, HomeDecision)>,
}

impl Parking {
    /// Runs until this node stops. The same timer bounds the memory of all parked sessions.
    pub async fn watch_phones(self: Arc<Self>) {
        let mut phones = HashMap::new();
        while self.shutdown.run_until_cancelled(sleep_until(ticks::next(LOOK_EVERY))).await.is_some() {
            phones.extend(
                self.hub.sessions.new_phones.locked().drain().map(|(id, handle)| (id, Phone { handle, ..Phone::default() })),
            );
            let now = ticks::now();
            phones.retain(|id, phone| {
                let Some(handle) = phone.handle.upgrade().filter(|handle| handle.outbound().has_push() && !handle.is_ended())
                else {
                    return false;
                };
                phone.ask_if_due(&self.hub, &handle, self.is_parked(*id), now);
                true
            });
            self.limit_memory();
        }
    }
}

impl Phone {
    fn ask_if_due(&mut self, hub: &Hub, handle: &SessionHandle, is_parked: bool, now: u64) {
        let failed = match self.asked.as_mut().map(|(urgency, answer)| (*urgency, answer.try_recv())) {
            Some((_, Err(TryRecvError::Empty))) => return,
            Some((_, Ok(Some(Verdict::Done)))) | None => None,
            Some((urgency, _)) => Some(urgency),
        };
        let due = self.poll(handle, is_parked, now);
        let session = &handle.session;
        let ask = |urgency| {
            hub.ask_own(hub.shard_of(&session.jid.to_bare()), RequestKind::Push(PushRequest::Wake(session.clone(), urgency)))
        };
        self.asked = due.max(failed).map(|urgency| (urgency, ask(urgency)));
    }

    fn poll(&mut self, handle: &SessionHandle, is_parked: bool, now: u64) -> Option<Urgency> {
        let is_crowded = handle.outbound().is_crowded();
        let profile = handle.profile().clone();
        let unknown = PhoneRooms::default();
        let seats = handle.rooms();

        let rule = WakeRule {
            account: &handle.session.jid.to_bare(),
            blocklist: &profile.blocklist,
            rooms: profile.rooms.as_deref().unwrap_or(&unknown),
            nicks: seats.nicks(),
        };
        handle.outbound().with(|backlog| self.watch.poll(backlog, &rule, is_parked, is_crowded, now))
    }
}
