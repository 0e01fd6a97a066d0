//! Rejected connections: they are counted, logged once a minute, and some clients are told why.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use conclave_node::listeners::descriptors::{self, Descriptor, Purpose};
use conclave_node::tasks;
use conclave_node::telemetry::alarms::{Alarm, Alarms};
use conclave_node::telemetry::logging::Seldom;
use conclave_node::telemetry::metrics::{Metrics, TurnedAway};
use conclave_xmpp::stream::{Action, StreamRefusal};
use conclave_xmpp::stream_error::{StreamCondition, StreamError};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy, sink};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;

use crate::client::RemoteEnd;
use crate::connection::{ListenerSettings, handshake};
use crate::files::Failure;
use crate::refusal_log::RefusalLog;

/// How many rejected clients may be sent a stream error concurrently. Further connections are closed silently, so that a flood of
/// connections costs the server little.
const TOLD_AT_ONCE_MAX: usize = 64;

/// Timeout for a rejected client's direct TLS handshake or WebSocket upgrade.
const HANDSHAKE_MAX: Duration = Duration::from_secs(2);

/// Timeout for sending the stream error to a rejected client.
const FAREWELL_MAX: Duration = Duration::from_millis(500);

/// The most bytes that the server reads and discards from a rejected client. Closing the socket with unread bytes would reset the
/// connection, and the client could lose the stream error.
const UNDER_WAY_MAX: u64 = 16 * 1024;

/// How often the node checks whether it can clear the alarm `open_files`.
const ALARM_CHECK_EVERY: Duration = Duration::from_secs(1);

/// Rejects connections for all listeners. Cheap to clone.
#[derive(Clone)]
pub struct Farewells(Arc<Inner>);

struct Inner {
    metrics: Arc<Metrics>,
    told: Arc<Semaphore>,
    // Each cause has its own rate-limited log line, so that a flood of one does not hide the others.
    full: Seldom<(IpAddr, usize)>,
    address_full: Seldom<(IpAddr, usize)>,
    no_header: Seldom<(IpAddr, String)>,
    unexpected_header: Seldom<IpAddr>,
    refusals: RefusalLog,
}

impl Farewells {
    pub fn new(metrics: Arc<Metrics>) -> Farewells {
        let told = Arc::new(Semaphore::new(TOLD_AT_ONCE_MAX));
        let (full, address_full, no_header) = (Seldom::default(), Seldom::default(), Seldom::default());
        Farewells(Arc::new(Inner {
            metrics,
            told,
            full,
            address_full,
            no_header,
            unexpected_header: Seldom::default(),
            refusals: RefusalLog::new(),
        }))
    }

    /// Rejects a connection because a limit is reached.
    pub(crate) fn without_place(
        &self,
        tcp: TcpStream,
        mut client: RemoteEnd,
        limit: (TurnedAway, usize),
        terms: &Arc<ListenerSettings>,
    ) {
        let error = self.note(client.peer(), limit);
        let Some(descriptor) = Descriptor::take(Purpose::Farewell) else { return };
        let Ok(permit) = self.0.told.clone().try_acquire_owned() else { return };

        let terms = terms.clone();
        tasks::spawn(async move {
            let begun = handshake::begin(tcp, &mut client, Instant::now() + HANDSHAKE_MAX, &terms, &mut Vec::new()).await;
            if let Ok(begun) = begun {
                // The client may be gone already.
                let _ = tell(begun, error).await;
            }
            drop((permit, descriptor));
        });
    }

    /// Counts and logs a rejection, and returns the error for the client. `why` names the limit: total connections, connections per
    /// address, or file descriptors. `max` is the connection limit, and is only used in the log message.
    pub(crate) fn note(&self, client: IpAddr, (why, max): (TurnedAway, usize)) -> StreamError {
        self.0.metrics.turned_away.count(why);
        let error = match why {
            TurnedAway::AddressMax => {
                self.0.address_full.note((client, max), log_address_full);
                (
                    StreamCondition::PolicyViolation,
                    "too many connections from your address (`connections_per_address_max`); close one",
                )
            }
            TurnedAway::OpenFiles => {
                raise_open_files(&self.0.metrics.alarms);
                (StreamCondition::ResourceConstraint, "the server has reached its open file limit; try again later")
            }
            _ => {
                self.0.full.note((client, max), log_full);
                (StreamCondition::ResourceConstraint, "the server has too many connections (`connections_max`); try again later")
            }
        };
        StreamError::new(error.0).text(error.1)
    }

