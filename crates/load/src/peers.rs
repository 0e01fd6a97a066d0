//! ejabberd and Prosody from Debian's packages, each with a temporary directory and a free loopback port. They have no limits and
//! no shapers, keep 20 messages of history in memory, and store passwords as SCRAM keys.

use std::fs::File;
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use conclave_client::login;
use conclave_xmpp::Jid;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::client::LoadClient;
use crate::processes::Processes;

/// How long a peer may take to listen.
const START_MAX: Duration = Duration::from_secs(60);

/// A self-signed certificate and its key, in the peer's directory.
const CERTIFICATE_FILE: &str = "localhost.pem";

/// What an XMPP peer serves.
#[derive(Clone, Copy)]
pub enum Modules {
    Rooms,
    /// Rooms with archives, in the peer's default storage. Turns on the settings behind the comment `archives:`.
    Archives,
    /// Also rosters, carbons and archives, in the peer's default storage. Turns on the settings behind the comment `accounts:`.
    Accounts,
    /// All of these, STARTTLS and resumption. Turns on the settings behind the comment `day:`.
    Day,
}

/// A process of another program. It is killed when this is dropped.
pub struct Peer {
    pub address: SocketAddr,
    child: Child,
    dir: TempDir,
}

impl Peer {
    /// Starts a command of a Debian `package` in a directory. It is to listen at `address`.
    pub fn start(package: &str, command: &mut Command, dir: TempDir, address: SocketAddr) -> Result<Peer> {
        let log = File::create(dir.path().join("output"))?;
        command.current_dir(dir.path()).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).kill_on_drop(true);
        let child = command
            .spawn()
            .map_err(|error| format!("cannot start {package}: {error}; install it with `apt-get install {package}`"))?;
        Ok(Peer { address, child, dir })
    }

    /// The certificate that clients must trust, with [`Modules::Day`].
    pub fn ca_file(&self) -> PathBuf {
        self.dir.path().join(CERTIFICATE_FILE)
    }

    pub async fn listening(mut self) -> Result<Peer> {
        let began = Instant::now();
        while TcpStream::connect(self.address).await.is_err() {
            if self.child.try_wait()?.is_some() || began.elapsed() > START_MAX {
                let output = std::fs::read_to_string(self.dir.path().join("output"))?;
                return Err(format!("no server is listening at {}; its output: {output}", self.address).into());
            }
            sleep(Duration::from_millis(50)).await;
        }
        Ok(self)
    }
}

/// Makes an account at an XMPP peer (XEP-0077).
pub async fn register(address: SocketAddr, account: &str) -> Result<()> {
    let mut client = LoadClient::connect(address).await?;
    client.exchange(&login::header(&Jid::parse("localhost")?), "</stream:features>").await?;
    let query = format!("<query xmlns='jabber:iq:register'><username>{account}</username><password>password</password></query>");
    client.exchange(&format!("<iq type='set' id='r'>{query}</iq>"), "type='result'").await
}

pub fn processes<'a>(peers: impl IntoIterator<Item = &'a Peer>) -> Processes {
    Processes(peers.into_iter().filter_map(|peer| peer.child.id()).collect())
}

/// `N` unused loopback addresses.
pub fn free_addresses<const N: usize>() -> Result<[SocketAddr; N]> {
    let held = (0..N).map(|_| TcpListener::bind("127.0.0.1:0")).collect::<std::io::Result<Vec<_>>>()?;
    let addresses = held.iter().map(TcpListener::local_addr).collect::<std::io::Result<Vec<_>>>()?;
    Ok(std::array::from_fn(|at| addresses[at]))
}

/// Without `ejabberdctl`, which would change the user and open ports for other Erlang nodes. The first flags are its own.
pub async fn ejabberd(modules: Modules) -> Result<Peer> {
    let (dir, [address]) = (tempfile::tempdir()?, free_addresses()?);
    let settings = write_settings(dir.path(), "ejabberd.yml", include_str!("../peers/ejabberd.yml"), address, modules)?;
    let mut command = Command::new("erl");
    command.args(["+K", "true", "+P", "250000", "-noinput", "-mnesia", "dir", "\"spool\"", "-s", "ejabberd"]);
    // Idle schedulers spin by default, which would count as CPU time.
    command.args(["+sbwt", "none", "+sbwtdcpu", "none", "+sbwtdio", "none"]);
    command.env("ERL_LIBS", format!("/usr/lib/{}-linux-gnu", std::env::consts::ARCH)).env("ERL_MAX_PORTS", "32000");
    command.env("EJABBERD_CONFIG_PATH", settings).env("EJABBERD_LOG_PATH", dir.path().join("log")).env("HOME", dir.path());
    Peer::start("ejabberd", &mut command, dir, address)?.listening().await
}

pub async fn prosody(modules: Modules) -> Result<Peer> {
    let (dir, [address]) = (tempfile::tempdir()?, free_addresses()?);
    let settings = write_settings(dir.path(), "prosody.cfg.lua", include_str!("../peers/prosody.cfg.lua"), address, modules)?;
    Peer::start("prosody", Command::new("prosody").arg("-F").arg("--config").arg(settings), dir, address)?.listening().await
}

fn write_settings(dir: &Path, name: &str, text: &str, address: SocketAddr, modules: Modules) -> Result<PathBuf> {
    let text = text.replace("@PORT@", &address.port().to_string()).replace("@DIR@", &dir.to_string_lossy());
    let text = match modules {
        Modules::Rooms => text,
        Modules::Archives => text.replace("#archives: ", "").replace("--archives: ", ""),
        Modules::Accounts => text.replace("#accounts: ", "").replace("--accounts: ", ""),
        Modules::Day => {
            write_certificate(dir)?;
            text.replace("#day: ", "").replace("--day: ", "")
        }
    };
    std::fs::write(dir.join(name), text)?;
    Ok(dir.join(name))
}

/// The key is of the same kind as that of `conclave dev`, so that a handshake is the same work.
fn write_certificate(dir: &Path) -> Result<()> {
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let mut params = rcgen::CertificateParams::new(["localhost".to_owned()])?;
    // ejabberd sets a timer for the expiry, and rcgen's default is too far away for that.
    params.not_after = rcgen::date_time_ymd(2100, 1, 1);

    let pem = params.self_signed(&key)?.pem() + &key.serialize_pem();
    Ok(std::fs::write(dir.join(CERTIFICATE_FILE), pem)?)
}
