//! The settings file of a site's node. JSON writes the strings and lists of the templates as TOML does.

use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, absolute};

use conclave_config::{SettingFlags, Settings, SettingsError};
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::settings::{ListSettings, SettingRows};
use conclave_daemon::args::WhichNode;
use conclave_meta::ServiceSettings;
use serde_json::{Value, json};
use tempfile::NamedTempFile;
use toml::Table;

use super::machine::Machine;
use super::{Outcome, SetupArgs, files, port, retention};

pub(super) const LETS_ENCRYPT: &str = "https://acme-v02.api.letsencrypt.org/directory";

/// The push services of Monal, Conversations, Siskin and Snikket.
const PUSH_SERVICES: [&str; 6] = [
    "eu.prod.push.monal-im.org",
    "p2.siacs.eu",
    "p2.conversations.im",
    "push.tigase.im",
    "push-ios.snikket.net",
    "push.snikket.net",
];

/// The lines that the files of versions before 0.22.0 lack.
pub(super) const SITE_ONLY: &str = "
# If the site federates later, users of other servers enter and read only the rooms whose owners let them.
site_only_rooms = true
";

pub(super) fn behind_haproxy(site: &SetupArgs, domain: &str, own: IpAddr) -> io::Result<String> {
    let at = |port| SocketAddr::new(own, port);
    let seeds: Vec<SocketAddr> = site.nodes.iter().map(|node| SocketAddr::new(*node, port::JOINING)).collect();
    let web_chat =
        if site.asks_for_web_chat() { format!("web_chat_dir = {}\n", quoted(site.web_chat_folder())?) } else { String::new() };

    Ok(format!(
        include_str!("conclave.toml.in"),
        domain = domain,
        certificate = quoted(&site.dir.join("fullchain.pem"))?,
        key = quoted(&site.dir.join("key.pem"))?,
        secret = quoted(&site.file_of("cluster_secret_file"))?,
        web_chat = web_chat,
        nodes = json!(site.nodes),
        seeds = json!(seeds),
        c2s = at(port::C2S),
        c2s_tls = at(port::C2S_TLS),
        web = at(port::WEB),
        api = at(port::API),
        health = at(port::HEALTH),
        peers = at(port::PEERS),
        joining = at(port::JOINING),
        service = of_the_service(site, domain),
        retention = retention::given_lines(site),
    ))
}

pub(super) fn with_acme(
    site: &SetupArgs,
    domain: &str,
    machine: &Machine<'_>,
    cluster: &str,
    retention: &str,
) -> io::Result<String> {
    let at = |port| SocketAddr::new(machine.address, port);
    let ca_file = match site.acme_ca_file {
        Some(_) => format!("acme_ca_file = {}\n", quoted(&site.file_of("acme_ca_file"))?),
        None => String::new(),
    };

    let mut push = String::new();
    if site.push {
        push += "\n# The push services of the phones' apps. No other server is admitted.\n";
        push += "s2s = [\"[::]:5269\"]\n";
        push += &format!("s2s_push_only = {}\n", json!(PUSH_SERVICES));
    }

    let mut calls = String::new();
    if let Some(relay) = &machine.relay {
        calls += "\n# This machine's relay for calls.\n";
        calls += &format!("turn_urls = {}\n", json!(relay.urls()));
        calls += &format!("turn_secret_file = {}\n", quoted(&site.file_of("turn_secret_file"))?);
    }

    Ok(format!(
        include_str!("acme.toml.in"),
        domain = domain,
        web_chat_dir = quoted(site.web_chat_folder())?,
        directory = json!(site.acme_directory.as_deref().unwrap_or(LETS_ENCRYPT)),
        ca_file = ca_file,
        cluster = cluster,
        secret = quoted(&site.file_of("cluster_secret_file"))?,
        health = at(port::HEALTH),
        peers = at(port::PEERS),
        joining = at(port::JOINING),
        push = push,
        calls = calls,
        service = of_the_service(site, domain),
        retention = retention,
    ))
}

/// Ends inside the table `[limits]`.
fn of_the_service(site: &SetupArgs, domain: &str) -> String {
    let shards = match site.shards {
        Some(number) => format!("\n# The cluster keeps this number from its creation on.\nshards = {number}\n"),
        None => String::new(),
    };
    format!(
        include_str!("service.toml.in"),
        shards = shards,
        site_only = SITE_ONLY,
        web_host = site.web_host.as_deref().unwrap_or(domain)
    )
}

fn quoted(path: &Path) -> io::Result<Value> {
    Ok(serde_json::to_value(absolute(path)?)?)
}

/// Ignores this command's environment, which the service does not have.
pub(super) fn load(path: &Path) -> Result<Settings, SettingsError> {
    Settings::load(Some(path), std::iter::empty(), &SettingFlags::default())
}

/// `None` if there is no such file.
pub(super) fn read(path: &Path) -> Result<Option<Table>, String> {
    if !path.exists() {
        return Ok(None);
    }
    files::read_text(path)?.parse().map(Some).map_err(|cause| format!("{}: {cause}", path.display()))
}

/// The cluster's values, which overrule the file's.
pub(in crate::cli) fn of_cluster(node: &WhichNode) -> Result<ServiceSettings, CliError> {
    let SettingRows { settings } = obtain(node, &ListSettings {})?;
    Ok(settings.into_iter().map(|line| (line.key, line.value)).collect())
}

/// Checks that a node accepts `text`.
pub(super) fn check(text: &str) -> Outcome {
    let mut draft = NamedTempFile::new()?;
    draft.write_all(text.as_bytes())?;
    load(draft.path()).map_err(|error| error.to_string().replace(&*draft.path().to_string_lossy(), "the new settings"))?;
    Ok(())
}

/// Refuses to amend the file of another site, or of another layout. `new` has `shards` only if the admin has asked for a number.
pub(super) fn check_is_same_site(former: &Table, new: &Table, path: &Path) -> Result<(), String> {
    let differs = |key: &str| new.get(key).is_some_and(|value| former.get(key) != Some(value));
    let refusal = |key: &str, advice: &str| {
        Err(format!("{} exists with other settings ({key}), so nothing was written; {advice}", path.display()))
    };

    if differs("domain") {
        let discard = "To discard the site, stop its node, and delete its settings and its data directory";
        refusal("domain", &format!("a site cannot change its domain. {discard}"))
    } else if differs("cluster") {
        refusal("cluster", &format!("after a restore, set `cluster` to {}. Otherwise move the file away", new["cluster"]))
    } else if !former.contains_key("acme_directory") {
        refusal("acme_directory", "move it away first")
    } else if differs("shards") {
        refusal("shards", "a site cannot change its number of shards")
    } else {
        Ok(())
    }
}
