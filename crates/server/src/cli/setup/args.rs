//! The arguments of `conclave setup`.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, value_parser};
use conclave_daemon::coturn;
use reqwest::Url;

use super::retention::Retention;
use super::{converse, network};
use crate::cli::prepare::domain;

/// The package's units read their settings from this directory.
pub(super) const DIR_DEFAULT: &str = "/etc/conclave";

/// The options that describe a new site. Further machines learn them by `--share`.
const OF_A_NEW_SITE: [&str; 11] = [
    "domain",
    "web_host",
    "nodes",
    "acme",
    "agree_tos",
    "acme_directory",
    "acme_ca_file",
    "push",
    "keep_messages",
    "keep_files",
    "shards",
];

#[derive(Args, Debug)]
#[command(group = ArgGroup::new("starts_node").args(["acme", "join"]))]
pub struct SetupArgs {
    /// The directory that gets conclave.toml and the other files. With HAProxy, the node expects cluster-secret, fullchain.pem and
    /// key.pem there
    #[arg(default_value = DIR_DEFAULT)]
    pub(super) dir: PathBuf,
    /// The domain of the accounts, such as chat.example.org
    #[arg(long, value_parser = domain, requires = "nodes", required_unless_present_any = ["share", "join", "converse"])]
    pub(super) domain: Option<String>,
    /// The host of the web chat, the uploads and the links, if --domain has its web site elsewhere [default: --domain]
    #[arg(long, value_name = "HOST", value_parser = domain, requires = "domain")]
    pub(super) web_host: Option<String>,
    /// With --acme, the private IP address of this machine. Otherwise those of all machines, separated by commas, and in the same
    /// order on each
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', requires = "domain")]
    pub(super) nodes: Vec<IpAddr>,
    /// The private address of this machine [default: the one of --nodes that it has]
    #[arg(long, value_name = "ADDRESS", value_parser = network::machine_address)]
    pub(super) address: Option<IpAddr>,
    /// Start a site on this machine. Its node gets certificates by itself, and needs neither HAProxy nor certbot
    #[arg(long, requires = "domain")]
    pub(super) acme: bool,
    /// Agree to the CA's terms of service
    #[arg(long, requires = "acme")]
    pub(super) agree_tos: bool,
    /// The ACME directory of the CA [default: that of Let's Encrypt]
    #[arg(long, value_name = "URL", value_parser = https_url, requires = "acme")]
    pub(super) acme_directory: Option<String>,
    /// A PEM file with the CAs to trust for --acme-directory [default: the system's]
    #[arg(long, value_name = "FILE", requires = "acme_directory")]
    pub(super) acme_ca_file: Option<PathBuf>,
    /// Wake phones through the push services of Monal, Conversations, Siskin and Snikket. No other server is admitted
    #[arg(long, requires = "acme")]
    pub(super) push: bool,
    /// Configure and restart this machine's coturn as the relay for calls, at this public IP address. Also takes one of IPv4
    /// and one of IPv6, separated by a comma
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',', value_parser = coturn::public_address, requires = "starts_node")]
    pub(super) calls: Vec<IpAddr>,
    /// How long messages are kept: a number of days, or "forever" [default: forever; --acme asks in a terminal]
    #[arg(long, value_name = "DAYS", requires = "domain")]
    pub(super) keep_messages: Option<Retention>,
    /// How long uploaded files are kept: a number of days, or "forever" [default: as long as messages; --acme asks in a terminal]
    #[arg(long, value_name = "DAYS", requires = "domain")]
    pub(super) keep_files: Option<Retention>,
    /// The number of shards, the same on each machine. It cannot be changed later [default: 16]
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u16).range(1..=1_024), requires = "domain")]
    pub(super) shards: Option<u16>,
    /// Install Converse.js, the web chat, from this file or URL, and check its hash. Without a value, download its makers'
    /// release, as --acme and --join do by default. Replaces another version. Also works by itself
    #[arg(long, value_name = "ARCHIVE", num_args = 0..=1, default_missing_value = converse::RELEASE)]
    pub(super) converse: Option<String>,
    /// The folder with Converse.js. Without --converse, it is used as it is [default: /opt/converse; with HAProxy and without
    /// --converse, no web chat]
    #[arg(long, value_name = "DIR")]
    pub(super) web_chat_dir: Option<PathBuf>,
    /// Print this site's settings and secrets, for --join on a new machine. Refuses a terminal
    #[arg(long, conflicts_with_all = OF_A_NEW_SITE)]
    #[arg(conflicts_with_all = ["join", "address", "calls", "converse", "web_chat_dir", "timeout"])]
    pub(super) share: bool,
    /// Add this machine to the site whose --share is in this file (- for standard input)
    #[arg(long, value_name = "FILE", requires = "address", conflicts_with_all = OF_A_NEW_SITE)]
    pub(super) join: Option<PathBuf>,
    /// The timeout for the node's replicas to become whole, in seconds [default: 600 without progress]
    #[arg(long, value_name = "SECONDS", requires = "starts_node")]
    pub(super) timeout: Option<u64>,
}

impl SetupArgs {
    pub(super) fn settings_file(&self) -> PathBuf {
        self.dir.join("conclave.toml")
    }

    /// The path for the file of a setting: `cluster_secret_file` has `DIR/cluster-secret`.
    pub(super) fn file_of(&self, key: &str) -> PathBuf {
        self.dir.join(key.trim_end_matches("_file").replace('_', "-"))
    }

    pub(super) fn asks_for_web_chat(&self) -> bool {
        self.converse.is_some() || self.web_chat_dir.is_some()
    }

    pub(super) fn web_chat_folder(&self) -> &Path {
        self.web_chat_dir.as_deref().unwrap_or(Path::new("/opt/converse"))
    }
}

fn https_url(text: &str) -> Result<String, String> {
    let url = Url::parse(text).ok().filter(|url| url.scheme() == "https");
    url.map(String::from).ok_or_else(|| "expected an https URL".to_owned())
}
