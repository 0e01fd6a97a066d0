//! What both sources take from the settings: URLs, CA certificates, and files with secrets or keys.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use conclave_config::{Need, decode_text};
use reqwest::Url;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};

type Reader<T> = fn(&str, &Path) -> Result<T, String>;

/// A file that is read at each use, so that a rotation needs no restart.
pub(crate) struct LiveFile<T> {
    key: &'static str,
    path: PathBuf,
    read: Reader<T>,
}

impl<T: Send + 'static> LiveFile<T> {
    /// Reads the file once, so that a wrong file stops the node's start.
    pub fn open(key: &'static str, path: &Path, read: Reader<T>) -> Result<LiveFile<T>, String> {
        read(key, path).map(|_| LiveFile { key, path: path.to_owned(), read })
    }

    pub async fn read(&self) -> Result<T, String> {
        let (key, path, read) = (self.key, self.path.clone(), self.read);
        tokio::task::spawn_blocking(move || read(key, &path)).await.map_err(|cause| format!("`{key}`: {cause}"))?
    }
}

pub(crate) fn required<'a, T>(value: &'a Option<T>, key: &str, by: &str) -> Result<&'a T, String> {
    value.as_ref().ok_or_else(|| format!("`{key}` must be set, because `{by}` is"))
}

pub(crate) fn url(key: &str, text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(Url::has_host).ok_or_else(|| format!("`{key}`: {text:?} is not a URL with a host"))?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err(format!("`{key}` has a user or a password in its URL; remove them, because the URL appears in the log"));
    }
    Ok(url)
}

pub(crate) fn is_loopback(url: &Url) -> bool {
    let host = url.host_str().unwrap_or_default();
    host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

/// The CAs in `file`, or else the system's. An error names the setting or flag `key`.
pub fn authorities(key: &str, file: Option<&Path>) -> Result<RootCertStore, String> {
    let mut roots = RootCertStore::empty();
    match file {
        Some(path) => add_authorities(path, &mut roots).map_err(|what| format!("`{key}`: {} {what}", path.display()))?,
        None => _ = roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs),
    }
    Ok(roots)
}

/// A TLS client that trusts the CAs in `file`, or else the system's.
pub(crate) fn tls(key: &str, file: Option<&Path>) -> Result<ClientConfig, String> {
    #[expect(deprecated, reason = "ring lacks post-quantum key exchange; see SECURITY.md")]
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(|cause| cause.to_string())?;
    Ok(builder.with_root_certificates(authorities(key, file)?).with_no_client_auth())
}

fn add_authorities(path: &Path, roots: &mut RootCertStore) -> Result<(), String> {
    let bytes = std::fs::read(path).map_err(|cause| format!("cannot be read: {}", Need::Read.explain(path, &cause)))?;
    let text = decode_text(&bytes).map_err(|cause| format!("is not PEM: it {cause}"))?;
    for (certificate, number) in CertificateDer::pem_slice_iter(text.as_bytes()).zip(1..) {
        certificate.ok().and_then(|der| roots.add(der).ok()).ok_or_else(|| format!("is damaged in certificate {number}"))?;
    }
    if roots.is_empty() { Err("holds no PEM certificate".to_owned()) } else { Ok(()) }
}
