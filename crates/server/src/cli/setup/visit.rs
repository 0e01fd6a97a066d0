//! The last step of `setup`: it reaches the site as a browser and an app would, through DNS.
//!
//! Many routers do not forward from inside to their public address. So behind NAT, a failure at an address that may be
//! the site's own is only a warning.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use conclave_config::Settings;
use conclave_streams::peers::srv_targets;
use conclave_xmpp::jid::a_labels;
use reqwest::{StatusCode, Url};
use tokio::runtime::Runtime;

use conclave_daemon::coturn::address_behind_nat;
use conclave_logins::{authorities, client_tls, http_client, read_body};
use conclave_node::accounts::links::JOIN_PATH;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::ParsedCertificate;
use tokio_rustls::rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use super::machine::Machine;
use super::network::{self, ANSWER_MAX, CA_VARIABLE};
use super::{Outcome, SetupArgs, say, settings, web_host};

/// How long a node or a relay may take to open its ports, or to load a new certificate.
const OPENING_MAX: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Our page is far smaller.
const PAGE_BYTES_MAX: usize = 1024 * 1024;

/// The page's script names this path in every version.
const PAGE_MARK: &str = "/xmpp-websocket";

pub(super) struct Visit {
    settings: Settings,
    domain: String,
    /// `None` if the site has no web pages.
    pub web_url: Option<Url>,
    browser: Browser,
    runtime: Runtime,
}

/// A service of the domain that others find by SRV records, or else at its standard port (RFC 6120 §3.2).
struct XmppService {
    label: &'static str,
    port: u16,
    namespace: &'static str,
    users: &'static str,
}

const FOR_APPS: XmppService =
    XmppService { label: "_xmpp-client", port: network::XMPP_PORT, namespace: "jabber:client", users: "apps" };
const FOR_SERVERS: XmppService =
    XmppService { label: "_xmpp-server", port: 5269, namespace: "jabber:server", users: "push services and other servers" };

/// The result of a visit to one address.
struct Attempt {
    address: SocketAddr,
    failure: Option<String>,
}

impl Visit {
    /// Checks this machine, which DNS may not name yet.
    pub fn begin(site: &SetupArgs, machine: &Machine<'_>, trust: Trust, out: &mut impl Write) -> Outcome<Visit> {
        let settings = settings::load(&site.settings_file())?;
        let visit = Visit {
            domain: a_labels(settings.domain.as_str()).into_owned(),
            settings,
            web_url: web_host::url(&machine.node)?.map(|url| Url::parse(&url)).transpose()?,
            browser: Browser::new(trust)?,
            runtime: Runtime::new()?,
        };

        visit.check_own_pages()?;
        if visit.browser.has_met_unknown_ca() {
            say(out, "warning: this machine does not trust the certificate's CA, and clients must")?;
        }
        Ok(visit)
    }

    /// The name whose DNS records lead to the machines.
    pub fn host(&self) -> &str {
        self.web_url.as_ref().and_then(Url::domain).unwrap_or(&self.domain)
    }

    pub fn published_addresses(&self) -> Vec<IpAddr> {
        (self.host(), 0).to_socket_addrs().unwrap_or_default().map(|address| address.ip()).collect()
    }

    /// Checks that apps and other servers find the domain.
    pub fn check_services(&self, out: &mut impl Write) -> Outcome {
        if !self.settings.c2s.is_empty() {
            self.check_service(&FOR_APPS, out)?;
        }
        if !self.settings.s2s.is_empty() {
            self.check_service(&FOR_SERVERS, out)?;
        }
        Ok(())
    }

    fn check_own_pages(&self) -> Result<(), String> {
        let web = &self.settings.websocket;
        let is_proxied = web.is_behind_proxy || !self.settings.proxy_protocol_from.is_empty();
        let Some(mut address) = web.addresses.first().copied().filter(|_| !is_proxied) else { return Ok(()) };
        let Some(url) = &self.web_url else { return Ok(()) };
        if address.ip().is_unspecified() {
            address.set_ip(Ipv4Addr::LOCALHOST.into());
        }

        let opened = retry(|| self.runtime.block_on(self.browser.open(url, address)));
        opened.map_err(|error| format!("a browser cannot open {url} at this machine: {error}; see `conclave certificate status`"))
    }

