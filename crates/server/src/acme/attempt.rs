//! One attempt to get a certificate (RFC 8555 §7.4). It skips each step that meta has already, or that the CA has seen.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use conclave_cluster::meta::{AcmeCertificate, AcmeKey, AcmeOrder, AcmeTarget};
use conclave_node::membership::MetaError;
use conclave_streams::tls::Tls;
use instant_acme::{
    Account, AuthorizationStatus, ChallengeStatus, ChallengeType, Identifier, NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use tracing::{info, warn};

use super::ca::{Ca, identifier};
use super::error::{AcmeError, describe, without_panic};
use super::{Record, now};

/// An attempt fails after this many starts. Leaders that keep changing must not use up the CA's rate limits.
const STARTS_MAX: u32 = 10;

/// How to wait for the validation, and then for the certificate. The CA needs some ten seconds to give up on a dead address.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(90));

pub(super) struct Attempt<'a> {
    pub ca: &'a Ca,
    pub record: Record<'a>,
}

impl Attempt<'_> {
    pub async fn run(mut self, wanted: &AcmeTarget) -> Result<(), MetaError> {
        self.record.commit(|acme| acme.start(wanted, now())).await?;
        self.try_order(wanted).await?;

        if let Some(former) = self.record.state.fallback(wanted, now()).filter(|_| self.record.state.starts > 0) {
            self.try_order(&former).await?;
        }
        Ok(())
    }

    /// Commits a certificate or an error.
    async fn try_order(&mut self, target: &AcmeTarget) -> Result<(), MetaError> {
        match without_panic(self.order(target)).await {
            Ok(certificate) => {
                let names = listed(&certificate.target);
                self.record.commit(|acme| acme.install(certificate, now())).await?;
                info!(name: "certificate_issued", "{} has issued a certificate for {names}", target.directory);
                Ok(())
            }
            Err(AcmeError::Interrupted(cause)) => Err(cause),
            Err(error) => {
                warn!(name: "certificate_order_failed", "cannot get a certificate for {}: {error}", listed(target));
                self.commit_error(target, &error).await
            }
        }
    }

    /// Ends the attempt in the same entry, unless a fallback remains. So a successor does not repeat the failed order.
    async fn commit_error(&mut self, target: &AcmeTarget, error: &AcmeError) -> Result<(), MetaError> {
        let committed = self.record.commit(|acme| {
            if let AcmeError::Unavailable { why, retry_after } = error {
                acme.fail(why, retry_after.map(|wait| wait.as_secs().saturating_add(1)), now());
                // With a key, the CA may have issued the certificate already. The next attempt fetches it.
                acme.order.take_if(|order| order.key.is_none());
            } else {
                acme.fail(&error.to_string(), None, now());
                acme.order = None;
            }

            if acme.fallback(target, now()).is_none() {
                acme.starts = 0;
            }
        });
        committed.await
    }

    async fn order(&mut self, target: &AcmeTarget) -> Result<AcmeCertificate, AcmeError> {
        if self.record.state.starts > STARTS_MAX {
            return Err(AcmeError::unavailable(format!(
                "the order was interrupted {STARTS_MAX} times; check the cluster's status"
            )));
        }

        let account = self.account().await?;
        let (mut order, mut stored) = match self.record.state.order.clone() {
            Some(stored) => (account.order(stored.url.clone()).await?, stored),
            None => self.place_order(&account, target).await?,
        };
        validate(&mut order).await?;

        let key = match stored.key.take() {
            Some(key) => key,
            None => AcmeKey(KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?.serialize_pem()),
        };
        stored.key = Some(key.clone());
        self.record.commit(|acme| acme.order = Some(stored.clone())).await?;

        if order.state().status == OrderStatus::Ready {
            order.finalize_csr(&signing_request(&stored.target, &key)?).await?;
        }
        let chain = order.poll_certificate(&POLLING).await?;
        checked(stored.target, chain, key).map_err(|why| AcmeError::Failed(format!("the CA's certificate is unusable: {why}")))
    }

    async fn account(&mut self) -> Result<Account, AcmeError> {
        if let Some(stored) = &self.record.state.account {
            let account = self.ca.open(stored).await?;
            if !self.record.state.is_new_account_requested {
                return Ok(account);
            }
            // The CA remembers an account's validations, so a holder of the old key could still get certificates.
            account.deactivate().await?;
        }

        let stored = self.ca.register().await?;
        let committed = self.record.commit(|acme| {
            acme.account = Some(stored.clone());
            acme.is_new_account_requested = false;
        });
        committed.await?;
        self.ca.open(&stored).await
    }

    async fn place_order(&mut self, account: &Account, target: &AcmeTarget) -> Result<(Order, AcmeOrder), AcmeError> {
        let mut order = match self.new_order(account, target).await {
            Err(error) if error.rejects_account() => {
                self.record.commit(|acme| acme.is_new_account_requested = true).await?;
                return Err(error);
            }
            order => order?,
        };
        if order.state().authorizations.len() > target.names.len() {
            return Err(AcmeError::Failed("the CA demands more authorizations than the order has names".to_owned()));
        }

        let challenges = challenges(&mut order).await?;
        let stored = AcmeOrder { target: target.clone(), url: order.url().to_owned(), challenges, key: None };
        self.record.commit(|acme| acme.order = Some(stored.clone())).await?;
        Ok((order, stored))
    }

    /// An order that names the certificate that it replaces may be exempt from rate limits (RFC 9773 §5).
    async fn new_order(&self, account: &Account, target: &AcmeTarget) -> Result<Order, AcmeError> {
        let names: Vec<Identifier> = target.names.iter().cloned().map(Identifier::Dns).collect();
        if let Some(replaced) = self.record.state.certificate.as_ref().and_then(identifier) {
            match account.new_order(&NewOrder::new(&names).replaces(replaced)).await.map_err(AcmeError::from) {
                // The CA lacks ARI, the certificate is of another account, or an earlier order has named it.
                Err(AcmeError::Refused(_) | AcmeError::Failed(_)) => {}
                outcome => return outcome,
            }
        }
        Ok(account.new_order(&NewOrder::new(&names)).await?)
    }
}

