//! Requests from edges, which wait here until the log has capacity.

use conclave_muc::{ClockTime, Context};

use super::{Moment, ReplicaDriver};

impl<O: Copy + PartialEq> ReplicaDriver<O> {
    /// Passes queued requests to the home until it reaches its limit of entries in flight.
    pub(super) fn pass_requests_to_home(&mut self, at: Moment) {
        // A placeholder: the home fills in the shard clock.
        let clock = ClockTime::default();
        let context =
            Context { now: at.time, clock, service: self.service.clone(), rooms_full: at.rooms_full, disk_full: at.disk_full };
        while self.replica.has_room()
            && let Some((from, stream_id, request)) = self.requests.pop_front()
        {
            if !self.has_subscriber(stream_id) {
                continue;
            }
            // A presence update can be superseded only by the very next request of its session.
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
