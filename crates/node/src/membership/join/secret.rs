//! The secret of the cluster. Its file is read at each use, so it can be changed without a restart.

use std::io;
use std::path::{Path, PathBuf};

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use conclave_config::{EncodingError, Entering, Need, decode_text};

/// The minimum length of a cluster secret, in bytes. An attacker who guesses the secret can read all data of the cluster.
const BYTES_MIN: usize = 32;

/// The maximum size of the secret file.
const FILE_BYTES_MAX: u64 = 64 * 1024;

#[derive(Debug, thiserror::Error)]
pub enum SecretError {
    #[error("`cluster_secret_file` {path} cannot be read: {why}", path = .0.display(), why = Need::Read.explain(.0, .1))]
    File(PathBuf, io::Error),
    /// The file is not text.
    #[error("`cluster_secret_file` {path} {1}", path = .0.display())]
    Encoding(PathBuf, EncodingError),
    #[error(
        "{path}:{1}: the secret has {2} bytes, but the minimum is {BYTES_MIN}; generate one with `openssl rand -hex 32`",
        path = .0.display()
    )]
    Short(PathBuf, usize, usize),
    #[error("{} has no secret (lines that begin with # are comments); generate one with `openssl rand -hex 32`", .0.display())]
    Empty(PathBuf),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Side {
    Caller,
    Member,
}

impl Side {
    /// The prefix of this side's MAC input. It differs between the sides, so one side cannot replay the other's MAC.
    fn context(self) -> &'static [u8] {
        match self {
            Side::Caller => b"conclave entering, caller",
            Side::Member => b"conclave entering, member",
        }
    }
}

/// The secrets in the file, one per line. This node uses the first for its own calls, and accepts any of them from callers.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Secrets(Vec<String>);

impl Secrets {
    /// Reads the file of cluster secrets. Ignores empty lines, comments, surrounding whitespace and byte order marks.
    pub fn read(path: &Path) -> Result<Secrets, SecretError> {
        let file = |cause| SecretError::File(path.to_owned(), cause);
        let length = std::fs::metadata(path).map_err(file)?.len();
        if length > FILE_BYTES_MAX {
            return Err(file(io::Error::other(format!("it has {length} bytes, but the maximum is {FILE_BYTES_MAX}"))));
        }
        let text = decode_text(&std::fs::read(path).map_err(file)?);
        Secrets::parse(path, &text.map_err(|cause| SecretError::Encoding(path.to_owned(), cause))?)
    }

    fn parse(path: &Path, text: &str) -> Result<Secrets, SecretError> {
        let text = text.replace("\r\n", "\n");
        let lines = text.split(['\n', '\r']).map(|line| line.trim_start_matches('\u{feff}').trim()).enumerate();
        let lines = lines.filter(|(_, line)| !line.is_empty() && !is_comment(line));
        let secrets = lines.map(|(at, line)| match line.len() {
            BYTES_MIN.. => Ok(line.to_owned()),
            length => Err(SecretError::Short(path.to_owned(), at + 1, length)),
        });
        let secrets = secrets.collect::<Result<Vec<_>, _>>()?;
        if secrets.is_empty() { Err(SecretError::Empty(path.to_owned())) } else { Ok(Secrets(secrets)) }
    }

    /// The secret that this node uses when it calls a seed.
    pub fn first(&self) -> &str {
        self.0.first().map_or("", String::as_str)
    }

    /// Finds the secret that `side` used for `proof`, an HMAC over the TLS keying material `exported`. Returns `None` if no
    /// secret matches.
    pub fn proved(&self, side: Side, exported: &[u8], proof: &[u8]) -> Option<&str> {
        self.0.iter().map(String::as_str).find(|secret| mac(secret, side, exported).verify_slice(proof).is_ok())
    }
}

/// Whether `line` is a comment. A line that starts with `;` or `//` is a comment only if it contains a space. The reason is that
/// a base64 secret may start with `//`.
fn is_comment(line: &str) -> bool {
    line.starts_with('#') || ((line.starts_with(';') || line.starts_with("//")) && line.contains(' '))
}

/// Checks the secret file, as the node does when it starts.
pub fn check_secret(entering: &Entering) -> Result<(), SecretError> {
    Secrets::read(&entering.secret_file).map(drop)
}

/// An HMAC by which `side` proves that it knows `secret`. It covers `exported`, the TLS connection's exported keying material.
pub(super) fn proof(secret: &str, side: Side, exported: &[u8]) -> Vec<u8> {
    mac(secret, side, exported).finalize().into_bytes().to_vec()
}

fn mac(secret: &str, side: Side, exported: &[u8]) -> Hmac<Sha256> {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC takes keys of any length");
    mac.update(side.context());
    mac.update(exported);
    mac
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Secrets, String> {
        Secrets::parse(Path::new("secret"), text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_file_is_read_as_people_save_it() {
        let (one, other) = ("a".repeat(64), "b".repeat(32));
        let plain = parse(&format!("{one}\n{other}\n")).unwrap();
        assert!(plain == parse(&format!("\u{feff}{one} \r\n\r\n{other}")).unwrap());
        assert!(plain == parse(&format!("{one}\r{other}\r")).unwrap());
        assert_eq!(plain.first(), one);
        let short = parse(&format!("{one}\nsecret")).err().unwrap();
        assert_eq!(short, "secret:2: the secret has 6 bytes, but the minimum is 32; generate one with `openssl rand -hex 32`");
        assert!(parse("\n").err().unwrap().contains("has no secret"));
    }

    #[test]
    fn a_comment_is_no_secret() {
        let secret = format!("//{}", "a".repeat(42));
        for mark in ["#", "  # ", "; ", "// "] {
            let comment = format!("{mark}the same on all nodes, never commit this file\n");
            assert!(parse(&comment).err().unwrap().contains("has no secret"), "{comment}");
            assert_eq!(parse(&format!("{comment}# old\n{secret}\n")).unwrap().0, [secret.as_str()]);
        }
    }

    #[test]
    fn a_file_in_utf_16_has_the_same_secret() {
        let (file, secret) = (tempfile::NamedTempFile::new().unwrap(), "a".repeat(32));
        let wide: Vec<u8> = format!("\u{feff}{secret}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(&file, wide).unwrap();
        assert_eq!(Secrets::read(file.path()).unwrap().first(), secret);
    }

    #[test]
    fn a_proof_is_good_for_its_side_and_its_connection() {
        let secrets = parse(&format!("{}\n{}", "a".repeat(32), "b".repeat(32))).unwrap();
        let proof = proof(&"b".repeat(32), Side::Caller, b"one");
        assert_eq!(secrets.proved(Side::Caller, b"one", &proof), Some("b".repeat(32).as_str()));
        assert_eq!(secrets.proved(Side::Member, b"one", &proof), None);
        assert_eq!(secrets.proved(Side::Caller, b"other", &proof), None);
        assert_eq!(secrets.proved(Side::Caller, b"one", &proof[..31]), None);
    }
}
