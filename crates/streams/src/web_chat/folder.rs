//! Reads the folder `dist` of Converse.js into memory.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use conclave_config::Need;

use super::{Asset, JAVASCRIPT};

/// The maximum number of files and folders, also of skipped ones. Converse 14 has about 420; far more mean a wrong folder.
pub(super) const ENTRIES_MAX: usize = 2_000;

/// The maximum size of all served files, which stay in memory. Converse 14 has 10 MB.
pub(super) const BYTES_MAX: u64 = 64 << 20;

/// The files that the page loads.
pub(super) const REQUIRED: [&str; 2] = ["converse.min.js", "converse.min.css"];

#[derive(Debug, thiserror::Error)]
pub(super) enum FolderError {
    #[error("cannot read {0}: {why}", why = Need::Read.explain(.0, .1))]
    Unreadable(PathBuf, io::Error),
    #[error("it has more than {max} files; name the folder `dist` of Converse.js", max = ENTRIES_MAX)]
    TooMany,
    #[error("it has more than {max} MiB; name the folder `dist` of Converse.js", max = BYTES_MAX >> 20)]
    TooLarge,
    #[error("it has no regular file {0}; name the folder `dist` of Converse.js")]
    Lacks(&'static str),
}

/// The files by their relative paths, without links, dot files and unknown types.
pub(super) fn read(dir: &Path) -> Result<BTreeMap<String, Asset>, FolderError> {
    let mut walk = Walk::default();
    walk.add_folder(dir, "")?;

    match REQUIRED.into_iter().find(|name| !walk.assets.contains_key(*name)) {
        Some(name) => Err(FolderError::Lacks(name)),
        None => Ok(walk.assets),
    }
}

#[derive(Default)]
struct Walk {
    assets: BTreeMap<String, Asset>,
    entries: usize,
    bytes: u64,
}

impl Walk {
    fn add_folder(&mut self, dir: &Path, prefix: &str) -> Result<(), FolderError> {
        let unreadable = |cause| FolderError::Unreadable(dir.to_owned(), cause);

        for entry in fs::read_dir(dir).map_err(unreadable)? {
            self.entries += 1;
            if self.entries > ENTRIES_MAX {
                return Err(FolderError::TooMany);
            }

            let entry = entry.map_err(unreadable)?;
            let Some(name) = entry.file_name().into_string().ok().filter(|name| !name.starts_with('.')) else { continue };

            // This does not follow a link, which could lead to the node's keys.
            let kind = entry.file_type().map_err(unreadable)?;
            if kind.is_dir() {
                self.add_folder(&entry.path(), &format!("{prefix}{name}/"))?;
            } else if let Some(media_type) = media_type(&name).filter(|_| kind.is_file()) {
                let body = self.read_file(&entry.path())?;
                self.assets.insert(format!("{prefix}{name}"), Asset::new(media_type, body.into()));
            }
        }
        Ok(())
    }

    fn read_file(&mut self, path: &Path) -> Result<Vec<u8>, FolderError> {
        let unreadable = |cause| FolderError::Unreadable(path.to_owned(), cause);
        let file = File::open(path).map_err(unreadable)?;
        let size = file.metadata().map_err(unreadable)?.len();

        self.bytes = self.bytes.saturating_add(size);
        if self.bytes > BYTES_MAX {
            return Err(FolderError::TooLarge);
        }

        let mut body = Vec::with_capacity(size as usize);
        file.take(size).read_to_end(&mut body).map_err(unreadable)?;
        Ok(body)
    }
}

/// HTML and source maps are left out on purpose.
fn media_type(name: &str) -> Option<&'static str> {
    Some(match name.rsplit_once('.')?.1 {
        "js" => JAVASCRIPT,
        "css" => "text/css; charset=utf-8",
        "json" => "application/json",
        "wasm" => "application/wasm",
        "png" => "image/png",
        "svg" => "image/svg+xml",
        "ico" => "image/x-icon",
        "mp3" => "audio/mpeg",
        "ogg" => "audio/ogg",
        "ttf" => "font/ttf",
        "woff2" => "font/woff2",
        _ => return None,
    })
}