    /// Checks that the links lead to this site. `own` has this machine's public addresses, as far as they are known.
    pub fn check_published_pages(&self, own: &[IpAddr], out: &mut impl Write) -> Outcome {
        let Some(url) = &self.web_url else { return Ok(()) };
        let host = self.host();
        let mut advice = format!("Check the DNS records of {host}, and the firewall");
        if host == self.domain {
            advice += &format!(". {}", web_host::advice(host, None));
        }

        let mut attempts = Vec::new();
        for address in BTreeSet::from_iter(url.socket_addrs(|| None).unwrap_or_default()) {
            match self.runtime.block_on(self.browser.open(url, address)) {
                Err(PageError::OtherServer) => {
                    return Err(format!("{url} leads to another server, at {address}, and so would all links. {advice}").into());
                }
                outcome => attempts.push(Attempt { address, failure: outcome.err().map(|error| error.to_string()) }),
            }
        }

        let is_own_router = |address: IpAddr| (own.is_empty() || own.contains(&address)) && address_behind_nat(address).is_some();
        judge(&format!("browsers cannot open {url}"), &attempts, is_own_router, &advice, out)
    }

    fn check_service(&self, service: &XmppService, out: &mut impl Write) -> Outcome {
        let XmppService { label, port, namespace, users } = service;
        let domain = &self.domain;
        let name = format!("{label}._tcp.{domain}");

        // As for an app, a failed lookup counts as one without records.
        let mut targets = self.runtime.block_on(srv_targets(&name)).unwrap_or_default();
        let advice = if targets.is_empty() && self.host() != domain {
            format!("Publish this DNS record:\n  {name}. 300 IN SRV 0 1 {port} {}.", self.host())
        } else {
            format!("Check the firewall, the DNS records of {}, and any of {name}", self.host())
        };
        if targets.is_empty() {
            targets.push(format!("{domain}:{port}"));
        }

        let addresses: BTreeSet<SocketAddr> =
            targets.iter().flat_map(|target| target.to_socket_addrs().unwrap_or_default()).collect();
        let attempt = |address: SocketAddr| {
            // A node that has just started may not be the gateway yet.
            let open = || network::open_stream(address, domain, namespace);
            let opened = if network::is_local(&address.ip()) { retry(open) } else { open() };
            Attempt { address, failure: opened.err().map(|cause| cause.to_string()) }
        };
        let attempts: Vec<Attempt> = addresses.into_iter().map(attempt).collect();

        let own = self.published_addresses();
        let is_own_router = |address: IpAddr| own.contains(&address) && address_behind_nat(address).is_some();
        judge(&format!("{users} cannot reach {domain}"), &attempts, is_own_router, &advice, out)
    }
}

/// Clients try one address after the other, so the site fails only if none can work.
fn judge(
    problem: &str,
    attempts: &[Attempt],
    is_own_router: impl Fn(IpAddr) -> bool,
    advice: &str,
    out: &mut impl Write,
) -> Outcome {
    if attempts.is_empty() {
        return Err(format!("{problem}: DNS has no address. {advice}").into());
    }

    let describe = |attempt: &Attempt| Some(format!("{}: {}", attempt.address, attempt.failure.as_ref()?));
    let failures = attempts.iter().filter_map(describe).collect::<Vec<_>>().join("; ");
    if failures.is_empty() {
        return Ok(());
    }

    let warning = if attempts.iter().any(|attempt| is_own_router(attempt.address.ip())) {
        format!("warning: from behind this NAT, {problem} ({failures}), so try it from outside. {advice}")
    } else if attempts.iter().any(|attempt| attempt.failure.is_none()) {
        format!("warning: {problem} at some addresses ({failures}). Repeat --join on a machine that lacks a change. {advice}")
    } else {
        return Err(format!("{problem} ({failures}). {advice}").into());
    };
    Ok(warning.lines().try_for_each(|line| say(out, line))?)
}

