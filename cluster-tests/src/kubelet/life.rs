//! What the kubelet does with a pod, from its first start until it is gone.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use tokio::time::{sleep, timeout, timeout_at};

use super::container::{self, Container};
use super::diary::Diary;
use super::network::PodNetwork;
use super::objects::{ContainerSpec, PodSpec};
use super::pod::{Pod, PodOrder};
use super::probes::Probing;

/// The pause before a container that ended by itself is started again. The kubelet doubles it each time.
const BACK_OFF: Duration = Duration::from_secs(10);

/// Why a container is over.
enum End {
    Itself(String),
    Probe(String),
    Ordered(PodOrder),
}

/// The kubelet of one pod.
pub struct Kubelet<'a> {
    pub pod: &'a Pod,
    pub spec: &'a PodSpec,
    pub container: &'a ContainerSpec,
    pub network: PodNetwork,
    pub diary: &'a Diary,
}

impl Kubelet<'_> {
    /// Runs the pod until it is gone.
    pub async fn live(&self) -> Result<(), String> {
        let pod = self.pod;
        while !pod.is_leaving() {
            let mut running = Container::start(&pod.blueprint, &self.network).await?;
            self.note(&format!("starts at {}", pod.address));
            pod.standing.send_modify(|standing| standing.pid = Some(running.pid));
            let end = self.watch(&mut running).await?;
            pod.standing.send_modify(|standing| standing.ready_since = None);
            match end {
                End::Itself(how) => {
                    self.note(&format!("ended by itself: {how}"));
                    pod.standing.send_modify(|standing| standing.restarts += 1);
                    // Without an order the container starts again.
                    let _ = timeout(BACK_OFF, pod.ordered(PodOrder::Delete)).await;
                }
                End::Probe(why) => {
                    self.note(&format!("is killed by its liveness probe: {why}"));
                    pod.standing.send_modify(|standing| standing.probe_kills += 1);
                    self.stop(&mut running).await?;
                }
                End::Ordered(PodOrder::Lose) => self.lose(&mut running).await?,
                End::Ordered(_) => self.stop(&mut running).await?,
            }
            pod.standing.send_modify(|standing| standing.pid = None);
        }
        Ok(())
    }

    fn note(&self, what: &str) {
        self.diary.note(&format!("{} {what}", self.pod.name));
    }

    /// Probes the container until it is over.
    async fn watch(&self, running: &mut Container) -> Result<End, String> {
        let (pod, container) = (self.pod, self.container);
        let mut readiness = Probing::new(&container.readiness_probe, container, pod.address, false)?;
        let mut liveness = Probing::new(&container.liveness_probe, container, pod.address, true)?;
        let follow_readiness = async {
            loop {
                let (is_ready, words) = readiness.ask().await;
                pod.standing.send_modify(|standing| {
                    standing.ready_since = is_ready.then(|| standing.ready_since.unwrap_or_else(Instant::now));
                    standing.ready_words = words;
                });
                sleep(readiness.period).await;
            }
        };
        let found_dead = async {
            loop {
                sleep(liveness.period).await;
                if let (false, why) = liveness.ask().await {
                    return why;
                }
            }
        };
        Ok(tokio::select! {
            how = running.ended() => End::Itself(how?.to_string()),
            why = found_dead => End::Probe(why),
            order = pod.ordered(PodOrder::Delete) => End::Ordered(order),
            () = follow_readiness => End::Probe("nobody asks".to_owned()),
        })
    }

    /// preStop, SIGTERM, and SIGKILL when the grace is over.
    async fn stop(&self, running: &mut Container) -> Result<(), String> {
        let (asked, grace) = (tokio::time::Instant::now(), Duration::from_secs(self.spec.termination_grace_period_seconds));
        let words: Vec<&str> = self.container.lifecycle.pre_stop.exec.command.iter().map(String::as_str).collect();
        let hook = container::exec(running.pid, &self.pod.blueprint.environment, &words).output();
        let said = tokio::select! {
            hook = timeout_at(asked + grace, hook) => match hook {
                Ok(hook) => container::said(hook).unwrap_or_else(|complaint| complaint),
                Err(_) => "the grace is over".to_owned(),
            },
            how = running.ended() => {
                self.note(&format!("ended in its preStop: {}", how?));
                return Ok(());
            }
            _ = self.pod.ordered(PodOrder::Lose) => return self.lose(running).await,
        };
        self.note(&format!("preStop took {:.1} s: {}", asked.elapsed().as_secs_f32(), said.replace('\n', "; ")));
        let told = Instant::now();
        running.signal(Signal::TERM)?;
        let how = tokio::select! {
            how = timeout_at(asked + grace, running.ended()) => how,
            _ = self.pod.ordered(PodOrder::Lose) => return self.lose(running).await,
        };
        match how {
            Ok(how) => self.note(&format!("ended {:.1} s after SIGTERM: {}", told.elapsed().as_secs_f32(), how?)),
            Err(_) => {
                self.note("did not end within its grace, and is killed");
                running.signal(Signal::KILL)?;
                running.ended().await?;
            }
        }
        Ok(())
    }

    async fn lose(&self, running: &mut Container) -> Result<(), String> {
        self.note("is gone, with its machine");
        self.network.cut()?;
        running.signal(Signal::KILL)?;
        running.ended().await.map(drop)
    }
}
