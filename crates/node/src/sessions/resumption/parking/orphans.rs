//! The standby adopts the sessions of a dead node. [`conclave_cluster::journal::adoption`] has the rules.

use std::sync::Arc;

use conclave_cluster::journal::adoption::{self, Due, OtherCopies};
use conclave_cluster::journal::fetch::Wanted;
use conclave_cluster::journal::window::MOVES_MAX;
use conclave_xmpp::{Feature, Jid};
use futures_util::{StreamExt, stream};
use tokio::time::sleep_until;
use tracing::info;

use super::Parking;
use crate::sessions::session::arrival::{NotResumed, arrive, arrive_from_own_copy, locate_among};
use crate::ticks;

impl Parking {
    /// Runs until this node stops.
    pub async fn adopt_orphans(self: Arc<Self>) {
        loop {
            let look = ticks::next(self.hub.peers.standby.look_every(self.hub.grace()));
            if self.shutdown.run_until_cancelled(sleep_until(look)).await.is_none() {
                return;
            }

            // The timer fires a little late. With the real time, a delay of whole intervals would often take one more.
            let due = self.hub.peers.standby.due_orphans(&self.hub, look - ticks::at(0));
            self.adopt_all(due).await;
        }
    }

    async fn adopt_all(self: &Arc<Self>, orphans: Vec<Due>) {
        let copies = &self.other_copies(&orphans).await;
        let attempt = |due: Due| async move {
            let outcome = self.adopt_orphan(&due.wanted, copies.is_own_copy_alone(&due)).await;
            (outcome, due.wanted)
        };
        let mut attempts = stream::iter(orphans).map(attempt).buffer_unordered(MOVES_MAX);
        let mut sessions = 0;

        while let Some((outcome, orphan)) = attempts.next().await {
            self.hub.peers.standby.adoption_tried(&orphan, outcome);
            sessions += usize::from(outcome.is_ok());
        }

        if sessions > 0 {
            info!(sessions, "adopted the resumable sessions of a dead node");
        }
    }

    async fn other_copies(&self, orphans: &[Due]) -> OtherCopies {
        let mut copies = OtherCopies::default();
        if self.hub.service().has(Feature::PromptAdoption) {
            for holder in OtherCopies::holders(orphans) {
                copies.note(holder, self.hub.peers.copies_of(holder).await);
            }
        }
        copies
    }

    async fn adopt_orphan(self: &Arc<Self>, orphan: &Wanted, is_own_copy_alone: bool) -> Result<(), NotResumed> {
        let moves = &self.hub.moves;
        let _permits = if is_own_copy_alone { [moves.admit_own_copy().await, None] } else { moves.admit_unclaimed().await };

        let session = &orphan.session;
        let at = adoption::confirm(orphan, locate_among(&self.hub, Jid::from(session.jid.clone()), session.id).await?)?;
        if self.shutdown.is_cancelled() {
            return Err(NotResumed::NotNow);
        }

        let place = self.first_place(session.id).ok_or(NotResumed::NotNow)?;
        let arrived = if is_own_copy_alone {
            arrive_from_own_copy(&self.hub, orphan, &self.shutdown).await
        } else {
            arrive(&self.hub, at, None, &self.shutdown).await
        };
        if matches!(arrived, Err(NotResumed::NotNow)) {
            self.hub.peers.standby.adoption_failed(orphan);
        }

        self.hold(arrived?, place).park();
        Ok(())
    }
}
