//! Certificates from an ACME CA (RFC 8555). Meta has the state and the schedule. Its leader orders, and every node answers the
//! CA's challenges (`http::challenges`).

mod attempt;
mod ca;
mod error;
pub(crate) mod leader;
mod notices;
mod record;
mod validation;

use std::collections::BTreeSet;
use std::net::IpAddr;

use conclave_config::Settings;
use conclave_meta::{AcmeNames, AcmeTarget, Meta};

use crate::upload_host::https_host;

pub use ca::Ca;
pub(crate) use record::Record;

/// The CA and the names that the settings call for.
pub(crate) fn names(settings: &Settings, meta: &Meta) -> AcmeNames {
    let domain = ascii(settings.domain.to_string());
    let host_of = |key: &str| {
        let url = meta.service().get(key).filter(|_| !settings.websocket.is_behind_proxy)?;
        https_host(url).filter(|host| host.parse::<IpAddr>().is_err()).map(ascii)
    };

    let mut required = BTreeSet::from([domain.clone()]);
    required.extend(host_of("web_url"));
    let mut names = required.clone();
    names.extend(host_of("files_url"));

    // A restored site has no certificate. It must admit clients although the host of its uploads may still lead elsewhere.
    if meta.acme().certificate.is_some() {
        required.clone_from(&names);
    }

    names.insert(ascii(settings.service_domain.to_string()));
    names.extend(meta.extra_acme_names());

    let directory = settings.acme_directory.clone().unwrap_or_default();
    AcmeNames { wanted: AcmeTarget { directory, names }, required, domain }
}

/// The CA's refusal of an invalid name says more than we could.
fn ascii(host: String) -> String {
    idna::domain_to_ascii(host.trim_end_matches('.')).unwrap_or(host)
}
