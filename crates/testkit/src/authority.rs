//! A certificate authority for the servers of one test.

use std::path::Path;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, ExtendedKeyUsagePurpose, IsCa, KeyPair};

pub struct Authority(CertifiedIssuer<'static, KeyPair>);

/// The kinds of certificates that a server may have.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Issued {
    Valid,
    /// Valid, but not for TLS clients, as public CAs issue it.
    ServerOnly,
    Expired,
    ForAnotherName,
    SelfSigned,
}

impl Authority {
    pub fn generate() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "Test authority");
        Authority(CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap())
    }

    /// Writes `ca.pem`, and `cert.pem` and `key.pem` for `domain` and its rooms.
    pub fn issue(&self, dir: &Path, domain: &str, kind: Issued) {
        let domain = if kind == Issued::ForAnotherName { "another.example" } else { domain };
        let mut params = CertificateParams::new([domain.to_owned(), format!("conference.{domain}")]).unwrap();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        params.extended_key_usages.extend((kind != Issued::ServerOnly).then_some(ExtendedKeyUsagePurpose::ClientAuth));
        if kind == Issued::Expired {
            params.not_after = rcgen::date_time_ymd(2020, 1, 1);
        }
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = if kind == Issued::SelfSigned { params.self_signed(&key) } else { params.signed_by(&key, &self.0) };
        for (name, pem) in [("ca.pem", self.0.pem()), ("cert.pem", certificate.unwrap().pem()), ("key.pem", key.serialize_pem())]
        {
            std::fs::write(dir.join(name), pem).unwrap();
        }
    }
}
