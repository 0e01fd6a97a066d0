//! The connection by which a new node joins the cluster. It uses TLS without verifying certificates. Both sides then prove that
//! they know the cluster secret.

use std::io;
use std::sync::Arc;

use prost::Message;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::{ClientConfig, DigitallySignedStruct, Error, ServerConfig, SignatureScheme};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, client, server};

use super::secret::{Secrets, Side, proof};
use super::wire;

/// The maximum size of a message. It fits a join token that lists the addresses of a thousand nodes.
const MESSAGE_BYTES_MAX: u32 = 256 * 1024;

const EXPORTED: &[u8] = b"EXPORTER-conclave-entering";

/// The TLS server name that a node sends when it connects to a seed node. The seed ignores it.
const NAME: &str = "conclave";

/// Creates a TLS acceptor with a self-signed certificate, which lasts for the lifetime of the process.
pub(super) fn acceptor() -> io::Result<TlsAcceptor> {
    let made = rcgen::generate_simple_self_signed([NAME.to_owned()]).map_err(io::Error::other)?;
    let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(made.signing_key.serialize_der()));
    let config = ServerConfig::builder_with_provider(conclave_raft::crypto_provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .and_then(|builder| builder.with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key));
    Ok(TlsAcceptor::from(Arc::new(config.map_err(io::Error::other)?)))
}

/// Connects to a seed node. Returns when both sides have proved that they know the cluster secret.
pub(super) async fn call(seed: &str, secrets: &Secrets) -> Result<client::TlsStream<TcpStream>, String> {
    let tcp = TcpStream::connect(seed).await.map_err(|cause| cause.to_string())?;
    let name = ServerName::try_from(NAME).map_err(|cause| cause.to_string())?;
    let strange =
        |cause: io::Error| format!("the handshake failed: {cause}; check that this is the port of the seed's `enter_listen`");
    let mut stream = connector()?.connect(name, tcp).await.map_err(strange)?;
    let exported = stream.get_ref().1.export_keying_material([0; 32], EXPORTED, None).map_err(|cause| cause.to_string())?;
    let ours = proof(secrets.first(), Side::Caller, &exported);
    write(&mut stream, &wire::Proof { mac: ours }).await.map_err(strange)?;
    let wire::Welcome { mac, refused } = read(&mut stream).await.map_err(strange)?;
    if !refused.is_empty() {
        return Err(refused);
    }
    match secrets.proved(Side::Member, &exported, &mac) {
        Some(_) => Ok(stream),
        None => Err("it does not know our secret".to_owned()),
    }
}

/// Accepts a connection. If the remote node does not know the cluster secret, sends it a refusal and returns `None`.
pub(super) async fn take(
    tcp: TcpStream,
    acceptor: &TlsAcceptor,
    secrets: &Secrets,
) -> io::Result<Option<server::TlsStream<TcpStream>>> {
    let mut stream = acceptor.accept(tcp).await?;
    let exported = stream.get_ref().1.export_keying_material([0; 32], EXPORTED, None).map_err(io::Error::other)?;
    let wire::Proof { mac } = read(&mut stream).await?;
    let Some(secret) = secrets.proved(Side::Caller, &exported, &mac) else {
        let refused = "it does not accept our secret: compare `cluster_secret_file` on both nodes".to_owned();
        write(&mut stream, &wire::Welcome { mac: Vec::new(), refused }).await?;
        stream.shutdown().await?;
        return Ok(None);
    };
    let mac = proof(secret, Side::Member, &exported);
    write(&mut stream, &wire::Welcome { mac, refused: String::new() }).await?;
    Ok(Some(stream))
}

pub(super) async fn write(stream: &mut (impl AsyncWrite + Unpin), message: &impl Message) -> io::Result<()> {
    let bytes = message.encode_to_vec();
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes(), bytes.as_slice()].concat()).await?;
    stream.flush().await
}

pub(super) async fn read<M: Message + Default>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let length = stream.read_u32().await?;
    if length > MESSAGE_BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("a message of {length} bytes exceeds the maximum size")));
    }
    let mut bytes = vec![0; length as usize];
    stream.read_exact(&mut bytes).await?;
    M::decode(bytes.as_slice()).map_err(io::Error::other)
}

fn connector() -> Result<TlsConnector, String> {
    let provider = conclave_raft::crypto_provider();
    let config = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|cause| cause.to_string())?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Anybody(provider)))
        .with_no_client_auth();
    Ok(TlsConnector::from(Arc::new(config)))
}

/// Accepts any certificate. This is safe because the proofs of the cluster secret are bound to the TLS exporter, so a man in the
/// middle cannot relay them.
#[derive(Debug)]
struct Anybody(Arc<CryptoProvider>);

impl ServerCertVerifier for Anybody {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(Error::General("only TLS 1.3 is supported".to_owned()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.0.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.signature_verification_algorithms.supported_schemes()
    }
}
