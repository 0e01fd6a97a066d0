//! The machine on which `--acme` or `--join` starts a node: its user, its data directory and its systemd units.

use std::env;
use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::fs::{DirBuilderExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, absolute};
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use conclave_config::DIRECTORY_DEFAULT;

use super::args::DIR_DEFAULT;
use super::files::{self, NamedFiles, NewFile, cannot};
use super::{Outcome, SetupArgs, network, port, say};
use crate::admin::call;
use crate::admin::identity::{self, IdentitySummary};
use crate::args::WhichNode;
use crate::cli::prepare::new_secret;
use crate::coturn::Relay;

/// The name of the package's user, and of its unit.
const SERVICE: &str = "conclave";

const LOW_PORTS: &str = include_str!("../../../../../deploy/low-ports.conf");

/// A node opens its admin socket before it reads its data, so even a large one needs less.
const START_MAX: Duration = Duration::from_secs(60);

/// During this time, systemd may still show a failure from before this start.
const RESTART_MAX: Duration = Duration::from_secs(3);

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Machine<'a> {
    site: &'a SetupArgs,
    pub address: IpAddr,
    pub node: WhichNode,
    pub relay: Option<Relay>,
    user: u32,
    group: u32,
    /// Two commands at once would mix their secrets.
    _lock: File,
}

impl Machine<'_> {
    pub fn open(site: &SetupArgs, address: IpAddr) -> Outcome<Machine<'_>> {
        if absolute(&site.dir)? != Path::new(DIR_DEFAULT) {
            return Err(format!("the service reads its settings from {DIR_DEFAULT}, and not from {}", site.dir.display()).into());
        }
        if !network::is_local(&address) {
            return Err(format!("this machine does not have the address {address}; `ip address` lists its own").into());
        }
        if site.calls.is_some() && !is_installed("turnserver") {
            return Err("--calls needs coturn; run `apt install coturn`".into());
        }

        let node = WhichNode { dir: Some(DIRECTORY_DEFAULT.into()), config: None };
        let relay = site.calls.map(Relay::at).transpose()?;
        Ok(Machine { site, address, node, relay, user: id("-u")?, group: id("-g")?, _lock: lock(&site.dir)? })
    }

    /// The cluster to which the data directory belongs; `None` if the directory is unused.
    pub fn cluster(&self) -> Result<Option<String>, String> {
        let dir = Path::new(DIRECTORY_DEFAULT);
        if let Some(node) = identity::removed(dir) {
            return Err(format!("{} belongs to node {node}, which was removed from its cluster; empty it first", dir.display()));
        }

        let identity = IdentitySummary::read(dir);
        if identity.is_none() && conclave_node::membership::raft_dir(dir).exists() {
            return Err(format!("{} has the data of a node, but no readable identity; move it away first", dir.display()));
        }
        Ok(identity.map(|identity| identity.cluster))
    }

    /// Runs `cluster init` as the node's user, and returns the cluster's name.
    pub fn create_cluster(&self) -> Outcome<String> {
        let dir = Path::new(DIRECTORY_DEFAULT);
        let made = DirBuilder::new().recursive(true).mode(0o700).create(dir);
        made.and_then(|()| chown(dir, Some(self.user), Some(self.group))).map_err(|cause| cannot("create", dir, &cause))?;

        let peer = SocketAddr::new(self.address, port::PEERS).to_string();
        output(this_program()?.args(["cluster", "init", "--peer", &peer, "--dir"]).arg(dir).uid(self.user).gid(self.group))?;
        Ok(self.cluster()?.ok_or("`cluster init` left no identity")?)
    }

    /// The secret that an earlier run has written for the setting `key`, or else a new one.
    pub fn secret(&self, key: &str) -> Outcome<String> {
        let path = self.site.file_of(key);
        Ok(if path.exists() { files::read_text(&path)? } else { new_secret()? })
    }

    /// All files but the settings. `named` has the texts of those that the settings name.
    pub fn files(&self, domain: &str, mut named: NamedFiles) -> Outcome<Vec<NewFile>> {
        let mut all = vec![drop_in("conclave.service.d/low-ports.conf", LOW_PORTS.to_owned())];

        if let Some(relay) = &self.relay {
            let secret = named.entry("turn_secret_file".to_owned()).or_insert(self.secret("turn_secret_file")?);
            let path = absolute(self.site.dir.join("turnserver.conf"))?;
            let unit = format!(include_str!("coturn.conf.in"), path = path.display());
            all.push(NewFile::secret(path, relay.config(domain, secret.trim()), self.group));
            all.push(drop_in("coturn.service.d/conclave.conf", unit));
        }

        all.extend(named.into_iter().map(|(key, text)| NewFile::secret(self.site.file_of(&key), text, self.group)));
        Ok(all)
    }

    /// Call this after all other files are written: from now on, the service starts at each boot.
    pub fn write_settings(&self, text: String, out: &mut impl Write) -> Outcome {
        NewFile::public(self.site.settings_file(), text).write(out)?;
        if self.is_running() {
            say(out, "the node runs with its former settings until `systemctl restart conclave`")?;
        }
        Ok(())
    }

    /// Returns when the node answers commands. Never restarts a node that runs.
    pub fn start(&self, out: &mut impl Write) -> Outcome {
        systemctl(&["daemon-reload"])?;
        if let Some(relay) = &self.relay {
            systemctl(&["restart", "coturn"])?;
            say(out, &relay.advice())?;
        }
        if self.is_running() {
            return Ok(());
        }

        // The service would name a taken port only in its journal.
        output(this_program()?.args(["serve", "--check", "--config"]).arg(self.site.settings_file()))?;
        systemctl(&["start", "--no-block", SERVICE])?;

        let began = Instant::now();
        while !self.is_running() {
            if began.elapsed() > START_MAX || began.elapsed() > RESTART_MAX && has_failed()? {
                return Err("the node does not start; `journalctl -u conclave` names the cause".into());
            }
            sleep(POLL_INTERVAL);
        }
        Ok(say(out, "started the node")?)
    }

    pub fn stop(&self) -> Outcome {
        if self.is_running() {
            systemctl(&["stop", SERVICE])?;
        }
        Ok(())
    }

    fn is_running(&self) -> bool {
        call::connect(&self.node).is_ok()
    }
}

