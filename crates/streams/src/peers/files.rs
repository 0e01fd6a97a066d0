//! Reads the files of the settings for remotes, as editors and shells save them. No error quotes a line, which may hold a secret.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use conclave_config::{Settings, read_lines};
use conclave_xmpp::BareJid;
use conclave_xmpp::component::Secrets;
use conclave_xmpp::external_services::IceServer;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::TrustAnchor;
use tracing::{info, warn};

use crate::tls::read_certificates;

/// How often a file is read again.
const LOOK_EVERY: Duration = Duration::from_secs(1);

pub(super) fn host_secret(settings: &Settings) -> Result<String, String> {
    let path = settings.host_secret_file.as_ref().ok_or("`host_secret_file` must be set")?;
    secret("host_secret_file", path, ("the host", "the host's settings for this component"))
}

/// The secret for the TURN servers among `servers`; empty if there are none.
pub(crate) fn turn_secret(servers: &[IceServer], path: Option<&Path>) -> Result<String, String> {
    if !servers.iter().any(IceServer::is_turn) {
        return Ok(String::new());
    }
    let path = path.ok_or("`turn_secret_file` must be set, because `turn_urls` names a TURN server")?;
    read_turn_secret(path)
}

/// Reads the file of the setting `turn_secret_file`.
pub fn read_turn_secret(path: &Path) -> Result<String, String> {
    secret("turn_secret_file", path, ("the TURN server", "`static-auth-secret` of the TURN server"))
}

/// Reads a secret that this node shares with `remote`, which keeps it at `source`.
fn secret(key: &str, path: &Path, (remote, source): (&str, &str)) -> Result<String, String> {
    read_lines(key, path, |lines| {
        // A lone line is the secret even if it begins with #, because the remote's operator has chosen it.
        let mut secrets = lines.iter().filter(|(_, line)| lines.len() == 1 || !line.starts_with('#'));
        match (secrets.next(), secrets.next()) {
            (Some((_, secret)), None) => Ok((*secret).to_owned()),
            (_, Some((number, _))) => Err(format!("has a second secret in line {number}; keep only the one that {remote} has")),
            (None, None) => Err(format!("holds no secret; copy it from {source}")),
        }
    })
}

pub(super) fn components(settings: &Settings) -> Result<Secrets, String> {
    let Some(path) = settings.components_file.as_ref().filter(|_| !settings.component_listen.is_empty()) else {
        return Ok(Secrets::default());
    };
    read_lines("components_file", path, |lines| {
        let mut secrets = BTreeMap::new();
        for (number, line) in lines.iter().filter(|(_, line)| !line.starts_with('#')) {
            let (domain, secret) =
                component(line).ok_or_else(|| format!("needs a domain, a space and a secret in line {number}"))?;
            if [&settings.domain, &settings.service_domain].contains(&&domain) {
                return Err(format!("has this server's domain {domain} in line {number}; a component needs one of its own"));
            }
            if secrets.insert(domain, secret.to_owned()).is_some() {
                return Err(format!("repeats a domain in line {number}; keep one line for each component"));
            }
        }
        Ok(Arc::new(secrets))
    })
}

fn component(line: &str) -> Option<(BareJid, &str)> {
    let (domain, secret) = line.split_once(char::is_whitespace)?;
    let domain = BareJid::parse(domain).ok().filter(|jid| jid.local().is_none() && !domain.contains(['"', '\'', ',', '=']))?;
    // In `domain = secret`, the sign would silently become a part of the secret.
    Some((domain, secret.trim_start())).filter(|(_, secret)| !secret.starts_with("= "))
}

pub(super) fn authorities(settings: &Settings) -> Result<Vec<TrustAnchor<'static>>, String> {
    let Some(path) = &settings.s2s_ca_file else { return Ok(Vec::new()) };
    let mut store = RootCertStore::empty();
    for (certificate, number) in read_certificates(path).map_err(|cause| format!("`s2s_ca_file`: {cause}"))?.into_iter().zip(1..)
    {
        let unusable = |cause| format!("`s2s_ca_file`: certificate {number} in {} cannot be used: {cause}", path.display());
        store.add(certificate).map_err(unusable)?;
    }
    Ok(store.roots)
}

/// Calls `read` off the runtime's threads, because a disk may hang. `None` if the runtime is shutting down.
pub(super) async fn in_background<T: Send + 'static>(settings: &Arc<Settings>, read: fn(&Settings) -> T) -> Option<T> {
    let settings = settings.clone();
    tokio::task::spawn_blocking(move || read(&settings)).await.ok()
}

/// Applies each change of a file. A change counts once two reads agree, because the first may see a half-written file.
pub(super) async fn follow<T: Clone + PartialEq + Send + 'static>(
    key: &str,
    settings: &Arc<Settings>,
    read: fn(&Settings) -> Result<T, String>,
    known: T,
    apply: impl Fn(T),
) -> Option<()> {
    let (mut settled, mut last) = (Ok(known.clone()), Ok(known));
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let now = in_background(settings, read).await?;
        if now == last && now != settled {
            settled = now.clone();
            match now.clone().map(&apply) {
                Ok(()) => info!("reloaded `{key}`"),
                Err(cause) => warn!("{cause}. The node keeps using the file's previous content"),
            }
        }
        last = now;
    }
}
