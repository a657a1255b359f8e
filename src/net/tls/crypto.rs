//! Chooses the implementation of the cryptography.

use std::sync::Arc;

use tokio_rustls::rustls::crypto::{CryptoProvider, ring};

/// Gives libraries that make their own connections the same cryptography, unless the program has
/// already chosen one.
pub fn install_provider() {
    let _ = Arc::unwrap_or_clone(provider()).install_default();
}

/// Returns the functions that encrypt and sign.
#[expect(
    deprecated,
    reason = "the replacement with post-quantum algorithms takes much longer to compile"
)]
pub(super) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}
