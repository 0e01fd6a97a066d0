//! The identity of a node on its disk: `DIR/identity/` with `node.json`, `ca.pem`, `cert.pem` and `key.pem`. A node that is to
//! create a cluster also has `founding.json`. A node that has joined through a seed has the marker file `entering` until it
//! registers with meta.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use conclave_raft::NodeId;
use conclave_raft::directory::{Durability, replace_file};
use serde::{Deserialize, Serialize};

use super::error::IdentityError;

/// The version of the file format.
const FORMAT: u32 = 1;

const NODE: &str = "node.json";
const FOUNDING: &str = "founding.json";
const ENTERING: &str = "entering";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct StoredIdentity {
    pub record: NodeRecord,
    /// The CA certificate, PEM.
    pub ca: String,
    /// The node's certificate, PEM.
    pub certificate: String,
    /// The node's private key, PEM.
    pub key: String,
}

/// The contents of `node.json`, the file that identifies this node and its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeRecord {
    pub format: u32,
    /// The cluster's name, a DNS name.
    pub cluster: String,
    pub node: u32,
    /// The address (`host:port`) at which the other nodes were told to reach this node.
    pub address: Option<String>,
    /// The addresses of the other nodes when the file was written. One reachable node is enough to learn the current addresses.
    pub peers: BTreeMap<u32, String>,
}

/// `founding.json`: the parameters for creating a cluster. The first node deletes the file once the creation is committed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Founding {
    pub format: u32,
    /// The number of shards; `None`: use the `shards` setting.
    pub shards: Option<u16>,
    /// How many nodes must register before the shards are placed; `None`: use the `initial_nodes` setting.
    pub wait_for: Option<u32>,
    /// The CA's private key, PEM.
    pub ca_key: String,
    /// The peer addresses, by node id, of the nodes whose identities were created in advance.
    pub invited: BTreeMap<u32, String>,
}

impl StoredIdentity {
    /// Converts to the identity type of `conclave_raft`.
    pub fn proof(&self) -> conclave_raft::Identity {
        conclave_raft::Identity {
            cluster: self.record.cluster.clone(),
            node: NodeId(u64::from(self.record.node)),
            ca: self.ca.clone().into(),
            certificate: self.certificate.clone().into(),
            key: self.key.clone().into(),
        }
    }
}

impl NodeRecord {
    pub fn new(cluster: String, node: u32, address: Option<String>, peers: BTreeMap<u32, String>) -> NodeRecord {
        NodeRecord { format: FORMAT, cluster, node, address, peers }
    }
}

impl Founding {
    pub fn new(shards: Option<u16>, wait_for: Option<u32>, ca_key: String, invited: BTreeMap<u32, String>) -> Founding {
        Founding { format: FORMAT, shards, wait_for, ca_key, invited }
    }
}

pub(crate) fn directory(dir: &Path) -> PathBuf {
    dir.join("identity")
}

/// Reads the identity; `None` if the directory has none.
pub(crate) fn load(dir: &Path) -> Result<Option<StoredIdentity>, IdentityError> {
    let folder = directory(dir);
    let Some(record) = read_json(&folder.join(NODE))? else { return Ok(None) };
    let file = |name: &str| read(&folder.join(name));
    Ok(Some(StoredIdentity { record, ca: file("ca.pem")?, certificate: file("cert.pem")?, key: file("key.pem")? }))
}

/// Reads `founding.json`; `None` if this node has no cluster to create.
pub(crate) fn founding(dir: &Path) -> Result<Option<Founding>, IdentityError> {
    read_json(&directory(dir).join(FOUNDING))
}

/// Deletes `founding.json`. Call it once the cluster is initialized.
pub(crate) fn founded(dir: &Path) -> Result<(), IdentityError> {
    let path = directory(dir).join(FOUNDING);
    fs::remove_file(&path).map_err(|cause| IdentityError::File("delete", path, cause))
}

/// Writes an identity into a directory that has none. `node.json` is written last, so that `load` ignores a half-written
/// identity.
pub(crate) fn store(dir: &Path, identity: &StoredIdentity, founding: Option<&Founding>) -> Result<(), IdentityError> {
    check_free(dir)?;
    let folder = directory(dir);
    conclave_raft::directory::make(&folder).map_err(|cause| IdentityError::File("make", folder.clone(), cause))?;
    write(&folder.join("ca.pem"), &identity.ca)?;
    write(&folder.join("cert.pem"), &identity.certificate)?;
    write(&folder.join("key.pem"), &identity.key)?;
    if let Some(founding) = founding {
        write(&folder.join(FOUNDING), &render(founding))?;
    }
    write(&folder.join(NODE), &render(&identity.record))
}

