//! The settings of a node. They come from a TOML file, then from `CONCLAVE_*` variables, then from flags; a later source
//! overrides an earlier one.
//!
//! Every setting is one row in `table.rs`, and can be given in all three ways. `draft.rs` has the checks that involve several
//! settings. `service_settings.rs` reads and writes those that the cluster keeps for all nodes. An invalid setting stops the
//! start, and the error lists the invalid ones. `reference.rs` generates `docs/reference/configuration.md` from the table.

#[macro_use]
mod macros;

mod behaviour;
mod complaint;
mod contradictions;
mod draft;
mod encoding;
mod environment;
mod error_list;
mod file;
mod files;
mod flags;
mod gateway;
mod in_force;
mod key;
mod named_files;
mod network;
mod parser;
mod permissions;
mod proxy_protocol;
#[cfg(test)]
mod reference;
mod remote_settings;
mod service_settings;
mod syntax;
mod table;
#[cfg(test)]
mod tests;
mod topic;
mod value;

use std::ffi::OsString;
use std::net::{Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use draft::Draft;

pub use behaviour::Behaviour;
pub use complaint::SettingsError;
pub use encoding::{EncodingError, decode_text};
pub use environment::variable_of;
pub use error_list::ErrorList;
pub use flags::SettingFlags;
pub use in_force::InForce;
pub use named_files::{read_lines, read_secret};
pub use network::Network;
pub use permissions::Need;
pub use proxy_protocol::ProxiedListener;
pub use remote_settings::{SettingDescription, describe_service_settings};
pub use service_settings::{
    FILES_S3_DELETES, MORE_SERVICE_DOMAINS, check as check_service_setting, check_in_cluster, service_keys, spelt_out,
};
pub use syntax::{check_directives, is_host_and_port};
pub use table::{Limits, ParsedServiceSettings, Settings};

/// The default data directory of a node.
pub const DIRECTORY_DEFAULT: &str = "/var/lib/conclave";

/// The ports that clients try first (RFC 6120 §14.7, XEP-0368).
const C2S_PORT: u16 = 5222;
const C2S_TLS_PORT: u16 = 5223;

/// The default port for joining nodes: one above the usual peer port, 7400.
const ENTER_PORT: u16 = 7401;

/// The wildcard address. On Linux it accepts IPv4 connections too.
fn everywhere(port: u16) -> SocketAddr {
    SocketAddr::new(Ipv6Addr::UNSPECIFIED.into(), port)
}

/// The addresses on which a node listens. A configured port 0 is replaced by the port that the system chose.
#[derive(Clone, serde::Serialize, serde::Deserialize, PartialEq, Eq, Debug, Default)]
pub struct Addresses {
    /// The listening addresses for clients that use STARTTLS.
    pub c2s: Vec<SocketAddr>,
    /// For clients that use direct TLS (XEP-0368).
    pub c2s_tls: Vec<SocketAddr>,
    /// For clients that use WebSocket. Nodes of earlier versions omit this field.
    #[serde(default)]
    pub websocket: Vec<SocketAddr>,
    /// For components (XEP-0114).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub component: Vec<SocketAddr>,
    /// For other servers that use STARTTLS.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub s2s: Vec<SocketAddr>,
    /// For other servers that use direct TLS.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub s2s_tls: Vec<SocketAddr>,
    /// The listening addresses for metrics and health checks.
    pub http: Vec<SocketAddr>,
    /// For the HTTP API.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub api: Vec<SocketAddr>,
    /// The listening address for connections from other nodes.
    pub peer: Option<SocketAddr>,
}

/// The WebSocket listener for web clients (RFC 7395).
#[derive(Clone, Debug, Default)]
pub struct WebSocket {
    pub addresses: Vec<SocketAddr>,
    /// The URL that host-meta advertises (XEP-0156). `None`: it is derived from the request's Host header.
    pub url: Option<String>,
    /// The HTTP origins from which browsers may open a WebSocket. An empty list allows all origins.
    pub origins: Vec<String>,
    /// Whether a proxy terminates TLS, so that the node serves plain HTTP.
    pub is_behind_proxy: bool,
    /// The proxies that name their clients in `X-Forwarded-For`.
    pub forwarded_from: Vec<Network>,
}

impl WebSocket {
    /// Whether `address` is in `websocket_forwarded_from`.
    pub fn is_listed_proxy(&self, address: std::net::IpAddr) -> bool {
        self.forwarded_from.iter().any(|network| network.contains(address))
    }
}

/// The node that a data directory belongs to.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Member {
    pub cluster: String,
    pub node: u32,
    /// The `host:port` that the other nodes use to reach this node.
    pub address: Option<String>,
}

/// How new nodes find the cluster, and prove that they belong to it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Entering {
    /// The `host:port` addresses of the seeds, the nodes through which this node finds and joins a cluster. If empty, this node
    /// does not join automatically, but other nodes can join through it.
    pub seeds: Vec<String>,
    /// A file with one cluster secret on each line. The node uses the first secret itself, and accepts any of them from other
    /// nodes.
    pub secret_file: PathBuf,
    /// The address on which this node accepts nodes that join the cluster. `None` means `[::]:7401`.
    pub listen: Option<SocketAddr>,
    /// The name of the only cluster that the node may join. With `None`, the node may join any cluster, or create one.
    pub cluster: Option<String>,
    /// Whether a node with an empty directory refuses to start, instead of joining or creating a cluster.
    pub never: bool,
}

impl Entering {
    /// The address on which this node accepts nodes that join the cluster.
    pub fn address(&self) -> SocketAddr {
        self.listen.unwrap_or(everywhere(ENTER_PORT))
    }
}

/// The paths of a TLS certificate chain and its private key, both in PEM format.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CertificateFiles {
    /// A PEM file with the node's certificate, followed by the intermediate CA certificates.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Whether clients may log in without TLS, which sends their passwords in cleartext.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum PlainWithoutTls {
    #[default]
    Never,
    /// Only clients on loopback may log in without TLS. Meant for trials and tests.
    Loopback,
}

/// What becomes of a guarded message if the backend fails to answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum BackendUnreachable {
    #[default]
    Refuse,
    Allow,
}

/// The rights of the service admins in every room.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum AdminsInRooms {
    #[default]
    Owners,
    /// Service admins have no special rights in rooms.
    Anyone,
}

/// Which server has the accounts of `domain`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum AccountsAt {
    #[default]
    Here,
    /// Another XMPP server, to which the cluster connects as a component (XEP-0114).
    Host,
}

/// Who may create rooms.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum RoomCreation {
    /// Users of all domains.
    World,
    /// The accounts of `domain`.
    #[default]
    Anyone,
    Admins,
}

/// Who may make rooms persistent, list them publicly, or invite new users.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum WhoMay {
    #[default]
    Anyone,
    Admins,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum LogFormat {
    #[default]
    Human,
    /// Each log line is one JSON object.
    Json,
}

impl Settings {
    /// Reads the settings from the file, the process's environment and the flags. Variables that do not begin with `CONCLAVE_`
    /// are ignored.
    pub fn load(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        flags: &SettingFlags,
    ) -> Result<Settings, SettingsError> {
        let mut complaints = complaint::no_complaints();
        let mut given = Vec::new();
        if let Some(path) = file {
            file::read(path, &mut given, &mut complaints).map_err(SettingsError::of)?;
        }
        environment::read(environment, &mut given, &mut complaints);
        flags.read(&mut given);
        let mut draft = Draft::new();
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
