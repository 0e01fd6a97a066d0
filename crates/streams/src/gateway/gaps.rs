//! Reports to the homes that stanzas of a remote may be lost. [`conclave_cluster::gateway::gaps`] has the rules.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::RemoteStanza;
use conclave_accounts::features::remote_rooms::{lists_occupant, moves_cursor};
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::gateway::domain_session;
use conclave_cluster::gateway::gaps::{Preparation, Report};
use conclave_node::edge::hub::HomeDecision;
use conclave_node::locks::Locked;
use conclave_node::{tasks, ticks};
use conclave_xmpp::{BareJid, Feature};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::Gateway;
use super::election::locate_holder;

/// The pause after a step of the preparation has failed.
const AGAIN_AFTER: Duration = Duration::from_millis(50);

/// The gateway repeats this many unanswered reports at once, and this often.
const RETRIES_MAX: usize = 256;
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// The way of a remote room's line to an account.
pub(super) struct Line {
    domain: BareJid,
    shard: u16,
    /// If not, it is an occupant's presence. The loss of one is a gap too, but it can hide none.
    moves_cursor: bool,
}

impl Gateway {
    /// Reports what the former gateway may have lost. No stream may open before that, because the report must precede later talk.
    pub(super) async fn report_inherited_gap(&self) {
        let next = || self.gaps.locked().preparation(&self.own.session).filter(|_| self.domains.has_accounts);

        while let Some(step) = next() {
            match step.clone() {
                Preparation::Locate => {
                    if let Ok(holder) = locate_holder(&self.hub).await {
                        self.gaps.locked().located(holder.as_ref(), self.shards_with_seats(), ticks::now());
                    }
                }
                Preparation::Clear(request) => {
                    if self.hub.ask_as_gateway(&self.own, *request).await {
                        self.gaps.locked().cleared();
                    }
                }
                Preparation::Report(reports) if self.has_lease() => self.send_reports(reports).await,
                Preparation::Report(_) => {}
            }

            if next() == Some(step) {
                sleep(AGAIN_AFTER).await;
            }
        }
    }

    /// Puts a gap into the inbox of the domain session, so that it keeps its place among the stanzas of `remote`.
    pub(super) fn note_gap(self: &Arc<Self>, remote: &BareJid) {
        let shards = self.shards_with_seats();
        if shards.is_empty() {
            return;
        }

        let jid = domain_session(remote, &self.domains.accounts);
        let mut addresses = self.addresses.locked();
        if !self.resigned.is_cancelled()
            && let Ok(address) = addresses.admit(self, jid)
        {
            return address.post_gap();
        }

        self.gaps.locked().note(Some(remote), shards, ticks::now());
    }

    /// A remote that opens a second stream may have given up the first, whose end the gateway sees only later.
    pub(super) fn note_stream_opened(self: &Arc<Self>, remote: &BareJid) {
        let is_second = self.gaps.locked().stream_opened(remote);
        if is_second {
            self.note_gap(remote);
        }
    }

    /// `None` unless the stanza is a line or an occupant's presence, for a seat that can be repaired.
    pub(super) fn line_of(&self, RemoteStanza { from, to, stanza }: &RemoteStanza) -> Option<Line> {
        let moves_cursor = moves_cursor(stanza);
        let is_repairable = moves_cursor || (lists_occupant(stanza) && self.hub.service().has(Feature::RoomViews));

        (is_repairable && to.domain() == self.domains.accounts.as_str()).then(|| Line {
            domain: BareJid::from_stored(from.domain()),
            shard: self.hub.shard_of(&to.to_bare()),
            moves_cursor,
        })
    }

    /// Whether the line would pass the report of a gap.
    pub(super) fn would_hide_gap(&self, line: &Line) -> bool {
        line.moves_cursor && self.gaps.locked().is_unreported(&line.domain, line.shard)
    }

    /// Notes the gap that a refused line leaves. The next retry reports it, so a flood costs each shard one report a second.
    pub(super) fn note_refusal(&self, line: &Line) {
        self.gaps.locked().note_refusal(&line.domain, line.shard, ticks::now());
    }

    /// Notes a refusal if the line times out at the edge. The session's limit of unanswered requests bounds these tasks.
    pub(super) fn note_timeout(self: &Arc<Self>, line: Line, decision: HomeDecision) {
        let gateway = self.clone();
        tasks::spawn(async move {
            if decision.await == Ok(None) {
                gateway.note_refusal(&line);
            }
        });
    }

    /// Returns when each home has logged the gap, or has timed out.
    pub(super) async fn report_gap(&self, remote: &BareJid) {
        let reports = self.gaps.locked().note(Some(remote), self.shards_with_seats(), ticks::now());
        self.send_reports(reports).await;
    }

    /// Never returns.
    pub(super) async fn retry_gap_reports(&self) {
        let mut ticks = ticks::every(RETRY_EVERY);
        loop {
            ticks.tick().await;
            if self.has_lease() {
                let reports = self.gaps.locked().reports().take(RETRIES_MAX).collect();
                self.send_reports(reports).await;
            }
        }
    }

    /// Reports the last gaps of a gateway that hands over, and spares the seats the repairs after a takeover.
    pub(super) async fn mark_orderly_end(&self) {
        let shards = self.shards_with_seats();
        if shards.is_empty() || self.node.shutdown.is_cancelled() {
            return;
        }

        let all = self.addresses.locked().all();
        for address in all.iter().filter(|address| !address.is_drained()) {
            if address.jid == domain_session(&address.jid, &self.domains.accounts) {
                self.gaps.locked().note(Some(&address.jid.to_bare()), shards.clone(), ticks::now());
            }
        }

        let reports = self.gaps.locked().reports().collect();
        self.send_reports(reports).await;

        let mark = self.gaps.locked().mark(&self.own.session);
        if let Some(request) = mark {
            self.hub.ask_as_gateway(&self.own, request).await;
        }
    }

    /// The shards whose sessions can have seats in remote rooms.
    fn shards_with_seats(&self) -> Range<u16> {
        if self.domains.has_accounts { self.hub.shards() } else { Range::default() }
    }

    async fn send_reports(&self, reports: Vec<Report>) {
        join_all(reports.iter().map(|report| self.send_report(report))).await;
    }

    async fn send_report(&self, report: &Report) {
        loop {
            let verdict = self.hub.report_gap(report).await;
            self.gaps.locked().answered(report, verdict.as_ref());

            // A request's delay makes the gap look newer, so a needless repeat could hit a client that has just rejoined.
            if !matches!(verdict, Some(HomeReply::Notified { is_complete: false, .. })) {
                return;
            }
        }
    }
}
