mod combinations;
mod gateway;
mod in_force;
mod released;
mod service;
mod sources;
mod unreadable;
mod values;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::Path;

use expect_test::expect;

use super::*;

const MINIMAL: &str = "domain = \"example.org\"\ncertificate = \"cert.pem\"\nkey = \"key.pem\"\n";

struct Loaded {
    outcome: Result<Settings, SettingsError>,
    directory: tempfile::TempDir,
}

fn load(file: &(impl AsRef<[u8]> + ?Sized), environment: &[(&str, &str)], flags: &[(&'static str, &str)]) -> Loaded {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("conclave.toml");
    std::fs::write(&path, file).unwrap();
    let environment: Vec<(OsString, OsString)> =
        environment.iter().map(|(name, value)| (OsString::from(name), OsString::from(value))).collect();
    Loaded { outcome: Settings::load(Some(&path), environment, &SettingFlags::of(flags)), directory }
}

impl Loaded {
    fn settings(self) -> Settings {
        self.outcome.unwrap()
    }

    fn complaints(self) -> String {
        let directory = format!("{}/", self.directory.path().display());
        self.outcome.unwrap_err().to_string().replace(&directory, "")
    }
}

/// The complaints about a file, without their heading and indentation. `KEYS` and `LIMITS` stand for the lists of valid keys, so
/// that a new setting changes no test.
fn complaints_of(file: &str) -> String {
    let error = load(file, &[], &[]).complaints();
    let lines = error.strip_prefix("the settings cannot be used\n").expect(file).split('\n');
    let complaints: Vec<&str> = lines.map(|line| line.strip_prefix("  ").expect(file)).collect();
    complaints.join("\n").replace(&key::Key::names(None), "KEYS").replace(&key::Key::names(Some("limits")), "LIMITS")
}
