//! `conclave setup --join`: adds this machine to a running site. No other node restarts.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, absolute};

use conclave_config::DIRECTORY_DEFAULT;
use toml::{Table, Value};

use super::machine::Machine;
use super::share::Share;
use super::{Outcome, SetupArgs, converse, files, network, port, say, settings};
use crate::cli::cluster;

const HEADER: &str = "# Written by `conclave setup`, and yours to edit. `man conclave-serve` explains each setting.";

/// These settings describe only the machine that shared them.
const NOT_COPIED: [&str; 5] = ["dir", "zone", "machine", "certificate", "key"];

const LISTENERS: [&str; 9] = ["c2s", "c2s_tls", "websocket", "api", "http", "s2s", "s2s_tls", "component_listen", "acme_listen"];

const FIREWALL: &str = "TCP ports 7400 and 7401 must be open between all machines, in both directions";

pub(super) fn run(site: &SetupArgs, source: &Path, out: &mut impl Write) -> Outcome {
    let share = Share::read(source)?;
    let machine = Machine::open(site, site.address.ok_or("--join needs --address")?)?;
    install(site, &share, &machine, out)?;
    machine.start(out)?;

    let status = cluster::await_local_node(&machine.node, site.timeout, out)
        .map_err(|cause| format!("{cause}\n{FIREWALL}. The node keeps trying; repeat this command to wait for it"))?;

    say(out, &format!("This machine is node {}, and its replicas are whole. Publish its DNS record:", status.told_by))?;
    say(out, &format!("  {}", record(&share.domain, site.calls)))?;
    if status.nodes.iter().filter(|line| line.is_member()).count() == 2 {
        say(out, "Add the third machine now: with two, the failure of either stops the site.")?;
    }
    Ok(())
}

fn install(site: &SetupArgs, share: &Share, machine: &Machine<'_>, out: &mut impl Write) -> Outcome {
    let cluster = machine.cluster()?;
    if let Some(other) = cluster.as_ref().filter(|cluster| **cluster != share.cluster) {
        let advice = "stop its node, and move the directory away first";
        return Err(format!("{DIRECTORY_DEFAULT} belongs to another cluster, {other}; {advice}").into());
    }

    // The check refuses unknown keys, so the shared files get no other names than those of settings.
    let table = own_settings(site, share, machine)?;
    let text = format!("{HEADER}\n\n{}", toml::to_string(&table)?);
    settings::check(&text, &site.settings_file())?;
    let files = machine.files(&share.domain, share.files.clone())?;
    files::check_unedited(&files)?;
    check_members(share, machine.address)?;

    if table.contains_key("web_chat_dir") {
        converse::provide(site, out)?;
    }
    files.iter().try_for_each(|file| file.write(out))?;

    if cluster.is_none() {
        // A node that has lost its disk may be waiting for outdated seeds.
        machine.stop()?;
    } else if site.settings_file().exists() {
        return Ok(());
    }
    machine.write_settings(text, out)?;

    for key in NOT_COPIED.iter().filter(|key| share.settings.contains_key(**key)) {
        say(out, &format!("left out `{key}`, which describes the other machine"))?;
    }
    if site.calls.is_none() && table.contains_key("turn_urls") {
        say(out, "without --calls, this node names the same relay as the other machine")?;
    }
    Ok(())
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
    table.retain(|key, _| !NOT_COPIED.contains(&key));
    move_listeners(&mut table, share, own);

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

/// Where the other node listens on its private address, this one listens on its own.
fn move_listeners(table: &mut Table, share: &Share, own: IpAddr) {
    for key in LISTENERS {
        let values = match table.get_mut(key) {
            Some(Value::Array(list)) => list.as_mut_slice(),
            Some(single) => std::slice::from_mut(single),
            None => continue,
        };

        for value in values {
            let listener = value.as_str().and_then(|text| text.parse::<SocketAddr>().ok());
            if let Some(listener) = listener.filter(|listener| share.addresses().any(|address| address == listener.ip())) {
                *value = SocketAddr::new(own, listener.port()).to_string().into();
            }
        }
    }
}

fn path_value(path: &Path) -> Outcome<Value> {
    Ok(Value::try_from(absolute(path)?)?)
}

/// Only `--calls` tells the public address.
fn record(domain: &str, public: Option<IpAddr>) -> String {
    match public {
        Some(IpAddr::V4(address)) => format!("{domain}. 300 IN A {address}"),
        Some(IpAddr::V6(address)) => format!("{domain}. 300 IN AAAA {address}"),
        None => format!("{domain}. 300 IN A PUBLIC_ADDRESS_OF_THIS_MACHINE"),
    }
}
