//! The settings of a node. They come from a TOML file, then from `CONCLAVE_*` variables, then from flags; a later source
//! overrides an earlier one.
//!
//! Every key has a row in the table of `keys.rs` or `limits.rs`, and can be given in all three ways. `service_terms.rs` knows the keys
//! that hold for the whole service, and `home_terms.rs` hands their values to the rooms. An invalid setting stops the start,
//! and the error lists every invalid one. `reference.rs` generates `docs/configuration.md` from the tables.

mod complaint;
mod contradictions;
mod draft;
mod encoding;
mod environment;
mod file;
mod flags;
mod host;
mod in_force;
mod key;
mod keys;
mod limits;
mod network;
#[cfg(test)]
mod reference;
mod service_terms;
#[cfg(test)]
mod tests;
mod value;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use conclave_muc::RoomDefaults;
use conclave_xmpp::{BareJid, Contacts};

use crate::logging::LogFormat;
use complaint::Place;
use draft::Draft;

pub use complaint::SettingsError;
pub use encoding::{EncodingError, decode_text};
pub use environment::variable_of;
pub use flags::SettingFlags;
pub use host::is_host_and_port;
pub use in_force::InForce;
pub use limits::Limits;
pub use network::Network;
pub use service_terms::{ServiceTerms, check as check_service_setting, check_in_cluster, service_keys};

/// The default data directory of a node.
pub const DIRECTORY_DEFAULT: &str = "/var/lib/conclave";

/// The port beside that of the nodes, 7400.
const ENTER_PORT: u16 = 7401;

/// The WebSocket listener for web clients (RFC 7395).
#[derive(Clone, Debug, Default)]
pub struct WebSocket {
    /// Where the node listens.
    pub addresses: Vec<SocketAddr>,
    /// The address that clients are told (XEP-0156). `None`: the host that they have asked.
    pub url: Option<String>,
    /// The origins of the pages that may connect; empty for all.
    pub origins: Vec<String>,
    /// Whether a proxy terminates TLS, so that the node serves plain HTTP.
    pub is_behind_proxy: bool,
}

/// The settings of a node. All values are checked.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The domain of the accounts.
    pub domain: BareJid,
    /// The domain of the rooms.
    pub service_domain: BareJid,
    /// Where the node keeps its data and its administration socket.
    pub dir: PathBuf,
    /// Where clients connect and then ask for TLS (RFC 6120 §5).
    pub c2s: Vec<SocketAddr>,
    /// Where clients connect with TLS from the first byte (XEP-0368).
    pub c2s_tls: Vec<SocketAddr>,
    /// How clients connect by WebSocket.
    pub websocket: WebSocket,
    /// Where monitoring reads the node's metrics and its health.
    pub http: Vec<SocketAddr>,
    /// Where programs find the HTTP API.
    pub api: Vec<SocketAddr>,
    /// Load balancers that send each client's address by the PROXY protocol.
    pub proxy_protocol_from: Vec<Network>,
    /// The address on which the node listens for other nodes. `None`: the one that it was invited with, or else any port on
    /// loopback.
    pub peer_listen: Option<SocketAddr>,
    /// The address at which other nodes find this one, `host:port`. `None`: the one on which it listens.
    pub peer_advertise: Option<String>,
    /// How nodes form a cluster by themselves. `None`: they are invited.
    pub entering: Option<Entering>,
    /// The only cluster that the node may join. `None`: any, and it may create one.
    pub cluster: Option<String>,
    /// Whether a node with an empty directory refuses to become a new one.
    pub never_enters: bool,
    /// How many nodes must have joined before the shards are placed. Applies only when the cluster is created.
    pub initial_nodes: u32,
    /// How many shards the cluster has. Applies only when the cluster is created.
    pub shards: u16,
    /// How many milliseconds rooms keep the occupants whose node died.
    pub detach_grace_ms: u64,
    /// Milliseconds of silence after which a node counts as dead.
    pub node_silent_ms: u64,
    /// Whether a node whose address refuses connections is replaced as a leader at once.
    pub elect_on_death: bool,
    /// The certificate and its key. Without them the node listens on loopback only.
    pub certificate: Option<CertificateFiles>,
    /// Whether clients may log in without TLS.
    pub plain_without_tls: PlainWithoutTls,
    /// The accounts that run the service: they may create rooms where others may not.
    pub admins: Vec<BareJid>,
    /// What the admins may do in rooms that they do not own.
    pub admins_in_rooms: AdminsInRooms,
    /// Who may create rooms.
    pub room_creation: WhoMay,
    /// The addresses of the people who run the service.
    pub contacts: Contacts,
    /// The address of a web client, with `{room}` in the place of a room's address; empty if there is none.
    pub web_chat: String,
    /// Who may make a room persistent.
    pub persistent_rooms: WhoMay,
    /// Who may put a room into the public list.
    pub public_rooms: WhoMay,
    /// The configuration that new rooms start with.
    pub room_defaults: RoomDefaults,
    /// Rounds of PBKDF2 that a new password gets (RFC 7677 §4).
    pub password_iterations: u32,
    /// What is logged: a level, or levels by target; see [`crate::logging`].
    pub log: String,
    /// The form of the log.
    pub log_format: LogFormat,
    /// The limits of the node and of the service.
    pub limits: Limits,
    /// Keys that were given; the others have their defaults.
    pub given: BTreeSet<&'static str>,
    /// The value of each given key as text, and the last place that gives it.
    sources: BTreeMap<&'static str, (String, Place)>,
}

