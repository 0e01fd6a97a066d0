//! The plays, and their table.

mod changes;
mod losses;
mod starts;

use std::path::Path;
use std::pin::Pin;
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};

use super::account::PlayFigures;
use super::site::SiteOptions;
use super::stage::PlayStage;

type Playing<'a> = Pin<Box<dyn Future<Output = Result<PlayFigures, String>> + Send + 'a>>;

/// Something that happens to clusters.
pub struct Play {
    pub name: &'static str,
    pub about: &'static str,
    play: for<'a> fn(&'a mut PlayStage) -> Playing<'a>,
}

macro_rules! play {
    ($name:literal, $play:path, $about:literal) => {
        Play { name: $name, about: $about, play: |stage| Box::pin($play(stage)) }
    };
}

pub const PLAYS: &[Play] = &[
    play!("start", starts::together, "three pods start at once, with empty volumes"),
    play!("start-backwards", starts::backwards, "the last pod starts first"),
    play!("start-late", starts::late, "the first pod, which creates the cluster, starts 20 s after the others"),
    play!("restart-all", losses::restart, "all pods are deleted at once, as by `kubectl delete pod --all`"),
    play!("power-loss", losses::power, "all machines lose power at once"),
    play!("machine-lost", losses::machine, "a machine fails, and its pod starts on another one with its volume"),
    play!("volume-lost", losses::volume, "a machine is lost with its volume"),
    play!("majority-lost", losses::majority, "two of three machines are lost with their volumes"),
    play!("update", changes::update, "a rolling update: the controller restarts one pod at a time"),
    play!("update-while-down", changes::update_while_down, "an update begins while another pod is down"),
    play!("scale", changes::scale, "from three to five pods, and back"),
    play!("certificate", changes::certificate, "a new certificate for clients"),
    play!("secret", changes::secret, "the cluster secret is rotated while new pods join"),
    play!("service-deleted", changes::service_deleted, "the headless service is deleted, a pod restarts, the service comes back"),
];

/// How a play went.
pub struct PlayResult {
    name: &'static str,
    took: Duration,
    outcome: Result<PlayFigures, String>,
    findings: Vec<String>,
}

impl PlayResult {
    pub fn is_good(&self) -> bool {
        self.outcome.is_ok()
    }
}

/// Plays in a directory. An error says that nothing could be played.
pub fn run(play: &'static Play, dir: &Path, options: SiteOptions) -> Result<PlayResult, String> {
    // Everything that the play has started ends with its runtime.
    let runtime = tokio::runtime::Runtime::new().map_err(|error| error.to_string())?;
    let (began, dir) = (Instant::now(), dir.to_owned());
    let (outcome, findings) = runtime.block_on(async {
        let playing = tokio::spawn(async move {
            let mut stage = match PlayStage::open(&dir, options).await {
                Ok(stage) => stage,
                Err(why) => return (Err(why), Vec::new()),
            };
            let outcome = (play.play)(&mut stage).await;
            let outcome = outcome.and_then(|account| stage.restarts().map(|()| account));
            if let Err(why) = &outcome {
                stage.site.diary.note(&format!("FAILED: {why}; all logs are in {}", dir.display()));
            }
            (outcome, std::mem::take(&mut stage.findings))
        });
        tokio::select! {
            played = playing => played.unwrap_or_else(|panic| (Err(panic.to_string()), Vec::new())),
            () = told_to_end() => std::process::exit(1),
        }
    });
    Ok(PlayResult { name: play.name, took: began.elapsed(), outcome, findings })
}

/// As the first process of its namespace, the player is not ended by signals that it does not ask for.
async fn told_to_end() {
    let terminated = async {
        match signal(SignalKind::terminate()) {
            Ok(mut signals) => signals.recv().await,
            Err(_) => std::future::pending().await,
        }
    };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        _ = terminated => {}
    }
}

pub fn table(rows: &[PlayResult]) -> String {
    let mut lines = vec![format!(
        "{:<18} {:>7} {:>9} {:>12} {:>12} {:>11}",
        "play", "took", "messages", "room paused", "one waited", "unanswered"
    )];
    for PlayResult { name, took, outcome, findings } in rows {
        let took = took.as_secs_f32();
        lines.push(match outcome {
            Ok(PlayFigures { messages, pause_of_room, pause_of_one, unanswered, .. }) => {
                let [room, one] = [pause_of_room, pause_of_one].map(Duration::as_secs_f32);
                format!("{name:<18} {took:>5.0} s {messages:>9} {room:>10.1} s {one:>10.1} s {unanswered:>11}")
            }
            Err(why) => format!("{name:<18} {took:>5.0} s FAILED: {why}"),
        });
        lines.extend(findings.iter().map(|finding| format!("{:<18} {finding}", "")));
    }
    lines.join("\n")
}
