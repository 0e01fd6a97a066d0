//! All plays of one script, and the cluster on which they run.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use conclave_daemon::admin::operations::rooms::RoomList;
use conclave_daemon::admin::operations::trash::TrashItems;
use conclave_scansion::{Cluster, FailureReason, FaultKind, Hook, Options, PlayOutcome, Targets, play, play_on};
use conclave_xmpp::BareJid;

use super::plan::Plan;
use super::receipts::{Receipts, double, unnamed_error};
use crate::dev::throwaway::Throwaway;
use crate::drill::report::{Case, Report};
use crate::plural::counted;

/// A cluster moves homes by itself, to balance them. A play in which the home moves before the kill is repeated.
const TRIES_MAX: usize = 5;

type Played<T> = Result<T, Box<dyn Error>>;

pub(super) struct Plays<'a> {
    plan: &'a Plan,
    logs: &'a Path,
    options: Options,
    cluster: Option<Throwaway>,
}

impl<'a> Plays<'a> {
    pub fn new(plan: &'a Plan, logs: &'a Path, timeout: Duration) -> Plays<'a> {
        Plays { plan, logs, options: Options { timeout, reads_all: true, ..Options::default() }, cluster: None }
    }

    /// Stops at the first failure.
    pub async fn run(&mut self, report: &mut Report) {
        let title = self.plan.title();
        let has_faults = self.plan.script.first_fault().is_some();
        let name = if has_faults { "as written" } else { "without a fault" };

        report.progress(&format!("{title}: {name}"));
        let began = Instant::now();
        let played = self.play_as_written(name).await;
        report.add(Case::new(&title, name, began, played.as_ref().err().map(ToString::to_string)));
        let Ok(plain) = played else { return };
        if has_faults {
            return report.say(&format!("{title}: passed, with its own faults"));
        }

        let steps = self.plan.script.steps.len();
        for step in 1..=steps {
            report.progress(&format!("{title}: kill after step {step} of {steps}"));
            let began = Instant::now();
            let name = format!("with a kill after step {step}");

            let (node, failure) = match self.play_with_kill(step, &name).await {
                Ok(Killed { node, outcome }) => (Some(node), judge(&outcome, Some(&plain)).err()),
                Err(error) => (None, Some(error.to_string())),
            };
            if !report.add(Case { node, ..Case::new(&title, &name, began, failure) }) {
                return;
            }
        }
        report.say(&format!("{title}: passed, also with a kill after each of {}", counted(steps, "step")));
    }

    pub async fn end(self) {
        if let Some(cluster) = self.cluster {
            cluster.end().await;
        }
    }

    async fn play_as_written(&mut self, name: &str) -> Played<Receipts> {
        let (plan, options) = (self.plan, self.options.clone());
        let cluster = self.clean_cluster(name).await?;

        let options = Options { targets: Targets::of_doors(cluster.doors()), ..options };
        Ok(judge(&play_on(cluster, &plan.script, &options).await?, None)?)
    }

    /// The clients use the other nodes. A plain script has no way to say that a client comes back.
    async fn play_with_kill(&mut self, step: usize, name: &str) -> Played<Killed> {
        let (plan, options) = (self.plan, self.options.clone());
        let target = plan.target_after(step);

        let mut obstacle = String::new();
        for _ in 0..TRIES_MAX {
            let cluster = self.clean_cluster(name).await?;
            let node = cluster.home_of(&target).await?;
            let others = cluster.doors().into_iter().filter(|door| door.node != node);
            let after_step = Some((step, kill_if_home(cluster, node, &target)?));

            let outcome =
                play(&plan.script, &Options { targets: Targets::of_doors(others), after_step, ..options.clone() }).await?;
            if let Some(FailureReason::Hook(why)) = outcome.failure.as_ref().map(|failure| &failure.reason) {
                obstacle.clone_from(why);
                continue;
            }

            cluster.inject(node, FaultKind::Kill).await?;
            return Ok(Killed { node, outcome });
        }
        Err(format!("no kill in {TRIES_MAX} tries: {obstacle}").into())
    }

    /// A whole cluster on which no earlier play can change the result. It is a new one only if that is needed.
    async fn clean_cluster(&mut self, play: &str) -> Played<&mut Throwaway> {
        if let Some(cluster) = &mut self.cluster
            && !(self.plan.is_only_about_rooms() && recovers_without_rooms(cluster).await?)
            && let Some(used) = self.cluster.take()
        {
            used.end().await;
        }

        let cluster = match self.cluster.take() {
            Some(cluster) => cluster,
            None => Throwaway::start(&self.plan.shape, Some(self.logs)).await?,
        };
        cluster.note(&format!("{}, {play}", self.plan.title()))?;
        Ok(self.cluster.insert(cluster))
    }
}

struct Killed {
    node: usize,
    outcome: PlayOutcome,
}

/// A persistent room in the trash counts, because it may have left a tombstone at its address.
async fn recovers_without_rooms(cluster: &mut Throwaway) -> Played<bool> {
    cluster.recover().await?;

    let observer = cluster.observer()?;
    let rooms = observer.ask(&RoomList { after: None, prefix: None }).await?;
    let trash = observer.ask(&TrashItems::default()).await?;
    Ok(rooms.rows.is_empty() && trash.rows.is_empty())
}

fn kill_if_home(cluster: &Throwaway, node: usize, target: &BareJid) -> Played<Hook> {
    let (observer, kill, target) = (cluster.observer()?, cluster.killer(node)?, target.clone());
    let nodes = Vec::from_iter(cluster.doors().into_iter().map(|door| door.node));

    Ok(Hook::new("kill", move || {
        let (observer, kill, target, nodes) = (observer.clone(), kill.clone(), target.clone(), nodes.clone());
        async move {
            match observer.home_among(&target, &nodes).await.map_err(|error| error.to_string())? {
                home if home == node => kill().map_err(|error| error.to_string()),
                home => Err(format!("the home of {target} has moved from node {node} to node {home}")),
            }
        }
    }))
}

/// The error begins with the step that has failed.
fn judge(outcome: &PlayOutcome, plain: Option<&Receipts>) -> Result<Receipts, String> {
    if let Some(failure) = unnamed_error(outcome).or_else(|| outcome.failure_report()) {
        return Err(failure);
    }

    let receipts = Receipts::of(outcome);
    match double(outcome).or_else(|| receipts.difference_from(plain?)) {
        Some(finding) => Err(format!("{}: after the last step\n  {finding}", outcome.script.path.display())),
        None => Ok(receipts),
    }
}
