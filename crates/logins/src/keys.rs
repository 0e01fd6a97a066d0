//! The keys that verify JWTs. A secret has a setting of its own, so that no public key is ever mistaken for one.

use std::path::Path;

use conclave_config::{read_lines, read_secret};
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, DecodingKeyKind, Header, Validation};
use serde_json::Value;

/// The minimum length of a secret (RFC 7518 §3.2). One token is enough to guess a short secret offline.
const SECRET_BYTES_MIN: usize = 32;

/// The maximum number of keys taken from a JWK set. A token without `kid` is tried against each.
const KEYS_MAX: usize = 64;

const SUPPORTED: &str = "use RSA with at least 2048 bits, P-256, P-384 or Ed25519";

pub(crate) struct Key {
    pub id: Option<String>,
    /// `None` allows all algorithms of the key's family.
    algorithm: Option<Algorithm>,
    key: DecodingKey,
}

/// Returns the claims of a JWT, if one of the keys has signed it. The caller checks the claims.
pub(crate) fn signed_claims(keys: &[Key], header: &Header, token: &str) -> Option<Value> {
    let mut validation = Validation::new(header.alg);
    validation.required_spec_claims.clear();
    (validation.validate_exp, validation.validate_aud) = (false, false);
    let named = keys.iter().filter(|key| key.id.is_none() || header.kid.is_none() || key.id == header.kid);
    let mut fitting = named.filter(|key| key.algorithm.is_none_or(|algorithm| algorithm == header.alg));
    fitting.find_map(|key| jsonwebtoken::decode(token, &key.key, &validation).ok()).map(|data| data.claims)
}

pub(crate) fn read_shared(setting: &str, path: &Path) -> Result<Vec<Key>, String> {
    let secret = read_secret(setting, path)?;
    let key = DecodingKey::from_secret(secret.as_bytes()).ok().filter(|_| secret.len() >= SECRET_BYTES_MIN);
    let short = || format!("`{setting}`: {} has fewer than {SECRET_BYTES_MIN} bytes; use a longer secret", path.display());
    Ok(vec![Key { id: None, algorithm: None, key: key.ok_or_else(short)? }])
}

pub(crate) fn read_public(setting: &str, path: &Path) -> Result<Vec<Key>, String> {
    read_lines(setting, path, |lines| {
        let text = lines.iter().map(|(_, line)| *line).collect::<Vec<_>>().join("\n");
        if text.starts_with('{') {
            return from_set(&serde_json::from_str(&text).map_err(|cause| format!("is not valid JSON: {cause}"))?);
        }
        if text.contains("PRIVATE KEY-----") {
            return Err("holds a private key; `openssl pkey -pubout` prints its public key".to_owned());
        }
        let key = |(block, number)| from_pem(block).ok_or_else(|| format!("has an unusable key in block {number}; {SUPPORTED}"));
        let keys = text.split("-----BEGIN ").skip(1).zip(1..).map(key).collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() {
            return Err("holds neither PEM nor a JWK set; a shared secret belongs in `token_secret_file`".to_owned());
        }
        Ok(keys)
    })
}

/// Reads a JWK set, and skips the keys that are not for us (RFC 7517 §5). The error lacks its subject.
pub(crate) fn from_set(set: &Value) -> Result<Vec<Key>, String> {
    let keys: Vec<Key> = set["keys"].as_array().into_iter().flatten().filter_map(from_jwk).take(KEYS_MAX).collect();
    if keys.is_empty() { Err(format!("has no usable signing key in `keys`; {SUPPORTED}")) } else { Ok(keys) }
}

fn from_jwk(jwk: &Value) -> Option<Key> {
    let text = |name: &str| jwk[name].as_str();
    let key = match (text("use").unwrap_or("sig"), text("kty")?, text("crv")) {
        ("sig", "RSA", _) => DecodingKey::from_rsa_components(text("n")?, text("e")?),
        ("sig", "EC", Some("P-256" | "P-384")) => DecodingKey::from_ec_components(text("x")?, text("y")?),
        ("sig", "OKP", Some("Ed25519")) => DecodingKey::from_ed_components(text("x")?),
        _ => return None,
    };
    let algorithm = text("alg").map(str::parse).transpose().ok()?;
    Some(Key { id: text("kid").map(str::to_owned), algorithm, key: key.ok().filter(has_supported_size)? })
}

fn from_pem(block: &str) -> Option<Key> {
    let pem = format!("-----BEGIN {block}");
    let readers = [DecodingKey::from_rsa_pem, DecodingKey::from_ec_pem, DecodingKey::from_ed_pem];
    let key = readers.iter().find_map(|read| read(pem.as_bytes()).ok()).filter(has_supported_size)?;
    Some(Key { id: None, algorithm: None, key })
}

/// `ring` would take a key of another size for a wrong signature, which tells the operator nothing.
fn has_supported_size(key: &DecodingKey) -> bool {
    let (DecodingKeyKind::SecretOrDer(bytes) | DecodingKeyKind::RsaModulusExponent { n: bytes, .. }) = key.kind();
    matches!(
        (key.family(), bytes.len()),
        (AlgorithmFamily::Rsa, 256..) | (AlgorithmFamily::Ec, 65 | 97) | (AlgorithmFamily::Ed, 32)
    )
}
