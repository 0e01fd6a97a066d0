//! The file with the reports of all parts, and with what they were measured on.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::{fmt, fs};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use super::Part;
use crate::Result;
use crate::client::between;
use crate::report::Report;

const FILE: &str = "headline.json";

const PEER_PACKAGES: [&str; 3] = ["ejabberd", "prosody", "etcd-server"];

#[derive(Serialize, Deserialize)]
pub struct Results {
    setup: Setup,
    pub runs: BTreeMap<Part, Run>,
}

#[derive(PartialEq, Serialize, Deserialize)]
pub struct Setup {
    version: String,
    /// Tells two builds of one version apart.
    sha256: String,
    peers: Vec<String>,
    processor: String,
    cores: usize,
}

#[derive(Serialize, Deserialize)]
pub struct Run {
    pub command: String,
    pub seconds: u64,
    pub report: Report,
}

impl Results {
    pub fn new(setup: Setup) -> Results {
        Results { setup, runs: BTreeMap::new() }
    }

    /// The saved results, if there are any. Refuses to mix two setups.
    pub fn resume(dir: &Path, setup: Setup) -> Result<Results> {
        let path = dir.join(FILE);
        if !path.exists() {
            return Ok(Results::new(setup));
        }

        let saved = Results::read(dir)?;
        if saved.setup != setup {
            let advice = "leave out --only, or name another --out";
            return Err(format!("{} is of another build, peer or machine; {advice}", path.display()).into());
        }
        Ok(saved)
    }

    pub fn read(dir: &Path) -> Result<Results> {
        let path = dir.join(FILE);
        let json = fs::read(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        Ok(serde_json::from_slice(&json).map_err(|error| format!("cannot parse {}: {error}", path.display()))?)
    }

    /// Renames a new file, so that a full disk leaves the earlier parts intact.
    pub fn save(&self, dir: &Path) -> Result<()> {
        let path = dir.join(FILE);
        let new = path.with_extension("new");
        let saved = fs::write(&new, serde_json::to_string(self)? + "\n").and_then(|()| fs::rename(&new, &path));
        Ok(saved.map_err(|error| format!("cannot write {}: {error}", path.display()))?)
    }
}

impl fmt::Display for Results {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Setup { version, sha256, peers, processor, cores } = &self.setup;
        writeln!(f, "Program: {version}, SHA-256 {sha256}")?;
        writeln!(f, "Peers: {}", peers.join(", "))?;
        writeln!(f, "Machine: {cores} cores of {processor}")?;

        for Run { command, seconds, report } in self.runs.values() {
            write!(f, "\n== {command} ({seconds} s)\n{report}")?;
        }
        Ok(())
    }
}

impl Setup {
    pub fn detect(program: &Path) -> Result<Setup> {
        let peers = output(Command::new("dpkg-query").args(["-W", "-f", "${Package} ${Version}\n"]).args(PEER_PACKAGES))
            .map_err(|error| format!("{error}; install the peers with `apt-get install {}`", PEER_PACKAGES.join(" ")))?;
        let digits = hex::encode(Sha256::digest(fs::read(program)?));
        let cpuinfo = fs::read_to_string("/proc/cpuinfo")?;

        Ok(Setup {
            version: output(Command::new(program).arg("--version"))?,
            sha256: digits,
            peers: peers.lines().map(str::to_owned).collect(),
            processor: between(&cpuinfo, "model name\t: ", "\n").unwrap_or(std::env::consts::ARCH).to_owned(),
            cores: std::thread::available_parallelism()?.get(),
        })
    }
}

fn output(command: &mut Command) -> Result<String> {
    let name = command.get_program().display().to_string();
    let output = command.output().map_err(|error| format!("cannot run {name}: {error}"))?;
    if !output.status.success() {
        return Err(format!("{name} failed: {}", String::from_utf8_lossy(&output.stderr).trim()).into());
    }
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn build(sha256: &str) -> Setup {
        Setup { version: "1".to_owned(), sha256: sha256.to_owned(), peers: Vec::new(), processor: String::new(), cores: 2 }
    }

    #[test]
    fn only_the_same_build_adds_to_saved_results() {
        let dir = tempfile::tempdir().unwrap();
        let mut results = Results::resume(dir.path(), build("a")).unwrap();
        results.runs.insert(Part::Day, Run { command: "load day".to_owned(), seconds: 1, report: Report::default() });
        results.save(dir.path()).unwrap();

        assert!(Results::resume(dir.path(), build("a")).unwrap().runs.contains_key(&Part::Day));
        assert!(Results::resume(dir.path(), build("b")).is_err_and(|error| error.to_string().contains("another build")));
    }
}
