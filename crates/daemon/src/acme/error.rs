//! Why a step of an order fails, sorted by what happens next.

use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};

use conclave_meta::AcmeCause;
use conclave_node::membership::MetaError;
use futures_util::FutureExt;
use instant_acme::Problem;

#[derive(Debug, thiserror::Error)]
pub(super) enum AcmeError {
    /// Meta has not confirmed a step. Its leader resumes the attempt.
    #[error("{0}")]
    Interrupted(#[from] MetaError),
    /// An error whose kind is known where it occurs.
    #[error("{why}")]
    Classified { cause: AcmeCause, why: String, retry_after: Option<Duration> },
    #[error("the CA refuses: {}", describe(.0))]
    Refused(Box<Problem>),
    /// The order cannot succeed.
    #[error("{0}")]
    Failed(String),
}

impl AcmeError {
    pub fn new(cause: AcmeCause, why: String) -> AcmeError {
        AcmeError::Classified { cause, why, retry_after: None }
    }

    pub fn busy(why: String) -> AcmeError {
        AcmeError::new(AcmeCause::Busy, why)
    }

    pub fn kind(&self) -> AcmeCause {
        match self {
            AcmeError::Classified { cause, .. } => cause.clone(),
            AcmeError::Refused(problem) if !self.rejects_account() || !problem.subproblems.is_empty() => {
                let blamed = problem.subproblems.iter().filter_map(|problem| problem.identifier.as_ref());
                AcmeCause::Rejected(blamed.map(|name| name.authorized(false).to_string()).collect())
            }
            AcmeError::Failed(_) => AcmeCause::Rejected([].into()),
            // Fewer names would not help.
            AcmeError::Refused(_) | AcmeError::Interrupted(_) => AcmeCause::Stuck,
        }
    }

    /// Rounded up, because meta counts whole seconds.
    pub fn retry_after_seconds(&self) -> Option<u64> {
        let AcmeError::Classified { retry_after, .. } = self else { return None };
        retry_after.map(|wait| wait.as_secs().saturating_add(1))
    }

    /// Whether the CA may have forgotten or deactivated the account (RFC 8555 §7.3.6).
    pub fn rejects_account(&self) -> bool {
        matches!(self, AcmeError::Refused(problem) if matches!(kind(problem), "accountDoesNotExist" | "unauthorized"))
    }
}

impl From<instant_acme::Error> for AcmeError {
    fn from(error: instant_acme::Error) -> AcmeError {
        use instant_acme::Error::{Api, Other, Timeout};
        match error {
            Api(problem) if kind(&problem) == "badNonce" => AcmeError::busy(describe(&problem)),
            Api(problem) => AcmeError::Refused(Box::new(problem)),
            Timeout(next) => AcmeError::Classified {
                cause: AcmeCause::Stuck,
                why: "timed out waiting for the CA to process the order".to_owned(),
                retry_after: next.map(|next| next.saturating_duration_since(Instant::now())),
            },
            Other(cause) => cause.downcast::<AcmeError>().map_or_else(|cause| AcmeError::Failed(cause.to_string()), |own| *own),
            other => AcmeError::Failed(format!("the CA's response is not valid ACME ({other}); check `acme_directory`")),
        }
    }
}

impl From<rcgen::Error> for AcmeError {
    fn from(cause: rcgen::Error) -> AcmeError {
        AcmeError::Failed(format!("cannot create or use a key: {cause}"))
    }
}

/// instant-acme panics on a malformed URL or a huge `Retry-After` from the CA. That must not end one leader after the other.
pub(super) async fn without_panic<T>(calls: impl Future<Output = Result<T, AcmeError>>) -> Result<T, AcmeError> {
    let outcome = AssertUnwindSafe(calls).catch_unwind().await;
    outcome.unwrap_or_else(|_| Err(AcmeError::Failed("the ACME client panicked; see the log of meta's leader".to_owned())))
}

pub(super) fn describe(problem: &Problem) -> String {
    let mut details: Vec<String> = problem.detail.iter().cloned().collect();
    details.extend(problem.subproblems.iter().map(ToString::to_string));
    format!("{} ({})", details.join("; "), kind(problem))
}

fn kind(problem: &Problem) -> &str {
    problem.r#type.as_deref().unwrap_or("unknown").trim_start_matches("urn:ietf:params:acme:error:")
}
