//! TLS with other servers. Each handshake uses the node's current certificate and the current CA certificates. Sessions are
//! never resumed, so each stream's certificate is verified.

use std::io;
use std::sync::{Arc, Mutex};

use conclave_node::locks::Locked;
use conclave_xmpp::jid::a_labels;
use conclave_xmpp::peer::End;
use conclave_xmpp::s2s::{DomainCheck, Fallback};
use tokio::sync::watch;
use tokio_rustls::rustls::client::danger::HandshakeSignatureValid;
use tokio_rustls::rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor, verify_server_name};
use tokio_rustls::rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, TrustAnchor, UnixTime};
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::server::{NoServerSessionStorage, ParsedCertificate};
use tokio_rustls::rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, ServerConfig, SignatureScheme,
};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::connection::Io;
use super::names::literal;
use super::to_server::Failure;
use crate::tls::Tls;

/// The ALPN protocol name for direct TLS (XEP-0368 §3).
const ALPN: &[u8] = b"xmpp-server";

pub(super) struct Trust {
    own: watch::Receiver<Tls>,
    provider: Arc<CryptoProvider>,
    /// The system's CA certificates, followed by those of `s2s_ca_file`.
    roots: Mutex<Arc<RootCertStore>>,
    of_system: usize,
}

impl Trust {
    pub fn new(own: watch::Receiver<Tls>, added: Vec<TrustAnchor<'static>>) -> Trust {
        let mut roots = RootCertStore::empty();
        let (of_system, _) = roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        roots.extend(added);
        Trust { own, provider: conclave_node::crypto_provider(), roots: Mutex::new(Arc::new(roots)), of_system }
    }

    /// The CA certificates of `s2s_ca_file`.
    pub fn added(&self) -> Vec<TrustAnchor<'static>> {
        self.roots().roots[self.of_system..].to_vec()
    }

    pub fn set_added(&self, added: Vec<TrustAnchor<'static>>) {
        Arc::make_mut(&mut self.roots.locked()).roots.splice(self.of_system.., added);
    }

    /// What the operator must know if our certificate is not for TLS clients.
    pub fn purpose_warning(&self) -> Option<&'static str> {
        self.own.borrow().is_for_servers_only().then_some(
            "`certificate` is for server use only (it lacks clientAuth), so other servers that demand client use must offer \
             dialback; ejabberd needs mod_s2s_dialback for that",
        )
    }

    /// The handshake of an outgoing stream. It fails unless the remote's certificate is valid for `domain`.
    pub async fn connect(&self, io: Io, domain: &str, is_direct_tls: bool, fallback: Option<Fallback>) -> Result<Io, Failure> {
        let name = server_name(domain).ok_or_else(|| End::Broken(format!("no certificate can be valid for {domain}")))?;
        let builder = ClientConfig::builder_with_provider(self.provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(|cause| failed(io::Error::other(cause)))?
            .with_root_certificates(self.roots());
        let mut config = match fallback {
            Some(Fallback::WithoutCertificate) => builder.with_no_client_auth(),
            Some(Fallback::WithoutExternal) | None => builder.with_client_cert_resolver(self.own.borrow().identity.clone()),
        };
        config.resumption = Resumption::disabled();
        config.alpn_protocols.extend(is_direct_tls.then(|| ALPN.to_vec()));
        Ok(Box::new(TlsConnector::from(Arc::new(config)).connect(name, io).await.map_err(failed_as_client)?))
    }

    /// The handshake of an incoming stream. Also returns the check whether the remote's certificate is valid for a domain.
    pub async fn accept(&self, io: Io) -> Result<(Io, DomainCheck), End> {
        let mut config = ServerConfig::builder_with_provider(self.provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(|cause| failed(io::Error::other(cause)))?
            .with_client_cert_verifier(Arc::new(AnyChain(self.provider.signature_verification_algorithms)))
            .with_cert_resolver(self.own.borrow().identity.clone());
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.alpn_protocols = vec![ALPN.to_vec()];
        let tls = TlsAcceptor::from(Arc::new(config)).accept(io).await.map_err(failed)?;
        let leaf = tls.get_ref().1.peer_certificates().and_then(|chain| self.trusted_leaf(chain));
        let is_certified = move |domain: &str| {
            let leaf = leaf.as_ref().and_then(|leaf| ParsedCertificate::try_from(leaf).ok());
            leaf.zip(server_name(domain)).is_some_and(|(leaf, name)| verify_server_name(&leaf, &name).is_ok())
        };
        Ok((Box::new(tls), Box::new(is_certified)))
    }

    /// Judges a TLS client's chain as a server's, because public CAs issue certificates for server use only.
    fn trusted_leaf(&self, chain: &[CertificateDer<'static>]) -> Option<CertificateDer<'static>> {
        let (leaf, issuers) = chain.split_first()?;
        let (parsed, algorithms) = (ParsedCertificate::try_from(leaf).ok()?, self.provider.signature_verification_algorithms.all);
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.roots(), issuers, UnixTime::now(), algorithms).ok()?;
        Some(leaf.clone())
    }

    fn roots(&self) -> Arc<RootCertStore> {
        self.roots.locked().clone()
    }
}

fn server_name(domain: &str) -> Option<ServerName<'static>> {
    literal(domain).map(ServerName::from).or_else(|| a_labels(domain).into_owned().try_into().ok())
}

fn failed(cause: io::Error) -> End {
    let advice = match cause.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => "; if you trust its CA, add that to `s2s_ca_file`",
        Some(Error::InvalidCertificate(_)) => "; that server's operator must replace it",
        _ => "",
    };
    End::Broken(format!("TLS failed: {cause}{advice}"))
}

/// A peer refuses our certificate with one of many alerts, or just disconnects. All other errors are our own verdicts.
fn failed_as_client(cause: io::Error) -> Failure {
    let of_tls = cause.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let may_be_refusal = matches!(of_tls, None | Some(Error::AlertReceived(_)));
    Failure { end: failed(cause), fallback: may_be_refusal.then_some(Fallback::WithoutCertificate) }
}

/// Takes any chain or none, and checks only that the remote has the key. A remote with a useless chain can still use dialback.
#[derive(Debug)]
struct AnyChain(WebPkiSupportedAlgorithms);

type Signed = Result<HandshakeSignatureValid, Error>;

impl ClientCertVerifier for AnyChain {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(&self, message: &[u8], leaf: &CertificateDer<'_>, signature: &DigitallySignedStruct) -> Signed {
        verify_tls12_signature(message, leaf, signature, &self.0)
    }

    fn verify_tls13_signature(&self, message: &[u8], leaf: &CertificateDer<'_>, signature: &DigitallySignedStruct) -> Signed {
        verify_tls13_signature(message, leaf, signature, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
