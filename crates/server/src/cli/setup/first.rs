//! `conclave setup --acme`: starts a site on its first machine.

use std::io::Write;
use std::net::IpAddr;

use conclave_config::DIRECTORY_DEFAULT;

use super::files::{self, NamedFiles};
use super::machine::Machine;
use super::{Outcome, SetupArgs, converse, network, retention, say, settings};
use crate::cli::{certificate, cluster};

pub(super) fn run(site: &SetupArgs, domain: &str, out: &mut impl Write) -> Outcome {
    if !site.agree_tos {
        let place = if site.acme_directory.is_none() { " at https://letsencrypt.org/repository/" } else { "" };
        return Err(format!("read the CA's terms of service{place}, and add --agree-tos to accept them").into());
    }

    let machine = Machine::open(site, own_address(site)?)?;
    let doubts = check_names(site, domain)?;
    install(site, domain, &machine, out)?;
    machine.start(out)?;

    certificate::obtain(&machine.node, out)
        .map_err(|cause| format!("{cause}\n{doubts}The node keeps trying; repeat this command to try at once"))?;
    cluster::await_local_node(&machine.node, site.timeout, out)?;

    retention::report(&machine.node, out)?;
    Ok(say(out, &format!("The site runs at https://{domain}/. Make yourself its admin: conclave user admin NAME"))?)
}

fn own_address(site: &SetupArgs) -> Result<IpAddr, String> {
    match (&site.nodes[..], site.address) {
        (&[own], Some(address)) if address != own => Err(format!("--address {address} is not in --nodes")),
        (&[own], _) => Ok(own),
        _ => Err("with --acme, --nodes takes only this machine's address; add the others afterwards with --join".to_owned()),
    }
}

/// Fails if a name has no address. Returns a line for each address that may not lead here, which only the CA can tell.
fn check_names(site: &SetupArgs, domain: &str) -> Result<String, String> {
    let mut doubts = String::new();
    for name in [domain, &format!("conference.{domain}")] {
        for address in network::foreign_addresses(name)?.into_iter().filter(|address| site.calls != Some(*address)) {
            doubts += &format!("{name} points to {address}, which is not an address of this machine\n");
        }
    }
    Ok(doubts)
}

fn install(site: &SetupArgs, domain: &str, machine: &Machine<'_>, out: &mut impl Write) -> Outcome {
    let former = settings::read(&site.settings_file())?;
    let cluster = machine.cluster()?;
    if cluster.is_none() {
        check_is_new(site, domain, former.as_ref())?;
    }

    let retention = retention::chosen_lines(site, former.as_ref(), out)?;
    let text = |cluster: &str| settings::with_acme(site, domain, machine, cluster, &retention);
    settings::check(&text(cluster.as_deref().unwrap_or_default())?, &site.settings_file())?;
    let files = machine.files(domain, named_files(site, machine)?)?;
    files::check_unedited(&files)?;

    converse::provide(site, out)?;
    files.iter().try_for_each(|file| file.write(out))?;
    if former.is_some() {
        return Ok(());
    }

    let cluster = match cluster {
        Some(cluster) => cluster,
        None => machine.create_cluster()?,
    };
    machine.write_settings(text(&cluster)?, out)
}

/// A machine that has lost its disk must not create a second cluster behind the site's name.
fn check_is_new(site: &SetupArgs, domain: &str, former: Option<&toml::Table>) -> Result<(), String> {
    if let Some(cluster) = former.and_then(|settings| settings.get("cluster")) {
        return Err(format!(
            "{} names the cluster {cluster}, but {} is empty: is its disk mounted? If the data is lost, return to the other \
             machines with --join, or restore a backup",
            site.settings_file().display(),
            DIRECTORY_DEFAULT
        ));
    }

    match network::foreign_addresses(domain)?.into_iter().find(|address| network::has_chat_server(*address, domain)) {
        Some(address) => Err(format!(
            "{domain} points to {address}, where a chat server runs already. Add this machine to that site with --join, or take \
             that address out of DNS"
        )),
        None => Ok(()),
    }
}

fn named_files(site: &SetupArgs, machine: &Machine<'_>) -> Outcome<NamedFiles> {
    let mut named = NamedFiles::from([("cluster_secret_file".to_owned(), machine.secret("cluster_secret_file")?)]);

    // The node gets a copy, because its unit hides /root, /home and /tmp.
    if let Some(path) = &site.acme_ca_file {
        conclave_logins::authorities("--acme-ca-file", Some(path))?;
        named.insert("acme_ca_file".to_owned(), files::read_text(path)?);
    }
    Ok(named)
}
