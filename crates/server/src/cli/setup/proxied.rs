//! `conclave setup` without `--acme`: writes the files of a machine with HAProxy and certbot.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::IpAddr;
use std::path::absolute;

use super::files::{self, NewFile};
use super::{Outcome, SetupArgs, converse, haproxy, network, say, settings};

/// Let's Encrypt issues this many certificates for one set of names in seven days, and each machine orders its own.
const CERTIFICATES_PER_WEEK_MAX: usize = 5;

pub(super) fn run(site: &SetupArgs, domain: &str, out: &mut impl Write) -> Outcome {
    check_nodes(&site.nodes)?;
    let own = own_address(site)?;
    let script = site.dir.join("haproxy.lua");
    let proxy = site.dir.join("haproxy.cfg");
    let proxy_text = haproxy::text(&site.nodes, own, &absolute(&script)?);

    let text = settings::behind_haproxy(site, domain, own)?;
    let former_text = text.replace(settings::SITE_ONLY, "");
    let text = if files::has_text(&site.settings_file(), &former_text) { former_text } else { text };

    let mut files = vec![NewFile::public(site.settings_file(), text), NewFile::public(script, haproxy::SCRIPT.to_owned())];
    let is_outdated = files::has_text(&proxy, &haproxy::former_text(&site.nodes, own));
    if !is_outdated {
        files.push(NewFile::public(proxy.clone(), proxy_text));
    }
    files::check_unedited(&files)?;

    if site.converse.is_some() {
        converse::install(site, out)?;
    }
    files.iter().try_for_each(|file| file.write(out))?;

    if is_outdated {
        let proxy = proxy.display();
        let copy = format!("cp {proxy} /etc/haproxy/ && systemctl reload haproxy");
        let flaw = "drops the clients of a cut-off machine, and the console in an outage";
        say(out, &format!("kept {proxy} of version 0.20, which {flaw}"))?;
        say(out, &format!("to update it, delete it, repeat this command, and run: {copy}"))?;
    }
    if site.nodes.len() > CERTIFICATES_PER_WEEK_MAX {
        let limit = format!("Let's Encrypt issues {CERTIFICATES_PER_WEEK_MAX} certificates a week for the same names");
        say(out, &format!("{limit}; give each machine's certbot a further name of its own, such as -d machine1.{domain}"))?;
    }
    Ok(())
}

fn check_nodes(nodes: &[IpAddr]) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    for node in nodes {
        if !network::is_of_a_machine(node) {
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
        return Err(
            "--nodes needs at least three addresses: fewer nodes survive no failure. --acme starts on one machine".to_owned()
        );
    }
    Ok(())
}

fn own_address(site: &SetupArgs) -> Result<IpAddr, String> {
    if let Some(address) = site.address {
        return if site.nodes.contains(&address) { Ok(address) } else { Err(format!("--address {address} is not in --nodes")) };
    }

    let local: Vec<IpAddr> = site.nodes.iter().copied().filter(network::is_local).collect();
    match local[..] {
        [own] => Ok(own),
        [] => Err("this machine has none of the addresses in --nodes; `ip address` lists its own".to_owned()),
        _ => Err("this machine has several of the addresses in --nodes; choose one with --address".to_owned()),
    }
}
