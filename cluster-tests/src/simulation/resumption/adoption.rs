//! A standby adopts the sessions of a dead process, as `Adoptions` decides.

use std::collections::BTreeMap;
use std::rc::Rc;

use conclave_cluster::journal::adoption::{self, Adoptions};
use conclave_cluster::journal::fetch::{NotResumed, Wanted};
use futures_util::future::join_all;

use super::process::Process;

impl Process {
    pub async fn adopt_orphans(self: &Rc<Self>) {
        let mut adoptions = Adoptions::default();
        while !self.is_stopping.get() {
            let due = self.due_orphans(&mut adoptions);
            let outcomes = join_all(due.iter().map(|orphan| self.adopt_orphan(orphan))).await;
            for (orphan, outcome) in due.iter().zip(outcomes) {
                adoptions.tried(orphan, outcome);
            }

            self.cluster.tasks.sleep(adoptions.look_every(self.cluster.grace()).as_millis() as u64).await;
        }
    }

    fn due_orphans(&self, adoptions: &mut Adoptions) -> Vec<Wanted> {
        let lives = self.cluster.shards[0].borrow().lives_for(self.node);
        let journals = self.journals.borrow();
        let has_home = |shard| self.with_edge(shard, |edge, _| edge.is_subscribed());

        // A simulated standby has no proof of an exit, so that its adoptions race with the holder's return.
        let orphans = journals.orphans(&lives, &BTreeMap::new(), self.me());
        let due = adoptions.due(&orphans, has_home, self.cluster.grace(), self.cluster.tasks.elapsed());
        due.into_iter().map(|due| due.wanted).collect()
    }

    async fn adopt_orphan(self: &Rc<Self>, orphan: &Wanted) -> Result<(), NotResumed> {
        let at = adoption::confirm(orphan, self.locate(&orphan.session).await?)?;
        self.arrive_unclaimed(at).await
    }
}
