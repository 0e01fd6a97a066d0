//! The cluster's own certificate authority (CA). Its certificates identify nodes, and nothing else.

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

use super::identity::{NodeRecord, StoredIdentity};

/// A CA with its key. The certificates that it issues need not expire: nodes refuse a peer that was removed from the cluster,
/// even if the peer's certificate is valid.
pub(crate) struct Authority {
    /// The CA's certificate, in PEM.
    pub certificate: String,
    /// The CA's private key, in PEM.
    pub key: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    pub fn new(cluster: &str) -> Result<Authority, rcgen::Error> {
        let (params, key) = (authority_params(cluster), KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?);
        let certificate = params.self_signed(&key)?.pem();
        Ok(Authority { certificate, key: key.serialize_pem(), issuer: Issuer::new(params, key) })
    }

    /// Loads an existing CA from its certificate and key in PEM.
    pub fn of(cluster: &str, certificate: &str, key: &str) -> Result<Authority, rcgen::Error> {
        let pair = KeyPair::from_pem(key)?;
        let issuer = Issuer::new(authority_params(cluster), pair);
        Ok(Authority { certificate: certificate.to_owned(), key: key.to_owned(), issuer })
    }

    /// Issues a key and a certificate for a node of the cluster. The certificate proves the node's id to its peers.
    pub fn certify(&self, record: NodeRecord) -> Result<StoredIdentity, rcgen::Error> {
        let name = format!("node-{}.{}", record.node, record.cluster);
        let mut params = CertificateParams::new(vec![name.clone()])?;
        params.distinguished_name = named(&name);
        params.use_authority_key_identifier_extension = true;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = params.signed_by(&key, &self.issuer)?.pem();
        Ok(StoredIdentity { record, ca: self.certificate.clone(), certificate, key: key.serialize_pem() })
    }
}

/// The parameters of the CA certificate. They must never change, because they supply the issuer of each new node certificate.
/// That issuer must match the cluster's existing CA certificate.
fn authority_params(cluster: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.distinguished_name = named(&format!("authority of {cluster}"));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params
}

fn named(name: &str) -> DistinguishedName {
    let mut distinguished = DistinguishedName::new();
    distinguished.push(DnType::CommonName, name);
    distinguished
}
