//! One way into TLS, and the channel binding of the connections that take it.

use std::sync::Arc;

use conclave_xmpp::ChannelBinding;
use tokio::net::TcpStream;
use tokio_rustls::rustls::{ProtocolVersion, ServerConfig, ServerConnection};
use tokio_rustls::{Accept, TlsAcceptor};

/// Accepts connections with one certificate. A renewal makes new acceptors with an empty session cache, so a connection is bound to
/// the certificate that its client was shown, also if it resumes a TLS session.
#[derive(Clone)]
pub struct Acceptor {
    pub(super) config: Arc<ServerConfig>,
    /// The data of `tls-server-end-point`, if the certificate has any.
    pub(super) end_point: Option<Arc<[u8]>>,
}

impl Acceptor {
    /// Makes the handshake.
    pub fn accept(&self, tcp: TcpStream) -> Accept<TcpStream> {
        TlsAcceptor::from(self.config.clone()).accept(tcp)
    }

    /// The channel binding of a connection that this acceptor has accepted.
    pub(crate) fn binding(&self, connection: &ServerConnection) -> ChannelBinding {
        ChannelBinding { exporter: exporter(connection), server_end_point: self.end_point.as_deref().map(<[u8]>::to_vec) }
    }
}

/// The channel binding `tls-exporter` (RFC 9266). It exists only for TLS 1.3, because earlier versions need an extension that
/// cannot be seen from here.
fn exporter(connection: &ServerConnection) -> Option<Vec<u8>> {
    if connection.protocol_version() != Some(ProtocolVersion::TLSv1_3) {
        return None;
    }
    connection.export_keying_material(vec![0; 32], b"EXPORTER-Channel-Binding", Some(&[])).ok()
}
