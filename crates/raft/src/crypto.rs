//! The cryptography behind TLS.

use std::sync::Arc;

use rustls::crypto::{CryptoProvider, ring};

/// The algorithms for rustls.
#[expect(deprecated, reason = "ring lacks post-quantum key exchange; see SECURITY.md")]
pub fn crypto_provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
