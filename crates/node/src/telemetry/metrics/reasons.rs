//! Counters by reason: the label `why` tells one from the other.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;

use super::Counter;

/// A list of reasons that is known beforehand, so that each has a counter from the start.
pub trait Reason: Copy + 'static {
    /// The values of the label, in the order of the reasons.
    const WORDS: &'static [&'static str];

    /// Which of them it is.
    fn place(self) -> usize;
}

macro_rules! reasons {
    ($($(#[doc = $about:literal])+ $list:ident { $($(#[doc = $doc:literal])+ $name:ident = $word:literal,)+ })+) => {$(
        $(#[doc = $about])+
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $list {
            $($(#[doc = $doc])+ $name,)+
        }

        impl Reason for $list {
            const WORDS: &'static [&'static str] = &[$($word),+];

            fn place(self) -> usize {
                self as usize
            }
        }
    )+};
}

reasons! {
    /// Why a stanza was refused although its sender did nothing wrong, or only too much.
    Refused {
        /// The home of the room or of the account did not answer in time, or its answer was lost.
        NoHome = "no_home",
        /// The room, the service or the account has as much as it may have.
        Full = "full",
        /// The room gets more messages than `room_messages_per_second`.
        Pace = "pace",
        /// The stanza, or what would follow from it, is too large.
        Size = "size",
        /// The receiver does not read fast enough.
        Crowded = "crowded",
        /// The account has used up one of its budgets.
        Budget = "budget",
        /// A disk is full.
        Disk = "disk",
    }
    /// Why a connection ended before anybody had logged in on it.
    TurnedAway {
        /// `connections_max` connections are open.
        ConnectionsMax = "connections_max",
        /// The address has `connections_per_address_max` connections.
        AddressMax = "connections_per_address_max",
        /// The two sides found no TLS that both accept, or the client did not accept the certificate.
        Tls = "tls",
        /// The client did not log in within `unauthenticated_seconds_max`.
        TooSlow = "too_slow",
        /// The connection of a balancer did not begin with the PROXY protocol.
        ProxyProtocol = "proxy_protocol",
        /// Clients have all the file descriptors that they may have.
        OpenFiles = "open_files",
    }
    /// Why a session ended.
    SessionEnd {
        /// The client closed its stream.
        Left = "left",
        /// The connection broke.
        Lost = "lost",
        /// The client broke the rules of the protocol, or sent more than it may.
        Error = "error",
        /// Another connection bound the same resource, or tried to resume the session with too high a count.
        Replaced = "replaced",
        /// The client did not read.
        SlowReader = "slow_reader",
        /// Its account was deleted.
        AccountDeleted = "account_deleted",
        /// An administrator ended it.
        Ended = "ended",
        /// This node stops or is drained.
        Stopped = "stopped",
        /// It goes on at another node.
        Moved = "moved",
    }
}

/// One counter for each reason. Cheap to clone; all clones share their counts.
pub struct Reasons<R>(Arc<[Counter]>, PhantomData<fn(R)>);

impl<R: Reason> Reasons<R> {
    pub fn count(&self, why: R) {
        self.0[why.place()].inc();
    }

    /// Counts so many at once.
    pub fn count_all(&self, why: R, number: u64) {
        self.0[why.place()].inc_by(number);
    }

    /// How many there were for this reason.
    pub fn get(&self, why: R) -> u64 {
        self.0[why.place()].get()
    }
}

impl<R: Reason> Default for Reasons<R> {
    fn default() -> Reasons<R> {
        Reasons(R::WORDS.iter().map(|_| Counter::default()).collect(), PhantomData)
    }
}

impl<R> Clone for Reasons<R> {
    fn clone(&self) -> Reasons<R> {
        Reasons(self.0.clone(), PhantomData)
    }
}

impl<R: Reason> EncodeMetric for Reasons<R> {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        for (word, counter) in R::WORDS.iter().zip(self.0.iter()) {
            counter.encode(encoder.encode_family(&[("why", *word)])?)?;
        }
        Ok(())
    }

    fn metric_type(&self) -> MetricType {
        MetricType::Counter
    }
}

impl<R> fmt::Debug for Reasons<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reasons").finish_non_exhaustive()
    }
}
