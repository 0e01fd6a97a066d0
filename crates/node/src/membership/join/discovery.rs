//! How a node with an empty directory looks for its cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_cluster::meta::{FormationStep, Forming, Newcomer, SeedReply};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tracing::info;

use super::secret::Secrets;
use super::{from_wire, handshake, to_wire, wire};
use crate::membership::error::{ClusterError, JoinError};
use crate::membership::{ClusterSettings, identity, init, token};
use conclave_config::Entering;

/// The pause before the seeds are asked again.
const AGAIN: Duration = Duration::from_secs(1);

pub(super) const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Timeout for a seed to admit this node. The seed needs a majority for that.
const ENTER_MAX: Duration = Duration::from_secs(10);

/// Obtains an identity for the directory: either this node creates the cluster, or a seed admits it. Retries without a timeout,
/// and reports to `waits` what it is waiting for.
pub(in crate::membership) async fn seek(
    settings: &ClusterSettings,
    entering: &Entering,
    me: Newcomer,
    waits: &(dyn Fn(String) + Send + Sync),
) -> Result<(), ClusterError> {
    let forming = Forming { me, cluster: entering.cluster.clone() };
    let mut said = String::new();
    loop {
        let secrets = Secrets::read(&entering.secret_file)?;
        let asked = entering.seeds.iter().map(|seed| async { (seed.clone(), who(seed, &secrets).await) });
        let answers: BTreeMap<String, SeedReply> = join_all(asked).await.into_iter().collect();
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

async fn who(seed: &str, secrets: &Secrets) -> SeedReply {
    let question = wire::question::Question::Who(wire::Nothing {});
    match timeout(ANSWER_MAX, ask(seed, secrets, question)).await {
        Ok(Ok(wire::answer::Answer::New(new))) => SeedReply::New(from_wire(new)),
        Ok(Ok(wire::answer::Answer::Member(wire::Member { cluster, domain, service_domain }))) => {
            SeedReply::Member { cluster, domain, service_domain }
        }
        Ok(Ok(_)) => SeedReply::Nothing("unexpected response".to_owned()),
        Ok(Err(why)) => SeedReply::Nothing(why),
        Err(_) => SeedReply::Nothing("request timed out".to_owned()),
    }
}

/// Asks a seed to admit this node. Returns the join token, or the reason why the seed gave none.
async fn enter(seed: &str, secrets: &Secrets, me: &Newcomer) -> Result<String, String> {
    let question = wire::question::Question::Enter(to_wire(me));
    match timeout(ENTER_MAX, ask(seed, secrets, question)).await {
        Ok(Ok(wire::answer::Answer::Token(token))) => Ok(token),
        Ok(Ok(wire::answer::Answer::Wait(why))) | Ok(Err(why)) => Err(why),
        Ok(Ok(_)) => Err("unexpected response".to_owned()),
        Err(_) => Err("request timed out".to_owned()),
    }
}

pub(super) async fn ask(
    seed: &str,
    secrets: &Secrets,
    question: wire::question::Question,
) -> Result<wire::answer::Answer, String> {
    let mut stream = handshake::call(seed, secrets).await?;
    let asked = handshake::write(&mut stream, &wire::Question { question: Some(question) }).await;
    asked.map_err(|cause| cause.to_string())?;
    let wire::Answer { answer } = handshake::read(&mut stream).await.map_err(|cause| cause.to_string())?;
    answer.ok_or_else(|| "cannot decode the response; the seed runs a different version".to_owned())
}
