//! Pods, machines and volumes are lost.

use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::ClusterHealth;
use tokio::time::sleep;

use crate::kubelet::account::PlayFigures;
use crate::kubelet::pod::PodOrder;
use crate::kubelet::stage::PlayStage;

/// Longer than the time after which a new node takes the place of a lost one.
const WATCHED: Duration = Duration::from_secs(90);

pub async fn restart(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    all(stage, PodOrder::Delete).await
}

pub async fn power(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    all(stage, PodOrder::Lose).await
}

async fn all(stage: &mut PlayStage, order: PodOrder) -> Result<PlayFigures, String> {
    stage.start().await?;
    let (began, pods) = (Instant::now(), stage.site.pods());
    pods.iter().for_each(|pod| pod.order(order));
    stage.gone(&pods).await?;
    stage.healthy().await?;
    stage.findings.push(format!("healthy again after {:.1} s", began.elapsed().as_secs_f32()));
    stage.finish().await
}

pub async fn machine(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    lose_home(stage, false).await
}

pub async fn volume(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    lose_home(stage, true).await
}

async fn lose_home(stage: &mut PlayStage, with_volume: bool) -> Result<PlayFigures, String> {
    stage.start().await?;
    let home = stage.home().await?;
    lose(stage, &[home], with_volume).await?;
    let began = Instant::now();
    let status = stage.healthy().await?;
    stage.findings.push(format!("healthy again after {:.1} s", began.elapsed().as_secs_f32()));
    if status.nodes.len() != 3 {
        return Err(format!("there are {} nodes, and there should be three", status.nodes.len()));
    }
    stage.finish().await
}

/// The machines of these pods are gone. Other machines take the pods at once.
async fn lose(stage: &PlayStage, ordinals: &[u32], with_volumes: bool) -> Result<(), String> {
    let pods: Vec<_> = ordinals.iter().filter_map(|ordinal| stage.site.pod(*ordinal)).collect();
    stage.site.want(|wanted| wanted.held.extend(ordinals));
    stage.site.order(ordinals, PodOrder::Lose);
    stage.gone(&pods).await?;
    if with_volumes {
        ordinals.iter().try_for_each(|ordinal| stage.site.delete_volume(*ordinal))?;
    }
    stage.site.want(|wanted| wanted.held.clear());
    Ok(())
}

/// Nothing may be decided, and everybody must be able to see why.
pub async fn majority(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    let talk = stage.talk.take().ok_or("nobody talks")?;
    lose(stage, &[1, 2], true).await?;
    let (lost, acknowledged) = (Instant::now(), *talk.acknowledged.borrow());
    sleep(WATCHED).await;
    if *talk.acknowledged.borrow() != acknowledged {
        return Err("messages were acknowledged without a majority".to_owned());
    }
    for pod in stage.site.pods() {
        let standing = pod.standing.borrow().clone();
        if standing.ready_since.is_some() {
            return Err(format!("{} is ready without a majority", pod.name));
        }
        stage.findings.push(format!("{}: {}", pod.name, standing.ready_words));
    }
    let status = stage.status(0).await?;
    if status.health != ClusterHealth::Unavailable {
        return Err("the cluster calls itself available without a majority".to_owned());
    }
    stage.findings.push(format!("`conclave cluster status`: {}", status.reasons.join("; ")));
    // Nobody is answered until people do something about it.
    let pause = lost.elapsed();
    Ok(PlayFigures { pause_of_room: pause, pause_of_one: pause, ..PlayFigures::of(&talk.recorder.history()) })
}
