//! The operator stops and starts nodes. It stops one as soon as a command allows that, and looks at nothing else.

use std::fs;
use std::path::PathBuf;
use std::time::Instant;

use super::console::{COMMAND_MAX, PATIENCE, POLL_PAUSE};
use super::plan::{Check, Impairment, Purpose, Target};
use super::site::Site;
use super::{Finding, Violation};
use crate::arena::versions::END_MAX;
use crate::arena::wait::START_LIMIT;

impl Site {
    /// Starts these nodes, and waits until they serve. One that is being removed may exit instead, or never hear from its peers.
    pub fn start(&mut self, nodes: &[u32]) -> Result<(), Finding> {
        for node in nodes {
            self.arena.spawn(*node, self.troubles.named_for_removal.contains(node))?;
            self.troubles.impaired.remove(node);
        }

        for node in nodes {
            let is_leaving = self.troubles.leaving.contains(node);
            match self.arena.await_serving(*node, if is_leaving { PATIENCE } else { START_LIMIT }) {
                Ok(()) => {}
                Err(why) if is_leaving => self.note(&why),
                Err(why) => return Err(Violation::Outage.found(why)),
            }
        }
        Ok(())
    }

    /// Ends the process of a node, if it has one. All its writes stay, so that the run may change its files.
    pub fn kill(&self, node: u32) -> Result<(), String> {
        // This fails if the node has exited already.
        let _ = self.arena.kill(node);
        self.arena.await_end(node, END_MAX)?;
        self.arena.with(node, |life| life.base.disk.forgive().map_err(|error| error.to_string()))
    }

    /// Stops a node in order. In a run with two programs, it also installs the new one.
    pub fn shut_down(&mut self, node: u32) -> Result<(), String> {
        self.note(&format!("stopping node {node}"));
        self.excuse_if_leaving(node)?;
        if self.impairment(node).is_some() {
            self.power_off(node)?;
        } else if self.arena.tell_to_end(node).is_ok() {
            self.arena.await_end(node, END_MAX)?;
        }
        self.kill(node)?;
        self.troubles.impaired.insert(node, Impairment::Down);

        if self.arena.other.is_some() && !self.arena.with_other_program().contains(&node) {
            self.arena.exchange_program(node)?;
        }
        Ok(())
    }

    pub fn stop(&mut self, target: Target, check: Check, purpose: Purpose) -> Result<(), Finding> {
        let node = self.choose(target)?;
        if !self.may_stop(node, check)? || !self.nodes_with_disks().contains(&node) {
            return self.skip("the node may not stop, or has lost its disk");
        }
        self.shut_down(node)?;

        match purpose {
            Purpose::Restart => {}
            Purpose::Compact => self.run_at(node, "disk", &["--compact"])?.demand()?,
            Purpose::AcceptLoss => self.accept_loss(node)?,
            Purpose::StayDown => return Ok(()),
            Purpose::Replace => return self.replace(node),
        }
        self.start(&[node])
    }

    fn may_stop(&mut self, node: u32, check: Check) -> Result<bool, Finding> {
        let number = node.to_string();
        match check {
            Check::Wait => {
                let agrees = self.run("cluster wait", &[])?.is_ok();
                self.retire_removed()?;

                // `wait` ignores alarms, and also agrees on one or two nodes.
                Ok(agrees && self.troubles.impaired.is_empty() && self.survives_without(node)?)
            }
            Check::CanStop => {
                let start = Instant::now();
                while !self.run("cluster can-stop", &[&number])?.is_ok() {
                    if start.elapsed() > PATIENCE / 2 {
                        return Ok(false);
                    }
                    std::thread::sleep(POLL_PAUSE);
                }
                Ok(true)
            }
            // A drain lets the last serving node stop, because that is how a whole cluster stops.
            Check::DrainWhenSafe if self.staying().len() <= 2 => Ok(false),
            Check::DrainWhenSafe => Ok(self.run("cluster drain", &[&number, "--when-safe", "--wait"])?.is_ok()),
        }
    }

    pub fn accept_loss(&mut self, node: u32) -> Result<(), Finding> {
        self.run_at(node, "cluster accept-loss", &["--archives"])?.demand()
    }

    fn replace(&mut self, node: u32) -> Result<(), Finding> {
        self.troubles.impaired.insert(node, Impairment::LostDisk);
        self.excuse_unnoticed_damage(node)?;
        self.add(false)?;
        self.ask_to_remove(node, &[]).map(drop)
    }

    pub fn drain(&mut self, target: Target) -> Result<(), Finding> {
        let node = self.choose(target)?;
        self.run("cluster drain", &[&node.to_string(), "--if-safe"]).map(drop)
    }

    /// The nodes are children of this process, so the roll's shell command asks for each restart by a file.
    pub fn roll(&mut self) -> Result<(), Finding> {
        let limit = if self.troubles.impaired.is_empty() && self.troubles.leaving.is_empty() { COMMAND_MAX } else { PATIENCE };
        let command = format!("touch '{}'", self.restart_request("{node}").display());
        self.run_for(limit, "cluster roll", &["--run", &command])?;
        self.restart_for_roll()
    }

    pub fn restart_for_roll(&mut self) -> Result<(), Finding> {
        for node in self.nodes_with_disks() {
            if fs::remove_file(self.restart_request(&node.to_string())).is_ok() {
                self.shut_down(node)?;
                self.start(&[node])?;
            }
        }
        Ok(())
    }

    fn restart_request(&self, node: &str) -> PathBuf {
        self.arena.dir().join(format!("restart.{node}"))
    }
}
