//! Certificates from an ACME CA (RFC 8555). Meta has the state and the schedule. Its leader orders, and every node answers the
//! CA's challenges (`http::challenges`).

mod attempt;
mod ca;
mod error;
pub(crate) mod leader;
mod record;

use std::net::IpAddr;

use conclave_cluster::meta::{AcmeTarget, ServiceSettings};
use conclave_config::Settings;
use conclave_node::ticks;

use crate::upload_host::https_host;

pub(crate) use ca::Ca;
pub(crate) use record::Record;

/// The CA and the names that the settings call for.
pub(crate) fn target(settings: &Settings, service: &ServiceSettings) -> AcmeTarget {
    let mut hosts = vec![settings.domain.to_string(), settings.service_domain.to_string()];
    if !settings.websocket.is_behind_proxy {
        let urls = ["web_url", "files_url"].into_iter().filter_map(|key| service.get(key));
        hosts.extend(urls.filter_map(|url| https_host(url)).filter(|host| host.parse::<IpAddr>().is_err()));
    }

    // The CA's refusal of an invalid name says more than we could.
    let names = hosts.into_iter().map(|host| idna::domain_to_ascii(host.trim_end_matches('.')).unwrap_or(host));
    AcmeTarget { directory: settings.acme_directory.clone().unwrap_or_default(), names: names.collect() }
}

/// The cluster's time, in seconds since 1970.
pub(crate) fn now() -> u64 {
    ticks::wall_clock().0 / 1000
}
