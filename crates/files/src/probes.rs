//! Tries all that the life of a file needs: write, read, list and delete. Probes at the same time need different names.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use crate::Bucket;
use crate::store::entries;

/// The prefix of the objects that probes write. No file has this id.
const PREFIX: &str = "probe/";

const CONTENT: &[u8] = b"probe";

const OTHER_CONTENT: &str = "the bytes differ from those that were written";
const UNLISTED: &str = "the listing lacks what was just written";

impl Bucket {
    /// Checks that the server knows the bucket and accepts the keys. Changes nothing.
    pub async fn probe_listing(&self) -> io::Result<()> {
        self.list(PREFIX).await.map(drop)
    }

    /// Writes, reads, lists and deletes a tiny object. The error names the permission of the step that has failed.
    pub async fn probe_object(&self, name: &str) -> io::Result<()> {
        let key = format!("{PREFIX}{name}");
        self.put_body(&key, CONTENT.len() as u64, || CONTENT.into()).await.map_err(during("PutObject"))?;

        let found = self.find_probe(&key).await;
        let deleted = self.delete(&key).await.map_err(during("DeleteObject"));
        found.and(deleted)
    }

    async fn find_probe(&self, key: &str) -> io::Result<()> {
        self.read_probe(key).await.map_err(during("GetObject"))?;

        let listing = self.list(key).await.map_err(during("ListBucket"))?;
        ensure(listing.keys.iter().any(|listed| listed == key), UNLISTED)
    }

    async fn read_probe(&self, key: &str) -> io::Result<()> {
        let mut object = self.get(key, 0..CONTENT.len() as u64).await?;
        let mut content = Vec::new();
        while let Some(piece) = object.piece().await? {
            content.extend_from_slice(&piece);
        }
        ensure(content == CONTENT, OTHER_CONTENT)
    }
}

/// Writes, syncs, reads, lists and deletes a tiny file in a folder that exists. The call blocks.
pub fn probe_folder(folder: &Path, name: &str) -> io::Result<()> {
    let path = folder.join(name);
    // A crash may have left the file. The folder may be another user's, so the probe must follow no link.
    let _ = fs::remove_file(&path);
    let file = File::create_new(&path)?;

    let found = write_and_find(file, folder, &path);
    found.and(fs::remove_file(path))
}

fn write_and_find(mut file: File, folder: &Path, path: &Path) -> io::Result<()> {
    file.write_all(CONTENT)?;
    file.sync_data()?;

    ensure(fs::read(path)? == CONTENT, OTHER_CONTENT)?;
    ensure(entries(folder)?.iter().any(|listed| listed == path), UNLISTED)
}

fn during(action: &'static str) -> impl Fn(io::Error) -> io::Error {
    move |cause| io::Error::new(cause.kind(), format!("{cause} ({action})"))
}

fn ensure(holds: bool, otherwise: &'static str) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(otherwise)) }
}
