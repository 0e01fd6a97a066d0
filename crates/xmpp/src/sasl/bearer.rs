//! The messages of the SASL mechanism OAUTHBEARER (RFC 7628).

use super::{Claim, Failure, FailureCondition, Hidden, account_named};
use crate::jid::BareJid;

/// Parses the client's first message (§3.1). `None` if it has no token: the client then asks where to get one (§4.3).
pub(super) fn parse(data: &[u8], domain: &str) -> Result<Option<Claim>, Failure> {
    let (authzid, auth) =
        parts(data).ok_or(Failure::malformed("the message must have the form n,[a=authzid], ^A auth=Bearer token ^A ^A"))?;
    let account = Some(authzid).filter(|authzid| !authzid.is_empty()).map(|authzid| account(authzid, domain)).transpose()?;
    let (scheme, token) = auth.split_once(' ').unwrap_or((auth, ""));
    if !auth.is_empty() && !scheme.eq_ignore_ascii_case("Bearer") {
        return Err(Failure::malformed("the value of auth must begin with Bearer"));
    }
    Ok(Some(token.trim()).filter(|token| !token.is_empty()).map(|token| Claim::Bearer(account, Hidden(token.to_owned()))))
}

/// The challenge that reports a missing or refused token (§3.2.2).
pub(super) fn error(discovery_url: Option<&str>) -> Vec<u8> {
    let escaped = |char: char| match char {
        '"' | '\\' | '\0'..' ' => format!("\\u{:04x}", u32::from(char)),
        _ => char.to_string(),
    };
    let url = discovery_url.map(|url| format!(r#","openid-configuration":"{}""#, url.chars().map(escaped).collect::<String>()));
    format!(r#"{{"status":"invalid_token"{}}}"#, url.unwrap_or_default()).into_bytes()
}

/// The authorization identity, and the value of `auth`.
fn parts(data: &[u8]) -> Option<(&str, &str)> {
    let mut pairs = std::str::from_utf8(data).ok()?.strip_suffix("\x01\x01")?.split('\x01');
    let authzid = pairs.next()?.strip_prefix(['n', 'y'])?.strip_prefix(',')?.strip_suffix(',')?;
    let authzid = if authzid.is_empty() { authzid } else { authzid.strip_prefix("a=")? };
    Some((authzid, pairs.find_map(|pair| pair.strip_prefix("auth="))?))
}

/// The mechanism has no user name, so some clients put theirs here instead of a JID.
fn account(authzid: &str, domain: &str) -> Result<BareJid, Failure> {
    let authzid = authzid.replace("=2C", ",").replace("=3D", "=");
    let account = match authzid.contains('@') {
        true => BareJid::parse(&authzid).ok().map(|jid| jid.spelt_like([domain]).to_bare()).filter(|jid| jid.domain() == domain),
        false => account_named(&authzid, domain).ok(),
    };
    account.ok_or(Failure::new(FailureCondition::InvalidAuthzid, "the authorization identity is not an account of this server"))
}
