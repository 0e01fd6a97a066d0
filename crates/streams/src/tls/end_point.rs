//! The channel binding `tls-server-end-point` (RFC 5929 §4.1): a hash of the certificate. It uses the same hash function as the
//! certificate's signature.

use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use x509_parser::oid_registry::{OID_PKCS1_RSASSAPSS, Oid};
use x509_parser::parse_x509_certificate;
use x509_parser::signature_algorithm::RsaSsaPssParams;
use x509_parser::x509::AlgorithmIdentifier;

/// Computes the channel binding data of a DER certificate. RFC 5929 defines it only for signatures that use exactly one hash
/// function. Returns `None` for other signatures, such as Ed25519.
pub(super) fn of(certificate: &[u8]) -> Option<Vec<u8>> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    hash_like(&parsed.signature_algorithm, certificate)
}

fn hash_like(signature: &AlgorithmIdentifier<'_>, certificate: &[u8]) -> Option<Vec<u8>> {
    let oid = if signature.algorithm == OID_PKCS1_RSASSAPSS { pss_hash(signature)? } else { signature.algorithm.to_owned() };
    let oid: Vec<u64> = oid.iter()?.collect();

    // Each arm lists the OIDs of one hash function: with RSA (RFC 4055 §5), with ECDSA (RFC 5758 §3.2), and alone (RFC 4055
    // §2.1).
    Some(match oid[..] {
        // RFC 5929 §4.1 replaces MD5 and SHA-1 with SHA-256.
        [1, 2, 840, 113549, 1, 1, 4 | 5] | [1, 2, 840, 10045, 4, 1] | [1, 3, 14, 3, 2, 26] => hashed::<Sha256>(certificate),
        [1, 2, 840, 113549, 1, 1, 14] | [1, 2, 840, 10045, 4, 3, 1] | [2, 16, 840, 1, 101, 3, 4, 2, 4] => {
            hashed::<Sha224>(certificate)
        }
        [1, 2, 840, 113549, 1, 1, 11] | [1, 2, 840, 10045, 4, 3, 2] | [2, 16, 840, 1, 101, 3, 4, 2, 1] => {
            hashed::<Sha256>(certificate)
        }
        [1, 2, 840, 113549, 1, 1, 12] | [1, 2, 840, 10045, 4, 3, 3] | [2, 16, 840, 1, 101, 3, 4, 2, 2] => {
            hashed::<Sha384>(certificate)
        }
        [1, 2, 840, 113549, 1, 1, 13] | [1, 2, 840, 10045, 4, 3, 4] | [2, 16, 840, 1, 101, 3, 4, 2, 3] => {
            hashed::<Sha512>(certificate)
        }
        _ => return None,
    })
}

fn hashed<Hash: Digest>(certificate: &[u8]) -> Vec<u8> {
    Hash::digest(certificate).to_vec()
}

/// Reads the OID of the hash function from RSASSA-PSS parameters (RFC 4055 §3.1). The parameters name one hash for the message
/// and one for mask generation, both SHA-1 by default. Returns `None` if the two differ.
fn pss_hash(signature: &AlgorithmIdentifier<'_>) -> Option<Oid<'static>> {
    let parameters = RsaSsaPssParams::try_from(signature.parameters.as_ref()?).ok()?;
    let of_message = parameters.hash_algorithm_oid();
    let of_mask = parameters.mask_gen_algorithm().ok()?.hash;
    (*of_message == of_mask).then(|| of_mask.to_owned())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};
    use x509_parser::prelude::FromDer;

    use super::*;

    #[test]
    fn the_hash_is_that_of_the_signature() {
        let signed = |algorithm| CertificateParams::default().self_signed(&KeyPair::generate_for(algorithm).unwrap()).unwrap();
        let [p256, p384, edwards] =
            [&rcgen::PKCS_ECDSA_P256_SHA256, &rcgen::PKCS_ECDSA_P384_SHA384, &rcgen::PKCS_ED25519].map(signed);
        assert_eq!(of(p256.der()), Some(Sha256::digest(p256.der()).to_vec()));
        assert_eq!(of(p384.der()), Some(Sha384::digest(p384.der()).to_vec()));
        assert_eq!(of(edwards.der()), None);
        assert_eq!(of(&p256.der()[..100]), None);
    }

    /// The algorithm identifiers in this test are copied from certificates that OpenSSL generated.
    #[test]
    fn weak_hashes_are_replaced_and_pss_names_its_own() {
        for (name, identifier, bytes) in [
            ("RSA, MD5", "300d06092a864886f70d0101040500", Some(32)),
            ("RSA, SHA-1", "300d06092a864886f70d0101050500", Some(32)),
            ("RSA, SHA-224", "300d06092a864886f70d01010e0500", Some(28)),
            ("RSA, SHA-256", "300d06092a864886f70d01010b0500", Some(32)),
            ("RSA, SHA-384", "300d06092a864886f70d01010c0500", Some(48)),
            ("RSA, SHA-512", "300d06092a864886f70d01010d0500", Some(64)),
            ("ECDSA, SHA-1", "300906072a8648ce3d0401", Some(32)),
            ("ECDSA, SHA-512", "300a06082a8648ce3d040304", Some(64)),
            ("PSS, defaults", "300d06092a864886f70d01010a3000", Some(32)),
            (
                "PSS, SHA-384",
                "304206092a864886f70d01010a3035a00f300d06096086480165030402020500\
                 a11c301a06092a864886f70d010108300d06096086480165030402020500a204020200ce",
                Some(48),
            ),
            (
                "PSS, two hashes",
                "304206092a864886f70d01010a3035a00f300d06096086480165030402020500\
                 a11c301a06092a864886f70d010108300d06096086480165030402010500a204020200ce",
                None,
            ),
        ] {
            let identifier: Vec<u8> =
                (0..identifier.len()).step_by(2).map(|at| u8::from_str_radix(&identifier[at..at + 2], 16).unwrap()).collect();
            let (_, signature) = AlgorithmIdentifier::from_der(&identifier).unwrap();
            assert_eq!(hash_like(&signature, b"certificate").map(|hash| hash.len()), bytes, "{name}");
        }
    }
}
