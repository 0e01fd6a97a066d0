//! The operator names wrong nodes and wrong directories, and starts clones of its machines.

use std::time::Duration;

use super::backups::Backup;
use super::plan::Mistake;
use super::site::{NODE_MAX, Site};
use super::{Finding, Violation};
use crate::arena::place::free_address;

/// How long clones run. They need a moment to start, and then dial the original nodes several times.
const CLONES_RUN: Duration = Duration::from_secs(4);

impl Mistake {
    fn command(self) -> &'static str {
        match self {
            Mistake::RemoveUnknownNode => "cluster remove",
            Mistake::DrainUnknownNode => "cluster drain",
            Mistake::UndrainUnknownNode => "cluster undrain",
            Mistake::InitMember => "cluster init",
            Mistake::RestoreOverMember => "backup restore",
            Mistake::AcceptLossWhileRunning => "cluster accept-loss",
            Mistake::CompactWhileRunning => "disk",
        }
    }
}

impl Site {
    pub fn make_mistake(&mut self, mistake: Mistake) -> Result<(), Finding> {
        let argument = match mistake {
            Mistake::RemoveUnknownNode | Mistake::DrainUnknownNode | Mistake::UndrainUnknownNode => Some(NODE_MAX.to_string()),
            Mistake::InitMember | Mistake::AcceptLossWhileRunning => None,
            Mistake::CompactWhileRunning => Some("--compact".to_owned()),
            Mistake::RestoreOverMember => {
                self.back_up()?;
                self.backup.as_ref().map(Backup::path)
            }
        };

        let outcome = self.run(mistake.command(), argument.as_deref().as_slice())?;
        if outcome.is_ok() {
            return Err(Violation::WrongAnswer.found(format!("the program did not refuse: {}", outcome.output)));
        }
        Ok(())
    }

    pub fn start_clones(&mut self) -> Result<(), Finding> {
        // Nodes cannot tell the clone of a disconnected node from its restart.
        if !self.troubles.impaired.is_empty() || !self.troubles.leaving.is_empty() || !self.run("cluster wait", &[])?.is_ok() {
            return self.skip("not all nodes are connected");
        }

        let mut clones = Vec::new();
        for node in self.sound() {
            let clone = self.arena.nodes_ever().into_iter().fold(NODE_MAX, u32::max) + 1;
            let dir = self.arena.node_dir(clone);
            self.note(&format!("{} is a clone of node {node}", dir.display()));

            self.arena.copy_frozen(node, &self.arena.node_dir(node), &dir)?;
            self.place(clone, free_address())?;
            self.arena.strike_off(clone)?;
            if self.arena.other.is_some() {
                self.arena.exchange_program(clone)?;
            }
            clones.push(clone);
        }

        clones.iter().try_for_each(|clone| self.arena.spawn(*clone, true))?;
        std::thread::sleep(CLONES_RUN);
        self.check_service()?;
        Ok(clones.iter().try_for_each(|clone| self.kill(*clone))?)
    }
}
