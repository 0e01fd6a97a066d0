//! Why a node does not start, or must stop.

use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use conclave_config::Need;
use conclave_node::membership::ClusterError;
use conclave_streams::tls::TlsError;

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("cannot create the data directory {0}: {why}; set `dir` to use another one", why = Need::Own(.0).explain(.0, .1))]
    Directory(PathBuf, io::Error),
    #[error("{0}")]
    Cluster(ClusterError),
    /// A setting, or a file that it names, cannot be used. The text says which.
    #[error("{0}")]
    Setting(String),
    #[error("{0}")]
    Tls(TlsError),
    #[error("cannot listen on {0}: {1}{advice}", advice = listen_advice(.0, .1))]
    Listen(SocketAddr, io::Error),
    #[error("cannot create the admin socket {0}: {1}{advice}", advice = socket_advice(.0))]
    Admin(PathBuf, io::Error),
    #[error("cannot install the signal handlers: {0}")]
    Signals(io::Error),
    #[error("this node has stopped, but cannot restart itself: {0}; start it again")]
    Restart(io::Error),
    /// The node can no longer be a member of its cluster.
    #[error("{0}")]
    Failed(String),
}

pub const LOW_PORTS_ADVICE: &str = ". Ports below 1024 need the capability CAP_NET_BIND_SERVICE. Under systemd, copy the \
    package's /usr/share/conclave/low-ports.conf into /etc/systemd/system/conclave.service.d/, and run `systemctl daemon-reload`";

fn listen_advice(address: &SocketAddr, cause: &io::Error) -> &'static str {
    match cause.kind() {
        io::ErrorKind::AddrInUse if address.ip().is_unspecified() => {
            ". Another process uses this port, or another address in `c2s` or `c2s_tls` overlaps it: [::] includes IPv4"
        }
        io::ErrorKind::AddrInUse => ". Another process uses this port; stop it, or choose another port",
        io::ErrorKind::PermissionDenied => LOW_PORTS_ADVICE,
        _ if address.is_ipv6() => ". On a machine without IPv6, use an IPv4 address",
        _ => "",
    }
}

fn socket_advice(path: &Path) -> String {
    match path.as_os_str().len() {
        ..=100 => String::new(),
        length => format!(
            ". Its path is {length} bytes long, and the system limit is about 100; choose a data directory with a shorter path"
        ),
    }
}
