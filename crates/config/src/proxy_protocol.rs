//! Which listeners expect the PROXY protocol, and from whom.

use std::fmt;

use crate::{Network, Settings};

/// A kind of listener that can take the PROXY protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProxiedListener {
    /// For clients that use STARTTLS.
    C2s,
    /// For clients that use direct TLS.
    C2sTls,
    /// For web clients and files.
    WebSocket,
    /// For servers that use STARTTLS.
    S2s,
    /// For servers that use direct TLS.
    S2sTls,
    /// For components.
    Component,
}

impl ProxiedListener {
    pub(crate) const ALL: [Self; 6] = [Self::C2s, Self::C2sTls, Self::WebSocket, Self::S2s, Self::S2sTls, Self::Component];

    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|listener| listener.to_string() == text).ok_or_else(|| format!("{text:?} is unknown"))
    }
}

/// Writes the name of the setting that has the listener's addresses.
impl fmt::Display for ProxiedListener {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::C2s => "c2s",
            Self::C2sTls => "c2s_tls",
            Self::WebSocket => "websocket",
            Self::S2s => "s2s",
            Self::S2sTls => "s2s_tls",
            Self::Component => "component_listen",
        })
    }
}

impl Settings {
    /// The addresses whose connections to `listener` begin with a PROXY header.
    pub fn balancers(&self, listener: ProxiedListener) -> &[Network] {
        if self.proxy_protocol_listeners.contains(&listener) { &self.proxy_protocol_from } else { &[] }
    }
}
