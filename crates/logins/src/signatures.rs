//! Lets `jsonwebtoken` verify signatures with `ring`, which TLS needs anyway. Its own providers would add a second library.

use jsonwebtoken::crypto::{CryptoProvider, JwtVerifier, KeyUtils};
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::signature::{Error, Verifier};
use jsonwebtoken::{Algorithm, DecodingKey, DecodingKeyKind};
use ring::error::Unspecified;
use ring::hmac;
use ring::signature::{self, RsaParameters, RsaPublicKeyComponents, UnparsedPublicKey, VerificationAlgorithm};

static PROVIDER: CryptoProvider = CryptoProvider {
    signer_factory: |_, _| Err(ErrorKind::UnsupportedAlgorithm.into()),
    verifier_factory: verifier,
    key_utils: KeyUtils::new_unimplemented(),
};

pub(crate) fn install() {
    // An error means that an earlier call has installed it.
    let _ = PROVIDER.install_default();
}

/// The key decides the family of the algorithm. Otherwise a public key would serve as the secret of an HMAC (RFC 8725 §2.1).
fn verifier(algorithm: &Algorithm, key: &DecodingKey) -> jsonwebtoken::errors::Result<Box<dyn JwtVerifier>> {
    if algorithm.family() != key.family() {
        return Err(ErrorKind::InvalidAlgorithm.into());
    }
    Ok(Box::new(Ring { algorithm: *algorithm, key: key.clone() }))
}

struct Ring {
    algorithm: Algorithm,
    key: DecodingKey,
}

impl JwtVerifier for Ring {
    fn algorithm(&self) -> Algorithm {
        self.algorithm
    }
}

impl Verifier<Vec<u8>> for Ring {
    fn verify(&self, message: &[u8], proof: &Vec<u8>) -> Result<(), Error> {
        let bytes = self.key.try_get_as_bytes().map_err(|_| Unspecified);
        let mac = |hash| hmac::verify(&hmac::Key::new(hash, bytes?), message, proof);
        let public = |scheme: &'static dyn VerificationAlgorithm| UnparsedPublicKey::new(scheme, bytes?).verify(message, proof);
        let rsa = |scheme: &'static RsaParameters| match self.key.kind() {
            DecodingKeyKind::SecretOrDer(_) => public(scheme),
            DecodingKeyKind::RsaModulusExponent { n, e } => {
                // RFC 7518 §6.3.1.1: some libraries put a zero byte before the modulus.
                RsaPublicKeyComponents { n: n.strip_prefix(&[0]).unwrap_or(n), e: e.as_slice() }.verify(scheme, message, proof)
            }
        };
        let verdict = match self.algorithm {
            Algorithm::HS256 => mac(hmac::HMAC_SHA256),
            Algorithm::HS384 => mac(hmac::HMAC_SHA384),
            Algorithm::HS512 => mac(hmac::HMAC_SHA512),
            Algorithm::RS256 => rsa(&signature::RSA_PKCS1_2048_8192_SHA256),
            Algorithm::RS384 => rsa(&signature::RSA_PKCS1_2048_8192_SHA384),
            Algorithm::RS512 => rsa(&signature::RSA_PKCS1_2048_8192_SHA512),
            Algorithm::PS256 => rsa(&signature::RSA_PSS_2048_8192_SHA256),
            Algorithm::PS384 => rsa(&signature::RSA_PSS_2048_8192_SHA384),
            Algorithm::PS512 => rsa(&signature::RSA_PSS_2048_8192_SHA512),
            Algorithm::ES256 => public(&signature::ECDSA_P256_SHA256_FIXED),
            Algorithm::ES384 => public(&signature::ECDSA_P384_SHA384_FIXED),
            Algorithm::EdDSA => public(&signature::ED25519),
            _ => Err(Unspecified),
        };
        verdict.map_err(|_| Error::new())
    }
}
