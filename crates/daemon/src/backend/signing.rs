//! Signs requests by the Standard Webhooks specification.

use std::ops::RangeInclusive;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use conclave_config::read_lines;
use conclave_node::ticks;
use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

/// The sizes of a secret that the specification allows.
const SECRET_BYTES: RangeInclusive<usize> = 24..=64;

/// The maximum number of secrets in a file. A rotation needs two, and each lengthens a header.
const SECRETS_MAX: usize = 8;

const ADVICE: &str = "create one with: echo \"whsec_$(openssl rand -base64 32)\"";

/// A request gets one signature for each secret, so that a receiver can change from one to the next.
pub struct Secrets(Vec<Hmac<Sha256>>);

impl Secrets {
    /// An error names the setting or flag `key`, and quotes no secret.
    pub fn read(key: &str, path: &Path) -> Result<Secrets, String> {
        read_lines(key, path, Secrets::parse)
    }

    /// The headers of a request that leaves now. `unique` becomes its `webhook-id`.
    pub fn headers(&self, unique: &[u8; 32], body: &str) -> [(&'static str, String); 3] {
        let id = format!("msg_{}", URL_SAFE_NO_PAD.encode(unique));
        let seconds = ticks::unix_seconds().0;
        let signatures = self.sign(&id, seconds, body);
        [("webhook-id", id), ("webhook-timestamp", seconds.to_string()), ("webhook-signature", signatures)]
    }

    fn sign(&self, id: &str, seconds: u64, body: &str) -> String {
        let signature = |secret: &Hmac<Sha256>| {
            let mut mac = secret.clone();
            mac.update(format!("{id}.{seconds}.").as_bytes());
            mac.update(body.as_bytes());
            format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()))
        };
        self.0.iter().map(signature).collect::<Vec<_>>().join(" ")
    }

    fn parse(lines: &[(usize, &str)]) -> Result<Secrets, String> {
        if lines.is_empty() {
            return Err(format!("has no secret; {ADVICE}"));
        }
        if lines.len() > SECRETS_MAX {
            return Err(format!("has more than {SECRETS_MAX} lines; remove the old secrets"));
        }

        let expected = format!("expected whsec_ and {} to {} bytes in base64", SECRET_BYTES.start(), SECRET_BYTES.end());
        let invalid = |number: usize| format!("has no secret in line {number}: {expected}; {ADVICE}");
        let secrets = lines.iter().map(|(number, line)| secret(line).ok_or_else(|| invalid(*number)));
        secrets.collect::<Result<_, _>>().map(Secrets)
    }
}

fn secret(line: &str) -> Option<Hmac<Sha256>> {
    let bytes = STANDARD_NO_PAD.decode(line.strip_prefix("whsec_")?.trim_end_matches('=')).ok()?;
    Hmac::new_from_slice(&bytes).ok().filter(|_| SECRET_BYTES.contains(&bytes.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

    #[test]
    fn each_secret_signs_the_id_the_time_and_the_body() {
        let secrets = Secrets::parse(&[(1, SECRET), (2, SECRET)]).unwrap();
        let signatures = secrets.sign("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330, r#"{"test": 2432232314}"#);
        assert_eq!(signatures, ["v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="; 2].join(" "));
    }

    #[test]
    fn a_wrong_line_is_named_and_not_quoted() {
        let long = format!("whsec_{}", STANDARD.encode([7; 65]));
        for line in [&SECRET[6..], &SECRET[..34], "whsec_not base64", &long] {
            let error = Secrets::parse(&[(1, SECRET), (3, line)]).err().unwrap();
            assert!(error.contains("line 3") && !error.contains(line), "{error}");
        }

        assert!(Secrets::parse(&[]).is_err());
        assert!(Secrets::parse(&[(1, SECRET); SECRETS_MAX + 1]).is_err());
    }
}
