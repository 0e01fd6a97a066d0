//! The files of a move. They hold passwords and private messages, so only their owner can read them.

use std::fs::{self, DirBuilder, File};
use std::io::{self, BufReader, ErrorKind, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use conclave_config::Need;
use conclave_daemon::admin::call::CliError;
use conclave_xmpp::BareJid;
use conclave_xmpp::parser::Document;
use sha2::{Digest, Sha256};

use crate::cli::bulk::{NodeDisk, PartFile};

pub(in crate::cli) const ACCOUNTS: &str = "accounts";
pub(super) const ROOMS: &str = "rooms";

pub(super) type XmlFile = Document<BufReader<File>>;

/// The file of a room or an account in `dir`. A JID can be too long for a file name, so a hash stands for it.
pub(super) fn path_of(dir: &Path, jid: &BareJid) -> PathBuf {
    let hint: String = jid.local().unwrap_or_default().chars().filter(char::is_ascii_alphanumeric).take(32).collect();
    let hash = hex::encode(&Sha256::digest(jid.as_str())[..16]);
    dir.join(format!("{hint}_{hash}.xml"))
}

/// The entries of `dir`, sorted; none if it is missing. Hidden files and the backups of editors do not count.
pub(super) fn files_in(dir: &Path) -> Result<Vec<PathBuf>, CliError> {
    let mut paths: Vec<PathBuf> = match fs::read_dir(dir).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect()) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Vec::new(),
        listed => listed.map_err(|cause| unlisted(dir, &cause))?,
    };
    paths.retain(|path| !matches!(path.file_name().unwrap_or_default().as_encoded_bytes(), [b'.', ..] | [.., b'~']));
    paths.sort();
    Ok(paths)
}

/// Fails if `folder` has files of an earlier run. An import of the folder would bring a deleted room or account back with them.
pub(in crate::cli) fn check_unused(folder: &Path) -> Result<(), CliError> {
    for dir in [ACCOUNTS, ROOMS].map(|part| folder.join(part)) {
        if !files_in(&dir)?.is_empty() {
            return Err(CliError::Refused(format!("{} has files already; name a new folder", dir.display())));
        }
    }
    Ok(())
}

pub(super) fn open(path: &Path) -> Result<XmlFile, String> {
    if path.is_dir() {
        return Err("it is a folder; move its files up".to_owned());
    }
    if path
        .extension()
        .is_some_and(|ending| ["bz2", "gz", "tar", "tgz", "xz", "zip", "zst"].iter().any(|packed| ending == *packed))
    {
        return Err("the file is packed; unpack it".to_owned());
    }
    File::open(path)
        .map(|file| Document::new(BufReader::new(file)))
        .map_err(|cause| format!("cannot open the file: {}", Need::Read.explain(path, &cause)))
}

/// A file that gets its name when it is complete. Until then, an earlier file of that name stays.
pub(in crate::cli) struct NewFile {
    file: PartFile,
    path: PathBuf,
}

impl NewFile {
    /// Begins the file of a room or an account in `dir`, which is created if it is missing.
    pub fn create(dir: &Path, jid: &BareJid, disk: &NodeDisk) -> Result<NewFile, CliError> {
        let create = || PartFile::create(dir, ".", disk);
        let create_with_dir = || DirBuilder::new().recursive(true).mode(0o700).create(dir).and_then(|()| create());

        // Only the first of thousands of files lacks the folder.
        let file = create().or_else(|_| create_with_dir());
        Ok(NewFile { file: file.map_err(|cause| unwritten(dir, &cause))?, path: path_of(dir, jid) })
    }

    pub fn write(&mut self, text: &str) -> Result<(), CliError> {
        self.file.write_all(text.as_bytes()).map_err(|cause| unwritten(&self.path, &cause))
    }

    pub fn keep(self) -> Result<(), CliError> {
        self.file.keep(&self.path).map_err(|cause| unwritten(&self.path, &cause))
    }

    /// Until [`sync`] has followed, a power loss can cut the file.
    /// One call of that for many files is far quicker than two syncs for each.
    pub fn keep_unsynced(self) -> Result<(), CliError> {
        self.file.keep_unsynced(&self.path).map_err(|cause| unwritten(&self.path, &cause))
    }
}

/// Syncs the file system of `dir`, if that exists.
pub(super) fn sync(dir: &Path) -> Result<(), CliError> {
    match File::open(dir) {
        Err(cause) if cause.kind() == ErrorKind::NotFound => Ok(()),
        opened => opened.and_then(|dir| Ok(rustix::fs::syncfs(dir)?)).map_err(|cause| unwritten(dir, &cause)),
    }
}

pub(super) fn unlisted(dir: &Path, cause: &io::Error) -> CliError {
    CliError::Refused(format!("cannot list {}: {}", dir.display(), Need::Read.explain(dir, cause)))
}

fn unwritten(path: &Path, cause: &io::Error) -> CliError {
    CliError::Refused(format!("cannot write {}: {}", path.display(), Need::Visit.explain(path, cause)))
}
