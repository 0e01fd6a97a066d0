//! `conclave setup --join`: adds this machine to a running site. No other node restarts.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, absolute};

use conclave_config::DIRECTORY_DEFAULT;
use conclave_daemon::coturn::Relay;
use toml::{Table, Value};

use super::files::NewFile;
use super::machine::Machine;
use super::share::Share;
use super::visit::{Trust, Visit};
use super::{Outcome, SetupArgs, amend, converse, files, network, port, say, settings, web_host};
use crate::cli::cluster;

const HEADER: &str = "# Written by `conclave setup`, and yours to edit. `man conclave-serve` explains each setting.";

/// These settings describe only the machine that shared them.
const NOT_COPIED: [&str; 5] = ["dir", "zone", "machine", "certificate", "key"];

const FIREWALL: &str = "TCP ports 7400 and 7401 must be open between all machines, in both directions";

pub(super) fn run(site: &SetupArgs, source: &Path, out: &mut impl Write) -> Outcome {
    let share = Share::read(source)?;
    let machine = Machine::open(site, site.address.ok_or("--join needs --address")?)?;
    install(site, &share, &machine, out)?;
    machine.start_relay(out)?;

    let status = cluster::await_local_node(&machine.node, site.timeout, out)
        .map_err(|cause| format!("{cause}\n{FIREWALL}. The node keeps trying; repeat this command to wait for it"))?;

    let has_default_ca = share.settings.get("acme_directory").and_then(Value::as_str) == Some(settings::LETS_ENCRYPT);
    let visit = Visit::begin(site, &machine, if has_default_ca { Trust::SystemCas } else { Trust::AnyCa }, out)?;
    let host = visit.host();
    machine.check_relay(out)?;

    say(out, &format!("This machine is node {}, and its replicas are whole. Publish its DNS record:", status.told_by))?;
    for record in records(&site.calls, &visit.published_addresses()) {
        say(out, &format!("  {host}. 300 IN {record}"))?;
    }
    if status.nodes.iter().filter(|line| line.is_member()).count() == 2 {
        say(out, "Add the third machine now: two are only as safe as the first one.")?;
    }
    Ok(())
}

/// Writes or amends the files, and starts the node.
fn install(site: &SetupArgs, share: &Share, machine: &Machine<'_>, out: &mut impl Write) -> Outcome {
    let cluster = machine.cluster()?;
    if let Some(other) = cluster.as_ref().filter(|cluster| **cluster != share.cluster) {
        let advice = "stop its node, and move the directory away first";
        return Err(format!("{DIRECTORY_DEFAULT} belongs to another cluster, {other}; {advice}").into());
    }

    // The check refuses unknown keys, so the shared files get no other names than those of settings.
    let new = own_settings(site, share, machine)?;
    let text = format!("{HEADER}\n\n{}", toml::to_string(&new)?);
    settings::check(&text)?;

    let mut amended = settings::read(&site.settings_file())?.map(|former| machine.amend(&former, &new)).transpose()?;
    if let Some(amended) = &mut amended {
        // An earlier version has given a machine without a relay a copy of these.
        amend::replace_items(
            amended,
            "turn_urls",
            &share.relay_urls,
            &machine.relay.as_ref().map(Relay::urls).unwrap_or_default(),
        );
    }

    let files = if cluster.is_some() && amended.is_some() {
        files_for_member(share, machine)?
    } else {
        let files = machine.files(share.files.clone())?;
        files::check_unedited(&files)?;
        files
    };
    check_members(share, machine.address)?;

    converse::provide(site, amended.as_ref().unwrap_or(&new), out)?;
    files.iter().try_for_each(|file| file.update(out))?;

    if cluster.is_none() {
        // A node that has lost its disk may be waiting for outdated seeds.
        machine.stop()?;
        amended.iter_mut().for_each(|amended| amend::copy(amended, &new, &["seeds"]));
    }
    if let Some(amended) = amended {
        return machine.start_amended(&amended, out);
    }

    for key in NOT_COPIED.iter().filter(|key| share.settings.contains_key(**key)) {
        say(out, &format!("left out `{key}`, which describes the other machine"))?;
    }
    if site.calls.is_empty() && new.contains_key("turn_secret_file") {
        say(out, "without --calls, this node names the relays of the other machines")?;
    }
    machine.start_new(text, out)
}

