//! The gateway's lease. Only while it holds may the node write to remotes, route their stanzas, or bind and move sessions.
//!
//! The home of the gateway's session renews the lease. A gateway that freezes or is cut off loses it before meta declares the
//! node dead, and so before a successor begins. The successor does not wait for the lease: if meta declares a node dead that
//! reaches the home, that node writes until it hears of it, for one lease at most.

use conclave_xmpp::Session;

use crate::delivery::answer::BoundAt;
use crate::planted::{self, Bug};

/// With a long `node_silent_ms`, a gateway still learns within this time that it has lost its session.
const RENEW_EVERY_MS_MAX: u64 = 1000;

/// The periods of a lease. They follow a setting that can change at any time.
#[derive(Clone, Copy, Debug)]
pub struct LeaseTiming {
    /// Meta declares a node dead after this time without a heartbeat.
    pub node_silent_ms: u64,
}

impl LeaseTiming {
    /// The time from one query for the holder to the next.
    pub fn renew_every_ms(self) -> u64 {
        (self.lease_ms() / 6).min(RENEW_EVERY_MS_MAX)
    }

    /// A node sends five heartbeats in `node_silent_ms`, so its last one may be a fifth of that time old.
    fn lease_ms(self) -> u64 {
        self.node_silent_ms * 3 / 5
    }
}

/// The outcome of an attempt to renew the lease.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Renewal {
    /// This node was the gateway when it asked.
    Confirmed,
    /// The home does not answer, or has detached the session. A node that was wrongly declared dead may get it back.
    Uncertain,
    /// This node is no longer the gateway.
    Lost,
}

/// What the gateway must do with its streams to remotes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StreamsChange {
    /// Accept and open streams.
    Open,
    /// Abort all streams.
    Abort,
}

/// The lease of one period in which a node is the gateway. Several renewals may be under way. Times are monotonic milliseconds.
#[derive(Debug)]
pub struct Lease {
    me: u32,
    session: Session,
    until: u64,
    has_resigned: bool,
}

impl Lease {
    /// The node `me` has won the gateway's `session`. Its lease holds only after the first renewal.
    pub fn new(me: u32, session: Session) -> Lease {
        debug_assert!(super::is_own(&session.jid), "{} is not the gateway's session", session.jid);
        Lease { me, session, until: 0, has_resigned: false }
    }

    /// Whether this node may act as the gateway.
    pub fn holds(&self, now: u64) -> bool {
        now < self.until
    }

    /// Whether the cluster has not confirmed this node for all of `node_silent_ms`.
    pub fn may_be_replaced(&self, timing: LeaseTiming, now: u64) -> bool {
        now >= self.until + timing.lease_ms() * 2 / 3
    }

    /// Handles the answer to a [`holder_query`](super::election::holder_query) that was sent at `asked_at`.
    pub fn renew(&mut self, holder: Option<&BoundAt>, asked_at: u64, timing: LeaseTiming, now: u64) -> Renewal {
        debug_assert!(asked_at <= now, "the answer at {now} precedes its query at {asked_at}");

        let own = holder.filter(|at| at.session == self.session && at.node == self.me && !self.has_resigned);
        let Some(own) = own else {
            self.revoke();
            return Renewal::Lost;
        };
        if own.is_detached {
            self.revoke();
            return Renewal::Uncertain;
        }

        // The answer may have waited for any time, in the network or in a frozen process.
        let start = if planted::is(Bug::LeaseFromAnswer) { now } else { asked_at };
        self.until = self.until.max(start + timing.lease_ms());
        Renewal::Confirmed
    }

    /// Ends the lease at once.
    pub fn revoke(&mut self) {
        self.until = 0;
    }

    /// Refuses all further renewals. The lease goes on, so that a stopping gateway can empty its inboxes.
    pub fn resign(&mut self) {
        debug_assert!(!self.has_resigned, "a gateway resigns once");
        self.has_resigned = true;
    }

    /// The streams open once the lease holds. When it expires, they only rest at first: closing them loses what the remotes have
    /// sent. They close by the time that another node may take over.
    pub fn streams_change(&self, are_open: bool, timing: LeaseTiming, now: u64) -> Option<StreamsChange> {
        debug_assert!(!self.has_resigned, "a gateway that has resigned has no streams");

        if are_open {
            self.may_be_replaced(timing, now).then_some(StreamsChange::Abort)
        } else {
            self.holds(now).then_some(StreamsChange::Open)
        }
    }
}
