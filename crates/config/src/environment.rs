//! Settings from environment variables. A variable's name is `CONCLAVE_` plus the key in capitals. Commas separate the items of a
//! list.

use std::ffi::OsString;

use super::complaint::{Complaint, Complaints, ValueSource};
use super::key::Key;
use super::value::{Given, Value};

/// Environment variables that begin with `CONCLAVE_` but are not settings. Other code reads them.
const OTHERS: &[&str] = &[
    // The settings file, if no flag names it.
    "CONCLAVE_CONFIG",
    // The account password for the `conclave user` commands.
    "CONCLAVE_PASSWORD",
    // Names a deliberate bug to enable in a debug build, to check that the tests catch it.
    #[cfg(debug_assertions)]
    "CONCLAVE_PLANTED",
    // The duration of the test in which one account tries to exhaust the server's resources.
    "CONCLAVE_GREEDY_SECONDS",
    // Additional directories of scenario scripts for the tests.
    "CONCLAVE_SCENARIOS",
];

/// Reads the settings in the environment. An unknown variable that begins with `CONCLAVE_` adds an error to `complaints`.
pub(super) fn read(
    environment: impl IntoIterator<Item = (OsString, OsString)>,
    given: &mut Vec<Given>,
    complaints: &mut Complaints,
) {
    for (name, value) in environment {
        let Some(name) = name.to_str().filter(|name| name.starts_with("CONCLAVE_") && !OTHERS.contains(name)) else { continue };
        let place = ValueSource::Variable(name.to_owned());
        match (Key::all().find(|key| key.variable() == name), value.into_string()) {
            (None, _) if is_service_link(name) => {}
            (None, _) => complaints.push(Complaint::new(place, unknown(name))),
            (Some(_), Err(_)) => complaints.push(Complaint::new(place, "its value is not UTF-8")),
            (Some(key), Ok(words)) => given.push(Given { key, value: Value::Words(words), place }),
        }
    }
}

/// The name of the environment variable for the setting `name`.
pub fn variable_of(name: &str) -> String {
    format!("CONCLAVE_{}", name.to_uppercase())
}

/// Whether Kubernetes generated the variable. Kubernetes sets several variables for each service in the namespace. For a service
/// "conclave-clients", they include `CONCLAVE_CLIENTS_SERVICE_HOST`, `CONCLAVE_CLIENTS_SERVICE_PORT_C2S` and
/// `CONCLAVE_CLIENTS_PORT_5222_TCP_ADDR`.
fn is_service_link(name: &str) -> bool {
    name.ends_with("_SERVICE_HOST") || name.ends_with("_PORT") || name.contains("_PORT_")
}

fn unknown(variable: &str) -> String {
    if let Some(similar) = Key::similar_to(variable.trim_start_matches("CONCLAVE_")) {
        return format!("unknown setting; did you mean {}?", similar.variable());
    }
    let names: Vec<String> = Key::all().map(Key::variable).collect();
    format!("unknown setting; valid variables: {}", names.join(", "))
}
