//! What is the same for all connections of a listener.

use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::Account;
use conclave_node::hub::Hub;
use conclave_node::settings::{Network, WebSocket};
use conclave_xmpp::BareJid;

use conclave_xmpp::stream::StreamSettings;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::silence::Pings;
use crate::logins::Logins;
use crate::pace::Pace;
use crate::parking::Parking;
use crate::tls::Tls;

/// Finds an account.
pub type LookUp = Arc<dyn Fn(&BareJid) -> Option<Account> + Send + Sync>;

/// How the connections of a listener begin.
#[derive(Clone, Debug)]
pub enum Entrance {
    /// With a stream in the clear (RFC 6120 §5).
    StartTls,
    /// With TLS (XEP-0368).
    DirectTls,
    /// With a request of HTTP (RFC 7395).
    Web(WebSocket),
}

/// The terms of all connections of a listener.
pub struct Terms {
    /// For the stream machines.
    pub stream: Arc<StreamSettings>,
    /// The certificate, if there is one; a new connection takes the newest.
    pub tls: Option<watch::Receiver<Tls>>,
    /// How connections begin.
    pub entrance: Entrance,
    /// Connections from here begin with the PROXY protocol, which names the client.
    pub balancers: Vec<Network>,
    /// How long a client may take until it is bound. No stanza extends it.
    pub unauthenticated_max: Duration,
    /// How long a session may be silent until the server sends it a blank.
    pub blank_after: Duration,
    /// When a silent session gets a ping; `None`: never.
    pub pings: Option<Pings>,
    /// Rooms in which a session may sit; 0 for any number.
    pub rooms_max: usize,
    /// How fast a session may send.
    pub pace: Pace,
    /// The accounts that may log in.
    pub look_up: LookUp,
    /// The login attempts, of all listeners.
    pub logins: Arc<Logins>,
    /// The sessions that can be resumed, of all listeners.
    pub parking: Arc<Parking>,
    /// The way to the homes.
    pub hub: Arc<Hub>,
    /// Cancelled when the node ends.
    pub shutdown: CancellationToken,
}
