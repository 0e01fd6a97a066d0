//! The channel binding `tls-server-end-point` (RFC 5929 §4.1): a hash of the certificate. It uses the same hash function as the
//! certificate's signature.

use sha2::{Digest, Sha224, Sha256, Sha384, Sha512};
use yasna::{ASN1Result, BERReader, Tag};

const SHA1: &[u64] = &[1, 3, 14, 3, 2, 26];
const RSA_PSS: &[u64] = &[1, 2, 840, 113549, 1, 1, 10];

/// An `AlgorithmIdentifier` (RFC 5280 §4.1.1.2).
struct Algorithm {
    oid: Vec<u64>,
    /// The DER-encoded parameters; empty if the algorithm has none.
    parameters: Vec<u8>,
}

/// Computes the channel binding data of a DER certificate. RFC 5929 defines it only for signatures that use exactly one hash
/// function. Returns `None` for other signatures, such as Ed25519.
pub(super) fn of(certificate: &[u8]) -> Option<Vec<u8>> {
    let signature = signature_algorithm(certificate).ok()?;
    let oid = if signature.oid == RSA_PSS { pss_hash(&signature.parameters)? } else { signature.oid };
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

/// Reads a certificate's signature algorithm, the field between its content and its signature (RFC 5280 §4.1).
fn signature_algorithm(certificate: &[u8]) -> ASN1Result<Algorithm> {
    yasna::parse_der(certificate, |reader| {
        reader.read_sequence(|fields| {
            fields.next().read_der()?;
            let algorithm = algorithm(fields.next())?;
            fields.next().read_der()?;
            Ok(algorithm)
        })
    })
}

fn algorithm(reader: BERReader<'_, '_>) -> ASN1Result<Algorithm> {
    reader.read_sequence(|fields| {
        let oid = fields.next().read_oid()?.components().clone();
        Ok(Algorithm { oid, parameters: fields.read_optional(|field| field.read_der())?.unwrap_or_default() })
    })
}

/// Reads the OID of the hash function from RSASSA-PSS parameters (RFC 4055 §3.1). The parameters name one hash for the message
/// and one for mask generation, both SHA-1 by default. Returns `None` if the two differ.
fn pss_hash(parameters: &[u8]) -> Option<Vec<u64>> {
    let read = yasna::parse_der(parameters, |reader| {
        reader.read_sequence(|fields| {
            let message = fields.read_optional(|field| field.read_tagged(Tag::context(0), algorithm))?;
            let mask = fields.read_optional(|field| field.read_tagged(Tag::context(1), algorithm))?;
            while fields.read_optional(|field| field.read_der())?.is_some() {}
            Ok([message, mask.map(|mask| yasna::parse_der(&mask.parameters, algorithm)).transpose()?])
        })
    });
    let [message, mask] = read.ok()?.map(|hash| hash.map_or_else(|| SHA1.to_vec(), |hash| hash.oid));
    (message == mask).then_some(message)
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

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
            let certificate = yasna::construct_der(|writer| {
                writer.write_sequence(|fields| {
                    fields.next().write_sequence(|_| {});
                    fields.next().write_der(&identifier);
                    fields.next().write_bitvec_bytes(&[0], 8);
                });
            });
            assert_eq!(of(&certificate).map(|hash| hash.len()), bytes, "{name}");
        }
    }
}
