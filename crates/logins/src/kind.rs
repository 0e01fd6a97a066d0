//! Refuses the tokens that an issuer makes for other purposes, with the same key and audience (RFC 8725 §3.11, §3.12).
//!
//! Issuers and applications label their access tokens in many ways, so the lists name what is refused.

use serde_json::Value;

/// Values of the header `typ`, from IANA's media types.
const OTHER_MEDIA_TYPES: [&str; 5] = ["logout+jwt", "secevent+jwt", "token-introspection+jwt", "oauth-authz-req+jwt", "dpop+jwt"];

/// The claims in which issuers state the kind of a token.
const KIND_CLAIMS: [&str; 3] = ["typ", "token_type", "token_use"];

/// Values of those claims. An introspection calls a refresh token active, too (RFC 7662 §2.1).
const OTHER_KINDS: [&str; 4] = ["logout", "refresh", "refresh_token", "offline"];

pub(crate) fn check_header(typ: Option<&str>) -> Result<(), String> {
    // RFC 7515 §4.1.9: the type ignores case, and its prefix is optional.
    let typ = typ.unwrap_or_default().to_ascii_lowercase();
    if OTHER_MEDIA_TYPES.contains(&typ.trim_start_matches("application/")) {
        return Err(format!("the token is not for logins: its type is {typ}"));
    }
    Ok(())
}

pub(crate) fn check_claims(claims: &Value) -> Result<(), String> {
    // RFC 8417 §2.2: a URI names each event. A logout token needs no other mark (OpenID Connect Back-Channel Logout §2.4).
    if claims["events"].as_object().is_some_and(|events| events.keys().any(|name| name.contains(':'))) {
        return Err("the token is not for logins: it reports `events`".to_owned());
    }

    for name in KIND_CLAIMS {
        let kind = claims[name].as_str().unwrap_or_default();
        if OTHER_KINDS.iter().any(|other| other.eq_ignore_ascii_case(kind)) {
            return Err(format!("the token is not for logins: its `{name}` is {kind}"));
        }
    }
    Ok(())
}
