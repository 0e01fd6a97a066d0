//! The node's client for the backend that guards rooms.

pub(crate) mod alarms;
mod pauses;
pub mod question_json;
pub mod signing;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::home::VERDICT_MS_MAX;
use conclave_config::Settings;
use conclave_logins::{Endpoint, EndpointSettings, LiveFile};
use conclave_node::locks::Locked;
use conclave_node::seed;
use conclave_node::shards::backend::{Asker, NoVerdict, PendingVerdict, Question, Verdict};
use conclave_node::telemetry::dependencies::Dependency;
use conclave_node::telemetry::logging::Seldom;
use conclave_node::telemetry::metrics::{Metrics, QuestionEnd};
use tokio::time::{Instant, timeout_at};
use tracing::warn;

use alarms::Failures;
use pauses::{PAUSE_MAX, Pauses};
use signing::Secrets;

/// The timeout of a call. A question gets all of it, however long its request has waited for a turn.
const CALL_MAX: Duration = Duration::from_millis(VERDICT_MS_MAX).saturating_add(PAUSE_MAX);

/// All clones share their connections.
#[derive(Clone)]
pub struct Backend {
    endpoint: Arc<Endpoint>,
    secrets: Arc<LiveFile<Secrets>>,
    failures: Arc<Mutex<Failures>>,
    warnings: Arc<Seldom<String>>,
    metrics: Arc<Metrics>,
}

struct Failure {
    end: QuestionEnd,
    kind: NoVerdict,
    cause: String,
}

impl Backend {
    /// Checks the settings and their files, and connects nowhere. `None` if the node has no backend.
    pub fn load(settings: &Settings, metrics: Arc<Metrics>) -> Result<Option<Backend>, String> {
        let Some(url) = &settings.backend_url else { return Ok(None) };
        let endpoint = Endpoint::new(&EndpointSettings {
            url_key: "backend_url",
            url,
            ca_key: "backend_ca_file",
            ca_file: settings.backend_ca_file.as_deref(),
            tls_name: None,
            timeout: CALL_MAX,
            body_bytes_max: question_json::ANSWER_BYTES_MAX,
        })?;

        let file = settings.backend_secret_file.as_ref().ok_or("`backend_secret_file` must be set, because `backend_url` is")?;
        let secrets = LiveFile::open("backend_secret_file", file, Secrets::read)?;
        Ok(Some(Backend {
            endpoint: Arc::new(endpoint),
            secrets: Arc::new(secrets),
            failures: Arc::default(),
            warnings: Arc::default(),
            metrics,
        }))
    }

    /// Posts a signed request that asks nothing. Returns a sentence about the outcome.
    pub async fn contact(&self) -> Result<String, String> {
        let body = question_json::check();
        let headers = self.secrets.read().await?.headers(&seed::fresh(), &body);
        let endpoint = &self.endpoint;

        match endpoint.post_json(&headers, &body).await.map_err(|failure| failure.cause)?.status {
            200..=299 => Ok(format!("{endpoint} accepts a signed request")),
            status => Err(format!(
                "{endpoint} answers with the status {status}; check the path, the secret, and that it ignores unknown types"
            )),
        }
    }

    async fn ask_and_count(self, question: Question, timeout: Duration) -> Result<Verdict, NoVerdict> {
        let began = Instant::now();

        // After a pause that is too short to be noticed, the node still needs time to read a timely answer.
        let outcome = self.post(&question, began + timeout + PAUSE_MAX).await;
        self.metrics.backend_seconds.observe(began.elapsed());

        let verdict = outcome.map_err(|failure| self.count_failure(failure))?;
        let is_allowed = matches!(verdict, Verdict::Allow(_));
        self.metrics.backend_questions.count(if is_allowed { QuestionEnd::Allowed } else { QuestionEnd::Denied });
        self.failures.locked().note_verdict();
        Ok(verdict)
    }

    async fn post(&self, question: &Question, deadline: Instant) -> Result<Verdict, Failure> {
        let endpoint = &self.endpoint;

        // A slow read of the secret shortens the backend's time, so it counts as a pause.
        let mut pauses = Pauses::from_now();
        let secrets = timeout_at(deadline, self.secrets.read()).await;
        let secrets = secrets.unwrap_or_else(|_| Err("timed out reading `backend_secret_file`".to_owned()));
        let secrets = secrets.map_err(|cause| Failure { end: QuestionEnd::Unsigned, kind: NoVerdict::NotAsked, cause })?;

        let body = question_json::question(question);
        let headers = secrets.headers(&seed::fresh(), &body);
        let outcome = pauses.measure(timeout_at(deadline, endpoint.post_json(&headers, &body))).await;

        let failed = |end, cause: String| match pauses.has_paused() {
            true => Failure { end, kind: NoVerdict::Paused, cause: format!("{cause}, but this node paused meanwhile") },
            false => Failure { end, kind: NoVerdict::Failed, cause },
        };
        let response = match outcome {
            Ok(Ok(response)) => response,
            Ok(Err(failure)) if Instant::now() < deadline => return Err(failed(QuestionEnd::Unreachable, failure.cause)),
            _ => return Err(failed(QuestionEnd::Timeout, format!("{endpoint} does not answer in time"))),
        };

        // A proxy answers with 5xx for a backend that is down.
        let kind = if (500..600).contains(&response.status) { NoVerdict::Failed } else { NoVerdict::Invalid };
        let invalid =
            |why| Failure { end: QuestionEnd::Invalid, kind, cause: format!("the answer of {endpoint} is invalid: {why}") };
        question_json::verdict(&response).map_err(invalid)
    }

    fn count_failure(&self, Failure { end, kind, cause }: Failure) -> NoVerdict {
        self.failures.locked().note(&cause);
        self.warnings.note(cause, |cause, number| warn!(number, "a question to the backend has failed: {cause}"));

        self.metrics.backend_questions.count(end);
        self.metrics.dependency_failures.note(Dependency::Backend);
        kind
    }
}

impl Asker for Backend {
    fn ask(&self, question: Question, timeout: Duration) -> PendingVerdict {
        Box::pin(self.clone().ask_and_count(question, timeout))
    }
}