/// Repeats a check of a service that has just started.
pub(super) fn retry<T, E>(check: impl Fn() -> Result<T, E>) -> Result<T, E> {
    let began = Instant::now();
    loop {
        let outcome = check();
        if outcome.is_ok() || began.elapsed() > OPENING_MAX {
            return outcome;
        }
        sleep(RETRY_INTERVAL);
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Trust {
    SystemCas,
    /// The admin has chosen a CA, whose root perhaps only the clients have. The request has no secret.
    AnyCa,
}

#[derive(Debug, thiserror::Error)]
enum PageError {
    #[error("another server answers")]
    OtherServer,
    #[error("the status is {0}")]
    Unavailable(StatusCode),
    #[error("{0}")]
    Connection(String),
}

impl From<reqwest::Error> for PageError {
    fn from(error: reqwest::Error) -> PageError {
        let root = std::iter::successors(Some(&error as &dyn std::error::Error), |&error| error.source()).last();
        PageError::Connection(root.unwrap_or(&error).to_string())
    }
}

/// Opens the page behind an invitation at one address, and checks the certificate as a browser does.
struct Browser {
    tls: ClientConfig,
    verifier: Arc<Verifier>,
}

impl Browser {
    pub fn new(trust: Trust) -> Result<Browser, String> {
        let mut tls = client_tls(CA_VARIABLE, None)?;
        let verifier = Arc::new(Verifier {
            trust,
            roots: authorities(CA_VARIABLE, None)?,
            algorithms: tls.crypto_provider().signature_verification_algorithms,
            has_met_unknown_ca: AtomicBool::new(false),
        });

        tls.dangerous().set_certificate_verifier(verifier.clone());
        Ok(Browser { tls, verifier })
    }

    pub fn has_met_unknown_ca(&self) -> bool {
        self.verifier.has_met_unknown_ca.load(Ordering::Relaxed)
    }

    pub async fn open(&self, site: &Url, address: SocketAddr) -> Result<(), PageError> {
        let host = site.host_str().unwrap_or_default();
        let client = http_client(site, self.tls.clone()).no_proxy().resolve(host, address).timeout(ANSWER_MAX).build()?;

        let response = client.get(format!("{}://{host}:{}{JOIN_PATH}", site.scheme(), address.port())).send().await?;
        if response.status().is_server_error() {
            return Err(PageError::Unavailable(response.status()));
        }

        let page = read_body(response, PAGE_BYTES_MAX).await?.unwrap_or_default();
        if String::from_utf8_lossy(&page).contains(PAGE_MARK) { Ok(()) } else { Err(PageError::OtherServer) }
    }
}

#[derive(Debug)]
struct Verifier {
    trust: Trust,
    roots: RootCertStore,
    algorithms: WebPkiSupportedAlgorithms,
    has_met_unknown_ca: AtomicBool,
}

type Signed = Result<HandshakeSignatureValid, Error>;

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer,
        chain: &[CertificateDer],
        name: &ServerName,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let leaf = ParsedCertificate::try_from(leaf)?;
        verify_server_name(&leaf, name)?;

        // This check begins with the dates, so an unknown CA does not hide an expiry.
        match verify_server_cert_signed_by_trust_anchor(&leaf, &self.roots, chain, now, self.algorithms.all) {
            Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) if self.trust == Trust::AnyCa => {
                self.has_met_unknown_ca.store(true, Ordering::Relaxed);
            }
            verdict => verdict?,
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &CertificateDer, signature: &DigitallySignedStruct) -> Signed {
        crypto::verify_tls12_signature(message, leaf, signature, &self.algorithms)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &CertificateDer, signature: &DigitallySignedStruct) -> Signed {
        crypto::verify_tls13_signature(message, leaf, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROUTER: [u8; 4] = [192, 0, 2, 1];

    fn attempt(word: &str) -> Attempt {
        let address = if word == "router" { ROUTER } else { [192, 0, 2, 2] };
        Attempt { address: (address, 443).into(), failure: (word != "works").then(|| "refused".to_owned()) }
    }

    #[test]
    fn a_visit_fails_only_if_no_address_can_work_from_outside() {
        for (addresses, expected) in [
            ("", "error: closed: DNS has no address"),
            ("works", "passed"),
            ("fails", "error: closed (192.0.2.2:443: refused)"),
            ("fails works", "warning: closed at some addresses"),
            ("router", "warning: from behind this NAT"),
            ("fails router", "warning: from behind this NAT"),
        ] {
            let attempts: Vec<Attempt> = addresses.split_whitespace().map(attempt).collect();
            let mut out = Vec::new();
            let verdict = match judge("closed", &attempts, |address| address == IpAddr::from(ROUTER), "", &mut out) {
                Ok(()) => String::from_utf8(out).unwrap() + "passed",
                Err(error) => format!("error: {error}"),
            };
            assert!(verdict.starts_with(expected), "{addresses}: {verdict}");
        }
    }
}
