//! The keys of the bucket. Their file may change while the node runs.

use std::path::{Path, PathBuf};

use rusty_s3::Credentials;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

pub(super) struct KeysFile {
    path: PathBuf,
    /// Reads take turns at this lock, so that old keys never replace newer ones.
    last_valid: Mutex<Credentials>,
}

pub(super) struct Keys {
    pub credentials: Credentials,
    /// Why the file is unusable now. The credentials are then its last valid ones: another program may be writing it.
    pub flaw: Option<String>,
}

impl KeysFile {
    pub fn open(path: &Path) -> Result<KeysFile, String> {
        Ok(KeysFile { path: path.to_owned(), last_valid: Mutex::new(read(path)?) })
    }

    pub async fn current(&self) -> Keys {
        let mut last_valid = self.last_valid.lock().await;
        let path = self.path.clone();
        let found = spawn_blocking(move || read(&path)).await.unwrap_or_else(|cause| Err(cause.to_string()));

        if let Ok(credentials) = &found {
            last_valid.clone_from(credentials);
        }
        Keys { credentials: last_valid.clone(), flaw: found.err() }
    }
}

fn read(path: &Path) -> Result<Credentials, String> {
    let named = |why: &str| format!("`files_s3_keys_file` {} {why}", path.display());
    let text = std::fs::read_to_string(path).map_err(|cause| named(&format!("cannot be read: {cause}")))?;

    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [id, secret] => Ok(Credentials::new(id, secret)),
        [id, secret, token] => Ok(Credentials::new_with_token(id, secret, token)),
        _ => Err(named("must have the access key id, the secret key and an optional session token, separated by spaces")),
    }
}
