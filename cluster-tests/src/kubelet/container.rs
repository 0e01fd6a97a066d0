//! A container: the program as process 1 of its own namespaces, without rights, in a root that it cannot change.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::{ExitStatus, Output, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};

use super::network::PodNetwork;

/// Where the root of each pod is, in the pod's own namespace.
const ROOT: &str = "/run/pod";

/// What container runtimes set if the image sets nothing.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// How long the programs that build the root may take.
const BUILT_MAX: Duration = Duration::from_secs(20);

/// The image is the tree of one, or only the program. The program of a debug build needs the libraries of this machine.
const START: &str = r#"
root=$1 image=$2 user=$3 group=$4 etc=$5; shift 5
mount -t tmpfs -o mode=755 tmpfs "$root"
mkdir -p "$root/proc" "$root/dev" "$root/etc"
for device in null zero random urandom; do
  : > "$root/dev/$device"; mount --bind "/dev/$device" "$root/dev/$device"
done
if [ -d "$image" ]; then
  mkdir "$root/usr"; mount --rbind "$image/usr" "$root/usr"
  cp -r "$image/etc/." "$root/etc"
else
  mkdir -p "$root/usr/bin"; : > "$root/usr/bin/conclave"
  mount --bind "$image" "$root/usr/bin/conclave"
  for libraries in usr/lib usr/lib64 lib lib64; do
    if [ -L "/$libraries" ]; then cp -P "/$libraries" "$root/$libraries"
    elif [ -d "/$libraries" ]; then mkdir "$root/$libraries"; mount --rbind "/$libraries" "$root/$libraries"; fi
  done
fi
cp "$etc"/* "$root/etc"
while [ "$1" != -- ]; do
  mkdir -p "$root$2"; mount --rbind "$1" "$root$2"
  if [ "$3" = true ]; then mount -o remount,bind,ro "$root$2"; fi
  shift 3
done
shift
mount -t proc proc "$root/proc"
mount -o remount,bind,ro "$root"
exec unshare --user --map-user="$user" --map-group="$group" --root="$root" --wd=/ "$@"
"#;

/// All that a container is made of.
pub struct Blueprint {
    /// The tree of an image, or a program.
    pub image: PathBuf,
    pub user: u32,
    pub group: u32,
    pub command: Vec<String>,
    pub environment: BTreeMap<String, String>,
    /// A directory with files for `/etc`.
    pub etc: PathBuf,
    /// Directories, where they are mounted, and whether only for reading.
    pub mounts: Vec<(PathBuf, String, bool)>,
    /// Standard output and error are appended to this file.
    pub said: PathBuf,
}

/// A running container. Dropping it kills it.
pub struct Container {
    child: Child,
    /// The program itself. Its parent only waits for it.
    pub pid: Pid,
}

impl Container {
    pub async fn start(blueprint: &Blueprint, network: &PodNetwork) -> Result<Container, String> {
        let said = std::fs::File::options().create(true).append(true).open(&blueprint.said);
        let said = said.map_err(|error| format!("{}: {error}", blueprint.said.display()))?;
        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", network.path()));
        command.args(["unshare", "--mount", "--pid", "--fork", "--kill-child=KILL", "sh", "-ec", START, "sh", ROOT]);
        command.arg(&blueprint.image).args([blueprint.user, blueprint.group].map(|id| id.to_string())).arg(&blueprint.etc);
        for (from, to, read_only) in &blueprint.mounts {
            command.arg(from).arg(to).arg(read_only.to_string());
        }
        command.arg("--").args(&blueprint.command).env_clear().env("PATH", PATH).envs(&blueprint.environment);
        let errors = said.try_clone().map_err(|error| error.to_string())?;
        command.stdin(Stdio::null()).stdout(said).stderr(errors).kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| format!("nsenter: {error}"))?;
        let pid = tokio::time::timeout(BUILT_MAX, program(&mut child)).await;
        let pid = pid.map_err(|_| "its root is not built in time".to_owned())??;
        Ok(Container { child, pid })
    }

    /// Waits for the end of the program.
    pub async fn ended(&mut self) -> Result<ExitStatus, String> {
        self.child.wait().await.map_err(|error| error.to_string())
    }

    pub fn signal(&self, signal: Signal) -> Result<(), String> {
        kill_process(self.pid, signal).map_err(|error| format!("process {}: {error}", self.pid.as_raw_nonzero()))
    }
}

/// The one child of `unshare`, once it is the program itself: it has a root of its own then.
async fn program(child: &mut Child) -> Result<Pid, String> {
    let parent = child.id().ok_or("it has ended")?;
    loop {
        let children = std::fs::read_to_string(format!("/proc/{parent}/task/{parent}/children")).unwrap_or_default();
        let pid = children.split_whitespace().next().and_then(|pid| Pid::from_raw(pid.parse().ok()?));
        let root = pid.and_then(|pid| std::fs::read_link(format!("/proc/{}/root", pid.as_raw_nonzero())).ok());
        if let (Some(pid), Some(_)) = (pid, root.filter(|root| root.as_os_str() != "/")) {
            return Ok(pid);
        }
        if let Ok(Some(how)) = child.try_wait() {
            return Err(format!("it ended at once ({how}); its log says why"));
        }
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
}

/// `kubectl exec`: runs a command beside the program, with its rights, its files and its environment.
pub fn exec(pid: Pid, environment: &BTreeMap<String, String>, words: &[&str]) -> Command {
    let mut command = Command::new("nsenter");
    command.args(["--target", &pid.as_raw_nonzero().to_string(), "--user", "--preserve-credentials"]);
    command.args(["--mount", "--net", "--pid", "--root", "--wd=/", "--"]).args(words);
    command.env_clear().env("PATH", PATH).envs(environment).stdin(Stdio::null()).kill_on_drop(true);
    command
}

/// What a command wrote. The error is its complaint.
pub fn said(ended: std::io::Result<Output>) -> Result<String, String> {
    let Output { status, stdout, stderr } = ended.map_err(|error| format!("nsenter: {error}"))?;
    let [said, complaint] = [stdout, stderr].map(|said| String::from_utf8_lossy(&said).trim().to_owned());
    if status.success() { Ok(said) } else { Err(format!("{complaint} ({status})")) }
}
