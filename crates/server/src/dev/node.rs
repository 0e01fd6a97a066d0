//! One node of `conclave dev`, as a child process.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use conclave_node::settings::{CertificateFiles, variable_of};
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::{sleep, timeout};

use super::members::Place;
use super::{ADMIN, DOMAIN, DevError, SERVICE_DOMAIN, make_directory, serving, write_file};
use crate::admin::Status;
use crate::args::Dev;

/// How long a node may take to start.
pub(super) const READY_MAX: Duration = Duration::from_secs(30);

/// How long a node may take to end before it is killed. It first hands over what it leads, and ends its streams.
const END_MAX: Duration = Duration::from_secs(8);

/// The pause before a starting node is asked again.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

/// A node and its process.
///
/// The process has one end of a pipe as its standard input. It ends when the other end is closed, which also happens when this
/// program is killed.
pub(super) struct Node {
    pub number: usize,
    dir: PathBuf,
    process: Child,
    /// This program's end of the pipe. `Child` must not have it, because it closes the pipe when it waits.
    pipe: Option<ChildStdin>,
}

/// Settings of a node that only this program may set.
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

impl Node {
    /// Writes the settings of a node and starts it.
    pub(super) fn start(place: &Place, dev: &Dev, certificates: &CertificateFiles, log: Option<&str>) -> Result<Node, DevError> {
        let dir = place.dir.clone();
        make_directory(&dir)?;
        let settings = dir.join("conclave.toml");
        write_file(&settings, &settings_text(place, dev, certificates), 0o600)?;
        let program = std::env::current_exe().map_err(DevError::Process)?;
        let mut command = Command::new(program);
        command.arg("serve").arg("--config").arg(settings).arg("--end-with-stdin");
        // If this program is a service itself, its manager is not that of the nodes.
        command.env_remove("NOTIFY_SOCKET");
        command.stdin(Stdio::piped()).stdout(Stdio::null()).kill_on_drop(true);
        // In a group of its own the process does not get Ctrl-C from the terminal. This program ends it instead.
        command.process_group(0);
        // The environment can change other settings, but not these.
        for key in OURS {
            command.env_remove(variable_of(key));
        }
        if let Some(log) = log {
            command.env(variable_of("log"), log);
        }
        let mut process = command.spawn().map_err(DevError::Process)?;
        let pipe = process.stdin.take();
        Ok(Node { number: place.number, dir, process, pipe })
    }

    /// Waits until the node is a member of its cluster and answers. Returns where it listens.
    pub(super) async fn ready(&mut self) -> Result<Status, DevError> {
        let (dir, process) = (self.dir.clone(), self.process.id());
        let answers = async {
            loop {
                let dir = dir.clone();
                match serving::blocking(move || serving::status(&dir)).await {
                    Ok(status) if Some(status.pid) == process => return status,
                    // The node does not answer yet, or the socket of an earlier process is still there.
                    Ok(_) | Err(_) => sleep(LOOK_AGAIN).await,
                }
            }
        };
        tokio::select! {
            status = timeout(READY_MAX, answers) => status.map_err(|_| DevError::Late(self.number)),
            status = self.process.wait() => Err(DevError::Ended(self.number, status.map_err(DevError::Process)?)),
        }
    }

    /// Waits until the node ends by itself.
    pub(super) async fn ended(&mut self) -> DevError {
        match self.process.wait().await {
            Ok(status) => DevError::Ended(self.number, status),
            Err(cause) => DevError::Process(cause),
        }
    }

    /// Lets the node end, and kills it if that takes too long.
    pub(super) async fn end(mut self) -> Result<(), DevError> {
        drop(self.pipe.take());
        match timeout(END_MAX, self.process.wait()).await {
            Ok(ended) => ended.map(|_| ()).map_err(DevError::Process),
            Err(_) => self.process.kill().await.map_err(DevError::Process),
        }
    }
}

fn settings_text(place: &Place, dev: &Dev, certificates: &CertificateFiles) -> String {
    // A JSON string is also a TOML string, unless it has control characters that only one of the two can write.
    let text = |path: &Path| serde_json::Value::from(path.to_string_lossy().into_owned()).to_string();
    let mut settings = String::new();
    let mut set = |key: &str, value: String| {
        // Writing to a string does not fail.
        let _ = writeln!(settings, "{key} = {value}");
    };
    set("domain", format!("\"{DOMAIN}\""));
    set("service_domain", format!("\"{SERVICE_DOMAIN}\""));
    set("dir", text(&place.dir));
    for (key, port) in [("c2s", place.c2s), ("c2s_tls", place.c2s_tls), ("websocket", place.websocket), ("http", place.http)] {
        set(key, format!("[\"127.0.0.1:{port}\"]"));
    }
    set("certificate", text(&certificates.certificate));
    set("key", text(&certificates.key));
    set("plain_without_tls", "\"loopback\"".to_owned());
    set("admins", format!("[\"{ADMIN}@{DOMAIN}\"]"));
    set("contacts", format!("[\"admin=xmpp:{ADMIN}@{DOMAIN}\"]"));
    if !dev.limits {
        settings.push_str("\n[limits]\n");
        for rate in ["session_stanzas_per_second", "room_messages_per_second", "connections_per_address_max"] {
            let _ = writeln!(settings, "{rate} = 0");
        }
    }
    format!("# Written by `conclave dev` at every start.\n{settings}")
}
