//! The forwarder's metrics. It serves them itself, because the cluster keeps nothing about its readers.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use conclave_daemon::http::listener::{self, Routes};
use conclave_daemon::http::{answer, text};
use conclave_node::telemetry::metrics::{Counter, Format, Gauge};
use conclave_node::{listeners, tasks};
use conclave_xmpp::Timestamp;
use http_body_util::Full;
use hyper::http::request::Parts;
use hyper::{Response, StatusCode};
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::{Registry, Unit};
use serde_json::Value;
use tokio_util::sync::CancellationToken;
use tracing::info;

#[derive(Clone, Default)]
pub(super) struct ForwarderMetrics {
    pub delivered: Counter,
    pub truncated: Counter,
    pub set_aside: Counter,
    progress: Gauge,
    lag: Gauge,
}

impl ForwarderMetrics {
    /// The last progress is at first the time of the cursor file, so that restarts do not hide a stuck forwarder.
    pub fn new(cursor_file: &Path) -> ForwarderMetrics {
        let saved = cursor_file.metadata().and_then(|file| file.modified());
        let metrics = ForwarderMetrics::default();
        metrics.progress.set(unix_seconds(saved.unwrap_or_else(|_| SystemTime::now())));
        metrics
    }

    /// The forwarder has finished a page with these events.
    pub fn note_progress(&self, events: &[Value]) {
        let now = unix_seconds(SystemTime::now());
        self.progress.set(now);

        let oldest = events.iter().filter_map(|event| Timestamp::parse(event["timestamp"].as_str()?)).min();
        let lag = oldest.map_or(0, |oldest| now - (oldest.0 / 1000) as i64);
        self.lag.set(lag.max(0));
    }

    /// Serves `/metrics` in the background, until the process ends.
    pub async fn serve(&self, address: SocketAddr) -> Result<(), String> {
        let failed = |cause| format!("`--http`: cannot listen on {address}: {cause}");
        let socket = listeners::listen(address).await.map_err(failed)?;
        let bound = socket.local_addr().map_err(failed)?;

        info!("metrics on http://{bound}/metrics");
        tasks::spawn(listener::serve(socket, Arc::new(self.clone()), CancellationToken::new()));
        Ok(())
    }

    fn registry(&self) -> Registry {
        let mut registry = Registry::with_prefix("conclave_forwarder");
        registry.register("delivered", "Events that the receiver has accepted", self.delivered.clone());
        registry.register(
            "truncated",
            "Events that the receiver has accepted only without their large fields",
            self.truncated.clone(),
        );
        registry.register("set_aside", "Events that the operator has set aside", self.set_aside.clone());

        let help = "When the forwarder last finished a page or found no event waiting, in seconds since the Unix epoch";
        registry.register_with_unit("progress_timestamp", help, Unit::Seconds, self.progress.clone());
        let help = "Age of the oldest event in the forwarder's last page, at its delivery; 0 if no event waited";
        registry.register_with_unit("lag", help, Unit::Seconds, self.lag.clone());
        registry
    }
}

impl Routes for ForwarderMetrics {
    const PURPOSE: &'static str = "metrics";

    async fn respond(&self, request: &Parts) -> Response<Full<Bytes>> {
        if request.uri.path() != "/metrics" {
            return text(StatusCode::NOT_FOUND, "unknown path; the only valid path is /metrics\n".to_owned());
        }

        let mut document = String::new();
        match encode(&mut document, &self.registry()) {
            Ok(()) => answer(StatusCode::OK, Format::Prometheus.content_type(), Format::Prometheus.convert(document)),
            Err(cause) => text(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot encode the metrics: {cause}\n")),
        }
    }
}

fn unix_seconds(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs() as i64)
}
