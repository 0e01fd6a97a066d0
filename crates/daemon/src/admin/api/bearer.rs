//! Authentication with the bearer token in `Authorization` (RFC 6750 §2.1).

use conclave_meta::{Actor, ApiRight, ApiToken, Meta, UnixSeconds};
use conclave_xmpp::BareJid;
use hyper::header::AUTHORIZATION;
use hyper::{HeaderMap, StatusCode};

use super::calls::Access;
use super::problem::Problem;

/// A caller with a valid token.
pub struct Bearer {
    pub actor: Actor,
    pub token: ApiToken,
}

impl Bearer {
    /// The console admin, unless the caller has an API token.
    pub fn admin(&self) -> Option<&BareJid> {
        if let Actor::Admin(account) = &self.actor { Some(account) } else { None }
    }

    fn check_right(&self, right: ApiRight) -> Result<(), Problem> {
        if self.token.may.contains(&right) {
            return Ok(());
        }

        let name = &self.actor;
        let right = right.name();
        let text = format!(
            "the token {name} lacks the permission `{right}`; create one that has it with `conclave token add --may {right}`"
        );
        let scope = format!("Bearer realm=\"conclave\", error=\"insufficient_scope\", scope=\"{right}\"");
        Err(Problem::new(StatusCode::FORBIDDEN, text).with("www-authenticate", scope))
    }
}

/// Fails unless the request has `access`. Returns the caller, or `None` for a public call. `now` is in Unix seconds.
pub fn check(headers: &HeaderMap, access: impl Into<Access>, meta: &Meta, now: UnixSeconds) -> Result<Option<Bearer>, Problem> {
    match access.into() {
        Access::Public => Ok(None),
        Access::AnyToken => identify(headers, meta, now).map(Some),
        Access::Right(right) => {
            let bearer = identify(headers, meta, now)?;
            bearer.check_right(right)?;
            Ok(Some(bearer))
        }
    }
}

/// The 401 for a request without a token.
pub fn unauthorized(text: &str) -> Problem {
    stranger("Bearer realm=\"conclave\"", text)
}

fn identify(headers: &HeaderMap, meta: &Meta, now: UnixSeconds) -> Result<Bearer, Problem> {
    let Some(given) = headers.get(AUTHORIZATION) else {
        let text = "missing token: send the header Authorization: Bearer TOKEN. Create a token with `conclave token add`";
        return Err(unauthorized(text));
    };
    let secret = given.to_str().ok().and_then(|text| text.split_once(' '));
    let secret = secret.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, secret)| secret.trim());
    let invalid = |text: &str| stranger("Bearer realm=\"conclave\", error=\"invalid_token\"", text);
    let Some(secret) = secret else { return Err(invalid("invalid Authorization header: expected Bearer TOKEN")) };

    let digest = ApiToken::digest_of(secret);
    if let Some(login) = meta.console_login(&digest, now) {
        let may = ApiRight::ALL.map(|(_, right)| right).into();
        return Ok(Bearer { actor: Actor::Admin(login.owner.clone()), token: ApiToken { digest, may, until: login.until } });
    }

    let Some((name, token)) = meta.api_token(secret) else {
        return Err(invalid("unknown token; it was deleted, or its login has ended. List the tokens with `conclave token list`"));
    };
    if token.has_run_out(now) {
        return Err(invalid(&format!("the token {name} has expired; create a new one with `conclave token add`")));
    }
    Ok(Bearer { actor: Actor::Token(name.to_owned()), token: token.clone() })
}

fn stranger(challenge: &str, text: &str) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, text).with("www-authenticate", challenge.to_owned())
}

#[cfg(test)]
mod tests {
    use conclave_meta::MetaChange;

    use super::*;

    #[test]
    fn a_token_is_accepted_until_it_has_run_out() {
        let mut meta = Meta::default();
        let token = ApiToken::new("secret", &["rooms".to_owned()], 1, UnixSeconds(0)).unwrap();
        meta.apply(&MetaChange::ApiToken("billing".to_owned(), Some(token)));
        let headers = HeaderMap::from_iter([(AUTHORIZATION, "bearer  secret".parse().unwrap())]);
        let actor = |right: ApiRight, now| check(&headers, right, &meta, now).map(|bearer| bearer.unwrap().actor);
        assert_eq!(actor(ApiRight::Rooms, UnixSeconds(86_399)), Ok(Actor::Token("billing".to_owned())));
        let refused = actor(ApiRight::Rooms, UnixSeconds(86_400)).unwrap_err();
        assert_eq!(refused.status, StatusCode::UNAUTHORIZED);
        assert_eq!(refused.detail, "the token billing has expired; create a new one with `conclave token add`");
        assert_eq!(actor(ApiRight::Accounts, UnixSeconds(0)).unwrap_err().status, StatusCode::FORBIDDEN);
    }
}
