//! Changes meta's record of ACME step by step.

use std::sync::Arc;

use conclave_meta::{Acme, MetaRequest};
use conclave_node::membership::{Cluster, MetaError};

pub(crate) struct Record<'a> {
    cluster: &'a Cluster,
    /// The state as it was read, or last committed from here. After another writer's change, meta refuses all further steps.
    pub state: Arc<Acme>,
}

impl<'a> Record<'a> {
    pub fn read(cluster: &'a Cluster) -> Record<'a> {
        let state = cluster.meta().borrow().acme().clone();
        Record { cluster, state }
    }

    pub async fn commit<T>(&mut self, change: impl FnOnce(&mut Acme) -> T) -> Result<T, MetaError> {
        let mut next = Acme::clone(&self.state);
        let outcome = change(&mut next);
        if next == *self.state {
            return Ok(outcome);
        }

        next.revision += 1;
        let next = Arc::new(next);
        self.cluster.ask(MetaRequest::Acme(next.clone())).await?;
        self.state = next;
        Ok(outcome)
    }
}
