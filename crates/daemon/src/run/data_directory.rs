//! Checks that this user can use a data directory. After a run as root, single files deep in it may be out of reach.

use std::path::Path;

use conclave_config::Need;
use conclave_node::membership::raft_dir;
use conclave_node::storage::{archives, files};

/// How many levels of a part are checked. The node makes fewer; the limit ends a loop of links.
const LEVELS_MAX: usize = 5;

/// Changes nothing. Skips what is not the node's, such as `lost+found`.
pub fn check(dir: &Path) -> Result<(), String> {
    check_levels(dir, LEVELS_MAX)
}

/// Like [`check`], but only for the top of each part. Its cost does not grow with the data.
pub(super) fn check_top(dir: &Path) -> Result<(), String> {
    check_levels(dir, 1)
}

fn check_levels(dir: &Path, levels: usize) -> Result<(), String> {
    let write = Need::Own(dir);
    let parts = [
        (nearest(dir).to_owned(), write, 0),
        (dir.join("identity"), Need::Read, levels),
        (raft_dir(dir), write, levels),
        (dir.join(archives::DIR), write, levels),
        // Only the shards' directories, because they may hold millions of uploads.
        (dir.join(files::DIR), write, 1),
    ];
    parts.iter().try_for_each(|(path, need, levels)| walk(dir, path, *need, *levels))
}

/// `dir` if it exists, otherwise its nearest existing ancestor.
pub fn nearest(dir: &Path) -> &Path {
    dir.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."))
}

fn walk(dir: &Path, path: &Path, need: Need<'_>, levels: usize) -> Result<(), String> {
    if let Err(cause) = need.check(path) {
        let wanted = if path.starts_with(dir) { path } else { dir };
        return Err(format!("cannot use the data directory {}: {}", dir.display(), Need::Own(dir).explain(wanted, &cause)));
    }
    let Some(levels) = levels.checked_sub(1) else { return Ok(()) };
    let entries = path.read_dir().into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name() != "lost+found").try_for_each(|entry| walk(dir, &entry.path(), need, levels))
}
