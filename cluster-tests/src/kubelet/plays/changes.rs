//! People change the cluster.

use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::ClusterStatus;
use tokio::time::sleep;

use crate::judge::Event;
use crate::kubelet::account::PlayFigures;
use crate::kubelet::pod::PodOrder;
use crate::kubelet::secrets;
use crate::kubelet::stage::{HEALTHY_MAX, PlayStage, SECRET};
use crate::traffic::client::ClusterClient;

/// Long enough for the node to go on, if it did not wait.
const WATCHED: Duration = Duration::from_secs(20);

/// The next secret of the cluster.
const NEXT_SECRET: &str = "0f1e2d3c4b5a69788796a5b4c3d2e1f00f1e2d3c4b5a69788796a5b4c3d2e1f0";

/// The pods find each other although DNS is stale, so no message is refused and no link counts as down.
pub async fn update(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    let began = Instant::now();
    stage.site.want(|wanted| wanted.revision += 1);
    stage.healthy().await?;
    stage.findings.push(format!("the update took {:.1} s", began.elapsed().as_secs_f32()));

    let figures = stage.finish().await?;
    if let Some(pod) = stage.site.who_logged("link_down")? {
        return Err(format!("{pod} has raised the alarm `link_down`"));
    }
    if figures.refused > 0 {
        return Err(format!("{} messages were refused", figures.refused));
    }
    Ok(figures)
}

/// The controller deletes the last pod although the first one is down. Its preStop has to wait for the first one.
pub async fn update_while_down(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    let pods = stage.site.pods();
    stage.site.want(|wanted| wanted.held = [0].into());
    stage.site.order(&[0], PodOrder::Lose);
    stage.gone(&pods[..1]).await?;
    stage.site.want(|wanted| wanted.revision += 1);
    sleep(WATCHED).await;
    if pods[2].standing.borrow().pid.is_none() || !pods[2].is_leaving() {
        return Err("the last pod did not wait for the first one".to_owned());
    }
    stage.talked(20).await?;
    stage.site.diary.note("there is a machine for the first pod again");
    stage.site.want(|wanted| wanted.held.clear());
    stage.healthy().await?;
    stage.finish().await
}

pub async fn scale(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    let began = Instant::now();
    stage.site.want(|wanted| wanted.replicas = 5);
    stage.healthy().await?;
    stage.findings.push(format!("five nodes after {:.1} s", began.elapsed().as_secs_f32()));
    while !has_replicas(&stage.status(0).await?) {
        if began.elapsed() > HEALTHY_MAX {
            return Err("the new nodes get no replicas".to_owned());
        }
        sleep(Duration::from_millis(200)).await;
    }
    stage.findings.push(format!("both new nodes had replicas after {:.1} s", began.elapsed().as_secs_f32()));
    // A removed node ends by itself, and the kubelet starts it again until the pod is no longer wanted.
    stage.may_restart = true;
    for ordinal in [4, 3] {
        let removing = Instant::now();
        remove(stage, ordinal).await?;
        stage.site.want(|wanted| wanted.replicas = ordinal);
        stage.findings.push(format!("a node was removed in {:.1} s", removing.elapsed().as_secs_f32()));
    }
    stage.healthy().await?;
    stage.finish().await
}

/// Whether each node votes in some shard.
fn has_replicas(status: &ClusterStatus) -> bool {
    status.nodes.iter().all(|line| status.groups.iter().any(|group| group.shard.is_some() && group.voters.contains(&line.node)))
}

/// Removes the node of a pod, and waits until its replicas have moved.
async fn remove(stage: &PlayStage, ordinal: u32) -> Result<(), String> {
    let host = format!("{}.", stage.site.pod_name(ordinal));
    let status = stage.status(0).await?;
    let node = status.nodes.iter().find(|node| node.peer.starts_with(&host)).ok_or_else(|| format!("no node at {host}"))?.node;
    stage.site.exec(0, &["conclave", "cluster", "remove", &node.to_string()]).await?;
    stage.site.diary.note(&format!("node {node} of {} is being removed", stage.site.pod_name(ordinal)));
    let began = Instant::now();
    while stage.status(0).await?.nodes.iter().any(|line| line.node == node) {
        if began.elapsed() > HEALTHY_MAX {
            return Err(format!("node {node} is not removed within {} s", HEALTHY_MAX.as_secs()));
        }
        sleep(Duration::from_millis(200)).await;
    }
    Ok(())
}

pub async fn certificate(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    let (began, next) = (Instant::now(), stage.new_certificate()?);
    // Each connection goes to the next pod, and all have to show the new one.
    let mut in_a_row = 0;
    while in_a_row < stage.site.pods().len() {
        ClusterClient::must_open(&stage.service.address, "owner", "look").await.close().await;
        in_a_row = if stage.service.shown() == next.to_vec() { in_a_row + 1 } else { 0 };
        if began.elapsed() > HEALTHY_MAX {
            return Err("some pod shows the old certificate".to_owned());
        }
        sleep(Duration::from_millis(200)).await;
    }
    stage.findings.push(format!("all pods showed it {:.1} s after the secret had changed", began.elapsed().as_secs_f32()));
    stage.talked(20).await?;
    let history = stage.talk.as_ref().map(|talk| talk.recorder.history()).unwrap_or_default();
    match history.lines.iter().find(|line| matches!(line.event, Event::Left { .. })) {
        Some(line) => Err(format!("somebody was disconnected: {line}")),
        None => stage.finish().await,
    }
}

/// The new line first, and then without the old one. Each time a pod enters.
pub async fn secret(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    for (replicas, text) in [(4, format!("{NEXT_SECRET}\n{SECRET}\n")), (5, format!("{NEXT_SECRET}\n"))] {
        secrets::put("conclave-cluster", &[("secret", &text)])?;
        stage.site.want(|wanted| wanted.replicas = replicas);
        stage.healthy().await?;
    }
    stage.finish().await
}

pub async fn service_deleted(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    stage.start().await?;
    stage.site.set_names(false);
    sleep(WATCHED).await;
    stage.talked(20).await?;
    let pod = stage.site.pod(1).ok_or("there is no second pod")?;
    pod.order(PodOrder::Delete);
    stage.gone(&[pod]).await?;
    sleep(WATCHED).await;
    let words = stage.site.pod(1).map(|pod| pod.standing.borrow().ready_words.clone()).unwrap_or_default();
    stage.findings.push(format!("without the service the restarted pod says: {words}"));
    stage.talked(20).await?;
    let began = Instant::now();
    stage.site.set_names(true);
    stage.healthy().await?;
    stage.findings.push(format!("healthy {:.1} s after the service was back", began.elapsed().as_secs_f32()));
    stage.finish().await
}
