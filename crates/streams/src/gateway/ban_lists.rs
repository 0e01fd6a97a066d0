//! Writes the requests for shared ban lists, and takes their changes to meta. [`conclave_cluster::gateway::ban_lists`] has the
//! rules.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::ban_lists::Subscription;
use conclave_meta::{BanListEdit, BanListSource, MetaRequest};
use conclave_node::locks::Locked;
use conclave_node::telemetry::alarms::Alarm;
use conclave_node::{seed, ticks};
use conclave_xmpp::BareJid;
use conclave_xmpp::jid::is_same_domain;
use tokio::time::sleep;
use tracing::{debug, info};

use super::Gateway;

/// How often the gateway reads the setting and checks its timeouts.
const TICK: Duration = Duration::from_secs(1);

/// The pause after each edit, so that no source can keep meta busy.
const EDIT_PAUSE: Duration = Duration::from_secs(1);

pub(super) type Subscriptions = BTreeMap<BanListSource, Subscription>;

impl Gateway {
    /// Never returns.
    pub(super) async fn follow_ban_lists(self: &Arc<Self>) {
        let mut ticks = ticks::every(TICK);
        loop {
            ticks.tick().await;
            if self.has_lease() {
                self.tick_subscriptions();
                self.report_ban_lists();
            }
        }
    }

    /// Never returns.
    pub(super) async fn store_ban_lists(&self) {
        let mut ticks = ticks::every(TICK);
        loop {
            ticks.tick().await;

            let sources: Vec<BanListSource> = self.subscriptions.locked().keys().cloned().collect();
            for source in &sources {
                let Some(edit) = self.next_edit(source).filter(|_| self.has_lease()) else { continue };
                if let Err(error) = self.node.cluster.ask(MetaRequest::EditBanList(edit)).await {
                    debug!(list = %source, "cannot store a change of a ban list: {error}; will compare it again");
                }
                sleep(EDIT_PAUSE).await;
            }
        }
    }

    /// Returns true for an answer or an event of a list, which must go no further.
    pub(super) fn intercept_ban_list(self: &Arc<Self>, remote: &RemoteStanza) -> bool {
        // Users' stanzas need not wait for the lock.
        if remote.from.local().is_some() {
            return false;
        }

        for (source, subscription) in self.subscriptions.locked().iter_mut() {
            if subscription.receive(remote, ticks::now()) {
                self.write_request(source, subscription);
                return true;
            }
        }
        false
    }

    /// Takes the end of any stream with `remote`. A host's stream carries all lists.
    pub(super) fn suspect_lost_events(&self, remote: &BareJid) {
        for (source, subscription) in self.subscriptions.locked().iter_mut() {
            if !self.domains.has_accounts || is_same_domain(source.service.as_str(), remote.as_str()) {
                subscription.note_gap();
            }
        }
    }

    fn tick_subscriptions(self: &Arc<Self>) {
        let sources = self.node.cluster.meta().borrow().ban_list_sources();
        let mut subscriptions = self.subscriptions.locked();
        for source in &sources {
            let subscribe = || Subscription::new(source.clone(), self.domains.rooms.clone(), hex::encode(&seed::fresh()[..16]));
            subscriptions.entry(source.clone()).or_insert_with(subscribe);
        }

        subscriptions.retain(|source, subscription| {
            let is_followed = sources.contains(source);
            if is_followed {
                subscription.tick(ticks::now());
            } else {
                subscription.unsubscribe(ticks::now());
            }
            self.write_request(source, subscription);
            is_followed
        });
    }

    fn write_request(self: &Arc<Self>, source: &BanListSource, subscription: &mut Subscription) {
        if let Some(request) = subscription.take_request() {
            self.link(&self.domains.rooms, &source.service).reply(&request);
        }
    }

    fn next_edit(&self, source: &BanListSource) -> Option<BanListEdit> {
        let copy = self.node.cluster.meta().borrow().ban_list(&source.to_string());
        let mut subscriptions = self.subscriptions.locked();
        let subscription = subscriptions.get_mut(source)?;

        let edit = subscription.edit(&copy);
        if subscription.take_success() {
            info!(name: "ban_list_fetched", list = %source, entries = copy.hashes.size(), "a ban list is up to date");
        }
        edit
    }

    fn report_ban_lists(&self) {
        let mut faults = Vec::new();
        for (source, subscription) in self.subscriptions.locked().iter() {
            let why = match self.transport.kind_of(source.service.as_str()) {
                Some(_) => subscription.fault(),
                None => Some("the settings allow no stream to its source".to_owned()),
            };
            faults.extend(why.map(|why| format!("cannot keep the ban list {source} up to date: {why}")));
        }

        let text = (!faults.is_empty()).then(|| format!("{}; the known entries stay in force", faults.join("; ")));
        self.hub.metrics.alarms.set(Alarm::BanListStale, text);
    }
}
