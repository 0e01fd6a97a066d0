//! Metrics that count events by reason. The reason is the value of the label `why`.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder};
use prometheus_client::metrics::MetricType;

use super::Counter;

/// A fixed set of reasons, used as the values of a metric label. Every reason has a counter, even a reason that has never
/// occurred.
pub trait ReasonLabel: Copy + 'static {
    /// The label value of each reason, in the order in which the reasons are declared.
    const WORDS: &'static [&'static str];

    /// The index of this reason in `WORDS`.
    fn place(self) -> usize;
}

macro_rules! reasons {
    ($($(#[doc = $about:literal])+ $list:ident { $($(#[doc = $doc:literal])+ $name:ident = $word:literal,)+ })+) => {$(
        $(#[doc = $about])+
        #[derive(Clone, Copy, PartialEq, Eq, Debug)]
        pub enum $list {
            $($(#[doc = $doc])+ $name,)+
        }

        impl ReasonLabel for $list {
            const WORDS: &'static [&'static str] = &[$($word),+];

            fn place(self) -> usize {
                self as usize
            }
        }
    )+};
}

reasons! {
    /// Why a valid stanza was refused.
    Refused {
        /// The home of the room or of the account did not answer in time, or its answer was lost.
        NoHome = "no_home",
        /// The room, the service or the account has reached a limit.
        Full = "full",
        /// The room exceeded its rate limit, `room_messages_per_second`.
        Pace = "pace",
        /// The stanza, or a stanza that it would cause, is too large.
        Size = "size",
        /// The receiver does not read fast enough.
        Crowded = "crowded",
        /// The account exceeded a per-account limit, such as on its rooms, its bytes per minute or the memory of its queues.
        Budget = "budget",
        /// A node with a replica of the shard has a full disk.
        Disk = "disk",
        /// The account writes faster than the state store of the home's node.
        Unsaved = "unsaved",
        /// The backend did not answer about a guarded request in time, or too many requests waited for it.
        NoVerdict = "no_verdict",
        /// The remote sender is banned from this server.
        Banned = "banned",
    }
    /// Why a connection ended before the client logged in.
    TurnedAway {
        /// `connections_max` connections are open.
        ConnectionsMax = "connections_max",
        /// The client's IP address already has `connections_per_address_max` connections.
        AddressMax = "connections_per_address_max",
        /// The TLS handshake failed: no common parameters, or the client rejected the certificate.
        Tls = "tls",
        /// The client did not log in within `unauthenticated_seconds_max`.
        TooSlow = "too_slow",
        /// A load balancer's connection did not begin with a PROXY protocol header.
        ProxyProtocol = "proxy_protocol",
        /// Clients have used up their share of the file descriptors.
        OpenFiles = "open_files",
    }
    /// Why a question to the backend ended.
    QuestionEnd {
        /// The backend said yes.
        Allowed = "allowed",
        /// The backend said no.
        Denied = "denied",
        /// The connection failed.
        Unreachable = "unreachable",
        /// No answer came in time.
        Timeout = "timeout",
        /// The answer had a wrong status, size or content.
        Invalid = "invalid",
        /// The node could not read `backend_secret_file`, and sent nothing.
        Unsigned = "unsigned",
    }
    /// Why a session ended.
    SessionEnd {
        /// The client closed its stream.
        Left = "left",
        /// The connection broke.
        Lost = "lost",
        /// The client violated the protocol, or exceeded a limit on what it may send.
        Error = "error",
        /// Another connection bound the same resource. Or a resuming client acknowledged more stanzas than were sent, which ends
        /// the session.
        Replaced = "replaced",
        /// The client read too slowly.
        SlowReader = "slow_reader",
        /// The session's account was deleted.
        AccountDeleted = "account_deleted",
        /// An administrator ended the session.
        Ended = "ended",
        /// This node stops or is drained.
        Stopped = "stopped",
        /// The session moved to another node.
        Moved = "moved",
    }
}

/// One counter for each reason. Cheap to clone; all clones share their counts.
#[derive(Clone, Debug)]
pub struct Reasons<R>(Arc<[Counter]>, PhantomData<fn(R)>);

impl<R: ReasonLabel> Reasons<R> {
    pub fn count(&self, why: R) {
        self.0[why.place()].inc();
    }

    pub fn count_all(&self, why: R, number: u64) {
        self.0[why.place()].inc_by(number);
    }
}

impl<R: ReasonLabel> Default for Reasons<R> {
    fn default() -> Reasons<R> {
        Reasons(R::WORDS.iter().map(|_| Counter::default()).collect(), PhantomData)
    }
}

impl<R: ReasonLabel> EncodeMetric for Reasons<R> {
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
