//! The id of a file is its only protection. It tells nothing of the uploader, and a guessed id reaches no home.

use std::collections::BTreeSet;
use std::fmt;

use conclave_xmpp::keyed_hash;
use conclave_xmpp::upload::LINK_MARK;

const RANDOM_BYTES: usize = 16;
const SHARD_END: usize = RANDOM_BYTES + 2;
const ID_BYTES: usize = SHARD_END + 4;

/// How many links of one message count. Their changes must fit into a log entry.
const LINKED_MAX: usize = 100;

/// Unpredictable bytes, the masked number of the shard, and check bytes.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct FileId(pub [u8; ID_BYTES]);

impl FileId {
    /// The id of a new file of `shard`.
    pub fn new(key: &[u8; 32], random: [u8; RANDOM_BYTES], shard: u16) -> FileId {
        let mut id = [0; ID_BYTES];
        id[..RANDOM_BYTES].copy_from_slice(&random);
        id[RANDOM_BYTES..SHARD_END].copy_from_slice(&(shard ^ mask(key, &random)).to_be_bytes());
        let check = keyed_hash(key, &format!("check {}", hex::encode(&id[..SHARD_END])));
        id[SHARD_END..].copy_from_slice(&check[..ID_BYTES - SHARD_END]);
        FileId(id)
    }

    /// The id and the shard in `<id>/<name>`; `None` unless the id was made with this key. The name is not read.
    pub fn in_path(key: &[u8; 32], path: &str) -> Option<(FileId, u16)> {
        let text = path.split_once('/')?.0;
        let random = u128::from_str_radix(text.get(..2 * RANDOM_BYTES)?, 16).ok()?.to_be_bytes();
        let shard = u16::from_str_radix(text.get(2 * RANDOM_BYTES..2 * SHARD_END)?, 16).ok()? ^ mask(key, &random);
        let id = FileId::new(key, random, shard);
        is_same_secret(key, text, &id.to_string()).then_some((id, shard))
    }

    /// What looks like the id of a file in the links of a message. Any host counts, because `files_url` can change.
    pub fn linked_in(xml: &[u8]) -> BTreeSet<FileId> {
        let parse = |mark: usize| {
            let mut id = FileId::default();
            let digits = xml[mark + LINK_MARK.len()..].get(..2 * ID_BYTES)?;
            hex::decode_to_slice(digits, &mut id.0).ok().map(|()| id)
        };

        // Clients write each link twice: in the body, and as out-of-band data.
        memchr::memmem::find_iter(xml, LINK_MARK).filter_map(parse).take(2 * LINKED_MAX).collect()
    }

    /// The shard of the file; `None` unless the id was made with this key.
    pub fn shard(&self, key: &[u8; 32]) -> Option<u16> {
        FileId::in_path(key, &format!("{self}/")).map(|(_, shard)| shard)
    }

    /// The header `Authorization` of the upload.
    pub fn authorization(&self, key: &[u8; 32]) -> String {
        format!("Bearer {}", hex::encode(keyed_hash(key, &format!("put {self}"))))
    }

    /// Whether `given` is the header `Authorization` of the upload.
    pub fn is_authorized_by(&self, key: &[u8; 32], given: &str) -> bool {
        is_same_secret(key, given, &self.authorization(key))
    }
}

impl fmt::Display for FileId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

fn mask(key: &[u8; 32], random: &[u8]) -> u16 {
    let [high, low, ..] = keyed_hash(key, &format!("mask {}", hex::encode(random)));
    u16::from_be_bytes([high, low])
}

/// Compares keyed hashes, so that the time tells nothing about the first wrong character.
fn is_same_secret(key: &[u8; 32], given: &str, expected: &str) -> bool {
    keyed_hash(key, &format!("compare {given}")) == keyed_hash(key, &format!("compare {expected}"))
}
