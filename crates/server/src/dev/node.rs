//! One node of `conclave dev`, as a child process.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use conclave_config::{CertificateFiles, variable_of};
use conclave_daemon::admin::NodeStatus;
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::{sleep, timeout};

use super::members::NodeLayout;
use super::prosody::Prosody;
use super::{ADMIN, DOMAIN, DevError, LOG_QUIET, SERVICE_DOMAIN, create_directory, probe, write_file};
use crate::args::DevArgs;

/// The limits that `conclave dev` turns off. Tests would hit them, because they send fast, from few accounts and one address.
pub(super) const UNLIMITED: [&str; 9] = [
    "session_stanzas_per_second",
    "room_messages_per_second",
    "connections_per_address_max",
    "rooms_per_account_max",
    "account_bytes_per_minute",
    "account_memory_bytes_max",
    "login_failures_per_minute",
    "guest_logins_per_minute",
    "password_changes_per_minute",
];

/// The timeout for a node's first start.
pub(super) const READY_MAX: Duration = Duration::from_secs(30);

/// How long a node may take to stop before it is killed. It first transfers its leaderships and closes its streams.
const STOP_MAX: Duration = Duration::from_secs(8);

/// The timeout for changing a node's log filter.
const SILENCE_MAX: Duration = Duration::from_millis(500);

/// How often a starting node is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Spawns nodes, at the first start and at restarts alike.
pub(super) struct Launcher {
    /// The path of the executable. It is resolved only once, because after a rebuild Linux reports the running executable as
    /// deleted.
    pub program: PathBuf,
    /// The log filter. Without one, the nodes inherit `CONCLAVE_LOG`.
    pub log: Option<String>,
}

/// A node and its process.
///
/// The process reads a pipe as its standard input and stops when the pipe closes. So it also stops if `conclave dev` is killed.
pub(super) struct Node {
    pub number: usize,
    dir: PathBuf,
    process: Child,
    /// The write end of the node's stdin pipe. It is kept outside `Child`, because `Child::wait` would close it and so stop the
    /// node.
    pipe: Option<ChildStdin>,
}

/// The settings that environment variables must not override.
const OURS: [&str; 13] = [
    "config",
    "domain",
    "service_domain",
    "dir",
    "c2s",
    "c2s_tls",
    "websocket",
    "http",
    "peer_listen",
    "peer_advertise",
    "certificate",
    "key",
    "admins",
];

impl Launcher {
    pub(super) fn new(log: Option<&str>) -> Result<Launcher, DevError> {
        Ok(Launcher { program: std::env::current_exe().map_err(DevError::Process)?, log: log.map(str::to_owned) })
    }

    /// Spawns a node with the file that [`write_settings`] wrote.
    pub(super) fn spawn(&self, place: &NodeLayout) -> Result<Node, DevError> {
        Node::spawn(self.command(place), place)
    }

    pub(super) fn command(&self, place: &NodeLayout) -> Command {
        let mut command = Command::new(&self.program);
        command.arg("serve").arg("--config").arg(place.settings()).arg("--end-with-stdin");
        // If `conclave dev` runs as a service, the nodes must not notify its service manager.
        command.env_remove("NOTIFY_SOCKET");
        command.stdin(Stdio::piped()).stdout(Stdio::null()).kill_on_drop(true);
        // In its own process group the node does not get Ctrl-C from the terminal. `conclave dev` stops it instead.
        command.process_group(0);
        for key in OURS {
            command.env_remove(variable_of(key));
        }
        if let Some(log) = &self.log {
            command.env(variable_of("log"), log);
        }
        command
    }
}

impl Node {
    pub(super) fn spawn(mut command: Command, place: &NodeLayout) -> Result<Node, DevError> {
        let mut process = command.spawn().map_err(DevError::Process)?;
        let pipe = process.stdin.take();
        Ok(Node { number: place.number, dir: place.dir.clone(), process, pipe })
    }

    /// The id of the node's process; `None` once the process has been reaped.
    pub(super) fn pid(&self) -> Option<u32> {
        self.process.id()
    }

