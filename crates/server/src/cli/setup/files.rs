//! Reads and writes the files of a site. A crash leaves no half file, and replaced settings keep their owner and mode.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};

use conclave_config::decode_text;

use super::{Outcome, say};

/// The maximum size of a file that the settings name. A bundle of all public CAs has about 200 KiB.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

/// The texts of the files that settings name, by the keys of those settings.
pub(super) type NamedFiles = BTreeMap<String, String>;

pub(super) struct NewFile {
    path: PathBuf,
    text: String,
    /// The only group that may read the file; `None` if everybody may.
    group: Option<u32>,
}

impl NewFile {
    pub fn public(path: PathBuf, text: String) -> NewFile {
        NewFile { path, text, group: None }
    }

    pub fn secret(path: PathBuf, text: String, group: u32) -> NewFile {
        NewFile { path, text, group: Some(group) }
    }

    pub fn exists(&self) -> bool {
        self.path.exists()
    }

    /// Reports only a new text. An equal one is written too, which gives a secret its group and mode.
    pub fn update(&self, out: &mut impl Write) -> Outcome {
        if has_text(&self.path, &self.text) { self.write(&mut io::sink()) } else { self.write(out) }
    }

    pub fn write(&self, out: &mut impl Write) -> Outcome {
        self.replace().map_err(|cause| cannot("write", &self.path, &cause))?;
        Ok(say(out, &format!("wrote {}", self.path.display()))?)
    }

    fn replace(&self) -> io::Result<()> {
        // A symbolic link stays one.
        let path = fs::canonicalize(&self.path).unwrap_or_else(|_| self.path.clone());
        let dir = parent_of(&path);
        fs::create_dir_all(dir)?;

        let draft = draft_of(&path);
        if draft.exists() {
            fs::remove_file(&draft)?;
        }

        let mode = if self.group.is_some() { 0o640 } else { 0o644 };
        let mut file = File::options().write(true).create_new(true).mode(mode).open(&draft)?;
        match fs::metadata(&path) {
            Ok(former) if self.group.is_none() => {
                fchown(&file, Some(former.uid()), Some(former.gid()))?;
                file.set_permissions(former.permissions())?;
            }
            _ => fchown(&file, None, self.group)?,
        }

        file.write_all(self.text.as_bytes())?;
        file.sync_all()?;

        fs::rename(draft, &path)?;
        File::open(dir)?.sync_all()
    }
}

/// An equal file is no obstacle, so that the command can be repeated.
pub(super) fn check_unedited(files: &[NewFile]) -> Result<(), String> {
    match files.iter().find(|file| file.path.exists() && !has_text(&file.path, &file.text)) {
        Some(file) => {
            Err(format!("{} exists with other settings, so nothing was written; move it away first", file.path.display()))
        }
        None => Ok(()),
    }
}

pub(super) fn has_text(path: &Path, text: &str) -> bool {
    read_text(path).is_ok_and(|found| found == text)
}

pub(super) fn read_text(path: &Path) -> Result<String, String> {
    let read = File::open(path).and_then(|file| read_up_to(file, TEXT_BYTES_MAX));
    let bytes = read.map_err(|cause| cannot("read", path, &cause))?;
    decode_text(&bytes).map_err(|cause| format!("{} {cause}", path.display()))
}

pub(super) fn read_up_to(source: impl Read, bytes_max: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        return Err(io::Error::other(format!("it has more than {bytes_max} bytes")));
    }
    Ok(bytes)
}

pub(super) fn draft_of(path: &Path) -> PathBuf {
    path.with_file_name(format!(".{}.part", path.file_name().unwrap_or_default().display()))
}

pub(super) fn parent_of(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

pub(super) fn cannot(verb: &str, path: &Path, cause: &io::Error) -> String {
    let advice = if cause.kind() == io::ErrorKind::PermissionDenied { "; run this command as root" } else { "" };
    format!("cannot {verb} {}: {cause}{advice}", path.display())
}
