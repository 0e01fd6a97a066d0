//! Takes over a resumable session, either because its client resumes it here, or because a stopping node migrates it here. The
//! session may be on this node already, or on another node.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::gateway;
use conclave_xmpp::{BareJid, Session, management};
use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{ClaimTicket, Parked, Parking, Ticket};
use crate::sessions::pace::Meter;
use crate::sessions::resumption::standby::Migration;
use crate::sessions::session::arrival::{Arrived, Claim, NotResumed, arrive, locate};
use crate::sessions::session::handle::{EndCause, SessionHandle};
use crate::tasks;

/// How long a resuming client waits for its session. If the holder does not respond, meta declares it dead in half this time.
const CLAIM_MAX: Duration = Duration::from_secs(10);

const AGAIN_AFTER: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unclaimed {
    /// The session has ended. Holds the number of the client's stanzas that the server handled (XEP-0198), if known.
    Gone(Option<u64>),
    /// The session may still exist, but cannot be resumed here now. The server must not answer `<failed/>`, because the client
    /// would then discard its state.
    NotNow,
    /// The session is on another node, and the client acknowledges more stanzas than that node sent. Holds the number sent.
    TooHigh(u64),
}

/// A drop guard for a session that is being handed to the resuming connection. If the connection closes first, the guard parks
/// the session.
struct Claimed(Option<Box<Parked>>);

impl Drop for Claimed {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(Parked::park);
    }
}

impl Parking {
    /// Takes over the session that has the resumption token `token`. The client has received `has` stanzas so far.
    ///
    /// Dropping this future, or a timeout, does not cancel the takeover. The session then ends up parked on this node.
    pub async fn claim(self: &Arc<Self>, account: &BareJid, token: &str, has: u32) -> Result<Box<Parked>, Unclaimed> {
        let session = management::session_of(&self.secret, account, token).ok_or(Unclaimed::Gone(None))?;
        // This attempt claims `has` received stanzas. If the client has already acknowledged more, it has a newer connection.
        // This attempt is then stale, and must not take the session away.
        let is_overtaken = |handle: &Arc<SessionHandle>| {
            handle.session.id == session && handle.outbound().with(|backlog| backlog.is_acknowledged_beyond(has))
        };
        if self.hub.ended.handled(session).is_none() && self.hub.sessions.of(account).iter().any(is_overtaken) {
            return Err(Unclaimed::Gone(None));
        }
        let (parking, account, claim) = (self.clone(), account.clone(), Claim { has, given_up: CancellationToken::new() });
        let _gives_up = claim.given_up.clone().drop_guard();
        let claimed =
            tasks::spawn(async move { parking.get(&account, session, &claim).await.map(|parked| Claimed(Some(parked))) });
        let Ok(Ok(claimed)) = timeout(CLAIM_MAX, claimed).await else { return Err(Unclaimed::NotNow) };
        match claimed {
            Ok(mut claimed) => claimed.0.take().ok_or(Unclaimed::NotNow),
            Err(Unclaimed::Gone(None)) => Err(Unclaimed::Gone(self.hub.peers.handled(session).await)),
            Err(unclaimed) => Err(unclaimed),
        }
    }

    /// Parks the sessions that stopping nodes migrate here, until this node stops.
    pub async fn take_migrations(self: Arc<Self>, mut migrations: mpsc::Receiver<Migration>) {
        while let Some(Some(Migration { from, sessions, done })) = self.shutdown.run_until_cancelled(migrations.recv()).await {
            let parking = self.clone();
            tasks::spawn(async move {
                join_all(sessions.iter().map(|session| parking.adopt(from, session))).await;
                // The caller may have stopped waiting.
                let _ = done.send(());
            });
        }
    }

    /// Takes over a session from the node `from`, unless the client has already resumed the session.
    async fn adopt(self: &Arc<Self>, from: u32, session: &Session) {
        // The gateway task moves its sessions itself.
        if gateway::is_own(&session.jid) {
            return self.hub.gateway.offered_by.send_modify(|node| *node = from);
        }
        if self.hub.service().domains.is_remote(&session.jid) {
            return;
        }

        let _permits = self.hub.moves.admit_unclaimed().await;
        let at = locate(&self.hub, &session.jid.to_bare(), session.id).await;
        let Some(at) = at.ok().flatten().filter(|at| at.node == from) else { return };
        let Some(place) = self.first_place(session.id) else { return };
        if let Ok(arrived) = arrive(&self.hub, at, None, &self.shutdown).await {
            self.hold(arrived, place).park();
        }
    }

    async fn get(self: &Arc<Self>, account: &BareJid, session: u64, claim: &Claim) -> Result<Box<Parked>, Unclaimed> {
        let (place, mut here) = self.take(session).await;
        let gone = || Unclaimed::Gone(self.hub.ended.handled(session));
        here.take_if(|parked| parked.session.handle().is_ended()).into_iter().for_each(|parked| drop(parked.end()));
        let may_be_elsewhere = match &here {
            Some(parked) => parked.session.handle().is_mirrored(),
            None => gone() == Unclaimed::Gone(None),
        };
        if !may_be_elsewhere {
            return here.map(|parked| parked.at(place)).ok_or_else(gone);
        }
        loop {
            match self.fetch(account, session, claim, &mut here).await {
                Ok(Some(arrived)) => return Ok(self.hold(arrived, place)),
                Ok(None) => return here.map(|parked| parked.at(place)).ok_or_else(gone),
                Err(NotResumed::Lost) => return Err(gone()),
                Err(NotResumed::TooHigh(sent)) => return Err(Unclaimed::TooHigh(sent)),
                Err(NotResumed::NotNow) if !claim.given_up.is_cancelled() && !self.shutdown.is_cancelled() => {
                    sleep(AGAIN_AFTER).await
                }
                Err(NotResumed::NotNow) => {
                    here.map(|parked| parked.at(place)).into_iter().for_each(Parked::park);
                    return Err(Unclaimed::NotNow);
                }
            }
        }
    }

    /// Fetches a session from its holder. Returns `None` if this node's own copy, `here`, is up to date.
    ///
    /// Another node may have taken over the session without this node's knowledge. So this always asks the account's home which
    /// node is the holder.
    async fn fetch(
        &self,
        account: &BareJid,
        session: u64,
        claim: &Claim,
        here: &mut Option<Box<Parked>>,
    ) -> Result<Option<Arrived>, NotResumed> {
        let at = locate(&self.hub, account, session).await?;
        if let Some(parked) = here.take() {
            let (handle, me) = (parked.session.handle(), self.hub.peers.me.borrow().node);
            match &at {
                Some(at) if at.node == me && at.moves.is_none_or(|moves| Some(moves) == handle.moves()) => {
                    *here = Some(parked);
                    return Ok(None);
                }
                Some(_) => handle.end(EndCause::Moved),
                None => {}
            }
            drop(parked.end());
        }
        let _permit = self.hub.moves.admit().await;
        arrive(&self.hub, at.ok_or(NotResumed::Lost)?, Some(claim), &self.shutdown).await.map(Some)
    }

    pub(super) fn hold(&self, Arrived { session, acks, seconds }: Arrived, place: ClaimTicket) -> Box<Parked> {
        let ticket = Ticket { handle: session.handle().clone(), seconds, acks, place };
        Box::new(Parked { session, ticket, meter: Meter::new(self.pace) })
    }
}

impl Parked {
    /// Connections queue up to resume a session. This stores the new connection's `place` in that queue, and releases the
    /// previous connection's place.
    fn at(mut self: Box<Self>, place: ClaimTicket) -> Box<Parked> {
        self.ticket.place = place;
        self
    }
}
