//! Channel binding, which ties a login to its TLS connection (RFC 5929, RFC 9266).

/// The channel binding data of a TLS connection, with one field per binding type. In the `Default` value, all are `None`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ChannelBinding {
    /// `tls-exporter` (RFC 9266 §2): 32 bytes unique to this connection. Even a stolen certificate key cannot forge them.
    pub exporter: Option<Vec<u8>>,
    /// `tls-unique` (RFC 5929 §3.1): the first Finished message of the handshake. TLS 1.3 does not define it.
    pub unique: Option<Vec<u8>>,
    /// `tls-server-end-point` (RFC 5929 §4.1): the hash of the certificate that the client was shown.
    pub server_end_point: Option<Vec<u8>>,
}

impl ChannelBinding {
    /// The name and the data of each available channel binding type, the strongest first.
    pub(crate) fn types(&self) -> impl Iterator<Item = (&'static str, &[u8])> {
        let all =
            [("tls-exporter", &self.exporter), ("tls-unique", &self.unique), ("tls-server-end-point", &self.server_end_point)];
        all.into_iter().filter_map(|(name, data)| Some((name, data.as_deref()?)))
    }

    /// Whether any channel binding type is available. The -PLUS mechanisms are offered only then.
    pub(crate) fn is_offered(&self) -> bool {
        self.types().next().is_some()
    }

    /// The channel binding data for the type `name`, which the client has chosen.
    pub(crate) fn data(&self, name: &str) -> Option<&[u8]> {
        self.types().find(|(offered, _)| *offered == name).map(|(_, data)| data)
    }
}
