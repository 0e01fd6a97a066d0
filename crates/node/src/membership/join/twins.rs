//! Notices seeds that belong to another cluster, as after a restore of one backup on each of them. Such clusters serve under one
//! name, and their rooms diverge.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_meta::SeedReply;
use tokio::time::sleep;

use super::discovery::ask_seeds;
use super::secret::Secrets;
use crate::membership::Cluster;
use crate::telemetry::alarms::{Alarm, Alarms};

const ASK_EVERY: Duration = Duration::from_secs(60);

/// The pause of a node that is alone or has raised the alarm. Its readiness or its operator waits for the answer.
const ASK_SOON: Duration = Duration::from_secs(3);

impl Cluster {
    /// Keeps the alarm `other_cluster` current. A node that is alone has asked its seeds once when this returns.
    pub async fn watch_seeds(&self, alarms: Alarms) {
        if self.0.settings.entering.as_ref().is_none_or(|entering| entering.seeds.is_empty()) {
            return;
        }
        if self.is_only_node() {
            self.compare_with_seeds(&alarms).await;
        }

        let cluster = self.clone();
        self.0.spawn(async move {
            loop {
                cluster.compare_with_seeds(&alarms).await;
                let is_urgent = cluster.is_only_node() || alarms.is_raised(Alarm::OtherCluster);
                sleep(if is_urgent { ASK_SOON } else { ASK_EVERY }).await;
            }
        });
    }

    /// Whether this node must keep clients away. A larger cluster stays ready, or one stray node could stop a whole site.
    pub fn is_lone_twin(&self, alarms: &Alarms) -> bool {
        alarms.is_raised(Alarm::OtherCluster) && self.is_only_node()
    }

    fn is_only_node(&self) -> bool {
        self.0.meta().topology().nodes().values().filter(|entry| entry.incarnation > 0).count() <= 1
    }

    async fn compare_with_seeds(&self, alarms: &Alarms) {
        let Some(entering) = &self.0.settings.entering else { return };
        // The join port logs an unreadable secret.
        let Ok(secrets) = Secrets::read(&entering.secret_file) else { return };

        let replies = ask_seeds(&entering.seeds, &secrets).await;
        alarms.set(Alarm::OtherCluster, alarm_text(&self.0.identity.record.cluster, &replies));
    }
}

fn alarm_text(ours: &str, replies: &BTreeMap<String, SeedReply>) -> Option<String> {
    let others = replies.iter().filter_map(|(seed, reply)| match reply {
        SeedReply::Member { cluster, .. } if cluster != ours => Some(format!("the seed {seed} to {cluster}")),
        _ => None,
    });
    let others: Vec<String> = others.collect();

    (!others.is_empty()).then(|| {
        format!(
            "it belongs to the cluster {ours}, but {}. If they should be one cluster, choose which to keep, stop the nodes of the \
             others, and start those with empty directories. Otherwise correct `seeds`",
            others.join(", and ")
        )
    })
}
