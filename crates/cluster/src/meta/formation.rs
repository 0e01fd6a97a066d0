//! How nodes with empty directories become one cluster, and never two.
//!
//! A new node asks all seeds. If one of them is a member of a cluster, it enters there. If all of them are new, and name the same
//! seeds, the first seed in the order of text founds the cluster. A silent seed may be a member, so the node waits for it. No node
//! founds a cluster because time has passed.

use std::collections::BTreeMap;

/// What a new node tells others about itself.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Newcomer {
    /// Random bytes of this life of the process, by which it knows itself among the seeds.
    pub id: Vec<u8>,
    /// Where others will reach the node, `host:port`.
    pub peer: String,
    /// The seeds that it was given.
    pub seeds: Vec<String>,
    /// The domain of the accounts.
    pub domain: String,
    /// The domain of the rooms.
    pub service_domain: String,
}

/// What a seed has said.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Answered {
    /// Nothing that counts. The text says why.
    Nothing(String),
    /// It is new, too.
    New(Newcomer),
    /// It is a member of this cluster.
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
pub enum Step {
    /// It asks this seed to let it enter.
    Enter(String),
    /// It founds the cluster.
    Found,
    /// It waits, and asks again. The text says for what.
    Wait(String),
}

/// A new node that looks for its cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Forming {
    /// The node itself.
    pub me: Newcomer,
    /// The only cluster that it may enter; then it founds none.
    pub cluster: Option<String>,
}

impl Forming {
    /// Judges the answers of all seeds, each by the text with which the settings name it.
    pub fn next(&self, answers: &BTreeMap<String, Answered>) -> Step {
        match self.enter(answers) {
            Some(step) => step,
            None => self.found(answers).map_or_else(Step::Wait, |()| Step::Found),
        }
    }

    /// A member counts, however many seeds are silent.
    fn enter(&self, answers: &BTreeMap<String, Answered>) -> Option<Step> {
        let members = answers.iter().filter_map(|(seed, answer)| match answer {
            Answered::Member { cluster, domain, service_domain } => Some((seed, cluster, domain, service_domain)),
            Answered::Nothing(_) | Answered::New(_) => None,
        });
        let wanted = |cluster: &String| self.cluster.as_ref().is_none_or(|wanted| wanted == cluster);
        let (ours, others): (Vec<_>, Vec<_>) = members.partition(|(_, cluster, ..)| wanted(cluster));
        let Some((seed, cluster, domain, service_domain)) = ours.first().copied() else {
            let (seed, cluster, ..) = others.first()?;
            let wanted = self.cluster.as_deref().unwrap_or_default();
            return Some(Step::Wait(format!(
                "because {seed} belongs to the cluster {cluster}, but `cluster` is set to {wanted}: correct one of them"
            )));
        };
        if let Some((other_seed, other, ..)) = ours.iter().find(|(_, other, ..)| *other != cluster) {
            return Some(Step::Wait(format!(
                "because the seeds belong to two clusters: {seed} to {cluster}, and {other_seed} to {other}; set `cluster` to the right one"
            )));
        }
        if (domain, service_domain) != (&self.me.domain, &self.me.service_domain) {
            return Some(Step::Wait(format!(
                "because {seed} serves {domain} with rooms at {service_domain}, but this node serves {} with rooms at {}: \
                 correct `domain`, `service_domain` or `seeds`",
                self.me.domain, self.me.service_domain
            )));
        }
        Some(Step::Enter(seed.clone()))
    }

    /// Every seed must have said that it is new. An error says what stands in the way.
    fn found(&self, answers: &BTreeMap<String, Answered>) -> Result<(), String> {
        if let Some(cluster) = &self.cluster {
            return Err(format!("for a member of the cluster {cluster}, which `cluster` names; no seed is a member"));
        }
        let missing = |seed: &&String| !matches!(answers.get(*seed), Some(Answered::New(_)));
        let silent: Vec<String> = self.me.seeds.iter().filter(missing).map(|seed| self.silent(seed, answers)).collect();
        if !silent.is_empty() {
            return Err(format!("for all seeds, because any of them may already belong to a cluster: {}", silent.join("; ")));
        }
        let new =
            || answers.iter().filter_map(|(seed, answer)| if let Answered::New(new) = answer { Some((seed, new)) } else { None });
        new().try_for_each(|(seed, new)| self.check(seed, new))?;
        // Seeds that lead to one node hide another, which may know a cluster.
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

    fn silent(&self, seed: &str, answers: &BTreeMap<String, Answered>) -> String {
        match answers.get(seed) {
            Some(Answered::Nothing(why)) => format!("{seed} ({why})"),
            _ => seed.to_owned(),
        }
    }

    /// Whether a new node is the one that the seed names, and means the same cluster.
    fn check(&self, seed: &str, new: &Newcomer) -> Result<(), String> {
        let sorted = |seeds: &[String]| {
            let mut seeds = seeds.to_vec();
            seeds.sort();
            seeds.dedup();
            seeds
        };
        if sorted(&new.seeds) != sorted(&self.me.seeds) {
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
