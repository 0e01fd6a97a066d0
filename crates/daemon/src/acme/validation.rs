//! Lets the CA validate the names of an order (RFC 8555 §7.5), and finds out which of them fail.

use std::collections::{BTreeMap, BTreeSet};

use conclave_meta::AcmeCause;
use instant_acme::{AuthorizationStatus, ChallengeStatus, ChallengeType, Order, OrderStatus};

use super::ca::POLLING;
use super::error::{AcmeError, describe};

/// The key authorizations, by token, of the names that the CA has yet to validate.
pub(super) async fn challenges(order: &mut Order) -> Result<BTreeMap<String, String>, AcmeError> {
    let mut challenges = BTreeMap::new();
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        if authorization.status != AuthorizationStatus::Pending {
            continue;
        }

        let name = authorization.identifier().to_string();
        let Some(challenge) = authorization.challenge(ChallengeType::Http01) else {
            return Err(AcmeError::Failed(format!("the CA offers no HTTP-01 challenge for {name}")));
        };
        challenges.insert(challenge.token.clone(), challenge.key_authorization().as_str().to_owned());
    }
    Ok(challenges)
}

/// If several names fail, the error explains one of `required`.
pub(super) async fn validate(order: &mut Order, required: &BTreeSet<String>) -> Result<(), AcmeError> {
    let outcome = match order.state().status {
        OrderStatus::Pending => request_validation(order).await,
        status => Ok(status),
    };
    let has_timed_out = matches!(outcome, Err(instant_acme::Error::Timeout(_)));
    let error = match outcome.map_err(AcmeError::from) {
        Ok(OrderStatus::Invalid) => AcmeError::Failed("the CA has declared the order invalid".to_owned()),
        Ok(_) => return Ok(()),
        Err(error) if has_timed_out || matches!(error, AcmeError::Refused(_)) => error,
        Err(error) => return Err(error),
    };

    let problems = problems(order, has_timed_out).await?;
    let Some((name, problem)) = problems.iter().min_by_key(|(name, _)| !required.contains(*name)) else { return Err(error) };
    let why = format!("the CA cannot validate {name}: {problem}; {}", advice(problem));
    Err(AcmeError::new(AcmeCause::Rejected(problems.into_keys().collect()), why))
}

/// Only the challenges say which names failed, and why.
async fn problems(order: &mut Order, has_timed_out: bool) -> Result<BTreeMap<String, String>, AcmeError> {
    let mut problems = BTreeMap::new();
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        let state = authorization.refresh().await?;
        let problem = match state.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
            Some(problem) => describe(problem),
            None if has_timed_out && state.status == AuthorizationStatus::Pending => "timed out".to_owned(),
            None => continue,
        };
        problems.insert(state.identifier().to_string(), problem);
    }
    Ok(problems)
}

/// The CA begins with http, so an https URL of the challenge comes from a redirect.
fn advice(problem: &str) -> &'static str {
    if problem.split_whitespace().any(|word| word.contains("https://") && word.contains("/acme-challenge/")) {
        "a web server redirects the CA to https://, where a node may not answer without a valid certificate; redirect \
         /.well-known/acme-challenge/ to http:// and a name of the nodes"
    } else {
        "every address of that name must lead to a running node, with port 80 open"
    }
}

async fn request_validation(order: &mut Order) -> Result<OrderStatus, instant_acme::Error> {
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending
            && let Some(mut challenge) = authorization.challenge(ChallengeType::Http01)
            && challenge.status == ChallengeStatus::Pending
        {
            challenge.set_ready().await?;
        }
    }
    order.poll_ready(&POLLING).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_redirect_to_https_gets_the_advice_to_use_http() {
        for (problem, expected) in [
            ("Fetching https://a.test/.well-known/acme-challenge/x: Connection refused", "to http://"),
            ("Fetching http://a.test/.well-known/acme-challenge/x: Timeout, see https://ca.test/help", "port 80"),
        ] {
            assert!(advice(problem).contains(expected), "{problem}");
        }
    }
}
