//! How nodes with empty data directories form exactly one cluster.
//!
//! A new node asks all seeds. If one of them belongs to a cluster, the node joins that cluster. If all are new and list the same
//! seeds, the lexicographically first seed creates the cluster. A seed that does not reply may be a member, so the node waits for
//! it. No timeout ever makes a node create a cluster.

use std::collections::{BTreeMap, BTreeSet};

/// What a new node tells others about itself.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Newcomer {
    /// A random id of this process. The node recognises itself among the seeds when a reply carries this id.
    pub id: Vec<u8>,
    /// The address at which other nodes will reach this node, as `host:port`.
    pub peer: String,
    /// The seed addresses in the node's settings.
    pub seeds: Vec<String>,
    /// The domain of the accounts.
    pub domain: String,
    /// The domain of the rooms.
    pub service_domain: String,
}

/// A seed's reply to a new node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SeedReply {
    /// No usable reply. The string says why.
    Nothing(String),
    /// The seed is a new node too.
    New(Newcomer),
    /// The seed belongs to a cluster.
    Member {
        /// The name of the cluster.
        cluster: String,
        /// The domain of the accounts.
        domain: String,
        /// The domain of the rooms.
        service_domain: String,
    },
}

/// What a new node does next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FormationStep {
    /// Join the cluster through this seed.
    Enter(String),
    /// Create the cluster.
    Found,
    /// Wait, and ask again. The string gives the reason.
    Wait(String),
}

/// A new node that looks for its cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Forming {
    /// What this node tells the seeds about itself.
    pub me: Newcomer,
    /// If set, the node joins only the cluster of this name, and never creates one.
    pub cluster: Option<String>,
}

impl Forming {
    /// Decides the next step. `answers` has the reply of each seed, by its configured address.
    pub fn next(&self, answers: &BTreeMap<String, SeedReply>) -> FormationStep {
        match self.enter(answers) {
            Some(step) => step,
            None => self.found(answers).map_or_else(FormationStep::Wait, |()| FormationStep::Found),
        }
    }

    /// Decides the next step when some seed already belongs to a cluster; `None` if no seed does. One such seed is enough, even
    /// if the others do not reply.
    fn enter(&self, answers: &BTreeMap<String, SeedReply>) -> Option<FormationStep> {
        let members = answers.iter().filter_map(|(seed, answer)| match answer {
            SeedReply::Member { cluster, domain, service_domain } => Some((seed, cluster, domain, service_domain)),
            SeedReply::Nothing(_) | SeedReply::New(_) => None,
        });
        let wanted = |cluster: &String| self.cluster.as_ref().is_none_or(|wanted| wanted == cluster);
        let (ours, others): (Vec<_>, Vec<_>) = members.partition(|(_, cluster, ..)| wanted(cluster));
        let Some((seed, cluster, domain, service_domain)) = ours.first().copied() else {
            let (seed, cluster, ..) = others.first()?;
            let wanted = self.cluster.as_deref().unwrap_or_default();
            return Some(FormationStep::Wait(format!(
                "because {seed} belongs to the cluster {cluster}, but `cluster` is set to {wanted}: correct one of them"
            )));
        };
        if let Some((other_seed, other, ..)) = ours.iter().find(|(_, other, ..)| *other != cluster) {
            return Some(FormationStep::Wait(format!(
                "because the seeds belong to two clusters: {seed} to {cluster}, and {other_seed} to {other}; set `cluster` to the right one"
            )));
        }
        if (domain, service_domain) != (&self.me.domain, &self.me.service_domain) {
            return Some(FormationStep::Wait(format!(
                "because {seed} serves {domain} with rooms at {service_domain}, but this node serves {} with rooms at {}: \
                 correct `domain`, `service_domain` or `seeds`",
                self.me.domain, self.me.service_domain
            )));
        }
        Some(FormationStep::Enter(seed.clone()))
    }

    /// Checks that this node may create the cluster. For that, every seed must be a new node. `Err` says what to wait for.
    fn found(&self, answers: &BTreeMap<String, SeedReply>) -> Result<(), String> {
        if let Some(cluster) = &self.cluster {
            return Err(format!("for a member of the cluster {cluster}, which `cluster` names; no seed is a member"));
        }
        let missing = |seed: &&String| !matches!(answers.get(*seed), Some(SeedReply::New(_)));
        let silent: Vec<String> = self.me.seeds.iter().filter(missing).map(|seed| self.silent(seed, answers)).collect();
        if !silent.is_empty() {
            return Err(format!("for all seeds, because any of them may already belong to a cluster: {}", silent.join("; ")));
        }
        let new = || {
            answers.iter().filter_map(|(seed, answer)| if let SeedReply::New(new) = answer { Some((seed, new)) } else { None })
        };
        new().try_for_each(|(seed, new)| self.check(seed, new))?;
        // If two seed addresses reach the same node, one address is wrong, and some seed was never asked. That seed may already
        // belong to a cluster, so it is not safe to create one.
        if let Some((one, other)) = new().find_map(|(seed, new_one)| {
            new().find(|(other, new)| *other > seed && new.id == new_one.id).map(|(other, _)| (seed, other))
        }) {
            return Err(format!("because {one} and {other} resolve to the same node: are their DNS records up to date?"));
        }
        match new().min_by_key(|(seed, _)| *seed) {
            Some((_, first)) if first.id == self.me.id => Ok(()),
            Some((first, _)) => Err(format!("for {first} to create the cluster")),
            None => Err("for seeds; none are configured".to_owned()),
        }
    }

    fn silent(&self, seed: &str, answers: &BTreeMap<String, SeedReply>) -> String {
        match answers.get(seed) {
            Some(SeedReply::Nothing(why)) => format!("{seed} ({why})"),
            _ => seed.to_owned(),
        }
    }

    /// Checks `new`, the node that replied at the address `seed`. Its peer address must have the same host as `seed`, and its
    /// seeds and domains must equal this node's.
    fn check(&self, seed: &str, new: &Newcomer) -> Result<(), String> {
        if BTreeSet::from_iter(&new.seeds) != BTreeSet::from_iter(&self.me.seeds) {
            return Err(format!("because {seed} has different `seeds`: {}; all nodes need the same list", new.seeds.join(", ")));
        }
        if (&new.domain, &new.service_domain) != (&self.me.domain, &self.me.service_domain) {
            return Err(format!(
                "because {seed} is configured for {} with rooms at {}, but this node for {} with rooms at {}: all nodes \
                 need the same domains",
                new.domain, new.service_domain, self.me.domain, self.me.service_domain
            ));
        }
        if host(seed) != host(&new.peer) {
            return Err(format!(
                "because the node at {seed} advertises itself as {}: use the same host in `seeds` and `peer_advertise`",
                new.peer
            ));
        }
        Ok(())
    }
}

fn host(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(host, _)| host)
}

#[cfg(test)]
mod tests;
