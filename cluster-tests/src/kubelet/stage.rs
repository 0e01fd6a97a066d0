//! What all plays have in common: a site with secrets and a service for clients, talkers in a room, and what is looked at in the
//! end.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::{ClusterHealth, ClusterStatus};
use conclave_daemon::admin::rooms::RoomShown;
use conclave_xmpp::sasl::ITERATIONS_MIN;
use rcgen::generate_simple_self_signed;
use tokio::time::sleep;
use tokio_rustls::rustls::pki_types::CertificateDer;

use super::account::{PlayFigures, settle};
use super::container::said;
use super::objects::PortOf;
use super::pod::Pod;
use super::secrets;
use super::service::ClientService;
use super::site::{Site, SiteOptions};
use super::talk::{ROOM, Talkers};
use crate::traffic::client::{ClusterClient, SERVICE};

/// How long a cluster may take to form, or to become healthy again.
pub const HEALTHY_MAX: Duration = Duration::from_secs(120);

/// The pause between two looks.
const LOOK: Duration = Duration::from_millis(100);

const TALKERS: [&str; 4] = ["ada", "ben", "cleo", "dora"];

/// Everybody else who needs an account.
const OTHERS: [&str; 3] = ["owner", "closer", "witness"];

/// The service that balances clients over the ready pods, and its port with TLS from the first byte.
const CLIENTS: (&str, &str) = ("conclave-clients", "c2s-tls");

/// `openssl rand -hex 32` makes such secrets.
pub const SECRET: &str = "5b0d0d0f3c1c4f0c8f5d9a6b8a7e4c3d2f1e0b9a8c7d6e5f4a3b2c1d0e9f8a7b";

pub struct PlayStage {
    pub site: Arc<Site>,
    pub service: Arc<ClientService>,
    pub talk: Option<Talkers>,
    /// What people want to know about the play, besides its pauses.
    pub findings: Vec<String>,
    /// Whether containers may end by themselves.
    pub may_restart: bool,
    /// The name of the cluster that formed first.
    cluster: Option<String>,
}

impl PlayStage {
    pub async fn open(dir: &Path, options: SiteOptions) -> Result<PlayStage, String> {
        let site = Site::open(dir, options, &settings()).await?;
        let clients = site.manifests.services.iter().find(|service| service.metadata.name == CLIENTS.0);
        let port = clients.and_then(|service| service.spec.ports.iter().find(|port| port.name == CLIENTS.1));
        let port = port.ok_or_else(|| format!("there is no service {} with a port {}", CLIENTS.0, CLIENTS.1))?;
        let port = site.container().port(port.target_port.as_ref().unwrap_or(&PortOf::Number(port.port)))?;
        let service = ClientService::open(site.endpoints.subscribe(), port).await?;
        let stage = PlayStage { site, service, talk: None, findings: Vec::new(), may_restart: false, cluster: None };
        stage.new_certificate()?;
        secrets::put("conclave-cluster", &[("secret", SECRET)])?;
        Ok(stage)
    }

