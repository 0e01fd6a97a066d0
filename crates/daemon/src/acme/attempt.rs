//! One attempt to get a certificate (RFC 8555 §7.4). It skips each step that meta has already, or that the CA has seen.

use std::time::SystemTime;

use conclave_meta::{AcmeCause, AcmeCertificate, AcmeFailedOrder, AcmeKey, AcmeNames, AcmeOrder, AcmeTarget, UnixSeconds};
use conclave_node::membership::MetaError;
use conclave_node::ticks;
use conclave_streams::tls::Tls;
use instant_acme::{Account, Identifier, NewOrder, Order, OrderStatus};
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use tracing::{info, warn};

use super::Record;
use super::ca::{Ca, POLLING, identifier};
use super::error::{AcmeError, without_panic};
use super::validation::{challenges, validate};

/// An attempt fails after this many starts. Leaders that keep changing must not use up the CA's rate limits.
const STARTS_MAX: u32 = 10;

pub(super) struct Attempt<'a> {
    pub ca: &'a Ca,
    pub names: &'a AcmeNames,
    pub record: Record<'a>,
}

impl Attempt<'_> {
    pub async fn run(mut self) -> Result<(), MetaError> {
        let is_beginning = self.record.state.starts == 0;
        let mut next = self.record.commit(|acme| acme.start(self.names, ticks::unix_seconds())).await?;

        while let Some(target) = next {
            // Only an attempt that has failed leaves an order behind.
            let is_retry = is_beginning && self.record.state.order.is_some();
            next = self.try_order(target, is_retry).await?;
        }
        Ok(())
    }

    /// Commits a certificate or an error. Returns what to order next.
    async fn try_order(&mut self, target: AcmeTarget, is_retry: bool) -> Result<Option<AcmeTarget>, MetaError> {
        match without_panic(self.order(&target)).await {
            Ok(certificate) => {
                self.record.commit(|acme| acme.install(certificate, ticks::unix_seconds())).await?;
                info!(name: "certificate_issued", "{} has issued a certificate for {}", target.directory, listed(&target));
                Ok(None)
            }
            Err(AcmeError::Interrupted(cause)) => Err(cause),
            Err(error) => {
                warn!(name: "certificate_order_failed", "cannot get a certificate for {}: {error}", listed(&target));
                let retry_after = error.retry_after_seconds();
                let failed = AcmeFailedOrder { target, is_retry, cause: error.kind(), error: error.to_string(), retry_after };
                self.record.commit(|acme| acme.fail(self.names, failed, ticks::unix_seconds())).await
            }
        }
    }

    async fn order(&mut self, target: &AcmeTarget) -> Result<AcmeCertificate, AcmeError> {
        if self.record.state.starts > STARTS_MAX {
            let why = format!("the order was interrupted {STARTS_MAX} times; check the cluster's status");
            return Err(AcmeError::new(AcmeCause::Stuck, why));
        }

        let account = self.account().await?;
        let (mut order, mut stored) = match self.record.state.order.clone() {
            Some(stored) => (account.order(stored.url.clone()).await?, stored),
            None => self.place_order(&account, target).await?,
        };
        validate(&mut order, &self.names.required).await?;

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

    let seconds = |time: Option<SystemTime>| Some(UnixSeconds(time?.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_secs()));
    let (start, end) = seconds(tls.start()).zip(seconds(tls.end())).ok_or("its dates cannot be read")?;
    if end <= ticks::unix_seconds() {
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

        assert_eq!(check(&names, &ours, 2100).unwrap().validity.end.0, 4_102_444_800);
        assert_eq!(check(&names[..1], &ours, 2100).unwrap_err(), "it is not valid for b.test");
        assert!(check(&names, &other, 2100).unwrap_err().contains("does not match"));
        assert!(check(&names, &ours, 2001).unwrap_err().contains("expired"));
    }
}
