//! The task of a link: it connects, retries, and gives up on a remote that stays away.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use conclave_cluster::edge::{Bounce, Undelivered};
use conclave_cluster::gateway::confirmations::{AfterBreak, BreakCause, Confirmations};
use conclave_cluster::gateway::lease::Renewal;
use conclave_cluster::gateway::writing::give_up_oldest;
use conclave_node::locks::Locked;
use conclave_node::telemetry::dependencies::Dependency;
use conclave_node::ticks;
use conclave_xmpp::backlog::Backlog;
use tokio::time::sleep;
use tracing::{info, warn};

use super::writer::{StreamEnd, Writer};
use super::{Link, LinkKey, Outlet, Replies};
use crate::gateway::Gateway;
use crate::peers::{RemoteKind, RemoteStream};

/// The pauses before successive attempts to connect. The last one repeats.
const RETRY_SECONDS: [u64; 5] = [0, 1, 2, 4, 8];

/// After a stream that has lasted this long, the next attempt counts as the first.
const STABLE_MS: u64 = 1000;

/// How often a link checks its timeout while stanzas wait.
pub(super) const CHECK_EVERY: Duration = Duration::from_secs(1);

pub(super) struct LinkTask {
    pub gateway: Arc<Gateway>,
    pub link: Arc<Link>,
    pub confirmations: Confirmations<Arc<Outlet>>,
    /// Since when stanzas have waited without any confirmation.
    pub waits_since: Option<u64>,
    /// Whether the last stream has ended for a wrong count. Pings then confirm on the next one.
    pub has_miscounted: bool,
}

pub(super) async fn run(gateway: Arc<Gateway>, link: Arc<Link>) {
    let mut task = LinkTask { gateway, link, confirmations: Confirmations::default(), waits_since: None, has_miscounted: false };

    let mut failures = 0;
    loop {
        let pause = Duration::from_secs(RETRY_SECONDS[failures.min(RETRY_SECONDS.len() - 1)]);
        let Some(connected) = task.connect(pause).await else { return };

        let began = ticks::now();
        match connected {
            Ok(stream) => task.serve(stream).await,
            Err(cause) => task.note_failure(cause),
        }
        failures = if ticks::now() >= began + STABLE_MS { 0 } else { failures + 1 };
    }
}

impl LinkTask {
    /// Makes one attempt, once a stream is needed. `None` if the link ends.
    async fn connect(&mut self, pause: Duration) -> Option<Result<RemoteStream, String>> {
        let gateway = self.gateway.clone();
        let link = self.link.clone();
        let mut attempt = pin!(attempt(&gateway, &link, pause));
        let mut checks = ticks::every(CHECK_EVERY);

        loop {
            tokio::select! {
                biased;
                () = gateway.closing.cancelled() => return None,
                connected = &mut attempt => return Some(connected),
                _ = checks.tick() => {}
            }

            if self.check_overdue() {
                self.give_up();
            }

            let mut links = gateway.links.locked();
            // The table and this task have three references. Addresses have the others.
            if Arc::strong_count(&link) == 3 && !link.is_needed() && !link.is_connected() {
                links.remove(&LinkKey::new(&link.route, link.kind));
                return None;
            }
        }
    }

    async fn serve(&mut self, stream: RemoteStream) {
        let kind = self.link.kind;
        let remote = self.link.route.remote.clone();
        info!(name: "stream_opened", ?kind, peer = %remote, "a stream to a peer is open");
        self.link.change(|state| {
            state.is_connected = true;
            state.was_reached = true;
            state.failure = None;
        });

        let end = Writer::new(self, stream).run().await;
        info!(name: "stream_closed", ?kind, peer = %remote, "a stream to a peer has ended: {end}");
        self.link.change(|state| {
            state.is_connected = false;
            state.oldest_unconfirmed = None;
        });

        self.has_miscounted = matches!(end, StreamEnd::Miscounted(_));
        match self.note_break(end.cause()) {
            AfterBreak::GiveUp(outlet) => self.give_back_oldest(&outlet).await,
            AfterBreak::Rewind(outlets) => {
                for outlet in outlets.into_iter().rev() {
                    if !outlet.is_ready.swap(true, Ordering::SeqCst) {
                        self.link.state.locked().ready.push_front(outlet.clone());
                    }
                    outlet.handle.outbound().with(Backlog::rewind);
                }
            }
        }

        if let StreamEnd::Overdue = end {
            self.give_up();
        }
    }

