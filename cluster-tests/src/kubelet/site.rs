//! A place where the manifests are applied: the pods, their volumes, the services, and the controller that keeps them as wanted.

use std::collections::{BTreeMap, VecDeque};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tokio::sync::watch;
use tokio::time::sleep;

use super::container::{self, Blueprint};
use super::controller::{ControllerStep, DesiredState, Seen, steps};
use super::diary::Diary;
use super::life::Kubelet;
use super::manifests::Manifests;
use super::names::{self, DOMAIN, Names, resolv_conf};
use super::network::PodNetwork;
use super::objects::ContainerSpec;
use super::pod::{Pod, PodOrder};
use super::secrets;

/// How often the controller looks.
const LOOK: Duration = Duration::from_millis(100);

/// How long it takes until balancers know which pods are ready.
const ENDPOINTS_LAG: Duration = Duration::from_secs(1);

/// What a play can choose about its site.
#[derive(Clone)]
pub struct SiteOptions {
    /// The tree of an image, or a program.
    pub image: PathBuf,
    /// A directory or a file with manifests.
    pub manifests: PathBuf,
    /// How long the name server goes on with old addresses.
    pub names_lag: Duration,
}

pub struct Site {
    pub dir: PathBuf,
    pub diary: Diary,
    pub manifests: Manifests,
    pub options: SiteOptions,
    state: Mutex<State>,
    plugged: AtomicU16,
    /// What the name server knows.
    pub names: watch::Sender<Names>,
    /// The pods that take clients, as balancers know them.
    pub endpoints: watch::Sender<Vec<Ipv4Addr>>,
}

#[derive(Default)]
struct State {
    wanted: DesiredState,
    /// Whether the headless service is there.
    has_names: bool,
    /// Those that are not gone.
    pods: BTreeMap<u32, Arc<Pod>>,
    /// All pods since the beginning.
    all: Vec<Arc<Pod>>,
}

