//! The errors of a node's start, in words for people.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::{fmt, io};

use conclave_node::membership::ClusterError;
use conclave_streams::tls::TlsError;

/// Why a node does not start, or has to end.
#[derive(Debug)]
pub enum StartError {
    /// The data directory cannot be made.
    Directory(PathBuf, io::Error),
    /// The node cannot be a member of its cluster.
    Cluster(ClusterError),
    /// The certificate or its key cannot be used.
    Tls(TlsError),
    /// The node cannot listen on an address.
    Listen(SocketAddr, io::Error),
    /// The administration socket cannot be made.
    Admin(PathBuf, io::Error),
    /// The process cannot listen for the signals that end it.
    Signals(io::Error),
    /// The process cannot run its program again.
    Restart(io::Error),
    /// The node can no longer be a member of its cluster.
    Failed(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::Directory(path, cause) => {
                write!(f, "cannot create the data directory {}: {cause}; set `dir` to use another one", path.display())
            }
            StartError::Cluster(cause) => cause.fmt(f),
            StartError::Failed(reason) => f.write_str(reason),
            StartError::Tls(cause) => cause.fmt(f),
            StartError::Listen(address, cause) => {
                write!(f, "cannot listen on {address}: {cause}")?;
                match cause.kind() {
                    io::ErrorKind::AddrInUse if address.ip().is_unspecified() => f.write_str(
                        ". Another process uses this port, or another address in `c2s` or `c2s_tls` overlaps it: [::] \
                         includes IPv4",
                    ),
                    io::ErrorKind::AddrInUse => f.write_str(". Another process uses this port; stop it, or choose another port"),
                    io::ErrorKind::PermissionDenied => f.write_str(". Ports below 1024 need privileges; choose another port"),
                    _ if address.is_ipv6() => f.write_str(". On a machine without IPv6, use 0.0.0.0 in place of [::]"),
                    _ => Ok(()),
                }
            }
            StartError::Admin(path, cause) => {
                let length = path.as_os_str().len();
                write!(f, "cannot create the admin socket {}: {cause}", path.display())?;
                if length > 100 {
                    write!(
                        f,
                        ". Its path is {length} bytes long, and the system limit is about 100; choose a data directory \
                         with a shorter path"
                    )?;
                }
                Ok(())
            }
            StartError::Restart(cause) => write!(f, "this node has stopped, but cannot restart itself: {cause}; start it again"),
            StartError::Signals(cause) => write!(f, "cannot install the signal handlers: {cause}"),
        }
    }
}

impl std::error::Error for StartError {}