    /// Makes a certificate for the domain and its rooms, and puts it into its secret.
    pub fn new_certificate(&self) -> Result<CertificateDer<'static>, String> {
        let made =
            generate_simple_self_signed(["localhost".to_owned(), SERVICE.to_owned()]).map_err(|error| error.to_string())?;
        let (certificate, key) = (made.cert.pem(), made.signing_key.serialize_pem());
        self.service.trust(made.cert.der())?;
        secrets::put("conclave-tls", &[("tls.crt", &certificate), ("tls.key", &key)])?;
        Ok(made.cert.der().clone())
    }

    /// Starts as many pods as the manifests want, waits until they are one cluster, and lets people talk.
    pub async fn start(&mut self) -> Result<(), String> {
        let replicas = self.site.manifests.set.spec.replicas;
        self.site.want(|wanted| wanted.replicas = replicas);
        self.formed().await
    }

    /// Waits until the cluster is there, and lets people talk.
    pub async fn formed(&mut self) -> Result<(), String> {
        let status = self.healthy().await?;
        self.site.diary.note(&format!("{} serves", status.cluster));
        self.cluster = Some(status.cluster);
        for name in TALKERS.iter().chain(&OTHERS) {
            self.site.exec(0, &["conclave", "user", "add", name]).await?;
        }
        let mut owner = ClusterClient::must_open(&self.service.address, "owner", "owner").await;
        owner.create(ROOM, "owner", &[("historylength", "10000"), ("persistentroom", "1")]).await;
        owner.close().await;
        self.talk = Some(Talkers::begin(&TALKERS, &self.service.address, &self.site.dir.join("history.jsonl"))?);
        self.talked(20).await
    }

    /// Waits until this many more messages were acknowledged.
    pub async fn talked(&self, messages: usize) -> Result<(), String> {
        let acknowledged = || self.talk.as_ref().map_or(0, |talk| *talk.acknowledged.borrow());
        let target = acknowledged() + messages;
        let enough = || if acknowledged() >= target { Ok(()) } else { Err(format!("{} of {target}", acknowledged())) };
        self.until("acknowledged messages", HEALTHY_MAX, enough).await
    }

    /// Waits until all wanted pods are available, of the newest revision, and say that the cluster is healthy.
    pub async fn healthy(&self) -> Result<ClusterStatus, String> {
        // After a restart a pod is reached when its old address is forgotten, and an update restarts one after the other.
        let limit = HEALTHY_MAX + self.site.options.names_lag * self.site.pods().len() as u32;
        self.until("available pods", limit, || self.site.missing().map_or(Ok(()), Err)).await?;
        let began = Instant::now();
        loop {
            let why = match self.status(0).await {
                Ok(status) if status.health == ClusterHealth::Healthy => return Ok(status),
                Ok(status) => status.reasons.join("; "),
                Err(why) => why,
            };
            if began.elapsed() > HEALTHY_MAX {
                return Err(format!("the cluster is not healthy within {} s: {why}", HEALTHY_MAX.as_secs()));
            }
            sleep(LOOK).await;
        }
    }

    /// What a pod says of the cluster. The command fails if something is not served, and says everything nevertheless.
    pub async fn status(&self, ordinal: u32) -> Result<ClusterStatus, String> {
        let ended = self.site.run(ordinal, &["conclave", "cluster", "status", "--json"]).await?;
        let text = ended.as_ref().map(|output| output.stdout.clone()).unwrap_or_default();
        serde_json::from_slice(&text).map_err(|error| said(ended).err().unwrap_or_else(|| error.to_string()))
    }

    /// The pod whose node is the home of the talkers' room. Its loss is felt most.
    pub async fn home(&self) -> Result<u32, String> {
        let text = self.site.exec(0, &["conclave", "room", "show", ROOM, "--json"]).await?;
        let shown: RoomShown = serde_json::from_str(&text).map_err(|error| format!("{error}: {text}"))?;
        let status = self.status(0).await?;
        let peer = status.nodes.iter().find(|line| Some(line.node) == shown.home).map(|line| line.peer.as_str());
        let is_it = |pod: &Arc<Pod>| peer.is_some_and(|peer| peer.starts_with(&format!("{}.", pod.name)));
        let pod = self.site.pods().into_iter().find(is_it);
        pod.map(|pod| pod.ordinal).ok_or_else(|| format!("no pod is the home: {text}"))
    }

    /// Looks until it is so.
    pub async fn until<T>(&self, what: &str, limit: Duration, mut look: impl FnMut() -> Result<T, String>) -> Result<T, String> {
        let began = Instant::now();
        loop {
            match look() {
                Ok(found) => return Ok(found),
                Err(why) if began.elapsed() > limit => return Err(format!("{what}: not within {} s: {why}", limit.as_secs())),
                Err(_) => sleep(LOOK).await,
            }
        }
    }

    /// Waits until these pods are gone.
    pub async fn gone(&self, pods: &[Arc<Pod>]) -> Result<(), String> {
        let left = || pods.iter().find(|pod| !pod.standing.borrow().is_gone);
        self.until("the end of pods", HEALTHY_MAX, || left().map_or(Ok(()), |pod| Err(format!("{} is there", pod.name)))).await
    }

    /// Compares the talk with the invariants, and looks for a second cluster.
    pub async fn finish(&mut self) -> Result<PlayFigures, String> {
        self.talked(20).await?;
        for pod in self.site.pods() {
            let status = self.status(pod.ordinal).await?;
            if self.cluster.as_ref() != Some(&status.cluster) {
                return Err(format!("{} belongs to {}, and there was {:?}", pod.name, status.cluster, self.cluster));
            }
        }
        let talk = self.talk.as_mut().ok_or("nobody talks")?;
        settle(talk).await
    }

    /// Whether the kubelet had to start containers again.
    pub fn restarts(&self) -> Result<(), String> {
        let pods = self.site.all_pods();
        let wrong = pods.iter().find_map(|pod| {
            let standing = pod.standing.borrow();
            let why = match (standing.probe_kills, standing.restarts) {
                (1.., _) => "was killed by its probe",
                (0, 1..) if !self.may_restart => "ended by itself",
                (0, _) => return None,
            };
            Some(format!("{} {why}", pod.name))
        });
        wrong.map_or(Ok(()), Err)
    }
}

/// The domain of the clients, a history that keeps the whole play, and less work for the machine.
fn settings() -> [(&'static str, String); 4] {
    [
        ("CONCLAVE_DOMAIN", "localhost".to_owned()),
        ("CONCLAVE_HISTORY_MAX", "10000".to_owned()),
        ("CONCLAVE_PASSWORD_ITERATIONS", ITERATIONS_MIN.to_string()),
        ("CONCLAVE_SHARDS", "6".to_owned()),
    ]
}
