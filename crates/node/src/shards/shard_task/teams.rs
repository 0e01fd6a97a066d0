//! Takes a home's requests about groups to meta's leader.

use conclave_meta::{MetaRequest, TeamRequest};
use tracing::{debug, warn};

use super::ShardTask;
use crate::tasks;

impl ShardTask {
    /// Nothing waits for the answer: the home repeats the request until its node's meta has changed.
    pub(super) fn ask_meta(&self, request: TeamRequest) {
        let cluster = self.shared.cluster.clone();
        let shard = self.shard;

        tasks::spawn(async move {
            match (cluster.ask(MetaRequest::Team(request.clone())).await, request) {
                (Ok(_), TeamRequest::DetachRoom { room, .. }) => {
                    warn!(shard, %room, "detached a room from its groups: it was destroyed, or lacks the options that they need");
                }
                (Ok(_), _) => {}
                (Err(error), request) => debug!(shard, ?request, %error, "meta did not take a home's request about groups"),
            }
        });
    }
}
