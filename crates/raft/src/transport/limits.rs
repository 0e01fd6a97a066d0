//! The size limits and timeouts of the connections between nodes.

use std::time::Duration;

/// The maximum number of groups on a node: 1,024 shards and meta.
pub(super) const GROUPS_MAX: usize = 1025;

/// The maximum number of concurrent calls from one group to one peer. Raft needs four: replication (entries or a snapshot),
/// heartbeat, pre-vote and vote. The fifth is the edge's stream to the home.
pub(super) const CALLS_PER_GROUP: usize = 5;

/// The transport's limits. The defaults suit nodes in one data centre.
#[derive(Debug, Clone)]
pub(crate) struct TransportLimits {
    /// The maximum number of unauthenticated connections. Further ones are closed at once, to bound the memory.
    pub handshakes_max: usize,
    /// The total timeout for the TLS handshake and the exchange of `Hello` messages. It is generous, because a peer may have to
    /// sync its disk before it answers.
    pub handshake_max: Duration,
    /// The TCP connect timeout for one address. A live host answers much sooner. After a timeout the peer counts as unreachable,
    /// but not as proven dead.
    pub connect_max: Duration,
    /// How long a call waits for the connection to the peer to be established. After that, the call fails.
    pub wait_max: Duration,
    /// The maximum bytes of one gRPC message, in either direction. Snapshots are sent in smaller chunks.
    pub message_bytes_max: usize,
    /// The maximum number of calls in flight to one peer, and likewise from one peer.
    pub calls_max: usize,
    /// The HTTP/2 flow-control window of one call. It fits a whole message, so that no message waits for a window update.
    pub call_window_bytes: u32,
    /// The HTTP/2 flow-control window of a whole connection.
    pub connection_window_bytes: u32,
    /// The maximum total size of the long messages in flight to one peer. Further long messages wait. Without this limit, many
    /// groups could saturate a slow link, and every call would time out.
    ///
    /// Two appends of maximum size fit, so one can travel while the peer handles the other.
    pub long_bytes_max: usize,
    /// Messages of at least this size count against the in-flight limit `long_bytes_max`. Shorter ones bypass that limit.
    pub long_bytes_min: usize,
    /// The limit of unsent bytes in the kernel (`TCP_NOTSENT_LOWAT`). Pings and heartbeats queue behind those bytes.
    pub unsent_bytes_max: u32,
    /// The interval between HTTP/2 pings.
    pub ping_interval: Duration,
    /// The connection is closed if a ping goes unanswered for this long. This must exceed the stalls of a busy machine.
    pub ping_max: Duration,
    /// TCP closes the connection if sent data stays unacknowledged for this long (`TCP_USER_TIMEOUT`).
    pub silence_max: Duration,
    /// The initial backoff between connection attempts.
    pub retry_min: Duration,
    /// The maximum backoff between connection attempts.
    pub retry_max: Duration,
    /// Each peer reports how far its log is synced. This is the minimum time between two writes of that position to disk.
    pub remember_interval: Duration,
    /// The minimum time before the same warning about the same peer is logged again.
    pub complaint_interval: Duration,
    /// For how long a starting node waits for its links to the running nodes, before it may lead without them. By then the
    /// leaders have judged its links for themselves.
    pub linking_max: Duration,
    /// How long [`super::Transport::stop`] waits for connections to close.
    pub stop_max: Duration,
}

impl Default for TransportLimits {
    fn default() -> Self {
        Self {
            handshakes_max: 64,
            handshake_max: Duration::from_secs(5),
            connect_max: Duration::from_secs(1),
            wait_max: Duration::from_secs(1),
            message_bytes_max: 4 * 1024 * 1024,
            calls_max: GROUPS_MAX * CALLS_PER_GROUP,
            call_window_bytes: 4 * 1024 * 1024,
            connection_window_bytes: 16 * 1024 * 1024,
            long_bytes_max: 4 * 1024 * 1024,
            long_bytes_min: 64 * 1024,
            unsent_bytes_max: 128 * 1024,
            ping_interval: Duration::from_secs(1),
            ping_max: Duration::from_secs(3),
            silence_max: Duration::from_secs(5),
            retry_min: Duration::from_millis(50),
            retry_max: Duration::from_secs(1),
            remember_interval: Duration::from_secs(1),
            complaint_interval: Duration::from_secs(60),
            linking_max: Duration::from_secs(10),
            stop_max: Duration::from_secs(1),
        }
    }
}
