//! `conclave drill --live` on a `conclave dev`.

use std::fs::{File, OpenOptions};
use std::process::Command;

use rustix::fs::{CWD, Mode, mkfifoat};

use crate::Dev;

/// Shell commands that kill and start the nodes of a [`Dev`]. The started nodes end when this is dropped.
pub struct NodeCommands {
    pub kill: String,
    pub start: String,
    _pipe: File,
}

impl Dev {
    /// A drill at the first node, whose clients connect to `addresses`.
    pub fn live_drill(&self, addresses: &[String]) -> Command {
        let mut command = self.program.at(&self.node_dir(1), &["drill", "--live", "--at", &addresses.join(",")]);
        command.arg("--ca-file").arg(self.dir.path().join("ca.pem"));
        command
    }

    /// The address for clients of each node.
    pub fn doors(&self) -> Vec<String> {
        (0..self.nodes().as_array().unwrap().len()).map(|index| self.address(index, "c2s").to_string()).collect()
    }

    /// A started node has the ports that the system chose for its predecessor.
    pub fn node_commands(&self) -> NodeCommands {
        let dir = self.dir.path();
        for index in 0..self.doors().len() {
            let ports = format!("--c2s {} --http {}", self.address(index, "c2s"), self.address(index, "http"));
            std::fs::write(dir.join(format!("ports{}", index + 1)), ports).unwrap();
            std::fs::write(dir.join(format!("pid{}", index + 1)), self.process_of(index).to_string()).unwrap();
        }

        mkfifoat(CWD, dir.join("pipe"), Mode::RUSR | Mode::WUSR).unwrap();
        let pipe = OpenOptions::new().read(true).write(true).open(dir.join("pipe")).unwrap();

        let serve = format!("{} serve --config node{{node}}/conclave.toml $(cat ports{{node}}) --end-with-stdin", self.program.0);
        NodeCommands {
            kill: format!("cd {} && kill -9 $(cat pid{{node}})", dir.display()),
            start: format!("cd {}; setsid {serve} <pipe >>restarts.log 2>&1 & echo $! >pid{{node}}", dir.display()),
            _pipe: pipe,
        }
    }
}

impl NodeCommands {
    pub fn flags(&self) -> [&str; 4] {
        ["--kill", &self.kill, "--start", &self.start]
    }
}