/// The node that a data directory belongs to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Member {
    /// The name of its cluster.
    pub cluster: String,
    /// Its number.
    pub node: u32,
    /// The address that the other nodes were given for it, `host:port`.
    pub address: Option<String>,
}

/// How new nodes find the cluster, and prove that they belong to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entering {
    /// Where the seeds accept joining nodes, `host:port`. Empty: this node accepts others, but does not join automatically.
    pub seeds: Vec<String>,
    /// Each line is a secret. The node uses the first, and accepts all.
    pub secret_file: PathBuf,
    /// The address on which the node accepts joining nodes. `None`: the default one.
    pub listen: Option<SocketAddr>,
    /// The only cluster that the node may join. `None`: any, and it may create one.
    pub cluster: Option<String>,
    /// Whether a node with an empty directory refuses to become a new one.
    pub never: bool,
}

impl Entering {
    /// Where the node accepts joining nodes.
    pub fn address(&self) -> SocketAddr {
        self.listen.unwrap_or(SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), ENTER_PORT))
    }
}

/// Two PEM files.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CertificateFiles {
    /// The node's certificate, then the intermediate CA certificates.
    pub certificate: PathBuf,
    /// The private key that belongs to it.
    pub key: PathBuf,
}

/// Whether clients may log in without TLS, with a password that everybody on the way can read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum PlainWithoutTls {
    /// No client may.
    #[default]
    Never,
    /// Clients of this machine may: for trials and tests.
    Loopback,
}

/// What the admins of the service may do in every room.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum AdminsInRooms {
    /// What the owners of the room may.
    #[default]
    Owners,
    /// What anyone may.
    Anyone,
}

/// Who may do something with rooms that costs the service, or that all its users see.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum WhoMay {
    /// Every account.
    #[default]
    Anyone,
    /// Only those that run the service.
    Admins,
}

impl Settings {
    /// Reads all three sources. `environment` is that of the process. Variables that do not begin with `CONCLAVE_` are ignored.
    pub fn load(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        flags: &SettingFlags,
    ) -> Result<Settings, SettingsError> {
        let mut complaints = Vec::new();
        let mut given = Vec::new();
        if let Some(path) = file {
            file::read(path, &mut given, &mut complaints).map_err(|complaint| SettingsError::new(vec![complaint]))?;
        }
        environment::read(environment, &mut given, &mut complaints);
        flags.read(&mut given);
        let mut draft = Draft::default();
        for given in given {
            draft.take(given, &mut complaints);
        }
        let settings = draft.finish(&mut complaints);
        match settings {
            Some(settings) if complaints.is_empty() => Ok(settings),
            _ => Err(SettingsError::new(complaints)),
        }
    }
}