    /// Waits until the node has joined its cluster and responds. Returns the node's status, including its addresses.
    pub(super) async fn ready(&mut self) -> Result<NodeStatus, DevError> {
        let (dir, pid) = (self.dir.clone(), self.pid());
        let responds = async {
            loop {
                match probe::status(&dir).await {
                    Ok(status) if Some(status.pid) == pid => return status,
                    // The node is not listening yet, or an earlier process still owns the admin socket.
                    Ok(_) | Err(_) => sleep(POLL_INTERVAL).await,
                }
            }
        };
        tokio::select! {
            status = timeout(READY_MAX, responds) => status.map_err(|_| DevError::Late(self.number)),
            status = self.process.wait() => Err(DevError::Ended(self.number, status.map_err(DevError::Process)?)),
        }
    }

    /// Waits until the node's process exits, and returns the error that reports the exit.
    pub(super) async fn exited(&mut self) -> DevError {
        match self.process.wait().await {
            Ok(status) => DevError::Ended(self.number, status),
            Err(cause) => DevError::Process(cause),
        }
    }

    /// Tells the node to log only errors from now on. A failure to do so is ignored, because it only causes more log lines.
    pub(super) async fn silence(&self) {
        let _ = timeout(SILENCE_MAX, probe::set_log(&self.dir, LOG_QUIET)).await;
    }

    /// Stops the node gracefully, and kills it after a timeout.
    pub(super) async fn stop(mut self) -> Result<(), DevError> {
        drop(self.pipe.take());
        match timeout(STOP_MAX, self.process.wait()).await {
            Ok(exited) => exited.map(|_| ()).map_err(DevError::Process),
            Err(_) => self.kill().await,
        }
    }

    /// Sends SIGKILL and reaps the process.
    pub(super) async fn kill(mut self) -> Result<(), DevError> {
        self.process.kill().await.map_err(DevError::Process)
    }
}

/// Creates the directory of a node and writes its configuration file.
pub(super) fn write_settings(
    place: &NodeLayout,
    dev: &DevArgs,
    certificates: &CertificateFiles,
    host: Option<&Prosody>,
) -> Result<(), DevError> {
    create_directory(&place.dir)?;
    // A node distrusts a system clock that is far ahead of its stored time. A development cluster may be off for months, so
    // delete the stored time.
    let _ = std::fs::remove_file(place.dir.join(conclave_node::shards::probes::TIME_FILE));
    write_file(&place.settings(), &settings_text(place, dev, certificates, host), 0o600)
}

fn settings_text(place: &NodeLayout, dev: &DevArgs, certificates: &CertificateFiles, host: Option<&Prosody>) -> String {
    // Quote paths for TOML with the JSON encoder. The two string syntaxes differ only in a few control characters.
    let text = |path: &Path| serde_json::Value::from(path.to_string_lossy().into_owned()).to_string();
    let mut settings = String::new();
    let mut set = |key: &str, value: String| {
        // Writing to a string does not fail.
        let _ = writeln!(settings, "{key} = {value}");
    };
    set("domain", format!("\"{DOMAIN}\""));
    set("service_domain", format!("\"{SERVICE_DOMAIN}\""));
    set("dir", text(&place.dir));
    let loopback = |port: u16| format!("[\"127.0.0.1:{port}\"]");
    if let Some(host) = host {
        set("accounts", "\"host\"".to_owned());
        set("host", loopback(host.component.port()));
        set("host_secret_file", text(&host.dir.join("secret")));
    } else {
        set("c2s", loopback(place.c2s));
        set("c2s_tls", loopback(place.c2s_tls));
        set("websocket", loopback(place.websocket));
    }
    set("http", loopback(place.http));
    set("api", loopback(place.api));
    set("certificate", text(&certificates.certificate));
    set("key", text(&certificates.key));
    set("plain_without_tls", "\"loopback\"".to_owned());
    set("admins", format!("[\"{ADMIN}@{DOMAIN}\"]"));
    set("contacts", format!("[\"admin=xmpp:{ADMIN}@{DOMAIN}\"]"));
    if !dev.limits {
        settings.push_str("\n[limits]\n");
        for rate in UNLIMITED {
            let _ = writeln!(settings, "{rate} = 0");
        }
    }
    format!("# Written by `conclave dev` at every start.\n{settings}")
}
