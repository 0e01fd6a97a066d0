//! A directory and a loopback address that stand for one machine.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Command, ExitStatus};

use crate::log::KeptLog;
use crate::loopback::Loopback;
use crate::{Program, Serving, WITHOUT_TLS};

type StartHook = Box<dyn Fn(&mut Command) + Send>;

pub struct Machine {
    /// Has the settings, the cluster secret, the log and the data directory.
    pub home: PathBuf,
    pub data: PathBuf,
    pub peer: SocketAddr,
    /// The TOML that only this node gets. It must have no table.
    pub settings: String,
    /// The program of the node's next start.
    pub program: Program,
    pub(super) enter: SocketAddr,
    start_hooks: Vec<StartHook>,
    // Declared before `log` and `host`, so that the node ends first.
    process: Option<Serving>,
    log: KeptLog,
    host: Loopback,
}

impl Machine {
    pub(super) fn new(program: Program, home: PathBuf, secret: &str) -> Machine {
        fs::create_dir(&home).unwrap();
        fs::write(home.join("secret"), secret).unwrap();

        let mut host = Loopback::claim();
        Machine {
            data: home.join("data"),
            peer: host.free_address(),
            settings: String::new(),
            program,
            enter: host.free_address(),
            start_hooks: Vec::new(),
            process: None,
            log: KeptLog::new(home.join("stderr")),
            host,
            home,
        }
    }

    /// Lets `hook` change the command of each later start, for example to preload a faulty disk.
    pub fn on_start(&mut self, hook: impl Fn(&mut Command) + Send + 'static) {
        self.start_hooks.push(Box::new(hook));
    }

    /// Gives a stopped machine another loopback address.
    pub fn change_address(&mut self) {
        self.host = Loopback::claim();
        self.peer = self.host.free_address();
        self.enter = self.host.free_address();
    }

    /// Waits until the node exits by itself.
    #[track_caller]
    pub fn await_exit(&mut self) -> ExitStatus {
        self.take_node().wait()
    }

    pub fn lose_disk(&mut self) {
        self.crash();
        fs::remove_dir_all(&self.data).unwrap();
    }

    /// The files in a folder of the data directory that have this extension, sorted.
    pub fn files(&self, folder: &str, extension: &str) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.data.join(folder)).into_iter().flatten();
        let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        paths.retain(|path| path.extension().is_some_and(|found| found == extension));
        paths.sort();
        paths
    }

    pub(super) fn spawn(&mut self, shared_settings: &str) {
        assert!(!self.is_running(), "the node in {} runs already", self.home.display());

        let Machine { peer, enter, settings, .. } = &*self;
        let secret = self.home.join("secret");
        let settings = format!(
            "{WITHOUT_TLS}\
             peer_listen = '{peer}'\n\
             peer_advertise = '{peer}'\n\
             enter_listen = '{enter}'\n\
             cluster_secret_file = {secret:?}\n\
             {settings}\n\
             {shared_settings}"
        );

        self.log.rotate();
        let prepare = |command: &mut Command| self.start_hooks.iter().for_each(|hook| hook(command));
        self.process = Some(self.program.spawn_serve_with(&self.home, &settings, prepare));
    }

    pub(super) fn crash(&mut self) {
        self.process = None;
    }

    pub(super) fn is_running(&self) -> bool {
        self.process.is_some()
    }

    #[track_caller]
    pub(super) fn node(&self) -> &Serving {
        self.process.as_ref().expect("the node runs")
    }

    #[track_caller]
    pub(super) fn take_node(&mut self) -> Serving {
        self.process.take().expect("the node runs")
    }
}
