//! A TLS acceptor, and the channel binding of its connections.

use std::sync::Arc;

use conclave_xmpp::ChannelBinding;
use tokio::net::TcpStream;
use tokio_rustls::rustls::{ProtocolVersion, ServerConfig, ServerConnection};
use tokio_rustls::{Accept, TlsAcceptor};

/// Accepts TLS connections with one certificate. A renewal creates new acceptors with an empty TLS session cache. So the channel
/// binding always uses the certificate that the client was shown, even in a resumed TLS session.
#[derive(Clone)]
pub struct Acceptor {
    pub(super) config: Arc<ServerConfig>,
    /// The channel binding data for `tls-server-end-point`; `None` if it is undefined for the certificate's signature algorithm.
    pub(super) end_point: Option<Arc<[u8]>>,
}

impl Acceptor {
    pub fn accept(&self, tcp: TcpStream) -> Accept<TcpStream> {
        TlsAcceptor::from(self.config.clone()).accept(tcp)
    }

    pub(crate) fn binding(&self, connection: &ServerConnection) -> ChannelBinding {
        ChannelBinding { exporter: exporter(connection), server_end_point: self.end_point.as_deref().map(<[u8]>::to_vec) }
    }
}

/// The channel binding `tls-exporter` (RFC 9266); `None` before TLS 1.3. Earlier versions need the extended master secret, and
/// this code cannot tell whether it was negotiated.
fn exporter(connection: &ServerConnection) -> Option<Vec<u8>> {
    if connection.protocol_version() != Some(ProtocolVersion::TLSv1_3) {
        return None;
    }
    connection.export_keying_material(vec![0; 32], b"EXPORTER-Channel-Binding", Some(&[])).ok()
}
