//! The join token: one line of text with the whole identity of an invited node. Anyone who has the token can run that node, so it
//! is as secret as a password. If several data directories use one token, only the first becomes the node.

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};

use super::error::{IdentityError, JoinError};
use super::identity::{self, NodeRecord, StoredIdentity};

const FORMAT: u32 = 1;

/// The maximum size of a token. A typical token has about 2 KiB, and even that of a very large cluster fits.
const BYTES_MAX: usize = 256 * 1024;

/// The identity of an invited node. [`fmt::Display`] writes the token itself, which is a secret. [`fmt::Debug`] shows no secret.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JoinToken {
    pub(super) format: u32,
    pub(super) cluster: String,
    pub(super) node: u32,
    pub(super) address: String,
    pub(super) peers: BTreeMap<u32, String>,
    pub(super) ca: String,
    pub(super) certificate: String,
    pub(super) key: String,
}

impl JoinToken {
    pub(super) fn new(identity: StoredIdentity, address: String) -> JoinToken {
        let StoredIdentity { record, ca, certificate, key } = identity;
        let NodeRecord { cluster, node, peers, .. } = record;
        JoinToken { format: FORMAT, cluster, node, address, peers, ca, certificate, key }
    }

    pub fn node(&self) -> u32 {
        self.node
    }

    /// The new node's peer address, `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Reads a token as `conclave cluster invite` printed it.
    pub fn parse(text: &str) -> Result<JoinToken, JoinError> {
        let text = text.trim().trim_start_matches('\u{feff}').trim_start();
        if text.len() > BYTES_MAX {
            return Err(JoinError::Token(format!("it has {} bytes, but the maximum is {BYTES_MAX}", text.len())));
        }
        let bytes = URL_SAFE_NO_PAD.decode(text).map_err(|cause| JoinError::Token(cause.to_string()))?;
        let token: JoinToken = serde_json::from_slice(&bytes).map_err(|cause| JoinError::Token(cause.to_string()))?;
        if token.format != FORMAT {
            let text = format!("it has format {}, but this version supports only format {FORMAT}", token.format);
            return Err(JoinError::Token(text));
        }
        Ok(token)
    }

    fn identity(self) -> StoredIdentity {
        let JoinToken { cluster, node, address, peers, ca, certificate, key, .. } = self;
        StoredIdentity { record: NodeRecord::new(cluster, node, Some(address), peers), ca, certificate, key }
    }
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let json = serde_json::to_vec(self).map_err(|_| fmt::Error)?;
        f.write_str(&URL_SAFE_NO_PAD.encode(json))
    }
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Omit the token's private key, which must never be logged.
        f.debug_struct("Token").field("cluster", &self.cluster).field("node", &self.node).finish_non_exhaustive()
    }
}

/// Turns an empty directory into the invited node. The node joins when it is started.
///
/// # Errors
/// The token cannot be read, or the directory already belongs to a node.
pub fn join(dir: &Path, token: &str) -> Result<JoinToken, JoinError> {
    let token = JoinToken::parse(token)?;
    identity::store(dir, &token.clone().identity(), None).map_err(|cause: IdentityError| JoinError::Identity(cause))?;
    Ok(token)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token() -> JoinToken {
        let text = |text: &str| text.to_owned();
        let record = NodeRecord::new(text("c"), 2, None, BTreeMap::from([(1, text("10.0.0.1:7000"))]));
        let identity = StoredIdentity { record, ca: text("ca"), certificate: text("cert"), key: text("key") };
        JoinToken::new(identity, text("10.0.0.2:7000"))
    }

    #[test]
    fn a_token_makes_one_directory_a_node_and_no_other_node_of_it() {
        let dir = tempfile::tempdir().unwrap();
        let text = token().to_string();
        join(dir.path(), &format!("\u{feff} {text}\r\n")).unwrap();
        let stored = identity::load(dir.path()).unwrap().unwrap();
        assert_eq!(stored, token().identity());
        let again = join(dir.path(), &text).unwrap_err();
        assert!(matches!(again, JoinError::Identity(IdentityError::Taken(_))), "{again}");
    }

    #[test]
    fn what_is_no_token_is_said_to_be_none() {
        let dir = tempfile::tempdir().unwrap();
        let whole = token().to_string();
        for text in ["", "hello", "!", &whole[..whole.len() / 2]] {
            assert!(matches!(join(dir.path(), text), Err(JoinError::Token(_))), "{text}");
        }
        let newer = JoinToken { format: 2, ..token() }.to_string();
        let said = join(dir.path(), &newer).unwrap_err().to_string();
        assert!(said.contains("format 2"), "{said}");
        assert!(identity::load(dir.path()).unwrap().is_none());
    }
}