/// A member keeps its files. Only its relay takes the shared secret, because a node offers just the relays that have its own.
fn files_for_member(share: &Share, machine: &Machine<'_>) -> Outcome<Vec<NewFile>> {
    let key = "turn_secret_file";
    let secret = share.files.get(key).map(|secret| machine.file(key, secret.clone()));

    let mut files = machine.files(share.files.clone())?;
    files.retain(|file| !file.exists());
    files.extend(secret.filter(|file| file.exists() && machine.relay.is_some()));
    Ok(files)
}

fn check_members(share: &Share, own: IpAddr) -> Result<(), String> {
    if let Some(other) = share.addresses().find(|other| other.is_ipv4() != own.is_ipv4()) {
        return Err(format!("--address {own} and the site's {other} mix IPv4 and IPv6; use one of them"));
    }
    if let Some(other) = share.addresses().find(|other| other.is_loopback() != own.is_loopback()) {
        return Err(format!("--address {own} and the site's {other} cannot reach each other, because one is on loopback"));
    }

    for member in share.members.iter().filter(|member| member.serves && member.peer.ip() != own) {
        let address = member.peer.ip();
        for port in [port::JOINING, member.peer.port()] {
            network::connect(address, port)
                .map_err(|cause| format!("cannot reach port {port} of {address}: {cause}. {FIREWALL}"))?;
        }
    }
    Ok(())
}

/// The site's settings, with this machine's addresses and paths.
fn own_settings(site: &SetupArgs, share: &Share, machine: &Machine<'_>) -> Outcome<Table> {
    let own = machine.address;
    let mut table = share.settings.clone();
    table.retain(|key, _| !NOT_COPIED.contains(&key) && !web_host::KEYS.contains(&key));

    // Where the other node listens on its private address, this one listens on its own.
    amend::replace_addresses(&mut table, &amend::LISTENERS, &Vec::from_iter(share.addresses()), own);

    let at = |address, port| Value::from(SocketAddr::new(address, port).to_string());
    let machines: BTreeSet<IpAddr> = share.addresses().chain([own]).collect();
    let mut set = |key: &str, value: Value| table.insert(key.to_owned(), value);
    set("cluster", share.cluster.clone().into());
    set("seeds", Value::Array(machines.into_iter().map(|address| at(address, port::JOINING)).collect()));
    set("enter_listen", at(own, port::JOINING));
    set("peer_listen", at(own, port::PEERS));
    set("peer_advertise", at(own, port::PEERS));

    for key in share.files.keys() {
        set(key, path_value(&site.file_of(key))?);
    }
    if share.settings.contains_key("web_chat_dir") || site.asks_for_web_chat() {
        set("web_chat_dir", path_value(site.web_chat_folder())?);
    }
    if let Some(relay) = &machine.relay {
        set("turn_urls", relay.urls().into());
        set("turn_secret_file", path_value(&site.file_of("turn_secret_file"))?);
    }
    Ok(table)
}

fn path_value(path: &Path) -> Outcome<Value> {
    Ok(Value::try_from(absolute(path)?)?)
}

/// The type and the value of a record for each family that the site or this machine has. Only `--calls` tells the `own` addresses.
pub(super) fn records(own: &[IpAddr], published: &[IpAddr]) -> Vec<String> {
    let kind_of = |address: &IpAddr| if address.is_ipv4() { "A" } else { "AAAA" };
    let mut kinds: BTreeSet<&str> = own.iter().chain(published).map(kind_of).collect();
    if kinds.is_empty() {
        kinds.insert("A");
    }

    let record = |kind| match own.iter().find(|address| kind_of(address) == kind) {
        Some(address) => format!("{kind} {address}"),
        None => format!("{kind} PUBLIC_ADDRESS_OF_THIS_MACHINE"),
    };
    kinds.into_iter().map(record).collect()
}