    /// Counts and logs a load balancer's connection that does not start with a valid PROXY header.
    pub(crate) fn without_header(&self, balancer: SocketAddr, error: &io::Error) {
        self.0.metrics.turned_away.count(TurnedAway::ProxyProtocol);
        self.0.no_header.note((balancer.ip().to_canonical(), error.to_string()), log_no_header);
    }

    /// Logs why the node has refused a stream or its handshake.
    pub(crate) fn stream_refused(&self, client: IpAddr, refusal: StreamRefusal) {
        self.0.refusals.note(client, refusal);
    }

    /// Logs a PROXY header from an address that is not a known load balancer.
    pub(crate) fn unexpected_header(&self, sender: IpAddr) {
        self.0.unexpected_header.note(sender, log_unexpected_header);
    }
}

/// Tells a client why it is rejected, and closes the connection.
pub(crate) async fn tell(begun: handshake::Begun, error: StreamError) -> io::Result<()> {
    let (mut io, mut stream) = match begun {
        ControlFlow::Continue(begun) => begun,
        ControlFlow::Break(call) => {
            let failure = Failure::unavailable(&error.text.unwrap_or_default());
            return timeout(FAREWELL_MAX, call.close(Err(failure))).await?;
        }
    };
    let mut actions = Vec::new();
    stream.fail(error, &mut actions);
    let told = async {
        for action in actions {
            match action {
                Action::Send(xml) => io.write_all(&stream.framing().element(xml)).await?,
                Action::Frame(bytes) => io.write_all(&bytes).await?,
                _ => {}
            }
        }
        io.shutdown().await?;
        copy(&mut (&mut io).take(UNDER_WAY_MAX), &mut sink()).await.map(drop)
    };
    timeout(FAREWELL_MAX, told).await?
}

/// Raises the alarm `open_files`, and spawns a task to clear it. To avoid flapping, the task waits until the use of file
/// descriptors falls to 90% of the limit for clients.
fn raise_open_files(alarms: &Alarms) {
    if alarms.is_raised(Alarm::OpenFiles) {
        return;
    }
    let (limit, max) = (descriptors::limit(), descriptors::connections_max(Purpose::Client));
    let text = format!(
        "new clients are rejected, because the open file limit of {limit} allows only {max} connections; raise it (LimitNOFILE= in \
         a systemd unit, ulimit -n in a shell)"
    );
    alarms.set(Alarm::OpenFiles, Some(text));
    let alarms = alarms.clone();
    tasks::spawn(async move {
        loop {
            sleep(ALARM_CHECK_EVERY).await;
            if descriptors::taken() <= descriptors::connections_max(Purpose::Client) / 10 * 9 {
                return alarms.set(Alarm::OpenFiles, None);
            }
        }
    });
}

fn log_address_full((address, max): &(IpAddr, usize), number: u64) {
    warn!(
        name: "clients_turned_away",
        %address,
        setting = "connections_per_address_max",
        number,
        "connection rejected: this address has reached `connections_per_address_max` ({max}). If it is a load balancer, enable \
         the PROXY protocol on it and add it to `proxy_protocol_from`. If it is a web server, add it to \
         `websocket_forwarded_from`"
    );
}

fn log_full((address, max): &(IpAddr, usize), number: u64) {
    warn!(
        name: "clients_turned_away",
        %address,
        setting = "connections_max",
        number,
        "connection rejected: the node has reached `connections_max` ({max})"
    );
}

fn log_no_header((address, cause): &(IpAddr, String), number: u64) {
    warn!(
        name: "clients_turned_away",
        %address,
        setting = "proxy_protocol_from",
        number,
        "connection rejected: this load balancer is in `proxy_protocol_from`, but did not send a PROXY protocol header: {cause}. \
         If it cannot send one to this port, set `proxy_protocol_listeners`"
    );
}

fn log_unexpected_header(address: &IpAddr, number: u64) {
    warn!(
        name: "clients_turned_away",
        %address,
        setting = "proxy_protocol_from",
        number,
        "connection rejected: this address sent a PROXY protocol header. If it is your load balancer, add it to \
         `proxy_protocol_from`, and check `proxy_protocol_listeners`. A chain of proxies must pass on only one header"
    );
}
