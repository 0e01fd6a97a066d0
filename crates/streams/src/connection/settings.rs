//! The settings and services that all connections of one listener share.

use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::Account;
use conclave_config::{Network, WebSocket};
use conclave_node::accounts::outside_logins::OutsideLogins;
use conclave_node::edge::hub::Hub;
use conclave_node::sessions::pace::Pace;
use conclave_node::sessions::registration::Registrar;
use conclave_node::sessions::resumption::parking::Parking;
use conclave_node::sessions::transfers::Transfers;
use conclave_xmpp::BareJid;

use conclave_xmpp::stream::StreamSettings;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::silence::Pings;
use crate::challenges::Challenges;
use crate::logins::Logins;
use crate::peers::Transport;
use crate::port::Admission;
use crate::tls::Tls;
use crate::turned_away::Farewells;
use crate::web_chat::WebChat;

pub type LookUp = Arc<dyn Fn(&BareJid) -> Option<Account> + Send + Sync>;

#[derive(Clone, Debug)]
pub enum Entrance {
    /// The connection begins as a plaintext stream, which STARTTLS may upgrade (RFC 6120 §5).
    StartTls,
    /// The connection begins with a TLS handshake (XEP-0368).
    DirectTls,
    /// The connection begins with an HTTP upgrade to WebSocket (RFC 7395).
    Web(WebSocket),
}

pub struct ListenerSettings {
    pub stream: Arc<StreamSettings>,
    /// `None` if the node has no certificate. Each new connection uses the newest one.
    pub tls: Option<watch::Receiver<Tls>>,
    pub entrance: Entrance,
    /// The networks of the load balancers. Their connections begin with a PROXY header, which names the client.
    pub balancers: Vec<Network>,
    pub farewells: Farewells,
    /// How long a client may take to log in and bind a resource. Sending data does not extend the time.
    pub unauthenticated_max: Duration,
    /// How long a connection lasts if its account logs in by tokens. `None`: without a limit.
    pub token_connection_max: Option<Duration>,
    /// How long a session may be silent until the server sends it a whitespace keepalive.
    pub blank_after: Duration,
    /// The timeouts for pinging a silent client; `None` if pings are disabled.
    pub pings: Option<Pings>,
    /// The maximum number of rooms that a session may join; 0 means no limit.
    pub rooms_max: usize,
    pub pace: Pace,
    pub look_up: LookUp,
    /// How many of meta's entries `look_up` reflects.
    pub meta_applied: watch::Receiver<u64>,
    /// Verifies the logins of accounts that a directory or an issuer keeps.
    pub outside: Arc<OutsideLogins>,
    pub registrar: Arc<Registrar>,
    /// Tracks login attempts in order to limit them. All listeners share it.
    pub logins: Arc<Logins>,
    /// The resumable sessions, shared by all listeners.
    pub parking: Arc<Parking>,
    pub hub: Arc<Hub>,
    pub transfers: Arc<Transfers>,
    /// Knows which push services the settings exclude.
    pub transport: Option<Arc<Transport>>,
    pub web_chat: Option<Arc<WebChat>>,
    /// `None` without `acme_directory`.
    pub challenges: Option<Challenges>,
    /// `None` without `close_when_unready`.
    pub admission: Option<watch::Receiver<Admission>>,
    /// Cancelled when the node is drained or stops.
    pub shutdown: CancellationToken,
}