impl Site {
    /// Makes the site in a directory, which loses its old content. `settings` are put into the ConfigMaps. There are no pods yet.
    pub async fn open(dir: &Path, options: SiteOptions, settings: &[(&str, String)]) -> Result<Arc<Site>, String> {
        let failed = |error: std::io::Error| format!("{}: {error}", dir.display());
        if dir.exists() {
            std::fs::remove_dir_all(dir).map_err(failed)?;
        }
        std::fs::create_dir_all(dir).map_err(failed)?;
        let mut manifests = Manifests::read(&options.manifests)?;
        for data in manifests.config.values_mut() {
            data.extend(settings.iter().map(|(name, value)| ((*name).to_owned(), value.clone())));
        }
        let site = Arc::new(Site {
            dir: dir.to_owned(),
            diary: Diary::begin(&dir.join("diary"))?,
            manifests,
            options,
            state: Mutex::new(State {
                has_names: true,
                wanted: DesiredState { revision: 1, ..DesiredState::default() },
                ..State::default()
            }),
            plugged: AtomicU16::new(0),
            names: watch::Sender::default(),
            endpoints: watch::Sender::default(),
        });
        names::serve(site.names.subscribe()).await?;
        tokio::spawn(site.clone().control());
        Ok(site)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `kubectl scale`, `kubectl rollout restart` and such: changes what is wanted.
    pub fn want(&self, change: impl FnOnce(&mut DesiredState)) {
        change(&mut self.state().wanted);
    }

    /// `kubectl delete service`, or `kubectl apply` of it, for the headless service.
    pub fn set_names(&self, are_there: bool) {
        self.diary.note(if are_there { "the headless service is back" } else { "the headless service is deleted" });
        self.state().has_names = are_there;
    }

    pub fn pod(&self, ordinal: u32) -> Option<Arc<Pod>> {
        self.state().pods.get(&ordinal).cloned()
    }

    /// All pods that are not gone.
    pub fn pods(&self) -> Vec<Arc<Pod>> {
        self.state().pods.values().cloned().collect()
    }

    /// What the wanted pods lack; nothing if all are available and of the newest revision.
    pub fn missing(&self) -> Option<String> {
        let seen = self.seen();
        let wanted = self.state().wanted.clone();
        let is_there = |ordinal: &u32| {
            let pod = seen.iter().find(|pod| pod.ordinal == *ordinal);
            pod.is_some_and(|pod| pod.is_available && !pod.is_leaving && pod.revision == wanted.revision)
        };
        let missing = (0..wanted.replicas).find(|ordinal| !is_there(ordinal))?;
        let words = self.pod(missing).map(|pod| pod.standing.borrow().ready_words.clone()).unwrap_or_default();
        Some(format!("{} is not available: {words}", self.pod_name(missing)))
    }

    /// All pods since the beginning.
    pub fn all_pods(&self) -> Vec<Arc<Pod>> {
        self.state().all.clone()
    }

    pub fn order(&self, ordinals: &[u32], order: PodOrder) {
        self.pods().iter().filter(|pod| ordinals.contains(&pod.ordinal)).for_each(|pod| pod.order(order));
    }

    /// Deletes the volume of a pod that is gone.
    pub fn delete_volume(&self, ordinal: u32) -> Result<(), String> {
        let volume = self.volume(ordinal);
        self.diary.note(&format!("the volume of {} is lost", self.pod_name(ordinal)));
        std::fs::remove_dir_all(&volume).map_err(|error| format!("{}: {error}", volume.display()))
    }

    /// `kubectl exec`. The error is the command's complaint.
    pub async fn exec(&self, ordinal: u32, words: &[&str]) -> Result<String, String> {
        let said = container::said(self.run(ordinal, words).await?);
        said.map_err(|why| format!("{}: `{}`: {why}", self.pod_name(ordinal), words.join(" ")))
    }

    /// Runs a command in a pod to its end, good or bad.
    pub async fn run(&self, ordinal: u32, words: &[&str]) -> Result<std::io::Result<Output>, String> {
        let name = self.pod_name(ordinal);
        let pod = self.pod(ordinal).ok_or_else(|| format!("there is no {name}"))?;
        let pid = pod.standing.borrow().pid.ok_or_else(|| format!("{name} does not run"))?;
        let mut environment = pod.blueprint.environment.clone();
        environment.insert("CONCLAVE_PASSWORD".to_owned(), "password".to_owned());
        Ok(container::exec(pid, &environment, words).output().await)
    }

    /// The name of a pod whose log has `text`, in any of its lives.
    pub fn who_logged(&self, text: &str) -> Result<Option<String>, String> {
        for pod in self.all_pods() {
            let path = self.dir.join(format!("{}.log", pod.name));
            let log = std::fs::read_to_string(&path).map_err(|error| format!("{}: {error}", path.display()))?;
            if log.contains(text) {
                return Ok(Some(pod.name.clone()));
            }
        }
        Ok(None)
    }

    pub fn pod_name(&self, ordinal: u32) -> String {
        format!("{}-{ordinal}", self.manifests.set.metadata.name)
    }

    pub fn volume(&self, ordinal: u32) -> PathBuf {
        self.dir.join(format!("volume-{ordinal}"))
    }

    pub fn container(&self) -> &ContainerSpec {
        &self.manifests.set.spec.template.spec.containers[0]
    }

    /// The controller, and what balancers and the name server know.
    async fn control(self: Arc<Site>) {
        let (mut names, mut endpoints) = (Lag::new(self.options.names_lag), Lag::new(ENDPOINTS_LAG));
        loop {
            let now = Instant::now();
            replace(&self.names, names.see(now, self.true_names()));
            replace(&self.endpoints, endpoints.see(now, self.ready()));
            for step in self.steps() {
                match step {
                    ControllerStep::Delete(ordinal) => self.order(&[ordinal], PodOrder::Delete),
                    ControllerStep::Start(ordinal) => {
                        if let Err(why) = self.start(ordinal) {
                            self.diary.note(&format!("{} cannot start: {why}", self.pod_name(ordinal)));
                        }
                    }
                }
            }
            sleep(LOOK).await;
        }
    }

    fn steps(&self) -> Vec<ControllerStep> {
        self.state().pods.retain(|_, pod| !pod.standing.borrow().is_gone);
        let seen = self.seen();
        steps(&self.state().wanted, &seen)
    }

    fn seen(&self) -> Vec<Seen> {
        let min_ready = Duration::from_secs(self.manifests.set.spec.min_ready_seconds);
        let seen = |pod: Arc<Pod>| Seen {
            ordinal: pod.ordinal,
            revision: pod.revision,
            is_leaving: pod.is_leaving(),
            is_available: pod.standing.borrow().ready_since.is_some_and(|since| since.elapsed() >= min_ready),
        };
        self.pods().into_iter().map(seen).collect()
    }

    fn ready(&self) -> Vec<Ipv4Addr> {
        let takes_clients = |pod: &&Arc<Pod>| pod.standing.borrow().ready_since.is_some() && !pod.is_leaving();
        self.state().pods.values().filter(takes_clients).map(|pod| pod.address).collect()
    }

    fn true_names(&self) -> Names {
        let service = &self.manifests.set.spec.service_name;
        let state = self.state();
        let has_name =
            |pod: &&Arc<Pod>| state.has_names && (self.manifests.names_all || pod.standing.borrow().ready_since.is_some());
        state.pods.values().filter(has_name).map(|pod| (format!("{}.{service}", pod.name), pod.address)).collect()
    }

    fn start(self: &Arc<Site>, ordinal: u32) -> Result<(), String> {
        let (network, address) = PodNetwork::plug(self.plugged.fetch_add(1, Ordering::Relaxed) + 1)?;
        let revision = self.state().wanted.revision;
        let name = self.pod_name(ordinal);
        let blueprint = self.blueprint(ordinal, &name, address)?;
        let pod = Arc::new(Pod::new(ordinal, name, address, revision, blueprint));
        let mut state = self.state();
        state.pods.insert(ordinal, pod.clone());
        state.all.push(pod.clone());
        drop(state);
        let site = self.clone();
        tokio::spawn(async move {
            let (spec, container) = (&site.manifests.set.spec.template.spec, site.container());
            let kubelet = Kubelet { pod: &pod, spec, container, network, diary: &site.diary };
            if let Err(why) = kubelet.live().await {
                site.diary.note(&format!("{}: {why}", pod.name));
            }
            drop(kubelet);
            pod.standing.send_modify(|standing| standing.is_gone = true);
        });
        Ok(())
    }
}

fn replace<T: PartialEq>(known: &watch::Sender<T>, value: T) {
    known.send_if_modified(|old| {
        let is_new = *old != value;
        *old = value;
        is_new
    });
}

/// A value that is known with a delay.
pub struct Lag<T> {
    lag: Duration,
    /// Each value with the time at which it was set. Readers see the oldest one.
    values: VecDeque<(Instant, T)>,
}

impl<T: Clone + PartialEq + Default> Lag<T> {
    pub fn new(lag: Duration) -> Lag<T> {
        Lag { lag, values: VecDeque::new() }
    }

