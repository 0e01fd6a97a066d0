//! Reads the manifests: those of a directory with a `kustomization.yaml`, or a file that `kubectl kustomize` has rendered.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use yaml_rust2::{Yaml, YamlLoader};

use super::objects::{Kustomization, ServiceObject, StatefulSet};

/// The objects that the player needs.
pub struct Manifests {
    pub set: StatefulSet,
    pub services: Vec<ServiceObject>,
    /// Whether pods have their names before they are ready.
    pub names_all: bool,
    /// The data of each ConfigMap, by its name.
    pub config: BTreeMap<String, BTreeMap<String, String>>,
}

#[derive(Deserialize)]
struct ConfigMap {
    metadata: super::objects::Metadata,
    #[serde(default)]
    data: BTreeMap<String, String>,
}

impl Manifests {
    /// Reads a directory or a rendered file.
    pub fn read(path: &Path) -> Result<Manifests, String> {
        let mut config = BTreeMap::new();
        let documents = if path.is_dir() {
            let of = path.join("kustomization.yaml");
            let kustomization: Kustomization = only(of_kind(&load(&of)?, "Kustomization", &of)?, "Kustomization", &of)?;
            for map in kustomization.config_map_generator {
                let pairs = map.literals.iter().map(|literal| literal.split_once('=').ok_or(literal));
                let data = pairs.map(|pair| pair.map(|(key, value)| (key.to_owned(), value.to_owned())));
                let data = data.collect::<Result<_, _>>().map_err(|literal| format!("{}: no = in {literal}", of.display()))?;
                config.insert(map.name, data);
            }
            let documents = kustomization.resources.iter().map(|resource| load(&path.join(resource)));
            documents.collect::<Result<Vec<_>, _>>()?.concat()
        } else {
            load(path)?
        };
        for map in of_kind::<ConfigMap>(&documents, "ConfigMap", path)? {
            config.insert(map.metadata.name, map.data);
        }
        let set: StatefulSet = only(of_kind(&documents, "StatefulSet", path)?, "StatefulSet", path)?;
        let services: Vec<ServiceObject> = of_kind(&documents, "Service", path)?;
        if set.spec.pod_management_policy != "Parallel" {
            return Err(format!("{}: the player starts pods only as `podManagementPolicy: Parallel` says", path.display()));
        }
        let is_headless = |service: &&ServiceObject| service.spec.cluster_ip.as_deref() == Some("None");
        let headless = services.iter().find(|service| service.metadata.name == set.spec.service_name);
        let with_all = headless.filter(is_headless).map(|headless| headless.spec.publish_not_ready_addresses);
        let names_all =
            with_all.ok_or_else(|| format!("{}: there is no headless service {}", path.display(), set.spec.service_name))?;
        Ok(Manifests { set, services, names_all, config })
    }
}

fn of_kind<T: DeserializeOwned>(documents: &[Value], kind: &str, path: &Path) -> Result<Vec<T>, String> {
    let of_kind = documents.iter().filter(|document| document["kind"] == kind);
    let read = of_kind.map(|document| serde_json::from_value(document.clone()));
    read.collect::<Result<_, _>>().map_err(|error| format!("{}: {kind}: {error}", path.display()))
}

fn only<T>(mut found: Vec<T>, what: &str, path: &Path) -> Result<T, String> {
    match (found.pop(), found.len()) {
        (Some(one), 0) => Ok(one),
        _ => Err(format!("{}: exactly one {what} is needed", path.display())),
    }
}

fn load(path: &Path) -> Result<Vec<Value>, String> {
    let text = std::fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let documents = YamlLoader::load_from_str(&text).map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(documents.iter().map(json).collect())
}

/// YAML and JSON have the same values here, and serde reads JSON.
fn json(yaml: &Yaml) -> Value {
    match yaml {
        Yaml::Integer(number) => Value::from(*number),
        Yaml::Boolean(is) => Value::from(*is),
        Yaml::String(text) | Yaml::Real(text) => Value::from(text.as_str()),
        Yaml::Array(items) => items.iter().map(json).collect(),
        Yaml::Hash(pairs) => {
            let pairs = pairs.iter().map(|(key, value)| (key.as_str().unwrap_or_default().to_owned(), json(value)));
            Value::Object(pairs.collect())
        }
        // The manifests use no aliases.
        Yaml::Alias(_) | Yaml::Null | Yaml::BadValue => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_numbers_of_the_manifests_are_read() {
        let manifests = Manifests::read(&super::super::manifests_default()).unwrap();
        let spec = &manifests.set.spec;
        assert_eq!((spec.replicas, spec.pod_management_policy.as_str()), (3, "Parallel"));
        let container = &spec.template.spec.containers[0];
        assert_eq!(container.port(&container.readiness_probe.http_get.port), Ok(9222));
        assert_eq!(container.liveness_probe.failure_threshold, 6);
        assert!(manifests.config.values().any(|data| data.contains_key("CONCLAVE_DOMAIN")));
        assert!(manifests.names_all, "nodes need each other to become ready");
    }
}
