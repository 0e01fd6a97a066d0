//! The requests of edges, which wait here for room in the log.

use conclave_muc::{ClockTime, Context};

use super::{Moment, ReplicaDriver};

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    /// Has the home decide requests until the log is full.
    pub(super) fn pass_requests_to_home(&mut self, at: Moment) {
        // The home knows the clock of the shard.
        let clock = ClockTime::default();
        let context =
            Context { now: at.time, clock, service: self.service.clone(), rooms_full: at.rooms_full, disk_full: at.disk_full };
        while self.replica.has_room()
            && let Some((from, stream_id, request)) = self.requests.pop_front()
        {
            if !self.has_subscriber(stream_id) {
                continue;
            }
            // Only the session's next request may make an update of its presence superfluous.
            let mut later = self.requests.iter().map(|(_, _, later)| later);
            if request.may_be_superseded()
                && let Some(next) = later.find(|later| later.session == request.session)
                && next.supersedes(&request)
            {
                self.replica.superseded(from, &request, &mut self.decided);
            } else {
                self.replica.request(from, &request, &context, &mut self.decided);
            }
        }
    }
}
