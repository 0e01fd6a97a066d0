//! How a node with an empty directory looks for its cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use conclave_cluster::meta::{Answered, Forming, FormingStep, Newcomer};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tracing::info;

use super::secret::Secrets;
use super::{from_wire, greeting, to_wire, wire};
use crate::membership::error::{ClusterError, JoinError};
use crate::membership::{ClusterSettings, identity, init, token};
use crate::settings::Entering;

/// The pause before the seeds are asked again.
const AGAIN: Duration = Duration::from_secs(1);

/// How long a seed may take for an answer.
pub(super) const ANSWER_MAX: Duration = Duration::from_secs(3);

/// Timeout for a seed to admit this node. The seed needs a majority for that.
const ENTER_MAX: Duration = Duration::from_secs(10);

/// Gives the directory an identity: that of a founder, or the one with which a seed lets this node in. It takes as long as it
/// takes, and tells `waits` for what.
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
        let answers: BTreeMap<String, Answered> = join_all(asked).await.into_iter().collect();
        let why = match forming.next(&answers) {
            FormingStep::Found => {
                info!(name: "cluster_founded", "all seeds are new: this node is creating the cluster");
                return Ok(init(&settings.dir, None, None, settings.peer_advertise.clone())?);
            }
            FormingStep::Enter(seed) => match enter(&seed, &secrets, &forming.me).await {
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
            FormingStep::Wait(why) => why,
        };
        if why != said {
            info!(name: "node_waits", "this node has not joined a cluster yet; waiting {why}");
            said.clone_from(&why);
        }
        waits(why);
        sleep(AGAIN).await;
    }
}

async fn who(seed: &str, secrets: &Secrets) -> Answered {
    let question = wire::question::Question::Who(wire::Nothing {});
    match timeout(ANSWER_MAX, ask(seed, secrets, question)).await {
        Ok(Ok(wire::answer::Answer::New(new))) => Answered::New(from_wire(new)),
        Ok(Ok(wire::answer::Answer::Member(wire::Member { cluster, domain, service_domain }))) => {
            Answered::Member { cluster, domain, service_domain }
        }
        Ok(Ok(_)) => Answered::Nothing("unexpected response".to_owned()),
        Ok(Err(why)) => Answered::Nothing(why),
        Err(_) => Answered::Nothing("request timed out".to_owned()),
    }
}

/// The token, or the reason why there is none.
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
    let mut stream = greeting::call(seed, secrets).await?;
    let asked = greeting::write(&mut stream, &wire::Question { question: Some(question) }).await;
    asked.map_err(|cause| cause.to_string())?;
    let wire::Answer { answer } = greeting::read(&mut stream).await.map_err(|cause| cause.to_string())?;
    answer.ok_or_else(|| "cannot decode the response; the seed runs a different version".to_owned())
}
