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
use conclave_daemon::admin::call;
use conclave_daemon::admin::identity::{self, IdentitySummary};
use conclave_daemon::args::WhichNode;
use conclave_daemon::coturn::Relay;
use toml::Table;

use super::args::DIR_DEFAULT;
use super::files::{self, NamedFiles, NewFile, cannot};
use super::{Outcome, SetupArgs, amend, network, port, relay, say, settings};
use crate::cli::cluster;
use crate::cli::prepare::new_secret;

/// The name of the package's user, and of its unit.
const SERVICE: &str = "conclave";

const LOW_PORTS_PATH: &str = "/etc/systemd/system/conclave.service.d/low-ports.conf";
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

        let node = WhichNode { dir: Some(DIRECTORY_DEFAULT.into()), config: None };
        let relay = (!site.calls.is_empty()).then(|| Relay::at(&site.calls)).transpose()?;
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

    /// The files that the settings name.
    pub fn files(&self, mut named: NamedFiles) -> Outcome<Vec<NewFile>> {
        if self.relay.is_some() {
            named.entry("turn_secret_file".to_owned()).or_insert(self.secret("turn_secret_file")?);
        }
        Ok(named.into_iter().map(|(key, text)| self.file(&key, text)).collect())
    }

    pub fn file(&self, key: &str, text: String) -> NewFile {
        NewFile::secret(self.site.file_of(key), text, self.group)
    }

    /// Applies the options that `--acme` and `--join` share to the `former` settings. `new` has the settings of a fresh install.
    pub fn amend(&self, former: &Table, new: &Table) -> Outcome<Table> {
        settings::check_is_same_site(former, new, &self.site.settings_file())?;

        let mut wanted = former.clone();
        amend::move_node(&mut wanted, self.address);
        amend::add_push(&mut wanted, new);
        amend::copy_if_missing(&mut wanted, new, "turn_secret_file");

        if let Some(relay) = &self.relay {
            relay::check_replacement(relay, self.site)?;
            amend::replace_items(&mut wanted, "turn_urls", &relay::former_urls(self.site), &relay.urls());
        }
        if self.site.web_chat_dir.is_some() {
            amend::copy(&mut wanted, new, &["web_chat_dir"]);
        }
        Ok(wanted)
    }

    /// Call this after all other files are written: from now on, the service starts at each boot.
    pub fn start_new(&self, settings: String, out: &mut impl Write) -> Outcome {
        NewFile::public(self.site.settings_file(), settings).write(out)?;
        if self.is_running() {
            say(out, "the node runs with its former settings until `systemctl restart conclave`")?;
        }
        self.start(out)
    }

    /// Gives the existing file the `wanted` values. Restarts a running node only if a setting of its own changes.
    pub fn start_amended(&self, wanted: &Table, out: &mut impl Write) -> Outcome {
        let path = self.site.settings_file();
        let former = files::read_text(&path)?;
        let changed = amend::changed_keys(&former.parse()?, wanted);
        if changed.is_empty() {
            return self.start(out);
        }

        let text = amend::rewrite(&former, wanted)?;
        settings::check(&text)?;
        say(out, &format!("changing {}", changed.join(", ")))?;

        // The node stops first. Otherwise, an interruption could leave it running with settings that no repetition would notice.
        let is_of_cluster = |key: &&str| conclave_config::service_keys().any(|other| other == *key);
        let restarts = self.is_running() && !changed.iter().all(is_of_cluster);
        if restarts {
            say(out, "restarting the node; after an interruption, repeat this command to bring it back")?;
            cluster::drain_for_restart(&self.node, self.site.timeout, out)?;
            self.stop()?;
        }

        let started = NewFile::public(path.clone(), text).write(out).and_then(|()| self.start(out));
        if let Err(cause) = &started
            && restarts
        {
            let undone = NewFile::public(path, former).update(out).and_then(|()| self.start(out));
            undone.map_err(|second| format!("{cause}\nThe former settings fail too: {second}"))?;
            return Err(format!("{cause}\nThe node runs with its former settings again").into());
        }
        started
    }

    /// Call this after the node has taken its settings. Until then, coturn's file must tell which addresses they replace.
    pub fn start_relay(&self, out: &mut impl Write) -> Outcome {
        self.relay.iter().try_for_each(|relay| relay::start(relay, self.site, self.group, out))
    }

    pub fn check_relay(&self, out: &mut impl Write) -> Outcome {
        self.relay.iter().try_for_each(|relay| relay::check(relay, out))
    }

    /// Returns when the node answers commands.
    fn start(&self, out: &mut impl Write) -> Outcome {
        let low_ports = NewFile::public(LOW_PORTS_PATH.into(), LOW_PORTS.to_owned());
        if !low_ports.exists() {
            low_ports.write(out)?;
        }

        systemctl(&["daemon-reload"])?;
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

fn lock(dir: &Path) -> Result<File, String> {
    let file = fs::create_dir_all(dir).and_then(|()| File::open(dir)).map_err(|cause| cannot("open", dir, &cause))?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(format!("another `conclave setup` is working on {}", dir.display())),
        Err(TryLockError::Error(cause)) => Err(cannot("lock", dir, &cause)),
    }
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

pub(super) fn systemctl(words: &[&str]) -> Result<String, String> {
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
