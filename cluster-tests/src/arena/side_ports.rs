//! A node's listeners for direct TLS, files and components. They have no front, so the faults of clients' links spare them.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use conclave_testkit::authority::{Authority, Issued};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::Arena;
use super::place::free_address;
use crate::traffic::client::SERVER;

/// The domain of the one component that may connect.
pub const COMPONENT: &str = "push.localhost";
pub const COMPONENT_SECRET: &str = "0123456789abcdef0123456789abcdef";

#[derive(Clone, Copy, Debug)]
pub struct SidePorts {
    pub node: u32,
    pub tls: SocketAddr,
    /// HTTP without TLS, as behind a reverse proxy.
    pub web: SocketAddr,
    pub component: SocketAddr,
}

impl SidePorts {
    pub(super) fn new(node: u32) -> SidePorts {
        SidePorts { node, tls: free_address(), web: free_address(), component: free_address() }
    }

    /// Writes the files that all nodes share into the directory of the cluster.
    pub(super) fn prepare(dir: &Path) -> Result<(), String> {
        Authority::generate().issue(dir, SERVER, Issued::Valid);
        let path = dir.join("components");
        std::fs::write(&path, format!("{COMPONENT} {COMPONENT_SECRET}\n")).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// The lines for the node's settings file. `dir` is the directory of the cluster.
    pub(super) fn settings(self, dir: &Path) -> String {
        let SidePorts { tls, web, component, .. } = self;
        let [certificate, key, components] = ["cert.pem", "key.pem", "components"].map(|name| dir.join(name));
        format!(
            "certificate = {certificate:?}\nkey = {key:?}\nc2s_tls = [\"{tls}\"]\n\
             websocket = [\"{web}\"]\nwebsocket_behind_proxy = true\n\
             components_file = {components:?}\ncomponent_listen = [\"{component}\"]\n"
        )
    }
}

impl Arena {
    /// Trusts the certificate of the side ports.
    pub(crate) fn tls_connector(&self) -> Result<TlsConnector, String> {
        let (path, mut trusted) = (self.dir().join("ca.pem"), RootCertStore::empty());
        let authority = CertificateDer::from_pem_file(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        trusted.add(authority).and_then(|()| connector(trusted)).map_err(|error| format!("{}: {error}", path.display()))
    }
}

pub(crate) fn connector(trusted: RootCertStore) -> Result<TlsConnector, tokio_rustls::rustls::Error> {
    let builder = ClientConfig::builder_with_provider(conclave_raft::crypto_provider()).with_safe_default_protocol_versions()?;
    Ok(TlsConnector::from(Arc::new(builder.with_root_certificates(trusted).with_no_client_auth())))
}
