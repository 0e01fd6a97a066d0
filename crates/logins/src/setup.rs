//! What both sources take from the settings: URLs, CA certificates, and files with secrets or keys.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use conclave_config::{Need, decode_text};
use reqwest::Url;
use rustls::client::WebPkiServerVerifier;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};

use crate::pinning::Pinning;

type Reader<T> = fn(&str, &Path) -> Result<T, String>;

/// A file that is read at each use, so that a rotation needs no restart.
pub struct LiveFile<T> {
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
    let certificates = match file {
        Some(path) => certificates(key, path)?,
        None => rustls_native_certs::load_native_certs().certs,
    };
    roots.add_parsable_certificates(certificates);
    Ok(roots)
}

/// A TLS client that trusts the CAs and the servers in `file`, or else the system's CAs.
pub fn tls(key: &str, file: Option<&Path>) -> Result<ClientConfig, String> {
    let builder = ClientConfig::builder_with_provider(provider());
    let builder = builder.with_safe_default_protocol_versions().map_err(|cause| cause.to_string())?;
    let builder = match file {
        Some(path) => builder.dangerous().with_custom_certificate_verifier(Arc::new(pinning(key, path)?)),
        None => builder.with_root_certificates(authorities(key, None)?),
    };
    Ok(builder.with_no_client_auth())
}

pub(crate) fn pinning(key: &str, path: &Path) -> Result<Pinning, String> {
    let pinned = certificates(key, path)?;
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(pinned.clone());

    let usual = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build();
    Ok(Pinning { pinned, usual: usual.map_err(|cause| format!("`{key}`: {cause}"))? })
}

#[expect(deprecated, reason = "ring lacks post-quantum key exchange; see SECURITY.md")]
fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

fn certificates(key: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    read_pem(path).map_err(|what| format!("`{key}`: {} {what}", path.display()))
}

fn read_pem(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let bytes = std::fs::read(path).map_err(|cause| format!("cannot be read: {}", Need::Read.explain(path, &cause)))?;
    let text = decode_text(&bytes).map_err(|cause| format!("is not PEM: it {cause}"))?;

    let mut all = Vec::new();
    for (certificate, number) in CertificateDer::pem_slice_iter(text.as_bytes()).zip(1..) {
        let usable = certificate.ok().filter(|der| RootCertStore::empty().add(der.clone()).is_ok());
        all.push(usable.ok_or_else(|| format!("is damaged in certificate {number}"))?);
    }
    if all.is_empty() { Err("holds no PEM certificate".to_owned()) } else { Ok(all) }
}
