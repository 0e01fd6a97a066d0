//! `conclave setup`: writes the settings of one machine of a new site, for its node and for its HAProxy.

mod haproxy;
mod settings;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::net::{IpAddr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf, absolute};

use clap::{Args, value_parser};

use super::prepare::domain;
use crate::terminal;

/// The node's ports. HAProxy runs on the same machine, and takes the usual ones for clients.
mod port {
    pub const C2S: u16 = 6222;
    pub const C2S_TLS: u16 = 6223;
    pub const WEB: u16 = 5281;
    pub const API: u16 = 9280;
    pub const HEALTH: u16 = 9222;
    pub const PEERS: u16 = 7400;
    pub const JOINING: u16 = 7401;
}

/// Let's Encrypt issues this many certificates for one set of names in seven days, and each machine orders its own.
const CERTIFICATES_PER_WEEK_MAX: usize = 5;

#[derive(Args, Debug)]
pub struct SetupArgs {
    /// The directory that gets conclave.toml, haproxy.cfg and haproxy.lua. The node expects cluster-secret, fullchain.pem and
    /// key.pem there
    dir: PathBuf,
    /// The domain of the accounts, and the host of the web pages, such as chat.example.org
    #[arg(long, value_parser = domain)]
    domain: String,
    /// The private IP addresses of all machines, separated by commas, and in the same order on each
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', required = true)]
    nodes: Vec<IpAddr>,
    /// The address of this machine [default: the one of --nodes that it has]
    #[arg(long, value_name = "ADDRESS")]
    address: Option<IpAddr>,
    /// The folder with Converse.js [default: none; no web chat]
    #[arg(long, value_name = "DIR")]
    web_chat_dir: Option<PathBuf>,
    /// The number of shards, the same on each machine. It cannot be changed later. With 3, a site that stays on three machines needs
    /// less CPU time [default: 16]
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u16).range(1..=1_024))]
    shards: Option<u16>,
}

pub fn run(site: &SetupArgs, out: &mut impl Write) -> Result<(), Box<dyn Error>> {
    check_nodes(&site.nodes)?;
    let own = own_address(site)?;
    let script = site.dir.join("haproxy.lua");
    let proxy = site.dir.join("haproxy.cfg");
    let proxy_text = haproxy::text(&site.nodes, own, &absolute(&script)?);

    let mut files = vec![(site.dir.join("conclave.toml"), settings::text(site, own)?), (script, haproxy::SCRIPT.to_owned())];
    let is_outdated = has_text(&proxy, &haproxy::former_text(&site.nodes, own));
    if !is_outdated {
        files.push((proxy.clone(), proxy_text));
    }

    // An equal file is no obstacle, so that the command can be repeated.
    if let Some((path, _)) = files.iter().find(|(path, text)| path.exists() && !has_text(path, text)) {
        return Err(format!("{} exists with other settings, so nothing was written; move it away first", path.display()).into());
    }

    let mut say = |text: String| out.write_all(terminal::line(&text).as_bytes());
    for (path, text) in &files {
        write(path, text).map_err(|cause| format!("cannot write {}: {cause}", path.display()))?;
        say(format!("wrote {}", path.display()))?;
    }

    if is_outdated {
        let proxy = proxy.display();
        say(format!("kept {proxy} of version 0.20, which drops the clients of a cut-off machine, and the console in an outage"))?;
        say(format!(
            "to update it, delete it, repeat this command, and run: cp {proxy} /etc/haproxy/ && systemctl reload haproxy"
        ))?;
    }
    if site.nodes.len() > CERTIFICATES_PER_WEEK_MAX {
        say(format!(
            "Let's Encrypt issues {CERTIFICATES_PER_WEEK_MAX} certificates a week for the same names; give each machine's certbot \
             a further name of its own, such as -d machine1.{}",
            site.domain
        ))?;
    }
    Ok(())
}

fn has_text(path: &Path, text: &str) -> bool {
    fs::read_to_string(path).is_ok_and(|found| found == text)
}

fn check_nodes(nodes: &[IpAddr]) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for node in nodes {
        if node.is_unspecified() || node.is_multicast() {
            return Err(format!("--nodes has {node}, which is not the address of a machine"));
        }
        if !seen.insert(node) {
            return Err(format!("--nodes has {node} twice"));
        }
    }

    if nodes.iter().any(IpAddr::is_ipv4) && nodes.iter().any(IpAddr::is_ipv6) {
        return Err("--nodes mixes IPv4 and IPv6; use one of them".to_owned());
    }
    if nodes.len() < 3 {
        return Err("--nodes needs at least three addresses: fewer nodes survive no failure".to_owned());
    }
    Ok(())
}

fn own_address(site: &SetupArgs) -> Result<IpAddr, String> {
    if let Some(address) = site.address {
        return if site.nodes.contains(&address) { Ok(address) } else { Err(format!("--address {address} is not in --nodes")) };
    }

    let local: Vec<IpAddr> = site.nodes.iter().copied().filter(|node| TcpListener::bind((*node, 0)).is_ok()).collect();
    match local[..] {
        [own] => Ok(own),
        [] => Err("this machine has none of the addresses in --nodes; `ip address` lists its own".to_owned()),
        _ => Err("this machine has several of the addresses in --nodes; choose one with --address".to_owned()),
    }
}

/// A crash leaves no half file. No file has a secret, and the node's user must read its own whatever root's umask is.
fn write(path: &Path, text: &str) -> io::Result<()> {
    let draft = path.with_extension("part");
    let mut file = File::create(&draft)?;
    file.set_permissions(Permissions::from_mode(0o644))?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, path)
}
