//! Authentication with the bearer token in `Authorization` (RFC 6750 §2.1).

use conclave_cluster::meta::{Actor, ApiRight, Meta};
use hyper::header::AUTHORIZATION;
use hyper::{HeaderMap, StatusCode};

use super::problem::Problem;

/// Returns the caller if the token is valid and grants `right`. `now` is in Unix seconds.
pub fn check(headers: &HeaderMap, right: ApiRight, meta: &Meta, now: u64) -> Result<Actor, Problem> {
    let Some(given) = headers.get(AUTHORIZATION) else {
        let text = "missing token: send the header Authorization: Bearer TOKEN. Create a token with `conclave token add`";
        return Err(stranger("Bearer realm=\"conclave\"", text));
    };
    let secret = given.to_str().ok().and_then(|text| text.split_once(' '));
    let secret = secret.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, secret)| secret.trim());
    let invalid = |text: &str| stranger("Bearer realm=\"conclave\", error=\"invalid_token\"", text);
    let Some(secret) = secret else { return Err(invalid("invalid Authorization header: expected Bearer TOKEN")) };
    let Some((name, token)) = meta.api_token(secret) else {
        return Err(invalid("unknown token; it may have been deleted. List the tokens with `conclave token list`"));
    };
    if token.has_run_out(now) {
        return Err(invalid(&format!("the token {name} has expired; create a new one with `conclave token add`")));
    }
    if !token.may.contains(&right) {
        let right = right.name();
        let text = format!(
            "the token {name} lacks the permission `{right}`; create one that has it with `conclave token add --may {right}`"
        );
        let scope = format!("Bearer realm=\"conclave\", error=\"insufficient_scope\", scope=\"{right}\"");
        return Err(Problem::new(StatusCode::FORBIDDEN, text).with("www-authenticate", scope));
    }
    Ok(Actor::Token(name.to_owned()))
}

fn stranger(challenge: &str, text: &str) -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, text).with("www-authenticate", challenge.to_owned())
}

#[cfg(test)]
mod tests {
    use conclave_cluster::meta::{ApiToken, MetaChange};

    use super::*;

    #[test]
    fn a_token_is_accepted_until_it_has_run_out() {
        let mut meta = Meta::default();
        let token = ApiToken::new("secret", &["rooms".to_owned()], 1, 0).unwrap();
        meta.apply(&MetaChange::ApiToken("billing".to_owned(), Some(token)));
        let headers = HeaderMap::from_iter([(AUTHORIZATION, "bearer  secret".parse().unwrap())]);
        assert_eq!(check(&headers, ApiRight::Rooms, &meta, 86_399), Ok(Actor::Token("billing".to_owned())));
        let refused = check(&headers, ApiRight::Rooms, &meta, 86_400).unwrap_err();
        assert_eq!(refused.status, StatusCode::UNAUTHORIZED);
        assert_eq!(refused.detail, "the token billing has expired; create a new one with `conclave token add`");
        assert_eq!(check(&headers, ApiRight::Accounts, &meta, 0).unwrap_err().status, StatusCode::FORBIDDEN);
    }
}
