//! `conclave setup --share`: prints what a new machine needs to join this one's site, as one line of JSON.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use conclave_daemon::admin::call::obtain;
use conclave_daemon::admin::cluster::NodeRow;
use conclave_daemon::admin::operations::cluster::GetClusterStatus;
use conclave_daemon::args::WhichNode;
use serde::{Deserialize, Serialize};
use toml::Table;

use super::files::{self, NamedFiles};
use super::{Outcome, SetupArgs, amend, relay, settings};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Enough for a bundle of CAs in every setting that takes one.
const SHARE_BYTES_MAX: usize = 8 * 1024 * 1024;

#[derive(Serialize, Deserialize)]
pub(super) struct Share {
    version: String,
    pub cluster: String,
    pub domain: String,
    pub members: Vec<Member>,
    pub settings: Table,
    pub files: NamedFiles,
    /// The sharing machine's own relay. The cluster knows it, so no other machine's settings need it.
    pub relay_urls: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Member {
    pub peer: SocketAddr,
    pub serves: bool,
}

/// The field that every version prints.
#[derive(Deserialize)]
struct Versioned {
    version: String,
}

pub(super) fn run(site: &SetupArgs, out: &mut impl Write) -> Outcome {
    if io::stdout().is_terminal() {
        return Err("--share prints secrets, so it refuses a terminal; pipe it into --join, and run ssh without -t".into());
    }

    let path = site.settings_file();
    let loaded = settings::load(&path)?;
    if loaded.acme_directory.is_none() || loaded.entering.is_none() || !loaded.proxy_protocol_from.is_empty() {
        let needs = "`acme_directory`, `cluster_secret_file`, and no load balancer";
        return Err(format!("{} lacks the layout of `setup --acme`: --share needs {needs}", path.display()).into());
    }

    let node = WhichNode { dir: Some(loaded.dir), config: None };
    let status = obtain(&node, &GetClusterStatus {})?;

    // The cluster tells the new node of this machine's relay. A copy of its address would become outdated.
    let relay_urls = relay::former_urls(site);
    let mut settings = settings::read(&path)?.unwrap_or_default();
    amend::replace_items(&mut settings, "turn_urls", &relay_urls, &[]);

    let share = Share {
        version: VERSION.to_owned(),
        cluster: status.cluster.clone(),
        domain: conclave_xmpp::jid::a_labels(loaded.domain.as_str()).into_owned(),
        members: status.nodes.iter().filter(|line| line.is_member()).map(Member::of).collect::<Result<_, _>>()?,
        files: named_files(&settings, &site.dir)?,
        settings,
        relay_urls,
    };
    Ok(writeln!(out, "{}", serde_json::to_string(&share)?)?)
}

fn named_files(settings: &Table, dir: &Path) -> Result<NamedFiles, String> {
    let mut named = NamedFiles::new();
    for (key, value) in settings {
        if let Some(path) = value.as_str().filter(|_| key.ends_with("_file")) {
            let text = files::read_text(&dir.join(path)).map_err(|cause| format!("`{key}`: {cause}"))?;
            named.insert(key.clone(), text);
        }
    }
    Ok(named)
}

impl Member {
    fn of(line: &NodeRow) -> Result<Member, String> {
        match line.peer.parse() {
            Ok(peer) => Ok(Member { peer, serves: line.serves() }),
            Err(_) => {
                Err(format!("node {} is at {:?}, but --share needs IP addresses in `peer_advertise`", line.node, line.peer))
            }
        }
    }
}

impl Share {
    pub fn read(source: &Path) -> Result<Share, String> {
        let bytes = if source != Path::new("-") {
            File::open(source).and_then(|file| files::read_up_to(file, SHARE_BYTES_MAX))
        } else if io::stdin().is_terminal() {
            return Err("--join - reads a pipe from `conclave setup --share`, and not a terminal".to_owned());
        } else {
            files::read_up_to(io::stdin(), SHARE_BYTES_MAX)
        };

        let bytes = bytes.map_err(|cause| files::cannot("read", source, &cause))?;
        Share::parse(&String::from_utf8_lossy(&bytes))
    }

    /// No error quotes the parser, which would quote a secret.
    fn parse(text: &str) -> Result<Share, String> {
        // The remote shell's start-up files may print lines of their own.
        let line = text.lines().rfind(|line| line.starts_with('{'));
        let line = line.ok_or("--join got no output of `conclave setup --share`; check that command for an error")?;
        let damaged = |_| "the output of --share is cut off or damaged; repeat both commands".to_owned();

        let Versioned { version } = serde_json::from_str(line).map_err(damaged)?;
        if version != VERSION {
            return Err(format!(
                "the site has version {version:?}, but this machine has \"{VERSION}\"; install the same package"
            ));
        }
        serde_json::from_str(line).map_err(damaged)
    }

    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        self.members.iter().map(|member| member.peer.ip())
    }
}
