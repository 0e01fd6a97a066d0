//! The channel binding `tls-unique` (RFC 5929 §3), which is the default of SCRAM under TLS 1.2 (RFC 5802 §6.1).
//!
//! To offer no -PLUS mechanism under TLS 1.2 would allow a downgrade: a man in the middle chooses the version of its own connection
//! to the server, which would then have to accept the flag `y`.
//!
//! rustls does not expose the Finished messages. It computes them with the PRF of the cipher suite, so this module wraps that PRF.

use std::cell::Cell;
use std::sync::{Arc, LazyLock};

use tokio_rustls::rustls::crypto::tls12::Prf;
use tokio_rustls::rustls::crypto::{ActiveKeyExchange, CipherSuiteCommon, CryptoProvider};
use tokio_rustls::rustls::{Error, HandshakeKind, ServerConnection, SupportedCipherSuite, Tls12CipherSuite};

/// The PRF's label for the first Finished message of a full handshake (RFC 5246 §7.4.9).
const CLIENT_FINISHED_LABEL: &[u8] = b"client finished";

tokio::task_local! {
    /// All connections share the PRF, so it reports to the handshake that is being polled.
    static CLIENT_FINISHED: Cell<Option<Vec<u8>>>;
}

/// The node's usual provider, whose handshakes [`record`] can observe.
pub(super) static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
    let mut provider = Arc::unwrap_or_clone(conclave_node::crypto_provider());

    for suite in &mut provider.cipher_suites {
        if let SupportedCipherSuite::Tls12(suite) = suite {
            *suite = with_recording_prf(suite);
        }
    }
    Arc::new(provider)
});

/// The `verify_data` of the client's Finished message; `None` under TLS 1.3.
#[derive(Default)]
pub(super) struct ClientFinished(Option<Vec<u8>>);

impl ClientFinished {
    /// `None` for a resumed session. Without the extended master secret, a man in the middle can give two resumed connections the
    /// same Finished messages (RFC 7627 §1), and rustls does not tell whether a session has that secret.
    pub(super) fn into_binding(self, connection: &ServerConnection) -> Option<Vec<u8>> {
        self.0.filter(|_| connection.handshake_kind() == Some(HandshakeKind::Full))
    }
}

/// Runs one handshake whose configuration has [`PROVIDER`].
pub(super) async fn record<T>(handshake: impl Future<Output = T>) -> (T, ClientFinished) {
    let recorded = async {
        let outcome = handshake.await;
        (outcome, ClientFinished(CLIENT_FINISHED.with(Cell::take)))
    };
    CLIENT_FINISHED.scope(Cell::new(None), recorded).await
}

/// rustls needs static suites. This runs once for each, so the leak is bounded.
fn with_recording_prf(suite: &Tls12CipherSuite) -> &'static Tls12CipherSuite {
    let common = CipherSuiteCommon { ..suite.common };
    let prf_provider = Box::leak(Box::new(RecordingPrf(suite.prf_provider)));

    Box::leak(Box::new(Tls12CipherSuite { common, prf_provider, ..*suite }))
}

struct RecordingPrf(&'static dyn Prf);

impl Prf for RecordingPrf {
    fn for_key_exchange(
        &self,
        output: &mut [u8; 48],
        exchange: Box<dyn ActiveKeyExchange>,
        peer_key: &[u8],
        label: &[u8],
        seed: &[u8],
    ) -> Result<(), Error> {
        self.0.for_key_exchange(output, exchange, peer_key, label, seed)
    }

    fn for_secret(&self, output: &mut [u8], secret: &[u8], label: &[u8], seed: &[u8]) {
        self.0.for_secret(output, secret, label, seed);

        if label == CLIENT_FINISHED_LABEL {
            // The HTTP API needs no binding, and shakes hands outside of `record`.
            let _ = CLIENT_FINISHED.try_with(|finished| finished.set(Some(output.to_vec())));
        }
    }
}
