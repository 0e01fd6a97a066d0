//! A cluster CA for tests. The process tests and the benchmark include this file too.

use std::sync::atomic::{AtomicUsize, Ordering};

use rcgen::{BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose};

use super::{Identity, NodeId};

/// Each has a name of its own.
static NUMBER: AtomicUsize = AtomicUsize::new(1);

#[derive(Debug)]
pub struct TrialCa {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

impl TrialCa {
    pub fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        params.distinguished_name.push(DnType::CommonName, format!("authority {number}"));
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let pem = params.self_signed(&key).expect("a certificate").pem();
        Self { issuer: Issuer::new(params, key), pem }
    }

    /// An identity whose certificate names this node.
    pub fn identity(&self, cluster: &str, node: NodeId) -> Identity {
        let mut params = CertificateParams::new(vec![format!("node-{node}.{cluster}")]).expect("a valid DNS name");
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        self.issue(cluster, node, params)
    }

    pub fn issue(&self, cluster: &str, node: NodeId, params: CertificateParams) -> Identity {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
        let certificate = params.signed_by(&key, &self.issuer).expect("a certificate").pem().into();
        Identity { cluster: cluster.to_owned(), node, ca: self.pem.clone().into(), certificate, key: key.serialize_pem().into() }
    }
}