/// Rewrites `node.json` after the addresses of other nodes have changed.
pub(crate) fn rewrite(dir: &Path, record: &NodeRecord) -> Result<(), IdentityError> {
    write(&directory(dir).join(NODE), &render(record))
}

/// Records that the node has joined the cluster through a seed, but has not registered with meta yet.
pub(crate) fn enters(dir: &Path) -> Result<(), IdentityError> {
    write(&directory(dir).join(ENTERING), "This node has not registered with its cluster yet.\n")
}

pub(crate) fn has_entered(dir: &Path) -> Result<(), IdentityError> {
    let path = directory(dir).join(ENTERING);
    match fs::remove_file(&path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => Err(IdentityError::File("delete", path, cause)),
        _ => Ok(()),
    }
}

/// Undoes an unfinished join: the node got its identity from a seed, but never registered with meta. Such a node has no data to
/// lose. Returns false if there is no such join.
///
/// Deletes the Raft directory first and the identity last, so that an interrupted call can be retried.
pub(crate) fn give_up(dir: &Path) -> Result<bool, IdentityError> {
    if !directory(dir).join(ENTERING).exists() {
        return Ok(false);
    }
    for folder in [super::raft_dir(dir), directory(dir)] {
        match fs::remove_dir_all(&folder) {
            Err(cause) if cause.kind() != io::ErrorKind::NotFound => return Err(IdentityError::File("delete", folder, cause)),
            _ => {}
        }
    }
    Ok(true)
}

/// Fails if the directory already has an identity or data. A directory belongs to one node for ever.
pub(crate) fn check_free(dir: &Path) -> Result<(), IdentityError> {
    if directory(dir).join(NODE).exists() {
        return Err(IdentityError::Taken(dir.to_owned()));
    }
    if dir.join("raft").exists() {
        return Err(IdentityError::Orphaned(dir.to_owned()));
    }
    Ok(())
}

/// The version field, which every format of the identity's JSON files has.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// Checks the format version before parsing the rest, because a newer format may lack all other fields.
fn parse<T: for<'de> Deserialize<'de>>(path: &Path, text: &str) -> Result<T, IdentityError> {
    let content = |cause: serde_json::Error| IdentityError::Content(path.to_owned(), cause.to_string());
    let Format { format } = serde_json::from_str(text).map_err(content)?;
    match format {
        FORMAT => serde_json::from_str(text).map_err(content),
        newer if newer > FORMAT => Err(IdentityError::Newer(path.to_owned())),
        other => Err(IdentityError::Content(path.to_owned(), format!("unknown format version {other}"))),
    }
}

fn render(record: &impl Serialize) -> String {
    let text = serde_json::to_string_pretty(record).expect("maps with text keys and numbers can be written");
    text + "\n"
}

fn read(path: &Path) -> Result<String, IdentityError> {
    fs::read_to_string(path).map_err(|cause| IdentityError::File("read", path.to_owned(), cause))
}

/// `None` if there is no such file.
fn read_json<T: for<'de> Deserialize<'de>>(path: &Path) -> Result<Option<T>, IdentityError> {
    match fs::read_to_string(path) {
        Ok(text) => parse(path, &text).map(Some),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(IdentityError::File("read", path.to_owned(), cause)),
    }
}

/// Writes the file atomically, even across a power failure.
fn write(path: &Path, text: &str) -> Result<(), IdentityError> {
    replace_file(path, text.as_bytes(), 0o600, Durability::Synced)
        .map_err(|cause| IdentityError::File("write", path.to_owned(), cause))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_newer_version_wrote_is_no_damage() {
        let said = |text: &str| parse::<NodeRecord>(Path::new("node.json"), text).unwrap_err().to_string();
        let newer = said(r#"{"format": 9, "called": "anything"}"#);
        assert_eq!(newer, "node.json was written by a newer version of Conclave; start that version. Nothing was changed");
        assert!(said(r#"{"format": 1}"#).contains("missing field"), "{}", said(r#"{"format": 1}"#));
        assert!(said("{").contains("restore it"));
    }
}
