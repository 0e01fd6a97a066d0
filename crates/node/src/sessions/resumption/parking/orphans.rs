//! The standby takes over the sessions with push of a dead node. A sleeping phone does not notice the crash, and would lose its
//! seats at the end of the grace period.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::journal::fetch::Wanted;
use futures_util::{StreamExt, stream};

use super::{MOVES_MAX, Parking};
use crate::sessions::session::arrival::{NotResumed, arrive, locate};
use crate::ticks;

const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The other moves are left to clients that resume.
const ADOPTIONS_MAX: usize = MOVES_MAX / 2;

impl Parking {
    /// Runs until this node stops.
    pub async fn adopt_orphans(self: Arc<Self>) {
        let (mut ticks, mut settled) = (ticks::every(LOOK_EVERY), HashSet::new());
        while self.shutdown.run_until_cancelled(ticks.tick()).await.is_some() {
            let key = |orphan: &Wanted| (orphan.session.id, orphan.moves);
            let orphans = self.hub.peers.standby.orphans(&self.hub);
            let (done, open): (Vec<_>, Vec<_>) = orphans.into_iter().partition(|orphan| settled.contains(&key(orphan)));
            let parking = &self;
            let adopt =
                |orphan| async move { (parking.adopt_orphan(&orphan).await != Err(NotResumed::NotNow)).then(|| key(&orphan)) };
            let adopted: Vec<_> = stream::iter(open).map(adopt).buffer_unordered(ADOPTIONS_MAX).collect().await;
            settled = done.iter().map(key).chain(adopted.into_iter().flatten()).collect();
        }
    }

    async fn adopt_orphan(self: &Arc<Self>, Wanted { session, holder, moves, .. }: &Wanted) -> Result<(), NotResumed> {
        let at = locate(&self.hub, &session.jid.to_bare(), session.id).await?;
        let at = at.filter(|at| (at.node, at.moves) == (*holder, Some(*moves))).ok_or(NotResumed::Lost)?;
        // The home has yet to hear of the crash, or the holder was wrongly declared dead and is back.
        if !at.is_detached || self.shutdown.is_cancelled() {
            return Err(NotResumed::NotNow);
        }
        // The semaphore is never closed.
        let _permit = self.moves.acquire().await;
        let place = self.first_place(session.id).ok_or(NotResumed::NotNow)?;
        self.hold(arrive(&self.hub, at, None, &self.shutdown).await?, place).park();
        Ok(())
    }
}
