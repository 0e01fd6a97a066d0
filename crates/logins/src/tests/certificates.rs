use conclave_testkit::authority::{Authority, Issued};
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, UnixTime};

use crate::setup;

#[test]
fn a_certificate_in_the_file_of_cas_needs_only_to_be_unexpired() {
    let dir = tempfile::tempdir().unwrap();
    for (kind, trusted, shown, is_accepted) in [
        (Issued::Valid, "ca.pem", "cert.pem", true),
        (Issued::Valid, "ca.pem", "ca.pem", true),
        (Issued::ForAnotherName, "cert.pem", "cert.pem", true),
        (Issued::ForAnotherName, "ca.pem", "cert.pem", false),
        (Issued::SelfSigned, "ca.pem", "cert.pem", false),
        (Issued::Valid, "cert.pem", "ca.pem", false),
        (Issued::Expired, "cert.pem", "cert.pem", false),
    ] {
        Authority::generate().issue(dir.path(), "localhost", kind);
        let verifier = setup::pinning("ldap_ca_file", &dir.path().join(trusted)).unwrap();
        let certificate = CertificateDer::from_pem_file(dir.path().join(shown)).unwrap();

        let verdict = verifier.verify_server_cert(&certificate, &[], &"localhost".try_into().unwrap(), &[], UnixTime::now());
        assert_eq!(verdict.is_ok(), is_accepted, "{kind:?}, {shown} against {trusted}: {verdict:?}");
    }
}
