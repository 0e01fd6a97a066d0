//! Why the transport cannot start.

use rustls::pki_types::pem;

/// Errors of [`super::Transport::start`]. The operator has to fix each of them.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TransportError {
    #[error("{what} is not valid PEM: {reason}. Use the file that starts with -----BEGIN.")]
    Pem { what: &'static str, reason: String },
    #[error(
        "{0} is not a valid DNS name, so no certificate can contain it: use only letters, digits and hyphens in the cluster name"
    )]
    Name(String),
    #[error(
        "the node's certificate does not list {0} as a subject alternative name: is it another node's? Issue one for this node."
    )]
    NotNamed(String),
    #[error("the cluster CA cannot be used: {0}")]
    Authority(String),
    #[error("{what} cannot be used: {error}")]
    Tls { what: &'static str, error: rustls::Error },
}

impl TransportError {
    pub(super) fn pem(what: &'static str, error: pem::Error) -> Self {
        let reason = match error {
            pem::Error::NoItemsFound => "it contains no PEM section of the expected type".to_owned(),
            other => other.to_string(),
        };
        Self::Pem { what, reason }
    }
}
