//! The task of a remote address. It routes the stanzas of the inbox through the address's session, and offers the session's queue
//! to the link.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::remote::can_bounce;
use conclave_accounts::{RemoteStanza, rooms};
use conclave_cluster::edge::Undelivered;
use conclave_cluster::gateway::lease::Renewal;
use conclave_cluster::gateway::takeover::{Inherited, unconfirmed_removals};
use conclave_cluster::gateway::{address_of, needs_seat, objects_to_presence};
use conclave_node::sessions::pace::{Meter, Pace};
use conclave_node::sessions::session::handle::EndCause;
use conclave_node::sessions::session::{NotBound, OpenSession};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{Encoded, Jid, MessageKind, PresenceKind, Stanza, StanzaError};
use tokio::time::{sleep, sleep_until, timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::Gateway;
use super::addresses::{Address, Inbound, Work};
use super::link::Outlet;
use crate::peers::AckGuard;
use crate::router;

/// How many sessions in a row try to tell an address that it has left a room. Each lasts `remote_patience_seconds` if the remote
/// is away.
const NOTICE_TRIES: u32 = 10;

/// How long a stanza waits for the other sessions of a takeover. The wait also delays its sender's later stanzas.
const TAKEOVER_WAIT: Duration = Duration::from_secs(1);

/// What a task takes over from former gateways.
pub(super) struct Takeover {
    pub inherited: Inherited,
    /// Dropped when the session has arrived or is lost.
    pub open: TaskTrackerToken,
}

struct RemoteSession {
    gateway: Arc<Gateway>,
    address: Arc<Address>,
}

pub(super) async fn run(gateway: Arc<Gateway>, address: Arc<Address>, takeover: Option<Takeover>) {
    let mut meter = Meter::new(Pace::of(&gateway.node.settings.limits));
    let task = RemoteSession { gateway, address };
    let RemoteSession { gateway, address } = &task;

    let mut seatless_ends = 0;
    let mut next = match takeover {
        Some(Takeover { inherited, open: _open }) => Box::pin(task.inherit(inherited)).await,
        None => Some(task.begin()),
    };

    while let Some(mut session) = next {
        let outlet = Outlet::new(address_of(&address.jid, &gateway.domains), session.handle().clone());
        address.set_handle(Some(session.handle()));
        let is_removed = tokio::select! {
            is_removed = task.read(&mut session, &mut meter) => is_removed,
            never = task.write(&outlet) => match never {},
        };
        address.set_handle(None);
        if is_removed {
            return;
        }

        if session.handle().why_ended() != Some(EndCause::Moved) {
            // A join may be under way.
            session.requests.all_answered().await;
        }

        let _turn = match session.handle().why_ended() {
            Some(EndCause::MissedStanzas) => Box::pin(gateway.turn_to_end(address)).await,
            _ => None,
        };
        if session.handle().is_ended() {
            // The successor of this node may have ended the session. This node must then not take the address back.
            while !gateway.resigned.is_cancelled() && gateway.renew_lease().await != Renewal::Confirmed {
                gateway.resigned.run_until_cancelled(sleep(gateway.renewal_interval())).await;
            }
        }
        if gateway.resigned.is_cancelled() {
            if !session.handle().is_ended() && session.handle().unconfirmed().stanzas > 0 {
                // The successor writes the last answers.
                let _ = task.bind(&session).await;
            }
            return gateway.leftovers.put(&gateway.hub, session);
        }

        seatless_ends = if session.handle().has_seats() { 0 } else { seatless_ends + 1 };
        next = Box::pin(task.replace(session, outlet.why_ended(), seatless_ends < NOTICE_TRIES)).await;
    }
}

impl RemoteSession {
    fn begin(&self) -> OpenSession {
        OpenSession::begin_remote(&self.gateway.hub, &self.address.jid, &self.gateway.node.shutdown)
    }

    async fn inherit(&self, inherited: Inherited) -> Option<OpenSession> {
        let arrived = match &inherited.bound {
            Some(at) => self.gateway.fetch(&self.address, &at.session, Some(at.clone())).await,
            None => None,
        };

        let removals = inherited.removals(arrived.as_ref().map(|session| &session.handle().session));
        self.gateway.hub.metrics.remote_removals.inc_by(removals.len() as u64);
        self.queue_removals(arrived, removals).await
    }

    /// Follows an ended session with a new one. The old one leaves its rooms only when the new one has the notices.
    async fn replace(&self, old: OpenSession, why: Option<Undelivered>, keeps_notices: bool) -> Option<OpenSession> {
        let handle = old.handle().clone();
        let mut removals = handle.removals();
        if handle.why_ended() == Some(EndCause::Moved) {
            // A former gateway has finished a move late.
            drop(old);
            return match self.gateway.fetch(&self.address, &handle.session, None).await {
                None => self.queue_removals(None, removals).await,
                session => session,
            };
        }

        let metrics = &self.gateway.hub.metrics;
        if let Some(label) = handle.end_label() {
            metrics.sessions_ended.count(label);
        }
        metrics.remote_removals.inc_by(removals.len() as u64);

        if keeps_notices && why.is_none() {
            removals.splice(..0, unconfirmed_removals(handle.outbound().with(|backlog| backlog.whole())));
        }
        let new = self.queue_removals(None, removals).await;

        if let Some(why) = why {
            old.give_back(why).await;
        }
        new
    }

    /// Queues the notices in the session that has arrived, or in a new one. A gateway that has resigned begins none: it would
    /// replace the session that the next gateway takes.
    async fn queue_removals(&self, arrived: Option<OpenSession>, removals: Vec<Encoded>) -> Option<OpenSession> {
        let session = arrived.or_else(|| (!self.gateway.resigned.is_cancelled()).then(|| self.begin()))?;
        if !removals.is_empty() {
            for removal in removals {
                session.handle().push(None, Outgoing::Stanza(removal));
            }
            // An unbound session writes the notices too, but they do not survive a crash of this node.
            let _ = self.bind(&session).await;
        }
        Some(session)
    }

    async fn bind(&self, session: &OpenSession) -> Result<(), NotBound> {
        match session.handle().is_mirrored() {
            true => Ok(()),
            false if self.gateway.has_lease() => Box::pin(session.make_movable()).await,
            false => Err(NotBound::Unreachable),
        }
    }

    async fn write(&self, outlet: &Arc<Outlet>) -> Infallible {
        loop {
            self.gateway.wait_for_stanzas(&outlet.handle).await;
            self.address.link.write(outlet).await;
        }
    }

    /// Works off the inbox until the session ends or the gateway resigns. Returns true if the address was removed as idle.
    async fn read(&self, session: &mut OpenSession, meter: &mut Meter) -> bool {
        let handle = session.handle().clone();
        let resigned = &self.gateway.resigned;
        let mut has_tried_to_bind = false;

        // A gateway that stops in order still has its lease, and empties the inbox.
        while !handle.is_ended() && (!resigned.is_cancelled() || self.gateway.has_lease()) {
            // What a frozen gateway finds in its sockets must not follow the newer stanzas that its successor has handled.
            if !self.gateway.has_lease() {
                resigned.run_until_cancelled(sleep(self.gateway.renewal_interval())).await;
                continue;
            }

            match self.address.take_work() {
                Some(Work::ReportGap) => {
                    // The relay, which all domains share, must not wait for this task when the leaves arrive.
                    let _ = self.bind(session).await;
                    Box::pin(self.gateway.report_gap(&self.address.jid.to_bare())).await;
                }
                Some(Work::End) => return true,
                Some(Work::Bind(_tried)) => _ = self.bind(session).await,
                Some(Work::Route(inbound)) => {
                    if !has_tried_to_bind && self.needs_mirror(&inbound) {
                        has_tried_to_bind = true;
                        let _ = self.bind(session).await;
                    }
                    Box::pin(self.route(session, meter, inbound)).await;
                }
                None if resigned.is_cancelled() => break,
                None => tokio::select! {
                    () = self.address.wait_for_work() => {}
                    _ = handle.ended() => {}
                    () = resigned.cancelled() => {}
                },
            }
        }
        false
    }

    /// Whether the stanza will be acknowledged, and an error from an account would have to survive this node.
    fn needs_mirror(&self, Inbound { remote, guard, .. }: &Inbound) -> bool {
        guard.is_some() && !self.gateway.domains.is_rooms(&remote.to) && can_bounce(&remote.stanza)
    }

    fn refuse(&self, sender: &Jid, stanza: &Stanza, error: &StanzaError, guard: AckGuard) {
        if let Some(error) = stanza.error_reply(error) {
            self.address.link.refuse(&error.for_receiver(sender.as_str()), guard);
        }
    }

    async fn route(&self, session: &mut OpenSession, meter: &mut Meter, Inbound { mut remote, guard, stream, .. }: Inbound) {
        // A spammer's inbox is full of stanzas from before the ban.
        if let Err(stopped) = self.gateway.enforce_bans(&mut remote) {
            if let Some(error) = stopped.error() {
                self.refuse(&remote.from, &remote.stanza, &error, guard);
            }
            return;
        }

        session.requests.routed = guard.as_ref().map(Arc::downgrade).unwrap_or_default();
        session.requests.stream = stream;

        if !self.gateway.domains.is_rooms(&remote.to) {
            let is_query = matches!(remote.stanza, Stanza::Iq(_)) && remote.to.resource().is_none();
            if is_query && !session.handle().outbound().has_room_for_queries() {
                let error = StanzaError::wait("your server reads too slowly (`outbound_queue_*_max`); try again later");
                return self.refuse(&remote.from, &remote.stanza, &error, guard);
            }

            let line = self.gateway.line_of(&remote);
            if let Some(line) = line.as_ref().filter(|line| self.gateway.would_hide_gap(line)) {
                self.gateway.note_refusal(line);
                let error = StanzaError::wait("the recipient's nodes cannot be reached; try again later");
                return self.refuse(&remote.from, &remote.stanza, &error, guard);
            }

            let kind = self.gateway.transport.kind_of(remote.from.domain());
            let decision = router::route_remote(&session.requests, remote, kind).await;
            if let Some((line, decision)) = line.zip(decision) {
                self.gateway.note_timeout(line, decision);
            }
            return;
        }

        let RemoteStanza { from, stanza, .. } = *remote;
        if objects_to_presence(&stanza) || (needs_seat(&stanza) && !session.handle().has_seats()) {
            // The remote bounces every stanza to a client that has gone. Those errors must not delay the client's next join.
            return;
        }

        if rooms::may_enter(&stanza)
            && from.resource().is_some()
            && let Err(cause) = self.bind(session).await
        {
            let text = match cause {
                NotBound::TooMany => {
                    "your account has too many sessions here (`sessions_per_account_max`); leave the rooms on another device"
                }
                _ => "the other nodes cannot be reached at the moment; try again",
            };
            return self.refuse(&from, &stanza, &StanzaError::wait(text), guard);
        }

        if matches!(&stanza, Stanza::Message(message) if matches!(message.kind, MessageKind::Normal | MessageKind::Error)) {
            // Rooms do not log declines, requests for voice and errors, so a session that has not moved here yet would miss them.
            let _ = timeout(TAKEOVER_WAIT, self.gateway.moves.wait()).await;
        }

        let is_metered = match &stanza {
            // Other occupants decide how many IQs an address must answer, and a room drops the replies that nobody awaits.
            Stanza::Iq(iq) => iq.is_request(),
            // A server leaves all rooms of a client at once. That must not delay the client's next joins.
            Stanza::Presence(presence) => presence.kind != PresenceKind::Unavailable || !session.handle().has_seats(),
            Stanza::Message(_) => true,
        };
        if is_metered {
            meter.count(&stanza);
        }

        router::deliver(&mut session.requests, stanza, self.gateway.node.settings.limits.rooms_per_session_max, None).await;
        drop(guard);

        // In a handover, the pause would hold back the acknowledgement of all later stanzas of the stream.
        if let Some(until) = meter.pause() {
            self.gateway.closing.run_until_cancelled(sleep_until(until)).await;
        }
    }
}
