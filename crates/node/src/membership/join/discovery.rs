//! How a node with an empty directory looks for its cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_meta::{FormationStep, Forming, Newcomer, SeedReply};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tracing::info;

use super::secret::Secrets;
use super::wire::{self, answer::Answer, question::Question};
use super::{from_wire, handshake, to_wire};
use crate::membership::error::{ClusterError, JoinError};
use crate::membership::{ClusterSettings, OnWait, identity, init, token};
use conclave_config::Entering;

/// The pause before the seeds are asked again.
const AGAIN: Duration = Duration::from_secs(1);

pub(super) const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Timeout for a seed to admit this node to the cluster. The seed must commit the admission in meta, which needs a majority.
const ENTER_MAX: Duration = Duration::from_secs(10);

/// Obtains an identity for the data directory: either this node creates the cluster, or a seed admits it. Retries forever, and
/// passes the reason for waiting to `waits`.
pub(in crate::membership) async fn seek(
    settings: &ClusterSettings,
    entering: &Entering,
    me: Newcomer,
    waits: OnWait<'_>,
) -> Result<(), ClusterError> {
    let forming = Forming { me, cluster: entering.cluster.clone() };
    let mut said = String::new();
    loop {
        let secrets = Secrets::read(&entering.secret_file)?;
        let answers = ask_seeds(&entering.seeds, &secrets).await;
        let why = match forming.next(&answers) {
            FormationStep::Found => {
                info!(name: "cluster_founded", "all seeds are new: this node is creating the cluster");
                return Ok(init(&settings.dir, None, None, settings.peer_advertise.clone())?);
            }
            FormationStep::Enter(seed) => match enter(&seed, &secrets, &forming.me).await {
                Ok(token) => {
                    let joined = token::join(&settings.dir, &token).map_err(|error| match error {
                        JoinError::Identity(error) => ClusterError::Identity(error),
                        error => ClusterError::Failed(error.to_string()),
                    })?;
                    identity::enters(&settings.dir)?;
                    info!(name: "cluster_entered", node = joined.node(), "joined the cluster through {seed}");
                    return Ok(());
                }
                Err(why) => format!("for {seed} to let it join: {why}"),
            },
            FormationStep::Wait(why) => why,
        };
        if why != said {
            info!(name: "node_waits", "this node has not joined a cluster yet; waiting {why}");
            said.clone_from(&why);
        }
        waits(why);
        sleep(AGAIN).await;
    }
}

/// Asks each seed which cluster it belongs to.
pub(super) async fn ask_seeds(seeds: &[String], secrets: &Secrets) -> BTreeMap<String, SeedReply> {
    let asked = seeds.iter().map(|seed| async { (seed.clone(), who(seed, secrets).await) });
    join_all(asked).await.into_iter().collect()
}

async fn who(seed: &str, secrets: &Secrets) -> SeedReply {
    match ask(seed, secrets, Question::Who(wire::Nothing {}), ANSWER_MAX).await {
        Ok(Answer::New(new)) => SeedReply::New(from_wire(new)),
        Ok(Answer::Member(wire::Member { cluster, domain, service_domain })) => {
            SeedReply::Member { cluster, domain, service_domain }
        }
        Ok(_) => SeedReply::Nothing("unexpected response".to_owned()),
        Err(why) => SeedReply::Nothing(why),
    }
}

/// Asks a seed to admit this node. Returns the join token, or the reason why the seed gave none.
async fn enter(seed: &str, secrets: &Secrets, me: &Newcomer) -> Result<String, String> {
    match ask(seed, secrets, Question::Enter(to_wire(me)), ENTER_MAX).await? {
        Answer::Token(token) => Ok(token),
        Answer::Wait(why) => Err(why),
        _ => Err("unexpected response".to_owned()),
    }
}

pub(super) async fn ask(seed: &str, secrets: &Secrets, question: Question, limit: Duration) -> Result<Answer, String> {
    let exchange = async {
        let mut stream = handshake::call(seed, secrets).await?;
        let asked = handshake::write(&mut stream, &wire::Question { question: Some(question) }).await;
        asked.map_err(|cause| cause.to_string())?;
        let wire::Answer { answer } = handshake::read(&mut stream).await.map_err(|cause| cause.to_string())?;
        answer.ok_or_else(|| "cannot decode the response; the seed runs a different version".to_owned())
    };
    timeout(limit, exchange).await.map_err(|_| "request timed out")?
}
