//! A refusal by the file system names the path, its owner, the program's user, and a command that mends it.
//!
//! Root runs the program as another user, and takes the path for itself. An ordinary user takes the path's mode away.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use conclave_testkit::{Execute, STEP_LIMIT, WITHOUT_TLS, within};
use rustix::process::geteuid;

use crate::common::CONCLAVE;

const OTHER_USER: u32 = 65532;

/// Returns all that the command prints.
fn unprivileged(dir: &Path, line: &str) -> String {
    command(dir, line).execute().outcome().1
}

fn command(dir: &Path, line: &str) -> Command {
    // The program's own path may lead through a directory that only root can enter.
    let mut command = Command::new("/proc/self/fd/0");
    command.stdin(File::open(CONCLAVE.0).unwrap()).args(line.split(' ')).current_dir(dir).env("CONCLAVE_CONFIG", "settings");
    if geteuid().is_root() {
        command.uid(OTHER_USER).gid(OTHER_USER);
    }
    command
}

#[test]
fn a_refusal_names_the_command_that_mends_it() {
    let (me, root) = (geteuid().as_raw(), tempfile::Builder::new().prefix("it's $a ").tempdir().unwrap());
    let (user, dir) = (if me == 0 { OTHER_USER } else { me }, &root.path().canonicalize().unwrap());
    let shell = |line: &str| Command::new("sh").args(["-ec", line]).current_dir(dir).execute().success();
    fs::write(dir.join("settings"), format!("dir = 'data'\n{WITHOUT_TLS}")).unwrap();
    shell("mkdir -p data/archive/0 data/files/0 data/raft empty dev; touch data/archive/0/a data/raft/lock dev/peers.json");
    shell(&format!("ln -s tls/key.pem link; chown -R {user} .; mkdir -m 500 data/lost+found"));
    unprivileged(dir, "prepare tls --domain localhost");
    // Once the path is mended, these stop for another reason.
    let (serve, dev) = ("serve --enter never", "dev --dir dev --nodes 1 --port 0");
    let tls = "serve --check --certificate tls/fullchain.pem --key link --c2s-tls 127.0.0.1:0";
    let bucket = "serve --check --files-s3 http://127.0.0.1:1 --files-s3-bucket b --files-s3-keys-file tls/secret";
    for (closed, line) in [
        ("data", serve),
        ("data", "serve --check"),
        ("data/archive/0/a", serve),
        ("data/files/0", serve),
        ("data/raft/lock", serve),
        ("settings", serve),
        ("tls/key.pem", tls),
        ("tls/fullchain.pem", tls),
        ("tls/secret", "serve --check --cluster-secret-file tls/secret --enter-listen 127.0.0.1:0"),
        ("tls/secret", "serve --check --component-listen 127.0.0.1:0 --components-file tls/secret"),
        ("tls/secret", bucket),
        ("tls/secret", "backup check tls/secret"),
        ("tls", "prepare tls --domain localhost"),
        ("tls", tls),
        ("tls", "prepare adopted --domain localhost --adopt ."),
        ("empty", "prepare new --domain localhost --adopt empty"),
        ("empty", "backup restore settings --dir empty"),
        ("empty", "cluster init --dir empty"),
        ("dev", dev),
    ] {
        let path = dir.join(closed);
        chown(&path, Some(me), None).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(if me == 0 { 0o700 } else { 0 })).unwrap();
        let said = unprivileged(dir, line);
        assert!(said.contains(&format!("{} belongs to user {me} ", path.display())), "{closed}, {line}: {said}");
        shell(said.split_once(&format!("runs as user {user}")).unwrap().1.split('`').nth(1).unwrap());
        let said = unprivileged(dir, line);
        assert!(!said.contains("denied"), "{closed}, {line}: {said}");
    }
    shell("chmod 700 tls; chmod 500 empty; chmod 0 data");
    assert!(unprivileged(dir, "user list --dir data").contains(&format!("data belongs to user {user} ")));
    // The directory above a new one keeps its owner.
    assert!(unprivileged(dir, "serve --dir empty/new").contains(&format!("`install -d -m 700 -o {user} ")));
    shell("chmod 700 empty data");
}

/// Kills a process when a test ends.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = (self.0.kill(), self.0.wait());
    }
}

#[test]
fn a_refusal_while_the_node_runs_names_the_command_too() {
    let (me, root) = (geteuid().as_raw(), tempfile::tempdir().unwrap());
    let (dir, archive) = (root.path(), root.path().canonicalize().unwrap().join("data/archive"));
    chown(dir, (me == 0).then_some(OTHER_USER), None).unwrap();
    fs::write(dir.join("settings"), format!("dir = 'data'\n{WITHOUT_TLS}")).unwrap();
    let mut node = Running(command(dir, "serve").stderr(File::create(dir.join("log")).unwrap()).spawn().unwrap());
    let create = || command(dir, "room create garden --dir data").execute().outcome().0.then_some(());
    within(STEP_LIMIT, "the node serves", create);

    chown(&archive, Some(me), None).unwrap();
    fs::set_permissions(&archive, Permissions::from_mode(0o0)).unwrap();
    let _say =
        Running(command(dir, "room say garden hello --dir data").stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
    within(STEP_LIMIT, "the node exits", || node.0.try_wait().unwrap());
    fs::set_permissions(&archive, Permissions::from_mode(0o700)).unwrap();
    let said = fs::read_to_string(dir.join("log")).unwrap();
    assert!(said.contains(&format!("{} belongs to user {me} ", archive.display())) && said.contains("run `ch"), "{said}");
}
