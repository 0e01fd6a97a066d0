//! A directory and a loopback address that stand for one machine.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use conclave_node::loopback::{free_port, own_host};
use conclave_preload::{Clock, Disk, Orders};
use conclave_testkit::{Program, Serving, WITHOUT_TLS};
use rustix::process::Signal;

/// Runs the program that is installed on the machine.
const INSTALLED: Program = Program(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/slow/manual/bin/conclave"));

pub struct Addresses {
    pub peer: SocketAddr,
    pub enter: SocketAddr,
}

impl Addresses {
    /// Picks a new host for the machine in `home`. A link of that name leads `ssh` and `scp` there.
    pub fn assign(home: &Path) -> Addresses {
        let host = own_host();
        symlink(home, home.with_file_name(host.to_string())).unwrap();

        let held = [free_port(host).unwrap(), free_port(host).unwrap()];
        let [peer, enter] = held.map(|port| port.local_addr().unwrap());
        Addresses { peer, enter }
    }
}

pub struct Machine {
    /// The operator's working directory, with the settings, the program and the data directory.
    pub home: PathBuf,
    pub addresses: Addresses,
    pub clock: Clock,
    /// The disk that the next start uses in place of the real one.
    pub disk: Option<Disk>,
    pub process: Option<Serving>,
}

impl Machine {
    pub fn new(home: PathBuf, program: &Path, secret: &str) -> Machine {
        fs::create_dir(&home).unwrap();
        symlink(program.canonicalize().unwrap(), home.join("program")).unwrap();
        fs::write(home.join("secret"), secret).unwrap();

        let clock = Clock::new(&home.join("clock")).unwrap();
        Machine { addresses: Addresses::assign(&home), home, clock, disk: None, process: None }
    }

    pub fn data(&self) -> PathBuf {
        self.home.join("data")
    }

    #[track_caller]
    pub fn node(&self) -> &Serving {
        self.process.as_ref().unwrap()
    }

    /// Starts the node, and returns at once. `shared` has the settings that are equal on all machines.
    pub fn spawn(&mut self, shared: &str) {
        assert!(self.process.is_none(), "the node in {} runs already", self.home.display());
        let Addresses { peer, enter } = self.addresses;
        let secret = self.home.join("secret");
        let settings = format!(
            "{WITHOUT_TLS}\
             peer_listen = '{peer}'\n\
             peer_advertise = '{peer}'\n\
             enter_listen = '{enter}'\n\
             cluster_secret_file = {secret:?}\n\
             {shared}"
        );

        let mut command = Command::new(INSTALLED.0);
        command.env("MACHINE", &self.home);
        self.clock.preload(&mut command);
        if let Some(disk) = &self.disk {
            disk.preload(&mut command, &Orders::default()).unwrap();
        }

        let variables = Vec::from_iter(command.get_envs().filter_map(|(name, value)| name.to_str().zip(value?.to_str())));
        self.process = Some(INSTALLED.spawn_serve(&self.home, &settings, &variables));
    }

    pub fn stop(&mut self) {
        let mut node = self.process.take().unwrap();
        assert!(node.end(Signal::TERM).success(), "{}", node.said());
    }

    pub fn crash(&mut self) {
        self.process = None;
    }

    pub fn lose_disk(&mut self) {
        self.crash();
        fs::remove_dir_all(self.data()).unwrap();
    }

    /// The files in a folder of the data directory that have this extension, sorted.
    pub fn files(&self, folder: &str, extension: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.data().join(folder)).into_iter().flatten();
        let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
        paths.retain(|path| path.extension().is_some_and(|found| found == extension));
        paths.sort();
        paths
    }
}
