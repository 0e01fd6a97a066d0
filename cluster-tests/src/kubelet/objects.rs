//! The objects of Kubernetes, with the fields that the player obeys. What a manifest leaves out has the default of Kubernetes.

use serde::Deserialize;

#[derive(Deserialize, Clone, Debug)]
pub struct Metadata {
    pub name: String,
}

#[derive(Deserialize, Debug)]
#[serde(rename_all = "camelCase")]
pub struct Kustomization {
    pub resources: Vec<String>,
    #[serde(default)]
    pub config_map_generator: Vec<GeneratedMap>,
}

#[derive(Deserialize, Debug)]
pub struct GeneratedMap {
    pub name: String,
    #[serde(default)]
    pub literals: Vec<String>,
}

#[derive(Deserialize, Clone, Debug)]
pub struct ServiceObject {
    pub metadata: Metadata,
    pub spec: ServiceSpec,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct ServiceSpec {
    /// `None` makes a service headless: its name leads to the pods themselves.
    #[serde(rename = "clusterIP")]
    pub cluster_ip: Option<String>,
    #[serde(default)]
    pub publish_not_ready_addresses: bool,
    pub ports: Vec<ServicePort>,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct ServicePort {
    pub name: String,
    pub port: u16,
    pub target_port: Option<PortOf>,
}

#[derive(Deserialize, Clone, Debug)]
pub struct StatefulSet {
    pub metadata: Metadata,
    pub spec: SetSpec,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct SetSpec {
    pub service_name: String,
    pub replicas: u32,
    pub pod_management_policy: String,
    #[serde(default)]
    pub min_ready_seconds: u64,
    pub template: Template,
}

#[derive(Deserialize, Clone, Debug)]
pub struct Template {
    pub spec: PodSpec,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct PodSpec {
    #[serde(default = "grace")]
    pub termination_grace_period_seconds: u64,
    pub security_context: SecurityContext,
    pub containers: Vec<ContainerSpec>,
    #[serde(default)]
    pub volumes: Vec<VolumeObject>,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct SecurityContext {
    pub run_as_user: u32,
    pub run_as_group: u32,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct ContainerSpec {
    #[serde(default)]
    pub args: Vec<String>,
    #[serde(default)]
    pub env_from: Vec<EnvFrom>,
    #[serde(default)]
    pub env: Vec<Env>,
    pub ports: Vec<ContainerPort>,
    pub liveness_probe: Probe,
    pub readiness_probe: Probe,
    pub lifecycle: Lifecycle,
    #[serde(default)]
    pub volume_mounts: Vec<VolumeMount>,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct EnvFrom {
    pub config_map_ref: Metadata,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct Env {
    pub name: String,
    pub value: Option<String>,
    pub value_from: Option<ValueFrom>,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct ValueFrom {
    pub field_ref: FieldRef,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct FieldRef {
    pub field_path: String,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct ContainerPort {
    pub name: String,
    pub container_port: u16,
}

/// A port by its number, or by its name in the container.
#[derive(Deserialize, Clone, Debug)]
#[serde(untagged)]
pub enum PortOf {
    Number(u16),
    Name(String),
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct Probe {
    pub http_get: HttpGet,
    #[serde(default = "period")]
    pub period_seconds: u64,
    #[serde(default = "one")]
    pub timeout_seconds: u64,
    #[serde(default = "failures")]
    pub failure_threshold: u32,
}

#[derive(Deserialize, Clone, Debug)]
pub struct HttpGet {
    pub path: String,
    pub port: PortOf,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct Lifecycle {
    pub pre_stop: LifecycleHook,
}

#[derive(Deserialize, Clone, Debug)]
pub struct LifecycleHook {
    pub exec: Exec,
}

#[derive(Deserialize, Clone, Debug)]
pub struct Exec {
    pub command: Vec<String>,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct VolumeMount {
    pub name: String,
    pub mount_path: String,
    #[serde(default)]
    pub read_only: bool,
}

#[derive(Deserialize, Clone, Debug)]
pub struct VolumeObject {
    pub name: String,
    pub secret: Option<SecretSource>,
}

#[derive(Deserialize, Clone, Debug)]
#[serde(rename_all = "camelCase")]
pub struct SecretSource {
    pub secret_name: String,
}

fn grace() -> u64 {
    30
}

fn period() -> u64 {
    10
}

fn one() -> u64 {
    1
}

fn failures() -> u32 {
    3
}

impl ContainerSpec {
    pub fn port(&self, port: &PortOf) -> Result<u16, String> {
        match port {
            PortOf::Number(number) => Ok(*number),
            PortOf::Name(name) => {
                let named = self.ports.iter().find(|port| port.name == *name);
                named.map(|port| port.container_port).ok_or_else(|| format!("the container has no port with the name {name}"))
            }
        }
    }
}
