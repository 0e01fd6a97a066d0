//! The streams of `more_service_domains`. The host sends a domain's stanzas on its stream, but the gateway writes only pings there.
//! All sessions write on the first stream, so confirmations and takeovers know of no other.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::gateway::lease::Renewal;
use conclave_node::telemetry::dependencies::Dependency;
use conclave_xmpp::BareJid;
use conclave_xmpp::peer::End;
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::Gateway;
use crate::connection::silence;
use crate::peers::{RemoteKind, RemoteStream, Streams};

/// The pause between two attempts to connect.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// The pause between two pings. What the host writes to a dead stream is lost, so TCP's keepalive is too slow.
const PING_PAUSE: Duration = Duration::from_secs(5);

/// A stream that stays silent for this long after a ping counts as broken.
const ANSWER_MAX: Duration = Duration::from_secs(10);

impl Gateway {
    pub(super) fn start_further_streams(self: &Arc<Self>) {
        for domain in &self.domains.more_rooms {
            self.link_tasks.spawn(self.clone().keep_stream(domain.clone()));
        }
    }

    /// Returns when the gateway closes its streams.
    async fn keep_stream(self: Arc<Self>, domain: BareJid) {
        let mut last_failure = None;
        while let Some((streams, connected)) = self.closing.run_until_cancelled(self.connect_further(&domain)).await {
            match connected {
                Ok(stream) => {
                    last_failure = None;
                    self.serve_further(&streams, &domain, stream).await;
                }
                Err(cause) => {
                    self.hub.metrics.dependency_failures.note(Dependency::Host);
                    if last_failure.replace(cause.clone()).as_ref() != Some(&cause) {
                        warn!(name: "stream_failed", kind = ?RemoteKind::Host, peer = %domain, %cause, "cannot open a stream to a peer");
                    }
                }
            }
            self.closing.run_until_cancelled(sleep(RETRY_PAUSE)).await;
        }
    }

    async fn connect_further(&self, domain: &BareJid) -> (Arc<Streams>, Result<RemoteStream, String>) {
        let mut all = self.streams.subscribe();
        loop {
            let Some(streams) = all.borrow_and_update().clone() else {
                let _ = all.changed().await;
                continue;
            };

            // Without a stream, the host itself refuses the users of a domain whose rooms could not answer.
            tokio::select! {
                () = streams.until_carried(domain, true) => {}
                _ = all.changed() => continue,
            }

            // A former gateway would make the host drop the stream of its successor.
            if self.renew_lease().await == Renewal::Confirmed {
                let connected = streams.connect_further(domain).await;
                return (streams, connected);
            }
            sleep(self.renewal_interval()).await;
        }
    }

    async fn serve_further(self: &Arc<Self>, streams: &Streams, domain: &BareJid, mut stream: RemoteStream) {
        info!(name: "stream_opened", kind = ?RemoteKind::Host, peer = %domain, "a stream to a peer is open");
        // The host has dropped the leaves of its users since the last stream ended.
        self.link(domain, &self.domains.accounts).suspect_ghosts(&End::Broken("a further stream was down".to_owned()));

        let ended = stream.ended();
        let end = tokio::select! {
            end = ended => end.to_string(),
            Err(end) = self.ping(&mut stream, domain) => end.to_string(),
            () = streams.until_carried(domain, false) => "the first stream no longer carries its domain".to_owned(),
            () = self.closing.cancelled() => "this node is giving up the gateway".to_owned(),
        };

        stream.close(None).await;
        info!(name: "stream_closed", kind = ?RemoteKind::Host, peer = %domain, "a stream to a peer has ended: {end}");
    }

    async fn ping(&self, stream: &mut RemoteStream, domain: &BareJid) -> Result<Infallible, End> {
        let ping = silence::ping(domain, "alive").for_receiver(self.domains.accounts.as_str());
        loop {
            sleep(PING_PAUSE).await;

            let exchange = async {
                stream.write_all(&ping).await?;
                stream.flush().await?;
                stream.heard().await;
                std::io::Result::Ok(())
            };
            let answered = timeout(ANSWER_MAX, exchange).await.map_err(|_| End::Broken("the host answers no ping".to_owned()))?;
            answered.map_err(|cause| End::Broken(cause.to_string()))?;
        }
    }
}