fn drop_in(name: &str, text: String) -> NewFile {
    NewFile::public(Path::new("/etc/systemd/system").join(name), text)
}

fn lock(dir: &Path) -> Result<File, String> {
    let file = fs::create_dir_all(dir).and_then(|()| File::open(dir)).map_err(|cause| cannot("open", dir, &cause))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(format!("another `conclave setup` is working on {}", dir.display())),
        Err(TryLockError::Error(cause)) => Err(cannot("lock", dir, &cause)),
    }
}

fn is_installed(program: &str) -> bool {
    env::split_paths(&env::var_os("PATH").unwrap_or_default()).any(|dir| dir.join(program).is_file())
}

/// Asks the program `id`, because a static program cannot load the system's name services.
fn id(flag: &str) -> Outcome<u32> {
    let number = output(Command::new("id").args([flag, SERVICE]));
    Ok(number.map_err(|cause| format!("{cause}; the Debian package creates the user and the service"))?.parse()?)
}

fn has_failed() -> Result<bool, String> {
    let state = systemctl(&["show", "--property=SubState", "--value", SERVICE])?;
    Ok(matches!(state.as_str(), "auto-restart" | "failed"))
}

fn systemctl(words: &[&str]) -> Result<String, String> {
    output(Command::new("systemctl").args(words)).map_err(|cause| format!("`systemctl {}` failed: {cause}", words.join(" ")))
}

/// The command gets no variables, because the service would not have them.
fn this_program() -> Outcome<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.env_clear();
    Ok(command)
}

/// Runs a command. The error is its own complaint, if it has one.
fn output(command: &mut Command) -> Result<String, String> {
    let program = command.get_program().display().to_string();
    let ended = command.output().map_err(|cause| format!("cannot run {program}: {cause}"))?;
    if ended.status.success() {
        return Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned());
    }

    match String::from_utf8_lossy(&ended.stderr).trim() {
        "" => Err(format!("{program} ended with {}", ended.status)),
        complaint => Err(complaint.trim_start_matches("conclave: ").to_owned()),
    }
}
