//! Explains a refusal by the file system: which path is in the way, who owns it, and which command mends it.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{Access, AtFlags, CWD, accessat};
use rustix::io::Errno;
use rustix::process::{getegid, geteuid};

/// How many symbolic links are followed, as in Linux.
const LINKS_MAX: usize = 40;

/// What the program needs of a path.
#[derive(Clone, Copy)]
pub enum Need<'a> {
    Read,
    /// To read and write the path, which is this directory of the program or lies in it.
    Own(&'a Path),
    /// To use a path whose permissions should stay as they are, such as the folder for a command's output.
    Visit,
}

impl Need<'_> {
    /// Fails if the file system refuses this need. Other errors are left to the path's real use.
    pub fn check(self, path: &Path) -> io::Result<()> {
        let access = if let Need::Read = self { Access::READ_OK } else { Access::READ_OK | Access::WRITE_OK };
        check(path, if path.is_dir() { access | Access::EXEC_OK } else { access })
    }

    /// The text of `cause`, an error at `path`. After a refusal, it also says how to mend that.
    pub fn explain(self, path: &Path, cause: &io::Error) -> String {
        let is_read_only = cause.kind() == ErrorKind::ReadOnlyFilesystem;
        let is_refusal = is_read_only || cause.kind() == ErrorKind::PermissionDenied;
        let Some(obstacle) = is_refusal.then(|| Obstacle::find(path)).flatten() else { return cause.to_string() };
        let remedy = if is_read_only {
            "Mount a writable volume there, without `:ro`; under systemd, add the path to ReadWritePaths=".to_owned()
        } else {
            self.remedy(&obstacle)
        };
        let (owner, mode, me) = (user(obstacle.found.uid()), obstacle.found.mode() & 0o7777, user(geteuid().as_raw()));
        format!(
            "{cause}. {} belongs to {owner} with mode {mode:04o}, and conclave runs as {me}. {remedy}",
            obstacle.path.display()
        )
    }

    fn remedy(self, Obstacle { path, found, is_above }: &Obstacle) -> String {
        let (uid, gid, name) = (geteuid().as_raw(), getegid().as_raw(), quoted(path));
        let (is_mine, is_closed) = (found.uid() == uid, *is_above && check(path, Access::EXEC_OK).is_err());
        let command = match self {
            Need::Visit if is_mine => format!("chmod u+rwX {name}"),
            Need::Visit => {
                return format!("Run the command as the owner, with `sudo -u '#{}'`, or use another path", found.uid());
            }
            _ if !is_closed && self.check(path).is_ok() => {
                return "That mode allows it: check that the directory above is readable, and the rules of SELinux or AppArmor"
                    .into();
            }
            Need::Own(dir) if dir.exists() => {
                // Neither command follows a link to another disk.
                let dir = quoted(&dir.canonicalize().ok().filter(|dir| path.starts_with(dir)).unwrap_or_else(|| path.clone()));
                let command = if is_mine { "chmod -R u+rwX".to_owned() } else { format!("chown -R {uid}:{gid}") };
                return format!("If {dir} is meant for this user alone, run `{command} {dir}` {AS_ROOT}");
            }
            _ if is_closed => format!("chmod {}+x {name}", if is_mine { 'u' } else { 'a' }),
            // The directory above, such as /var/lib, must keep its owner.
            Need::Own(dir) => format!("install -d -m 700 -o {uid} -g {gid} {}", quoted(dir)),
            Need::Read if is_mine => format!("chmod u+rX {name}"),
            Need::Read => format!("chown {uid} {name}"),
        };
        format!("Run `{command}` {AS_ROOT}")
    }
}

const AS_ROOT: &str = "as root (for a container: on the host, with the path that is mounted)";

fn check(path: &Path, access: Access) -> io::Result<()> {
    match accessat(CWD, path, access, AtFlags::EACCESS) {
        Err(cause @ (Errno::ACCESS | Errno::ROFS)) => Err(cause.into()),
        _ => Ok(()),
    }
}

/// The last part of a path that this user can see.
struct Obstacle {
    path: PathBuf,
    found: Metadata,
    /// Whether this is a directory on the way to the wanted path.
    is_above: bool,
}

impl Obstacle {
    fn find(path: &Path) -> Option<Obstacle> {
        let mut wanted = std::path::absolute(path).ok()?;
        for _ in 0..LINKS_MAX {
            let seen = wanted.ancestors().find(|part| part.symlink_metadata().is_ok())?;
            if let Ok(found) = seen.metadata() {
                return Some(Obstacle { path: seen.canonicalize().ok()?, found, is_above: seen != wanted });
            }
            // A link into a closed directory, as certbot makes them.
            wanted = seen.parent()?.join(seen.read_link().ok()?);
        }
        None
    }
}

/// The number comes first, because a container and its host give it different names.
fn user(uid: u32) -> String {
    let (users, uid) = (fs::read_to_string("/etc/passwd").unwrap_or_default(), uid.to_string());
    match users.lines().find(|line| line.split(':').nth(2) == Some(&uid)).and_then(|line| line.split_once(':')) {
        Some((name, _)) => format!("user {uid} ({name})"),
        None => format!("user {uid}"),
    }
}

/// The absolute path, as one word for a shell.
fn quoted(path: &Path) -> String {
    let text = std::path::absolute(path).as_deref().unwrap_or(path).display().to_string();
    let is_plain = text.chars().all(|letter| letter.is_ascii_alphanumeric() || "/._-".contains(letter));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
