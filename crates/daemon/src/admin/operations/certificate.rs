//! The cluster's certificate from an ACME CA: its status, and its renewal on request.

use clap::Args;
use conclave_meta::MetaRefusal;
use conclave_node::Node;
use conclave_node::membership::MetaError;
use conclave_node::ticks;
use conclave_xmpp::Timestamp;
use serde::{Deserialize, Serialize};

use super::in_time;
use crate::acme::{self, Record};
use crate::admin::identity::IdentitySummary;
use crate::admin::startup::Starting;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, Query};

/// Times are in seconds since 1970.
#[derive(Serialize, Deserialize, PartialEq, Eq, Debug, Default)]
#[serde(default)]
pub struct CertificateStatus {
    pub directory: String,
    /// The URL of the account at the CA, which a CAA record can name (RFC 8657).
    pub account: Option<String>,
    /// The names of the present certificate; empty without a certificate.
    pub names: Vec<String>,
    /// The names that clients check.
    pub required_names: Vec<String>,
    /// The required and optional names without a valid certificate.
    pub missing_names: Vec<String>,
    /// The names that the next certificate will not have, because no setting has them.
    pub unused_names: Vec<String>,
    pub expires_at: Option<u64>,
    pub is_expired: bool,
    pub renews_at: Option<u64>,
    pub is_renewal_due: bool,
    /// Whether an attempt is due or in progress.
    pub is_ordering: bool,
    /// Why the latest attempt failed.
    pub error: Option<String>,
    pub retries_at: Option<u64>,
}

impl CertificateStatus {
    /// The error says why this node cannot use ACME.
    pub(crate) fn of(node: &Node) -> Result<CertificateStatus, String> {
        if node.settings.acme_directory.is_none() {
            return Err("this node orders no certificates; set `acme_directory` on all nodes, and restart them".to_owned());
        }
        let meta = node.cluster.meta().borrow().clone();

        let now = ticks::unix_seconds();
        let names = acme::names(&node.settings, &meta);
        let state = meta.acme();
        let certificate = state.certificate.as_ref();
        let is_ordering = state.is_attempt_due(&names, now);
        Ok(CertificateStatus {
            names: certificate.iter().flat_map(|certificate| certificate.target.names.clone()).collect(),
            account: state.account.as_ref().map(|account| account.url.clone()),
            required_names: names.required.iter().cloned().collect(),
            missing_names: state.missing(&names.wanted.names, now).into_iter().collect(),
            unused_names: certificate.iter().flat_map(|certificate| &certificate.target.names - &names.wanted.names).collect(),
            is_expired: certificate.is_some() && state.valid_certificate(now).is_none(),
            is_renewal_due: state.needs_renewal(now),
            expires_at: certificate.map(|certificate| certificate.validity.end.0),
            renews_at: certificate.map(|certificate| certificate.renewal().0),
            is_ordering,
            error: state.failure.as_ref().map(|failure| failure.error.clone()),
            retries_at: (state.failure.is_some() && !is_ordering).then(|| state.earliest_attempt(&names, now).0),
            directory: names.wanted.directory,
        })
    }

    /// Whether a valid certificate has all required names.
    pub fn serves_clients(&self) -> bool {
        self.expires_at.is_some() && !self.required_names.iter().any(|name| self.missing_names.contains(name))
    }

    /// The error, and what happens next.
    pub fn failure(&self) -> Option<String> {
        let error = self.error.as_ref()?;
        Some(match self.retries_at {
            Some(seconds) => format!("{error}; the next attempt is at {}", time(seconds)),
            None => format!("{error}; retrying now"),
        })
    }
}

pub fn time(seconds: u64) -> String {
    Timestamp(seconds.saturating_mul(1000)).to_string().replace(".000", "")
}

#[derive(Serialize, Deserialize)]
pub struct GetCertificate {}

impl Query for GetCertificate {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<CertificateStatus> {
        CertificateStatus::of(context.node()).map_err(AdminError::unavailable)
    }
}

/// Says why the node admits no clients, if it has no certificate files and the cluster has no certificate yet.
pub(crate) fn waits_for(node: &Node) -> Option<String> {
    node.settings.acme_directory.as_ref().filter(|_| node.settings.certificate.is_none())?;
    let status = match CertificateStatus::of(node) {
        Ok(status) if status.expires_at.is_some() => return None,
        Ok(status) => status,
        Err(why) => return Some(format!("for its first certificate; {why}")),
    };

    let failure = status.failure().map(|failure| format!("; {failure}")).unwrap_or_default();
    let advice = if status.retries_at.is_some() { "; `conclave certificate renew --if-missing` retries sooner" } else { "" };
    Some(format!("for its first certificate from {}{failure}{advice}", status.directory))
}

/// Replaces the cluster's status while the node lacks its first certificate. A cluster that admits no clients is not healthy.
pub(crate) fn awaited(node: &Node) -> Option<Starting> {
    let waits = waits_for(node)?;

    // With the peers, the command would advise on a lost majority.
    let mut identity = IdentitySummary::read(&node.settings.dir);
    identity.iter_mut().for_each(|identity| identity.peers.clear());
    Some(Starting { waits, identity, http: node.addresses.http.clone() })
}

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[group(skip)]
pub struct CertificateRenew {
    /// Also replace the account at the CA, and deactivate the old one. A removed node knows the old keys
    #[arg(long)]
    pub new_keys: bool,
    /// Order only if the cluster has no certificate, or if that has expired or lacks a name
    #[arg(long, conflicts_with = "new_keys")]
    pub if_missing: bool,
}

impl Operation for CertificateRenew {
    fn audit(&self) -> Audit {
        let keys = if self.new_keys { " with new keys" } else { "" };
        Audit::Always(format!("renew the certificate{keys}"))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<CertificateStatus> {
        GetCertificate {}.read(context).await?;
        in_time(self.commit(context.node())).await?;
        GetCertificate {}.read(context).await
    }
}

impl CertificateRenew {
    async fn commit(&self, node: &Node) -> Result<(), String> {
        loop {
            node.cluster.confirmed_meta().await.ok_or("the leader of meta does not answer; check the cluster's status")?;
            let mut record = Record::read(&node.cluster);
            let names = acme::names(&node.settings, &node.cluster.meta().borrow());
            let committed = record.commit(|acme| {
                if self.if_missing {
                    acme.request_missing(&names.wanted, ticks::unix_seconds());
                } else {
                    acme.request_renewal(self.new_keys);
                }
            });

            match committed.await {
                Err(MetaError::Refused(MetaRefusal::AcmeChanged)) => {}
                outcome => return outcome.map_err(|error| error.to_string()),
            }
        }
    }
}