    /// Takes what is true now, and returns what is known now.
    pub fn see(&mut self, now: Instant, value: T) -> T {
        if self.values.back().is_none_or(|(_, last)| *last != value) {
            self.values.push_back((now, value));
        }
        while self.values.get(1).is_some_and(|(since, _)| now.duration_since(*since) >= self.lag) {
            self.values.pop_front();
        }
        let known = self.values.front().filter(|(since, _)| now.duration_since(*since) >= self.lag);
        known.map(|(_, value)| value.clone()).unwrap_or_default()
    }
}

impl Site {
    /// The files, the mounts and the variables of a pod.
    fn blueprint(&self, ordinal: u32, name: &str, address: Ipv4Addr) -> Result<Blueprint, String> {
        let (spec, container) = (&self.manifests.set.spec.template.spec, self.container());
        let failed = |error: std::io::Error| format!("the files of {name}: {error}");
        let (etc, volume) = (self.dir.join(format!("etc-{ordinal}")), self.volume(ordinal));
        std::fs::create_dir_all(&etc).and_then(|()| std::fs::create_dir_all(&volume)).map_err(failed)?;
        std::fs::write(etc.join("resolv.conf"), resolv_conf()).map_err(failed)?;
        let service = &self.manifests.set.spec.service_name;
        let hosts = format!("127.0.0.1 localhost\n::1 localhost\n{address} {name}.{service}.{DOMAIN} {name}\n");
        std::fs::write(etc.join("hosts"), hosts).map_err(failed)?;
        let mounts = container.volume_mounts.iter().map(|mount| {
            let volume_of_pod = spec.volumes.iter().find(|volume| volume.name == mount.name);
            let secret = volume_of_pod.and_then(|volume| volume.secret.as_ref());
            let from = secret.map_or_else(|| volume.clone(), |secret| secrets::dir(&secret.secret_name));
            (from, mount.mount_path.clone(), mount.read_only)
        });
        Ok(Blueprint {
            image: self.options.image.clone(),
            user: spec.security_context.run_as_user,
            group: spec.security_context.run_as_group,
            command: ["conclave".to_owned()].into_iter().chain(container.args.iter().cloned()).collect(),
            environment: self.environment(name),
            mounts: mounts.collect(),
            said: self.dir.join(format!("{name}.log")),
            etc,
        })
    }

    /// The ConfigMaps first, then the variables of the container, which may name others before them.
    fn environment(&self, pod: &str) -> BTreeMap<String, String> {
        let container = self.container();
        let maps = container.env_from.iter().filter_map(|from| self.manifests.config.get(&from.config_map_ref.name));
        let mut environment: BTreeMap<String, String> = maps.flatten().map(|(key, value)| (key.clone(), value.clone())).collect();
        for variable in &container.env {
            let value = match (&variable.value, &variable.value_from) {
                (Some(value), _) => expand(value, &environment),
                (None, Some(from)) if from.field_ref.field_path == "metadata.name" => pod.to_owned(),
                (None, Some(from)) if from.field_ref.field_path == "spec.nodeName" => format!("machine-of-{pod}"),
                // A kubelet gives an empty value for a label that the pod lacks.
                (None, _) => String::new(),
            };
            environment.insert(variable.name.clone(), value);
        }
        environment
    }
}

fn expand(value: &str, environment: &BTreeMap<String, String>) -> String {
    environment.iter().fold(value.to_owned(), |text, (name, value)| text.replace(&format!("$({name})"), value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_is_known_later() {
        let (began, mut lag) = (Instant::now(), Lag::new(Duration::from_secs(2)));
        let mut see = |second, value: u32| lag.see(began + Duration::from_secs(second), value);
        assert_eq!([see(0, 1), see(1, 1), see(2, 1), see(3, 2), see(4, 3), see(5, 3), see(6, 3)], [0, 0, 1, 1, 1, 2, 3]);
    }
}
