//! The rules for the claims of an authentic token (RFC 7519 §4.1, RFC 7662 §2.2). The time is an argument.

use std::time::Duration;

use conclave_config::Settings;
use serde_json::Value;

use crate::setup::required;
use crate::{SUBJECT_BYTES_MAX, kind};

/// How far the issuer's clock may differ from the node's.
const LEEWAY_SECONDS: u64 = 60;

/// The person for whom a token stands.
#[derive(PartialEq, Eq, Debug)]
pub struct Bearer {
    /// The value of the name claim without `token_name_domain`, not yet prepared as a JID.
    pub name: String,
    /// The issuer, a space, and the claim `sub`.
    pub subject: String,
    /// The time until the token expires, if the issuer has said so.
    pub valid_for: Option<Duration>,
    /// The claim `iat`, in seconds since 1970; `None` unless it is a number.
    pub issued: Option<u64>,
}

pub(crate) struct Expected {
    pub issuer: String,
    audience: String,
    name_claim: String,
    name_domain: Option<String>,
}

impl Expected {
    pub fn new(issuer: &str, settings: &Settings) -> Result<Expected, String> {
        let name_domain = settings.token_name_domain.clone();
        if let Some(wrong) = name_domain.as_ref().filter(|domain| domain.contains(['@', '*', ',', '/'])) {
            return Err(format!("`token_name_domain`: {wrong:?} is not one domain; give what follows the @"));
        }

        let audience = required(&settings.token_audience, "token_audience", "token_issuer")?.clone();
        Ok(Expected { issuer: issuer.to_owned(), audience, name_claim: settings.token_name_claim.clone(), name_domain })
    }

    /// Checks the claims of a JWT. `now` is in seconds since 1970.
    pub fn check_signed(&self, claims: &Value, now: u64) -> Result<Bearer, String> {
        match ["iss", "exp"].into_iter().find(|name| claims.get(name).is_none()) {
            Some(name) => Err(format!("the token lacks the claim `{name}`")),
            None => self.check(claims, now),
        }
    }

    /// Checks the response of an introspection, which may lack `iss` and `exp`.
    pub fn check_introspected(&self, claims: &Value, now: u64) -> Result<Bearer, String> {
        check_active(claims)?;
        self.check(claims, now)
    }

    /// Checks a JWT and its introspection. The response adds the claims that a lightweight token lacks, and overrides none.
    pub fn check_both(&self, signed: &Value, response: &Value, now: u64) -> Result<Bearer, String> {
        check_active(response)?;
        kind::check_claims(response)?;

        let mut claims = response.as_object().cloned().unwrap_or_default();
        claims.extend(signed.as_object().cloned().unwrap_or_default());
        self.check_signed(&Value::Object(claims), now)
    }

    pub fn subject(&self, sub: &str) -> String {
        format!("{} {sub}", self.issuer)
    }

    fn check(&self, claims: &Value, now: u64) -> Result<Bearer, String> {
        kind::check_claims(claims)?;
        if let Some(other) = claims.get("iss").filter(|issuer| **issuer != self.issuer) {
            return Err(format!("the token's issuer is {other}, but `token_issuer` is {:?}", self.issuer));
        }
        let audience = &claims["aud"];
        if *audience != self.audience && !audience.as_array().into_iter().flatten().any(|one| *one == self.audience) {
            return Err(format!("the token's audience is {audience}, but `token_audience` is {:?}", self.audience));
        }
        // RFC 7800: such a token is valid only with a proof of its key, which SASL does not carry.
        if claims.get("cnf").is_some() {
            return Err("the token is bound to a key (`cnf`); only bearer tokens log in".to_owned());
        }
        if self.name_claim == "email" && claims.get("email_verified").is_some_and(|said| *said != true && *said != "true") {
            return Err("the issuer has not verified the token's `email`".to_owned());
        }
        let name = self.name(claims)?.to_owned();
        let subject = self.subject(text(claims, "sub")?);
        let issued = claims["iat"].as_f64().map(|seconds| seconds as u64);
        Ok(Bearer { name, subject, issued, valid_for: remaining_time(claims, now)? })
    }

    /// With `token_name_domain`, no other form passes: at the issuer, `romeo` and `romeo@example.org` can be two people.
    fn name<'a>(&self, claims: &'a Value) -> Result<&'a str, String> {
        let name = text(claims, &self.name_claim)?;
        let Some(expected) = &self.name_domain else { return Ok(name) };

        // The preparation of a JID would also equate domains that have different owners.
        match name.split_once('@') {
            Some((local, domain)) if domain.eq_ignore_ascii_case(expected) => Ok(local),
            _ => Err(format!("the token's name is {name:?}, but `token_name_domain` is {expected:?}")),
        }
    }
}

fn check_active(response: &Value) -> Result<(), String> {
    if response["active"] == true { Ok(()) } else { Err("the issuer says that the token is not active".to_owned()) }
}

fn text<'a>(claims: &'a Value, name: &str) -> Result<&'a str, String> {
    let text = claims[name].as_str().filter(|text| (1..=SUBJECT_BYTES_MAX).contains(&text.len()));
    text.ok_or_else(|| format!("the token's claim `{name}` is missing, or not a string of 1 to {SUBJECT_BYTES_MAX} bytes"))
}

fn remaining_time(claims: &Value, now: u64) -> Result<Option<Duration>, String> {
    let time = |name: &str| {
        let seconds = |value: &Value| value.as_f64().ok_or_else(|| format!("the token's claim `{name}` is not a number"));
        claims.get(name).map(|value| seconds(value).map(|seconds| seconds as u64)).transpose()
    };
    match (time("nbf")?, time("exp")?) {
        (Some(start), _) if start.saturating_sub(now) > LEEWAY_SECONDS => {
            Err(format!("the token is not valid for another {} s", start - now))
        }
        (_, Some(end)) if now.saturating_sub(end) >= LEEWAY_SECONDS => Err(format!("the token expired {} s ago", now - end)),
        (_, end) => Ok(end.map(|end| Duration::from_secs(end.saturating_sub(now)))),
    }
}
