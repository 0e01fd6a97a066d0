//! Secrets as files, as the kubelet lays them out: a change swaps one link, so a reader never sees half of it.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

/// The directory of all secrets, in memory.
const DIR: &str = "/run/secrets";

/// Where a secret is mounted from.
pub fn dir(name: &str) -> PathBuf {
    Path::new(DIR).join(name)
}

/// Writes the files of a secret. Running pods see them at once; a real kubelet takes up to a minute or two.
pub fn put(name: &str, files: &[(&str, &str)]) -> Result<(), String> {
    write(&dir(name), files).map_err(|error| format!("the secret {name}: {error}"))
}

fn write(dir: &Path, files: &[(&str, &str)]) -> std::io::Result<()> {
    let old = fs::read_link(dir.join("..data")).ok();
    let version = old.as_ref().and_then(|old| old.to_str()?.trim_start_matches('.').parse().ok()).map_or(0, |old: u32| old + 1);
    let versioned = format!("..{version}");
    fs::create_dir_all(dir.join(&versioned))?;
    for (file, text) in files {
        fs::write(dir.join(&versioned).join(file), text)?;
        let link = dir.join(file);
        if fs::symlink_metadata(&link).is_err() {
            symlink(Path::new("..data").join(file), link)?;
        }
    }
    let next = dir.join("..data_tmp");
    symlink(&versioned, &next)?;
    fs::rename(next, dir.join("..data"))?;
    old.map_or(Ok(()), |old| fs::remove_dir_all(dir.join(old)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_swaps_one_link() {
        let dir = tempfile::tempdir().unwrap();
        let read = || fs::read_to_string(dir.path().join("secret")).unwrap();
        write(dir.path(), &[("secret", "one")]).unwrap();
        assert_eq!(read(), "one");
        write(dir.path(), &[("secret", "two")]).unwrap();
        assert_eq!((read().as_str(), fs::read_dir(dir.path()).unwrap().count()), ("two", 3));
    }
}
