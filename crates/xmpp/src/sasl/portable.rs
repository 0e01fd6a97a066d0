//! SCRAM keys in the files of XEP-0227 (§4.3).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::credentials::{Credentials, ITERATIONS_MAX, ITERATIONS_MIN, ScramKeys};
use super::mechanism::Mechanism;
use crate::element::Element;
use crate::ns;

/// Every node keeps every salt in memory. Prosody's have 36 bytes.
const SALT_BYTES_MAX: usize = 256;

impl Credentials {
    /// Reads the `<scram-credentials/>` of a `<user/>`; `None` if there are none for SHA-1 or SHA-256. The keys for SHA-256 are
    /// dropped if their salt or iteration count differs from that of SHA-1.
    pub fn of_user(user: &Element) -> Result<Option<Credentials>, String> {
        let (sha1, sha256) = (read(user, Mechanism::ScramSha1, 20)?, read(user, Mechanism::ScramSha256, 32)?);
        let Some((salt, iterations, _)) = sha1.as_ref().or(sha256.as_ref()).cloned() else { return Ok(None) };
        let [sha1, sha256] = [sha1, sha256].map(|one| one.filter(|one| one.0 == salt && one.1 == iterations).map(|one| one.2));
        Ok(Some(Credentials { salt, iterations, sha1, sha256 }))
    }

    /// The `<scram-credentials/>` of each hash, SHA-1 first. ejabberd needs salt and keys in base64 `twice`.
    pub fn to_elements(&self, twice: bool) -> impl Iterator<Item = Element> {
        let part = |name, text: &str| Element::new(name, ns::PIE_SCRAM).with_text(text);
        let binary = move |name, bytes: &[u8]| {
            let once = STANDARD.encode(bytes);
            part(name, &if twice { STANDARD.encode(once) } else { once })
        };
        [(Mechanism::ScramSha1, &self.sha1), (Mechanism::ScramSha256, &self.sha256)].into_iter().filter_map(
            move |(name, keys)| {
                let ScramKeys { stored_key, server_key } = keys.as_ref()?;
                Some(Element::new("scram-credentials", ns::PIE_SCRAM).with("mechanism", name.as_str()).with_children([
                    part("iter-count", &self.iterations.to_string()),
                    binary("salt", &self.salt),
                    binary("server-key", server_key),
                    binary("stored-key", stored_key),
                ]))
            },
        )
    }
}

/// The salt, the iteration count and the keys for one mechanism.
fn read(user: &Element, mechanism: Mechanism, key_bytes: usize) -> Result<Option<(Vec<u8>, u32, ScramKeys)>, String> {
    let name = mechanism.as_str();
    let is_wanted = |child: &&Element| child.is("scram-credentials", ns::PIE_SCRAM) && child.attribute("mechanism") == Some(name);
    let Some(element) = user.children().find(is_wanted) else { return Ok(None) };
    let text = |part| element.child(part, ns::PIE_SCRAM).map(Element::text).unwrap_or_default().replace(char::is_whitespace, "");
    let decode = |bytes: Vec<u8>| STANDARD.decode(bytes).unwrap_or_default();
    let once = ["salt", "stored-key", "server-key"].map(|part| decode(text(part).into()));
    // ejabberd encodes all three twice.
    let [salt, stored_key, server_key] = if once[1].len() == key_bytes { once } else { once.map(decode) };
    if [stored_key.len(), server_key.len()] != [key_bytes; 2] || !(1..=SALT_BYTES_MAX).contains(&salt.len()) {
        return Err(format!("{name} needs two keys of {key_bytes} bytes and a salt of 1 to {SALT_BYTES_MAX} bytes, in base64"));
    }
    let iterations = text("iter-count").parse().ok().filter(|count| (ITERATIONS_MIN..=ITERATIONS_MAX).contains(count));
    let iterations = iterations.ok_or_else(|| format!("{name} needs {ITERATIONS_MIN} to {ITERATIONS_MAX} iterations"))?;
    Ok(Some((salt, iterations, ScramKeys { stored_key, server_key })))
}
