//! `conclave setup --acme`: starts a site on its first machine.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};

use conclave_config::DIRECTORY_DEFAULT;
use toml::Table;

use super::files::{self, NamedFiles};
use super::machine::Machine;
use super::visit::{Trust, Visit};
use super::{Outcome, SetupArgs, amend, converse, network, retention, say, settings, web_host};
use crate::cli::{certificate, cluster};

pub(super) fn run(site: &SetupArgs, domain: &str, out: &mut impl Write) -> Outcome {
    if !site.agree_tos {
        let place = if site.acme_directory.is_none() { " at https://letsencrypt.org/repository/" } else { "" };
        return Err(format!("read the CA's terms of service{place}, and add --agree-tos to accept them").into());
    }

    let machine = Machine::open(site, own_address(site)?)?;
    let doubts = check_names(site, domain)?;
    install(site, domain, &machine, out)?;
    machine.start_relay(out)?;

    let visit = web_host::move_checked(site, &machine, out, |out| await_pages(site, &machine, &doubts, out))?;
    visit.check_services(out)?;
    machine.check_relay(out)?;

    let place = visit.web_url.map_or_else(|| domain.to_owned(), String::from);
    retention::report(&machine.node, out)?;
    Ok(say(out, &format!("The site runs at {place}. Make yourself its admin: conclave user admin NAME"))?)
}

/// Returns when a browser can open the site.
fn await_pages(site: &SetupArgs, machine: &Machine<'_>, doubts: &str, out: &mut impl Write) -> Outcome<Visit> {
    certificate::obtain(&machine.node, out)
        .map_err(|cause| format!("{cause}\n{doubts}The node keeps trying; repeat this command to try at once"))?;
    cluster::await_local_node(&machine.node, site.timeout, out)?;

    let trust = if site.acme_directory.is_some() { Trust::AnyCa } else { Trust::SystemCas };
    let visit = Visit::begin(site, machine, trust, out)?;
    visit.check_published_pages(&site.calls, out)?;
    Ok(visit)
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
    let web_host = site.web_host.as_deref().filter(|host| *host != domain);
    // A site works without the record of its rooms, but an admin who has just published the others can add it at once.
    let rooms = (!site.settings_file().exists()).then(|| format!("conference.{domain}"));

    let mut doubts = String::new();
    for name in [Some(domain), rooms.as_deref(), web_host].into_iter().flatten() {
        let mut foreign = network::foreign_addresses(name)?;
        foreign.retain(|address| !site.calls.contains(address));

        let is_expected = name == domain && web_host.is_some();
        for address in foreign.iter().filter(|_| !is_expected) {
            doubts += &format!("{name} points to {address}, which is not an address of this machine\n");
        }
        if name == domain && !foreign.is_empty() {
            doubts += &format!("{}\n", web_host::advice(domain, web_host));
        }
    }
    Ok(doubts)
}

/// Writes or amends the files, and starts the node.
fn install(site: &SetupArgs, domain: &str, machine: &Machine<'_>, out: &mut impl Write) -> Outcome {
    let former = settings::read(&site.settings_file())?;
    let cluster = machine.cluster()?;
    if cluster.is_none() {
        check_is_new(site, domain, former.as_ref())?;
    }

    let retention = if former.is_none() { retention::chosen_lines(site, out)? } else { String::new() };
    let text = |cluster: &str| settings::with_acme(site, domain, machine, cluster, &retention);
    let draft = text(cluster.as_deref().unwrap_or_default())?;
    settings::check(&draft)?;

    let new: Table = draft.parse()?;
    let amended = former.map(|former| amended(site, machine, &former, &new)).transpose()?;
    let files = machine.files(named_files(site, machine)?)?;
    files::check_unedited(&files)?;

    converse::provide(site, amended.as_ref().unwrap_or(&new), out)?;
    files.iter().try_for_each(|file| file.update(out))?;

    match (amended, cluster) {
        (Some(amended), _) => machine.start_amended(&amended, out),
        (None, Some(cluster)) => machine.start_new(text(&cluster)?, out),
        (None, None) => machine.start_new(text(&machine.create_cluster()?)?, out),
    }
}

/// An option that the admin leaves out changes nothing.
fn amended(site: &SetupArgs, machine: &Machine<'_>, former: &Table, new: &Table) -> Outcome<Table> {
    let mut wanted = machine.amend(former, new)?;
    retention::check_unchanged(site, former, &machine.node)?;

    if site.acme_directory.is_some() {
        amend::copy(&mut wanted, new, &["acme_directory", "acme_ca_file"]);
    }
    Ok(wanted)
}

/// A machine that has lost its disk must not create a second cluster behind the site's name.
fn check_is_new(site: &SetupArgs, domain: &str, former: Option<&Table>) -> Result<(), String> {
    if let Some(cluster) = former.and_then(|settings| settings.get("cluster")) {
        return Err(format!(
            "{} names the cluster {cluster}, but {} is empty: is its disk mounted? If the data is lost, return to the other \
             machines with --join, or restore a backup",
            site.settings_file().display(),
            DIRECTORY_DEFAULT
        ));
    }

    let has_chat_server =
        |address: &IpAddr| network::open_stream(SocketAddr::new(*address, network::XMPP_PORT), domain, "jabber:client").is_ok();
    for name in BTreeSet::from([domain, site.web_host.as_deref().unwrap_or(domain)]) {
        if let Some(address) = network::foreign_addresses(name)?.into_iter().find(has_chat_server) {
            return Err(format!(
                "{name} points to {address}, where a chat server runs already. Add this machine to that site with --join, or \
                 take that address out of DNS"
            ));
        }
    }
    Ok(())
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
