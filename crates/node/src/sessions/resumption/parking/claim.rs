//! How this node gets a session that a client resumes, or that a stopping node leaves to it: from its own holder, or from any
//! other node.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::journal;
use conclave_node::journal::keeper::Bequest;
use conclave_node::session::arriving::{Arrived, Claim, NotResumed, arrive, locate};
use conclave_node::session::handle::{End, SessionHandle};
use conclave_xmpp::{BareJid, Session, management};
use futures_util::future::join_all;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{Parked, Parking, Place, Ticket};
use crate::pace::Meter;

/// How long a client waits for its session. Meta notices a silent node in half of this time.
const CLAIM_MAX: Duration = Duration::from_secs(10);

/// The pause before this node tries again to get a session.
const AGAIN_AFTER: Duration = Duration::from_millis(50);

/// Why a client does not get its session.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Unclaimed {
    /// There is no such session. So many of its stanzas were handled, if that is known.
    Gone(Option<u64>),
    /// The session may go on, but not here and now. `<failed/>` would make the client throw its state away.
    NotNow,
    /// The client has counted more than the stanzas that another node has sent it, which are so many.
    TooHigh(u64),
}

/// A session on its way to a connection. It is parked if that connection is gone.
struct Claimed(Option<Box<Parked>>);

impl Drop for Claimed {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(Parked::park);
    }
}

impl Parking {
    /// Takes the session of a token for a client that `has` so many stanzas. A session that comes after this future is dropped, or
    /// has run out of time, is parked here.
    pub(crate) async fn claim(self: &Arc<Self>, account: &BareJid, token: &str, has: u32) -> Result<Box<Parked>, Unclaimed> {
        let session = management::session_of(&self.secret, account, token).ok_or(Unclaimed::Gone(None))?;
        // A slow attempt of a client must not take the session from the connection that has overtaken it.
        let is_overtaken = |handle: &Arc<SessionHandle>| {
            handle.session.id == session && handle.outbound().with(|backlog| backlog.is_acknowledged_beyond(has))
        };
        if self.hub.ended.handled(session).is_none() && self.hub.sessions.of(account).iter().any(is_overtaken) {
            return Err(Unclaimed::Gone(None));
        }
        let (parking, account, claim) = (self.clone(), account.clone(), Claim { has, given_up: CancellationToken::new() });
        let _gives_up = claim.given_up.clone().drop_guard();
        let claimed =
            tokio::spawn(async move { parking.get(&account, session, &claim).await.map(|parked| Claimed(Some(parked))) });
        let Ok(Ok(claimed)) = timeout(CLAIM_MAX, claimed).await else { return Err(Unclaimed::NotNow) };
        match claimed {
            Ok(mut claimed) => claimed.0.take().ok_or(Unclaimed::NotNow),
            Err(Unclaimed::Gone(None)) => Err(Unclaimed::Gone(self.hub.peers.handled(session).await)),
            Err(unclaimed) => Err(unclaimed),
        }
    }

    /// Parks the sessions of nodes that stop, until this node stops.
    pub async fn inherit(self: Arc<Self>, mut bequests: mpsc::Receiver<Bequest>) {
        while let Some(Some(Bequest { from, sessions, done })) = self.shutdown.run_until_cancelled(bequests.recv()).await {
            let parking = self.clone();
            tokio::spawn(async move {
                join_all(sessions.iter().map(|session| parking.adopt(from, session))).await;
                // The other node may wait no longer.
                let _ = done.send(());
            });
        }
    }

    /// Takes over a session of a node, unless its client has been quicker.
    async fn adopt(self: &Arc<Self>, from: u32, session: &Session) {
        // The semaphore is never closed.
        let (at, _permit) = (locate(&self.hub, &session.jid.to_bare(), session.id).await, self.moves.acquire().await);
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
            Some(parked) => parked.session.handle().is_kept(),
            None => gone() == Unclaimed::Gone(None) && self.hub.service().feature_level >= journal::SINCE_LEVEL,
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

    /// Brings a session to this node. Returns nothing if the one that is `here` is the session: it may have gone to another node
    /// without this one knowing.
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
                Some(_) => handle.end(End::Moved),
                None => {}
            }
            drop(parked.end());
        }
        // The semaphore is never closed.
        let _permit = self.moves.acquire().await;
        arrive(&self.hub, at.ok_or(NotResumed::Lost)?, Some(claim), &self.shutdown).await.map(Some)
    }

    fn hold(&self, Arrived { session, tally, seconds }: Arrived, place: Place) -> Box<Parked> {
        let ticket = Ticket { handle: session.handle().clone(), seconds, tally, place };
        Box::new(Parked { session, ticket, meter: Meter::new(self.pace) })
    }
}

impl Parked {
    /// The session goes on with the place of its new holder.
    fn at(mut self: Box<Self>, place: Place) -> Box<Parked> {
        self.ticket.place = place;
        self
    }
}
