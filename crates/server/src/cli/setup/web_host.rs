//! The host of a site's web pages. The cluster keeps it in `web_url` and `files_url`.

use std::io::Write;

use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::settings::SetSetting;
use conclave_daemon::args::WhichNode;
use conclave_meta::ServiceSettings;

use super::machine::Machine;
use super::{Outcome, SetupArgs, say, settings};
use crate::cli::cluster::polling::{Pending, Timeout, poll};

pub(super) const KEYS: [&str; 2] = ["web_url", "files_url"];

/// Moves the pages to `--web-host`, and back if `check` then fails. The cluster orders a certificate only for a host that is set.
pub(super) fn move_checked<T, W: Write>(
    site: &SetupArgs,
    machine: &Machine<'_>,
    out: &mut W,
    check: impl FnOnce(&mut W) -> Outcome<T>,
) -> Outcome<T> {
    let Some(host) = &site.web_host else { return check(out) };
    let node = &machine.node;
    let read = || settings::of_cluster(node).map_err(|cause| Pending { why: cause.to_string(), ..Pending::default() });
    let former = poll(Timeout::of(site.timeout), out, read)?;

    let former_url = former.get("web_url").map_or("", String::as_str);
    let url = format!("https://{host}");
    if former_url == url {
        return check(out);
    }

    // The uploads follow, unless the admin has moved them or turned them off. `web_url` comes last, for the sake of a repetition.
    say(out, &format!("moving the web pages from {former_url} to {url}"))?;
    if former.get("files_url") == Some(&format!("{former_url}/files")) {
        set(node, "files_url", &format!("{url}/files"))?;
    }
    set(node, "web_url", &url)?;

    match check(out) {
        Ok(checked) => update_file(site, machine, out).map(|()| checked),
        Err(cause) => {
            restore(node, &former).map_err(|second| format!("{cause}\nCannot move the pages back to {former_url}: {second}"))?;
            Err(format!("{cause}\nUntil this command succeeds, the pages stay at {former_url}").into())
        }
    }
}

/// `acme_names` comes last, because each change of `files_url` can add a host to it.
fn restore(node: &WhichNode, former: &ServiceSettings) -> Result<(), CliError> {
    for key in KEYS.into_iter().chain(["acme_names"]) {
        let present = settings::of_cluster(node)?;
        if let Some(value) = former.get(key).filter(|value| present.get(key) != Some(value)) {
            set(node, key, value)?;
        }
    }
    Ok(())
}

fn set(node: &WhichNode, key: &str, value: &str) -> Result<(), CliError> {
    obtain(node, &SetSetting { key: key.to_owned(), value: value.to_owned(), now: false }).map(drop)
}

/// The cluster's values count, but the node would warn of others in its file.
fn update_file(site: &SetupArgs, machine: &Machine<'_>, out: &mut impl Write) -> Outcome {
    let mut wanted = settings::read(&site.settings_file())?.unwrap_or_default();
    for (key, value) in settings::of_cluster(&machine.node)? {
        if KEYS.contains(&key.as_str()) && wanted.contains_key(&key) {
            wanted.insert(key, value.into());
        }
    }
    machine.start_amended(&wanted, out)
}

/// The cluster's `web_url`; `None` if the admin has cleared it.
pub(super) fn url(node: &WhichNode) -> Outcome<Option<String>> {
    Ok(settings::of_cluster(node)?.remove("web_url").filter(|url| !url.is_empty()))
}

/// What the admin must know if `domain` points to another machine.
pub(super) fn advice(domain: &str, host: Option<&str>) -> String {
    let path = "/.well-known/acme-challenge/";
    match host {
        Some(host) => format!("To validate {domain}, the CA needs a redirect from its {path}* to http://{host}{path}*"),
        None => format!("If {domain} has its web site elsewhere, give the chat a host of its own: --web-host chat.{domain}"),
    }
}
