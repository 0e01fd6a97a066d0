//! The identity of a node on its disk: `DIR/identity/` with `node.json`, `ca.pem`, `cert.pem` and `key.pem`, and with
//! `founding.json` on a node that is to begin a cluster, or `entering` on one that has let itself in and has not registered yet.

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use conclave_raft::NodeId;
use serde::{Deserialize, Serialize};

use super::error::IdentityError;

/// The format of the files. A file with another number was written by another version of the program.
const FORMAT: u32 = 1;

const NODE: &str = "node.json";
const FOUNDING: &str = "founding.json";
const ENTERING: &str = "entering";

/// The identity of a node, as its files have it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct StoredIdentity {
    pub record: NodeRecord,
    /// The CA certificate, PEM.
    pub ca: String,
    /// The node's certificate, PEM.
    pub certificate: String,
    /// The node's private key, PEM.
    pub key: String,
}

/// `node.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NodeRecord {
    pub format: u32,
    /// The cluster's name, a DNS name.
    pub cluster: String,
    pub node: u32,
    /// The address of this node that the other nodes were given, `host:port`.
    pub address: Option<String>,
    /// The addresses of the other nodes when this was written. Any of these nodes tells where all of them are now.
    pub peers: BTreeMap<u32, String>,
}

/// `founding.json`: the cluster that the first node is to begin. The file is deleted once the beginning is committed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Founding {
    pub format: u32,
    /// How many shards the cluster has; `None`: as many as the settings say.
    pub shards: Option<u16>,
    /// How many nodes must be registered before the shards are placed; `None`: as many as the settings say.
    pub wait_for: Option<u32>,
    /// The CA's private key, PEM.
    pub ca_key: String,
    /// Nodes that already have their identity, and their addresses.
    pub invited: BTreeMap<u32, String>,
}

impl StoredIdentity {
    /// The identity as `conclave_raft` takes it.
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

/// The folder of the identity.
pub(super) fn directory(dir: &Path) -> PathBuf {
    dir.join("identity")
}

/// Reads the identity; `None` if the directory has none.
pub(super) fn load(dir: &Path) -> Result<Option<StoredIdentity>, IdentityError> {
    let folder = directory(dir);
    let path = folder.join(NODE);
    let Some(text) = read_if_there(&path)? else { return Ok(None) };
    let record: NodeRecord = parse(&path, &text)?;
    let file = |name: &str| read(&folder.join(name));
    Ok(Some(StoredIdentity { record, ca: file("ca.pem")?, certificate: file("cert.pem")?, key: file("key.pem")? }))
}

/// Reads the cluster that this node is to begin, if it is to begin one.
pub(super) fn founding(dir: &Path) -> Result<Option<Founding>, IdentityError> {
    let path = directory(dir).join(FOUNDING);
    let Some(text) = read_if_there(&path)? else { return Ok(None) };
    parse(&path, &text).map(Some)
}

/// Deletes `founding.json`, because the cluster has begun.
pub(super) fn founded(dir: &Path) -> Result<(), IdentityError> {
    let path = directory(dir).join(FOUNDING);
    fs::remove_file(&path).map_err(|cause| IdentityError::File("delete", path, cause))
}

/// Gives the directory an identity; it must have none. `node.json` comes last, so that a half-written identity counts as none.
pub(super) fn store(dir: &Path, identity: &StoredIdentity, founding: Option<&Founding>) -> Result<(), IdentityError> {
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

/// Writes `node.json` again when other nodes have moved.
pub(super) fn rewrite(dir: &Path, record: &NodeRecord) -> Result<(), IdentityError> {
    write(&directory(dir).join(NODE), &render(record))
}

/// Records that the node has joined through a seed, and has not registered yet.
pub(super) fn enters(dir: &Path) -> Result<(), IdentityError> {
    write(&directory(dir).join(ENTERING), "This node has not registered with its cluster yet.\n")
}

/// The node has registered.
pub(super) fn has_entered(dir: &Path) -> Result<(), IdentityError> {
    let path = directory(dir).join(ENTERING);
    match fs::remove_file(&path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => Err(IdentityError::File("delete", path, cause)),
        _ => Ok(()),
    }
}

/// Gives up the identity of a node that has let itself in and never registered, and returns whether it is one. It has no data. The
/// identity goes last, so that this can be repeated.
pub(super) fn give_up(dir: &Path) -> Result<bool, IdentityError> {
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

/// Refuses a directory that has an identity, or data without one. A directory belongs to one node for ever.
pub(super) fn check_free(dir: &Path) -> Result<(), IdentityError> {
    if directory(dir).join(NODE).exists() {
        return Err(IdentityError::Taken(dir.to_owned()));
    }
    if dir.join("raft").exists() {
        return Err(IdentityError::Orphaned(dir.to_owned()));
    }
    Ok(())
}

/// The field that every format of these files has.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// Reads the number of the format first, because a newer format may lack all other fields.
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

fn read_if_there(path: &Path) -> Result<Option<String>, IdentityError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(IdentityError::File("read", path.to_owned(), cause)),
    }
}

/// Writes the file atomically, even across a power failure.
fn write(path: &Path, text: &str) -> Result<(), IdentityError> {
    let temporary = path.with_extension("new");
    let written = || -> io::Result<()> {
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)?;
        path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
    };
    written().map_err(|cause| IdentityError::File("write", path.to_owned(), cause))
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