/// The key authorizations, by token, of the names that the CA has yet to validate.
async fn challenges(order: &mut Order) -> Result<BTreeMap<String, String>, AcmeError> {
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

async fn validate(order: &mut Order) -> Result<(), AcmeError> {
    let outcome = match order.state().status {
        OrderStatus::Pending => request_validation(order).await,
        status => Ok(status),
    };
    let error = match outcome {
        Ok(OrderStatus::Invalid) => AcmeError::Failed("the CA has declared the order invalid".to_owned()),
        Ok(_) => return Ok(()),
        Err(error @ AcmeError::Refused(_)) => error,
        Err(error) => return Err(error),
    };

    // Only the challenges say which name failed, and why.
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        let state = authorization.refresh().await?;
        if let Some(problem) = state.challenges.iter().find_map(|challenge| challenge.error.as_ref()) {
            return Err(AcmeError::Failed(format!(
                "the CA cannot validate {}: {}; every address of that name must lead to a running node, with port 80 open",
                state.identifier(),
                describe(problem)
            )));
        }
    }
    Err(error)
}

async fn request_validation(order: &mut Order) -> Result<OrderStatus, AcmeError> {
    let mut authorizations = order.authorizations();
    while let Some(mut authorization) = authorizations.next().await.transpose()? {
        if authorization.status == AuthorizationStatus::Pending
            && let Some(mut challenge) = authorization.challenge(ChallengeType::Http01)
            && challenge.status == ChallengeStatus::Pending
        {
            challenge.set_ready().await?;
        }
    }
    Ok(order.poll_ready(&POLLING).await?)
}

fn signing_request(target: &AcmeTarget, key: &AcmeKey) -> Result<Vec<u8>, rcgen::Error> {
    let mut params = CertificateParams::new(Vec::from_iter(target.names.clone()))?;
    params.distinguished_name = DistinguishedName::new();
    Ok(params.serialize_request(&KeyPair::from_pem(&key.0)?)?.der().to_vec())
}

/// The nodes check only `domain` when they load a certificate, so the leader checks all names.
fn checked(target: AcmeTarget, chain: String, key: AcmeKey) -> Result<AcmeCertificate, String> {
    let tls = Tls::from_pem(&chain, &key.0).map_err(|cause| cause.to_string())?;
    if let Some(name) = target.names.iter().find(|name| !tls.is_for(name)) {
        return Err(format!("it is not valid for {name}"));
    }

    let seconds = |time: Option<SystemTime>| Some(time?.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_secs());
    let (start, end) = seconds(tls.start()).zip(seconds(tls.end())).ok_or("its dates cannot be read")?;
    if end <= now() {
        return Err("it has expired; check the clocks".to_owned());
    }
    Ok(AcmeCertificate { target, chain, key, validity: start..end, suggested_renewal: None })
}

fn listed(target: &AcmeTarget) -> String {
    Vec::from_iter(target.names.clone()).join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_needs_all_names_our_key_and_time_left() {
        let [ours, other] = [(); 2].map(|()| KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap());
        let names = ["a.test".to_owned(), "b.test".to_owned()];
        let check = |issued: &[String], key: &KeyPair, year| {
            let mut params = CertificateParams::new(issued).unwrap();
            params.not_after = rcgen::date_time_ymd(year, 1, 1);

            let target = AcmeTarget { directory: String::new(), names: names.clone().into() };
            checked(target, params.self_signed(key).unwrap().pem(), AcmeKey(ours.serialize_pem()))
        };

        assert_eq!(check(&names, &ours, 2100).unwrap().validity.end, 4_102_444_800);
        assert_eq!(check(&names[..1], &ours, 2100).unwrap_err(), "it is not valid for b.test");
        assert!(check(&names, &other, 2100).unwrap_err().contains("does not match"));
        assert!(check(&names, &ours, 2001).unwrap_err().contains("expired"));
    }
}
