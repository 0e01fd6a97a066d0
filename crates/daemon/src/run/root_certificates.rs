//! Which parts of a node rely on the system's root certificates, and whether the system has any.

use conclave_config::Settings;
use conclave_logins::{Directory, Sources, authorities};

/// One sentence for each such part: a warning if the system has none.
pub fn findings(settings: &Settings, sources: &Sources) -> Vec<Result<String, String>> {
    let is_https = |url: Option<&str>| url.is_some_and(|url| url.to_ascii_lowercase().starts_with("https:"));
    let calls_directory = sources.directory.as_ref().is_some_and(Directory::uses_tls);
    let calls_issuer = (sources.issuer.as_ref())
        .is_some_and(|issuer| is_https(issuer.discovery_url()) || is_https(settings.token_introspection_url.as_deref()));
    let parts = [
        (settings.has_s2s() && settings.s2s_ca_file.is_none(), "other XMPP servers", "`s2s_ca_file`"),
        (calls_directory && settings.ldap_ca_file.is_none(), "the LDAP server", "`ldap_ca_file`"),
        (calls_issuer && settings.token_ca_file.is_none(), "the token issuer", "`token_ca_file`"),
        (is_https(settings.backend_url.as_deref()) && settings.backend_ca_file.is_none(), "the backend", "`backend_ca_file`"),
        (is_https(settings.acme_directory.as_deref()) && settings.acme_ca_file.is_none(), "the ACME CA", "`acme_ca_file`"),
        (is_https(settings.files_s3.as_deref()), "the server of `files_s3`", "the variable SSL_CERT_FILE"),
    ];
    let finding = |(_, peer, setting)| match authorities(setting, None)?.len() {
        0 => Err(missing(peer, setting)),
        count => Ok(format!("the system has {count} root certificates to verify {peer}")),
    };
    parts.into_iter().filter(|(is_needed, ..)| *is_needed).map(finding).collect()
}

pub fn missing(peer: &str, setting: &str) -> String {
    format!(
        "the system has no root certificates to verify {peer}; install the package ca-certificates, or name a PEM file of CAs \
         with {setting}"
    )
}
