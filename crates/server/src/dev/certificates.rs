//! A CA for `conclave dev`, and a certificate for its nodes. Also the certificate of `conclave prepare`.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use conclave_config::CertificateFiles;
use conclave_streams::tls::Tls;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose, SanType,
};
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::client::WebPkiServerVerifier;
use tokio_rustls::rustls::client::danger::ServerCertVerifier;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};

use super::{DOMAIN, DevError, SERVICE_DOMAIN, write_file};

/// All names by which a client may reach a node.
const NAMES: [&str; 4] = [DOMAIN, SERVICE_DOMAIN, "127.0.0.1", "::1"];

/// How long the generated certificates are valid. Some clients reject a validity of more than 825 days.
const LIFETIME: Duration = Duration::from_secs(820 * 24 * 3600);

/// Certificates that expire within this time are replaced.
const LEFT_MIN: Duration = Duration::from_secs(30 * 24 * 3600);

/// Certificates are backdated by this much, to allow for clock skew.
const BACKDATE: Duration = Duration::from_secs(24 * 3600);

/// Creates the certificates. Reuses those of an earlier start if they are still valid, so that clients that trust the CA keep
/// working.
pub(super) fn prepare(dir: &Path) -> Result<CertificateFiles, DevError> {
    let files = CertificateFiles { certificate: dir.join("cert.pem"), key: dir.join("key.pem") };
    let authority = dir.join("ca.pem");
    if !are_valid(&authority, &files) {
        create(&authority, &dir.join("ca-key.pem"), &files)?;
    }
    Ok(files)
}

/// Whether the node certificate verifies against the CA for all `NAMES`, and stays valid for at least `LEFT_MIN`.
fn are_valid(authority: &Path, files: &CertificateFiles) -> bool {
    let checked = || -> Option<()> {
        Tls::load(files).ok()?;
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(authority).ok()?).ok()?;
        let leaf = CertificateDer::from_pem_file(&files.certificate).ok()?;
        let provider = conclave_raft::crypto_provider();
        let verifier = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider).build().ok()?;
        let later = UnixTime::since_unix_epoch(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).ok()? + LEFT_MIN);
        for name in NAMES {
            verifier.verify_server_cert(&leaf, &[], &ServerName::try_from(name).ok()?, &[], later).ok()?;
        }
        Some(())
    };
    checked().is_some()
}

fn create(authority: &Path, authority_key: &Path, files: &CertificateFiles) -> Result<(), DevError> {
    let (authority_pem, issuer) = new_authority().map_err(DevError::Certificates)?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(DevError::Certificates)?;
    let leaf = leaf_params(DOMAIN, &NAMES).and_then(|params| params.signed_by(&key, &issuer)).map_err(DevError::Certificates)?;
    write_file(authority, &authority_pem, 0o644)?;
    write_file(authority_key, &issuer.key().serialize_pem(), 0o600)?;
    write_file(&files.certificate, &leaf.pem(), 0o644)?;
    write_file(&files.key, &key.serialize_pem(), 0o600)
}

fn new_authority() -> Result<(String, Issuer<'static, KeyPair>), rcgen::Error> {
    let mut params = lasting(CertificateParams::default());
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.distinguished_name.push(DnType::CommonName, "Conclave trial authority");
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = params.self_signed(&key)?;
    Ok((certificate.pem(), Issuer::new(params, key)))
}

/// A self-signed certificate and its key, both as PEM.
pub(crate) fn self_signed(subject: &str, names: &[&str]) -> Result<(String, String), rcgen::Error> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    Ok((leaf_params(subject, names)?.self_signed(&key)?.pem(), key.serialize_pem()))
}

fn leaf_params(subject: &str, names: &[&str]) -> Result<CertificateParams, rcgen::Error> {
    let mut params = lasting(CertificateParams::default());
    for &name in names {
        params.subject_alt_names.push(match name.parse() {
            Ok(address) => SanType::IpAddress(address),
            Err(_) => SanType::DnsName(name.try_into()?),
        });
    }
    params.is_ca = IsCa::ExplicitNoCa;
    params.distinguished_name.push(DnType::CommonName, subject);
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    Ok(params)
}

fn lasting(mut params: CertificateParams) -> CertificateParams {
    let now = SystemTime::now();
    params.not_before = (now - BACKDATE).into();
    params.not_after = (now + LIFETIME).into();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_kept_while_valid_and_replaced_otherwise() {
        let directory = tempfile::tempdir().unwrap();
        let read = |name: &str| std::fs::read_to_string(directory.path().join(name)).unwrap();
        let files = prepare(directory.path()).unwrap();
        assert!(Tls::load(&files).unwrap().is_for(SERVICE_DOMAIN));
        let (authority, leaf) = (read("ca.pem"), read("cert.pem"));
        prepare(directory.path()).unwrap();
        assert_eq!((read("ca.pem"), read("cert.pem")), (authority.clone(), leaf.clone()));

        // A certificate from another CA is invalid.
        std::fs::write(directory.path().join("ca.pem"), new_authority().unwrap().0).unwrap();
        prepare(directory.path()).unwrap();
        assert_ne!(read("cert.pem"), leaf);
        std::fs::write(&files.key, "").unwrap();
        prepare(directory.path()).unwrap();
        assert!(are_valid(&directory.path().join("ca.pem"), &files));
    }

    #[test]
    fn a_certificate_that_expires_soon_is_invalid() {
        let directory = tempfile::tempdir().unwrap();
        let files = prepare(directory.path()).unwrap();
        let (authority, issuer) = new_authority().unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = leaf_params(DOMAIN, &NAMES).unwrap();
        params.not_after = (SystemTime::now() + LEFT_MIN / 2).into();
        std::fs::write(directory.path().join("ca.pem"), authority).unwrap();
        std::fs::write(&files.certificate, params.signed_by(&key, &issuer).unwrap().pem()).unwrap();
        std::fs::write(&files.key, key.serialize_pem()).unwrap();
        assert!(!are_valid(&directory.path().join("ca.pem"), &files));
    }
}