    fn note_break(&mut self, cause: BreakCause) -> AfterBreak<Arc<Outlet>> {
        let now = ticks::now();
        let former_bytes_max = self.confirmations.stanza_bytes_max(now);
        let after_break = self.confirmations.broke(cause, now);

        let learnt_bytes_max = self.confirmations.stanza_bytes_max(now);
        if self.link.kind == RemoteKind::Host && learnt_bytes_max < former_bytes_max {
            warn!(
                name: "host_limit_exceeded",
                learnt_bytes_max,
                "the host has ended its stream after a long stanza; raise its limit for components, or set \
                 `host_stanza_bytes_max` below that limit"
            );
        }
        after_break
    }

    async fn give_back_oldest(&self, outlet: &Outlet) {
        let Some(oldest) = outlet.handle.outbound().with(give_up_oldest) else { return outlet.end() };
        outlet.handle.touch();

        if let Some(bounce) = Bounce::of_unread(&outlet.handle.session, &oldest) {
            self.gateway.hub.bounce(bounce).await;
        }
    }

    fn note_failure(&self, cause: String) {
        if self.link.kind == RemoteKind::Host {
            self.gateway.hub.metrics.dependency_failures.note(Dependency::Host);
        }

        let mut state = self.link.state.locked();
        if state.failure.replace(cause.clone()).as_ref() != Some(&cause) {
            warn!(name: "stream_failed", kind = ?self.link.kind, peer = %self.link.route.remote, %cause, "cannot open a stream to a peer");
        }

        state.replies = Replies::default();
        if self.link.kind == RemoteKind::Server && !state.was_reached {
            for outlet in state.ready.drain(..) {
                outlet.why_ended.get_or_init(|| Undelivered::NoServer);
                outlet.end();
            }
        }
    }

    /// Whether stanzas have waited for `remote_patience_seconds` without any confirmation. Without a lease, that is not the
    /// remote's fault.
    pub fn check_overdue(&mut self) -> bool {
        let waits = self.confirmations.oldest().is_some() || !self.link.state.locked().ready.is_empty();
        if !waits || !self.gateway.has_lease() {
            self.waits_since = None;
            return false;
        }

        let now = ticks::now();
        let since = *self.waits_since.get_or_insert(now);
        let patience = u64::from(self.gateway.node.settings.limits.remote_patience_seconds) * 1000;
        now >= since + patience
    }

    fn give_up(&mut self) {
        let waiting = std::mem::take(&mut self.link.state.locked().ready);
        warn!(peer = %self.link.route.remote, sessions = waiting.len(), "a peer has confirmed nothing for `remote_patience_seconds`; ending the sessions that wait for it");
        waiting.iter().for_each(|outlet| outlet.end());
        self.waits_since = None;
    }
}

impl Link {
    fn is_needed(&self) -> bool {
        let mut state = self.state.locked();
        state.ready.retain(|outlet| !outlet.handle.is_ended());
        self.kind == RemoteKind::Host || !state.ready.is_empty() || !state.replies.bytes.is_empty()
    }
}

async fn attempt(gateway: &Gateway, link: &Link, pause: Duration) -> Result<RemoteStream, String> {
    if link.kind == RemoteKind::Component {
        loop {
            if let Some(stream) = link.state.locked().offered.take() {
                return Ok(stream);
            }
            link.changed.notified().await;
        }
    }

    sleep(pause).await;
    while !link.is_needed() {
        link.changed.notified().await;
    }

    let mut streams = gateway.streams.subscribe();
    loop {
        let open = streams.wait_for(Option::is_some).await.ok().and_then(|open| open.clone());
        // A former gateway would make the host drop the stream of its successor.
        let may_connect =
            if link.kind == RemoteKind::Host { gateway.renew_lease().await == Renewal::Confirmed } else { gateway.has_lease() };
        match open.filter(|_| may_connect) {
            Some(open) => return open.connect(&link.route).await,
            None => sleep(gateway.renewal_interval()).await,
        }
    }
}
