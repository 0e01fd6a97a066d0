//! A node that was cut off takes a session back from its adopter. [`FormerCopy`] has the reason and the rules.

use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::journal::adoption::FormerCopy;
use conclave_cluster::journal::fetch::Given;
use tokio::time::{Instant, sleep};

use super::Parking;
use crate::sessions::resumption::absence::RECLAIM_MAX;
use crate::sessions::resumption::wire;
use crate::sessions::session::arrival::{NotResumed, arrive_from, locate};
use crate::sessions::session::handle::SessionHandle;

/// The interval between attempts, while the node's links and edges recover.
const AGAIN_AFTER: Duration = Duration::from_millis(100);

impl Parking {
    /// Parks the session of the ended handle `former` here again, if the adopter lacks stanzas that its client may have.
    pub(crate) async fn reclaim(self: &Arc<Self>, former: &SessionHandle, copy: &FormerCopy) {
        let until = Instant::now() + RECLAIM_MAX;
        while self.try_reclaim(former, copy).await == Err(NotResumed::NotNow) && Instant::now() < until {
            sleep(AGAIN_AFTER).await;
        }
    }

    async fn try_reclaim(self: &Arc<Self>, former: &SessionHandle, copy: &FormerCopy) -> Result<(), NotResumed> {
        let session = &former.session;
        let has_homes = copy.snapshot.header.shards.keys().all(|shard| self.hub.home_of(*shard).is_some());
        if !has_homes || former.is_mirrored() {
            return Err(NotResumed::NotNow);
        }

        let wanted = copy.wanted(locate(&self.hub, &session.jid.to_bare(), session.id).await?)?;
        let _permit = self.hub.moves.admit().await;

        // A move without a full replay would end the session, and drop the adopter's queue.
        if former.has_missed_frames() || self.shutdown.is_cancelled() {
            return Err(NotResumed::Lost);
        }

        // Only the adopter itself knows for sure that the client has not used its copy, so its standby is not asked.
        let place = self.first_place(session.id).ok_or(NotResumed::NotNow)?;
        let request = wire::Wanted { written: Some(copy.written), ..(&wanted).into() };
        let given = self.hub.peers.ask(wanted.holder, request).await.ok_or(NotResumed::NotNow)?;
        let Given::Snapshot(_, adopted) = given else { return Err(NotResumed::Lost) };

        let snapshot = copy.replacing(&adopted).ok_or(NotResumed::Lost)?;
        let arrived = arrive_from(&self.hub, wanted, snapshot.into(), None, &self.shutdown).await?;
        self.hold(arrived, place).park();
        Ok(())
    }
}
