//! Asks for the pushes of one session that has enabled them (XEP-0357).

use std::sync::mpsc::Sender;

use conclave_accounts::features::push::{PhoneRooms, PushRequest, WakeRule};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::journal::push_watch::PushWatch;
use conclave_xmpp::urgency::Urgency;
use tokio::sync::oneshot::error::TryRecvError;

use crate::edge::hub::{HomeDecision, Hub};
use crate::sessions::session::handle::SessionHandle;
use crate::ticks;

#[derive(Default)]
pub(super) struct Phone {
    watch: PushWatch,
    /// The request that the home has not confirmed yet.
    asked: Option<(Urgency, HomeDecision)>,
}

impl Phone {
    /// Whether it needs another call of `ask_if_due` even if its queue stays as it is.
    pub fn is_waiting(&self) -> bool {
        self.asked.is_some() || self.watch.is_waiting()
    }

    /// `changed` hears of the next use of the session's queue.
    pub fn ask_if_due(&mut self, hub: &Hub, handle: &SessionHandle, is_parked: bool, changed: &Sender<u64>) {
        let failed = match self.asked.as_mut().map(|(urgency, answer)| (*urgency, answer.try_recv())) {
            Some((_, Err(TryRecvError::Empty))) => return,
            Some((_, Ok(Some(HomeReply::Done)))) | None => None,
            Some((urgency, _)) => Some(urgency),
        };
        let due = self.poll(handle, is_parked, changed);
        let session = &handle.session;
        let ask = |urgency| {
            hub.ask_own(hub.shard_of(&session.jid.to_bare()), RequestKind::Push(PushRequest::Wake(session.clone(), urgency)))
        };
        self.asked = due.max(failed).map(|urgency| (urgency, ask(urgency)));
    }

    fn poll(&mut self, handle: &SessionHandle, is_parked: bool, changed: &Sender<u64>) -> Option<Urgency> {
        let profile = handle.profile().clone();
        let unknown = PhoneRooms::default();
        let seats = handle.rooms();

        let rule = WakeRule {
            account: &handle.session.jid.to_bare(),
            blocklist: &profile.blocklist,
            rooms: profile.rooms.as_deref().unwrap_or(&unknown),
            nicks: seats.nicks(),
        };
        let outbound = handle.outbound();
        outbound.watch(handle.session.id, changed, |queue| {
            self.watch.poll(&queue.backlog, &rule, is_parked, outbound.finds_crowded(queue), ticks::now())
        })
    }
}
