//! First starts, with empty volumes.

use std::time::{Duration, Instant};

use tokio::time::sleep;

use crate::kubelet::account::PlayFigures;
use crate::kubelet::stage::PlayStage;

/// As long as the slowest machine takes to load the image.
const LATE: Duration = Duration::from_secs(20);

pub async fn together(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    begin(stage, &[(0, Duration::ZERO), (1, Duration::ZERO), (2, Duration::ZERO)]).await
}

pub async fn backwards(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    begin(stage, &[(2, Duration::ZERO), (1, Duration::from_secs(1)), (0, Duration::from_secs(1))]).await
}

pub async fn late(stage: &mut PlayStage) -> Result<PlayFigures, String> {
    begin(stage, &[(2, Duration::ZERO), (1, Duration::ZERO), (0, LATE)]).await
}

/// Lets the pods start in this order, each after its pause.
async fn begin(stage: &mut PlayStage, order: &[(u32, Duration)]) -> Result<PlayFigures, String> {
    let replicas = stage.site.manifests.set.spec.replicas;
    stage.site.want(|wanted| (wanted.replicas, wanted.held) = (replicas, (0..replicas).collect()));
    for (ordinal, pause) in order {
        sleep(*pause).await;
        if !pause.is_zero() {
            let waiting = stage.site.pods().into_iter().map(|pod| pod.standing.borrow().ready_words.clone()).next();
            stage.site.diary.note(&format!("so far: {}", waiting.unwrap_or_default()));
        }
        stage.site.want(|wanted| wanted.held.retain(|held| held != ordinal));
    }
    let complete = Instant::now();
    stage.formed().await?;
    stage.findings.push(format!("people talk {:.1} s after the last pod was started", complete.elapsed().as_secs_f32()));
    stage.finish().await
}
