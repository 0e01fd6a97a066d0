//! What the rounds of a large LDAP directory cost, and how soon they find a leaver.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

use crate::Result;
use crate::client::{ANSWER_MAX, LoadClient};
use crate::cluster::{Clusters, MeasuredCluster};

const CONFIGURATION: &str = "\
include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix o=load
directory entries
maxsize 1073741824
index objectClass,uid eq
";

/// The default of `ldap_recheck_seconds`. The benchmark makes its rounds without that pause, and adds it.
const PAUSE: Duration = Duration::from_secs(1_200);

/// The promise to operators.
const LEAVER_MAX: Duration = Duration::from_secs(3_600);

const LOOK_AGAIN: Duration = Duration::from_millis(100);

#[derive(Args)]
pub struct Directory {
    /// The people of the directory, who all have accounts
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(100..))]
    accounts: u32,
}

struct Server {
    port: u16,
    dir: PathBuf,
    _process: Child,
}

impl Directory {
    pub async fn measure(self, clusters: &Clusters) -> Result<()> {
        let dir = tempfile::tempdir()?;
        let people = Vec::from_iter((0..self.accounts).map(|number| format!("person{number:07}")));
        let mut servers = Vec::new();
        for name in ["first", "second"] {
            let port = TcpListener::bind("127.0.0.1:0")?.local_addr()?.port();
            servers.push(Server::start(dir.path().join(name), port, &people).await?);
        }

        let cluster = start_cluster(clusters, &servers, dir.path()).await?;
        let began = Instant::now();
        import(&cluster, &people, dir.path()).await?;
        println!("{} accounts are imported and bound after {:.1?}.", people.len(), began.elapsed());

        // The restart of both servers ends the present round. So the leaver, who sorts last, waits for one whole round.
        let (leaver, staying) = people.split_last().ok_or("there are no people")?;
        let mut session = LoadClient::bind_as(cluster.nodes[0].c2s, leaver, 0).await?;
        let places = Vec::from_iter(servers.drain(..).map(|server| (server.dir, server.port)));
        for (dir, port) in places {
            servers.push(Server::start(dir, port, staying).await?);
        }

        // A round that began before the second server was back does not count.
        let round = servers[1].await_round().await?;
        let (began, cpu_before) = (Instant::now(), cluster.processes().seconds()?);
        servers[1].await_end_of(&round).await?;
        session
            .ear
            .until("<stream:error")
            .await
            .map_err(|error| format!("the leaver's session has outlived the round: {error}"))?;

        let (elapsed, cpu) = (began.elapsed(), cluster.processes().seconds()? - cpu_before);
        let searches = servers[1].count(&round, " SRCH base=")?;
        let binds = servers[1].count(&round, " method=")?;
        println!("A round takes {elapsed:.1?}, in which all nodes use {cpu:.1} s of CPU time.");
        println!(
            "At a server, it makes {binds} bind and {searches} searches. A leaver is out after {:.0?} at most.",
            PAUSE + elapsed
        );

        cluster.kill();
        if binds != 1 || searches < people.len() / 50 || PAUSE + elapsed > LEAVER_MAX {
            return Err("a round must search all accounts with one bind, and find a leaver within the hour".into());
        }
        Ok(())
    }
}

async fn start_cluster(clusters: &Clusters, servers: &[Server], dir: &Path) -> Result<MeasuredCluster> {
    let password = dir.join("password");
    fs::write(&password, "password")?;

    let urls = Vec::from_iter(servers.iter().map(|server| format!("ldap://127.0.0.1:{}", server.port))).join(",");
    let settings = [
        ("CONCLAVE_LDAP_URLS", urls.as_str()),
        ("CONCLAVE_LDAP_BASE", "o=load"),
        ("CONCLAVE_LDAP_BIND_DN", "uid=person0000000,o=load"),
        ("CONCLAVE_LDAP_PASSWORD_FILE", password.to_str().ok_or("TMPDIR is not valid UTF-8")?),
        ("CONCLAVE_LDAP_RECHECK_SECONDS", "1"),
    ];
    clusters.start_with(3, &settings).await
}

async fn import(cluster: &MeasuredCluster, people: &[String], dir: &Path) -> Result<()> {
    let users: String = people.iter().map(|name| format!("<user name='{name}'/>")).collect();
    fs::create_dir(dir.join("accounts"))?;
    fs::write(
        dir.join("accounts/all.xml"),
        format!("<server-data xmlns='urn:xmpp:pie:0'><host jid='localhost'>{users}</host></server-data>"),
    )?;

    let folder = dir.to_str().ok_or("TMPDIR is not valid UTF-8")?;
    cluster.ask(&["import", folder, "--source", "ldap", "--accept-loss"]).await.map(drop)
}

impl Server {
    async fn start(dir: PathBuf, port: u16, people: &[String]) -> Result<Server> {
        _ = fs::remove_dir_all(&dir);
        fs::create_dir_all(dir.join("entries"))?;
        fs::write(dir.join("slapd.conf"), CONFIGURATION)?;

        let entries: String = people.iter().enumerate().map(entry).collect();
        fs::write(dir.join("people.ldif"), format!("dn: o=load\nobjectClass: organization\no: load\n{entries}"))?;
        let command = |program: &str| {
            let mut command = Command::new(format!("/usr/sbin/{program}"));
            command.current_dir(&dir).args(["-f", "slapd.conf"]).kill_on_drop(true);
            command
        };
        if !command("slapadd").args(["-q", "-l", "people.ldif"]).status().await?.success() {
            return Err("slapadd has failed".into());
        }

        let url = format!("ldap://127.0.0.1:{port}");
        let process = command("slapd").args(["-d", "stats", "-h", &url]).stderr(File::create(dir.join("log"))?).spawn()?;
        let listens = async {
            while TcpStream::connect(("127.0.0.1", port)).await.is_err() {
                sleep(LOOK_AGAIN).await;
            }
        };
        timeout(ANSWER_MAX, listens).await?;
        Ok(Server { port, dir, _process: process })
    }

    /// Waits for the first round at this server. Returns the mark of its connection in the log.
    async fn await_round(&self) -> Result<String> {
        let line = self.await_line(|line| line.contains("(|(uid=")).await?;
        Ok(format!("{} ", line.split(' ').find(|word| word.starts_with("conn=")).ok_or("the log names no connection")?))
    }

    async fn await_end_of(&self, connection: &str) -> Result<()> {
        self.await_line(|line| line.contains(connection) && line.contains(" closed")).await.map(drop)
    }

    async fn await_line(&self, matches: impl Fn(&str) -> bool) -> Result<String> {
        let began = Instant::now();
        while began.elapsed() < LEAVER_MAX {
            if let Some(line) = fs::read_to_string(self.dir.join("log"))?.lines().find(|line| matches(line)) {
                return Ok(line.to_owned());
            }
            sleep(LOOK_AGAIN).await;
        }
        Err("no round within the hour".into())
    }

    fn count(&self, connection: &str, operation: &str) -> Result<usize> {
        let log = fs::read_to_string(self.dir.join("log"))?;
        Ok(log.lines().filter(|line| line.contains(connection) && line.contains(operation)).count())
    }
}

fn entry((number, name): (usize, &String)) -> String {
    format!(
        "\ndn: uid={name},o=load\nobjectClass: person\nobjectClass: uidObject\nuid: {name}\ncn: {name}\nsn: {name}\n\
         entryUUID: 00000000-0000-1000-8000-{number:012}\nuserPassword: password\n"
    )
}
