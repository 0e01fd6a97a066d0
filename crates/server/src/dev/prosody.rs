//! `conclave dev --behind prosody`: the installed Prosody has the accounts, and the nodes are its room service (XEP-0114).

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use conclave_client::Connection;
use conclave_node::loopback::free_port;
use conclave_node::seed;
use conclave_xmpp::{Element, FullJid, ns};
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::{Instant, sleep, timeout};

use super::members::{self, NodeLayout};
use super::setup::{self, COMPLETE_MAX};
use super::{ADMIN, DOMAIN, DevError, PASSWORD, SERVICE_DOMAIN, create_directory, write_file};
use crate::args::DevArgs;

/// Prosody's directory, below that of the cluster.
const DIRECTORY: &str = "prosody";

/// The shell becomes Prosody. It leaves a watcher, which ends their process group when standard input closes. So Prosody also
/// stops if `conclave dev` is killed.
const LAUNCH: &str = r#"exec 3<&0; (read -r _ <&3; kill 0) & exec "$0" -F --config "$1" </dev/null"#;

/// How long Prosody may take to close its streams before it is killed.
const STOP_MAX: Duration = Duration::from_secs(8);

/// How often the start logs in to see whether the rooms answer.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct Prosody {
    pub c2s: SocketAddr,
    pub component: SocketAddr,
    pub dir: PathBuf,
    process: Child,
    /// Kept outside `Child`, because `Child::wait` would close it.
    pipe: Option<ChildStdin>,
}

/// Finds Prosody if `dev` asks for it, and marks the directory as one with a host. Refuses a cluster of the other kind, because
/// a cluster keeps its setting `accounts`.
pub(super) fn prepare(dir: &Path, dev: &DevArgs) -> Result<Option<PathBuf>, DevError> {
    let has_host = dir.join(DIRECTORY).exists();
    if (has_host || dir.join(members::PEERS).exists()) && has_host != dev.behind.is_some() {
        return Err(DevError::OtherKind { dir: dir.to_owned(), has_host });
    }
    if dev.behind.is_none() {
        return Ok(None);
    }
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut programs = std::env::split_paths(&path).filter_map(|dir| std::path::absolute(dir.join("prosody")).ok());
    let program = programs.find(|program| program.is_file()).ok_or(DevError::NoProsody)?;
    create_directory(&dir.join(DIRECTORY))?;
    Ok(Some(program))
}

impl Prosody {
    /// Starts Prosody on the client ports of the `first` node, which has no clients.
    pub(super) fn spawn(program: &Path, dir: &Path, first: &NodeLayout, dev: &DevArgs) -> Result<Prosody, DevError> {
        let dir = dir.join(DIRECTORY);
        let (c2s, component) = addresses(first).map_err(DevError::Process)?;
        let (settings, secret) = (dir.join("prosody.cfg.lua"), BASE64_URL_SAFE_NO_PAD.encode(seed::fresh()));
        let text = format!(
            "-- Written by `conclave dev` at every start.\nc2s_ports = {{ {} }}\ncomponent_ports = {{ {} }}\n{}",
            c2s.port(),
            component.port(),
            include_str!("prosody.cfg.lua").replace("@SECRET@", &secret)
        );
        write_file(&settings, &text, 0o600)?;
        write_file(&dir.join("secret"), &secret, 0o600)?;
        write_accounts(&dir.join(DOMAIN).join("accounts"), dev)?;
        let log = File::create(dir.join("log")).map_err(|cause| DevError::File(dir.join("log"), cause))?;
        let mut command = Command::new("/bin/sh");
        command.args(["-c", LAUNCH]).arg(program).arg(settings).current_dir(&dir).env_remove("NOTIFY_SOCKET");
        command.stdin(Stdio::piped()).stdout(log.try_clone().map_err(DevError::Process)?).stderr(log);
        let mut process = command.process_group(0).kill_on_drop(true).spawn().map_err(DevError::Process)?;
        Ok(Prosody { c2s, component, dir, pipe: process.stdin.take(), process })
    }

    /// Waits until a client of Prosody reaches the room service.
    pub(super) async fn ready(&mut self) -> Result<(), DevError> {
        let (address, deadline) = (self.c2s, Instant::now() + COMPLETE_MAX);
        let late = format!("the rooms do not answer through Prosody; see {}", self.dir.join("log").display());
        let reached = async {
            while ping_rooms(address, deadline).await.is_none() {
                sleep(POLL_INTERVAL).await;
            }
        };
        tokio::select! {
            reached = timeout(COMPLETE_MAX, reached) => reached.map_err(|_| DevError::Incomplete(late)),
            exit = self.exited() => Err(exit),
        }
    }

    /// Waits until Prosody exits, and returns the error that reports it.
    pub(super) async fn exited(&mut self) -> DevError {
        self.process.wait().await.map_or_else(DevError::Process, |status| DevError::ProsodyEnded(status, self.dir.join("log")))
    }

    pub(super) async fn stop(mut self) {
        drop(self.pipe.take());
        // After the timeout, dropping the process kills it.
        let _ = timeout(STOP_MAX, self.process.wait()).await;
    }
}

/// The addresses for clients and for the component. Prosody cannot choose free ports itself.
fn addresses(first: &NodeLayout) -> std::io::Result<(SocketAddr, SocketAddr)> {
    let bind = |port| if port == 0 { free_port(Ipv4Addr::LOCALHOST) } else { TcpListener::bind((Ipv4Addr::LOCALHOST, port)) };
    let (c2s, component) = (bind(first.c2s)?, bind(first.c2s_tls)?);
    Ok((c2s.local_addr()?, component.local_addr()?))
}

/// Writes Prosody's account files. `prosodyctl` would change from root to a user who cannot write the directory.
fn write_accounts(dir: &Path, dev: &DevArgs) -> Result<(), DevError> {
    create_directory(dir)?;
    // In reverse, so that the first password of a name holds, as it does without a host.
    for (name, password) in setup::wanted_accounts(dev).iter().rev() {
        let jid = FullJid::parse(&format!("{name}@{DOMAIN}/dev")).map_err(|why| DevError::Account(format!("{name}: {why}")))?;
        let file = dir.join(escaped(jid.local().unwrap_or_default(), "%") + ".dat");
        write_file(&file, &format!("return {{ password = \"{}\" }}\n", escaped(password, "\\x")), 0o600)?;
    }
    Ok(())
}

/// Writes each byte other than a letter or digit in hexadecimal, after `mark`.
fn escaped(text: &str, mark: &str) -> String {
    let escape = |byte: u8| if byte.is_ascii_alphanumeric() { char::from(byte).to_string() } else { format!("{mark}{byte:02x}") };
    text.bytes().map(escape).collect()
}

async fn ping_rooms(address: SocketAddr, deadline: Instant) -> Option<()> {
    let jid = FullJid::parse(&format!("{ADMIN}@{DOMAIN}/dev")).ok()?;
    let mut client = Connection::open(&address.to_string(), jid, PASSWORD, deadline).await.ok()?;
    let iq = Element::new("iq", ns::CLIENT).with("type", "get").with("id", "ready").with("to", SERVICE_DOMAIN);
    client.send(&iq.with_child(Element::new("ping", ns::PING)), deadline).await.ok()?;
    (client.next(deadline).await.ok()??.attribute("type") == Some("result")).then_some(())
}
