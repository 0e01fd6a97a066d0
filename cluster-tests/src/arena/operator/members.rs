//! The operator adds and removes nodes.

use std::net::SocketAddr;

use conclave_daemon::admin::cluster::NodeStands;
use conclave_preload::LimitedVolume;

use super::console::{Outcome, poll};
use super::plan::{Impairment, Target};
use super::site::Site;
use super::space::{ROOMY, TINY};
use super::{Finding, Violation};
use crate::arena::place::free_address;
use crate::arena::wait::START_LIMIT;

impl Site {
    pub fn add(&mut self, small_disk: bool) -> Result<(), Finding> {
        let address = match self.predecessor() {
            Some(lost) => self.inherit_address(lost)?,
            None => free_address(),
        };

        let node = self.invite(address, if small_disk { TINY } else { ROOMY })?;
        if self.arena.other.is_some() {
            self.arena.exchange_program(node)?;
        }
        self.start(&[node])
    }

    /// The lost node that the next new one succeeds.
    pub fn predecessor(&self) -> Option<u32> {
        let is_vacant =
            |node: &u32| self.impairment(*node) == Some(Impairment::LostDisk) && !self.troubles.succeeded.contains(node);
        self.staying().into_iter().find(is_vacant).filter(|_| self.setup.reuses_addresses)
    }

    /// The cluster removes a node that is down as soon as a new one has its address.
    fn inherit_address(&mut self, lost: u32) -> Result<SocketAddr, String> {
        poll(START_LIMIT, &format!("node {lost} is down"), || {
            let is_listed_as_up = self.status()?.nodes.iter().any(|line| line.node == lost && line.stands != NodeStands::Down);
            if is_listed_as_up { Err("the status does not say so".to_owned()) } else { Ok(()) }
        })?;

        self.note(&format!("the next node succeeds node {lost}"));
        self.troubles.succeeded.insert(lost);
        self.arena.with(lost, |life| Ok(life.place.peers.found_at))
    }

    /// Adds nodes to a new cluster, all at once.
    pub fn grow_to(&mut self, count: usize) -> Result<(), Finding> {
        let new = (1..count).map(|_| self.invite(free_address(), ROOMY)).collect::<Result<Vec<_>, _>>()?;
        self.start(&new)
    }

    fn invite(&mut self, address: SocketAddr, volume: LimitedVolume) -> Result<u32, Finding> {
        let invitation = poll(START_LIMIT, "an invitation", || {
            let by = self.next_node()?;
            self.arena.invite_to(by, address)
        });
        let invitation = invitation.map_err(|why| Violation::Outage.found(why))?;
        self.note(&format!("node {} joins, with a volume of {} bytes", invitation.node, volume.size));

        self.arena.join(&invitation)?;
        self.arena.set_volume(invitation.node, Some(volume))?;
        self.arena.set_clock(invitation.node, self.troubles.clocks_ahead_ms, 0)?;
        self.delay_downloads(self.troubles.delayed)?;
        Ok(invitation.node)
    }

    pub fn remove(&mut self, target: Target, waits: bool) -> Result<(), Finding> {
        let node = self.choose(target)?;
        self.run("cluster remove", &[&node.to_string(), "--dry-run"])?;
        if !self.troubles.may_leave(node) && self.is_being_removed(node)? {
            return Err(Violation::WrongAnswer.found(format!("a dry run has removed node {node}")));
        }

        let outcome = self.ask_to_remove(node, waits.then_some("--wait").as_slice())?;
        if waits && outcome.is_ok() {
            self.retire(node)?;
        }
        Ok(())
    }

    pub fn ask_to_remove(&mut self, node: u32, options: &[&str]) -> Result<Outcome, Finding> {
        if self.impairment(node).is_some() {
            self.excuse_unnoticed_damage(node)?;
        }
        self.troubles.named_for_removal.insert(node);
        let was_leaving = !self.troubles.leaving.insert(node);
        // This fails if the node does not run, which does not matter.
        let _ = self.arena.expect_end(node);

        let number = node.to_string();
        let mut arguments = [&[number.as_str()], options].concat();
        let mut outcome = self.run("cluster remove", &arguments)?;
        if outcome.asks_for("--yes") {
            // The operator gives up fault tolerance, but still accepts no loss and no outage.
            arguments.push("--yes");
            outcome = self.run("cluster remove", &arguments)?;
        }

        if !outcome.is_ok() && !was_leaving && !self.is_being_removed(node)? {
            self.troubles.leaving.remove(&node);
        }
        Ok(outcome)
    }

    fn is_being_removed(&self, node: u32) -> Result<bool, String> {
        Ok(self.status()?.nodes.iter().find(|line| line.node == node).is_none_or(|line| line.stands == NodeStands::Leaving))
    }

    /// The removal may be over by now, or may never have begun.
    pub fn cancel_removal(&mut self) -> Result<(), Finding> {
        let node = self.troubles.leaving.last().or(self.troubles.named_for_removal.last()).copied().unwrap_or(1);
        if self.run("cluster remove", &[&node.to_string(), "--cancel"])?.is_ok() {
            self.troubles.leaving.remove(&node);
            self.troubles.named_for_removal.remove(&node);
            // This fails if the node does not run.
            let _ = self.arena.expect_life(node);
        }
        Ok(())
    }

    /// Destroys the machines that the status no longer lists, as `remove` advises.
    pub fn retire_removed(&mut self) -> Result<(), String> {
        let mut named = self.arena.nodes();
        named.retain(|node| self.troubles.may_leave(*node));
        if named.is_empty() {
            return Ok(());
        }

        let status = self.status()?;
        for node in named {
            match status.nodes.iter().find(|line| line.node == node) {
                None => self.retire(node)?,
                Some(line) if line.stands == NodeStands::Leaving => self.troubles.leaving.extend([node]),
                Some(_) => {}
            }
        }
        Ok(())
    }

    fn retire(&mut self, node: u32) -> Result<(), String> {
        self.note(&format!("node {node} is gone"));
        self.troubles.leaving.remove(&node);
        self.troubles.impaired.remove(&node);
        self.arena.strike_off(node)?;
        self.kill(node)
    }
}
