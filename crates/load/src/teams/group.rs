//! A group of numbered accounts with one room, and the commands that change it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use serde::Deserialize;
use tokio::time::{Instant, sleep};

use crate::client::ANSWER_MAX;
use crate::cluster::MeasuredCluster;
use crate::{Result, accounts};

/// The pause between two looks at a group that some shards have not followed yet.
const LOOK_AGAIN: Duration = Duration::from_millis(100);

pub struct Group {
    /// Also the name of its room.
    pub name: String,
    pub members: Range<usize>,
    pub has_contacts: bool,
}

#[derive(Deserialize)]
struct ShownGroup {
    pending: Vec<u16>,
    unfit: BTreeMap<String, u64>,
}

impl Group {
    /// Groups of one size share no member.
    pub fn nth(number: usize, size: usize) -> Group {
        Group { name: format!("team{number}"), members: number * size..(number + 1) * size, has_contacts: true }
    }

    /// The JIDs that belong into a member's roster.
    pub fn contacts_of(&self, member: usize) -> BTreeSet<String> {
        let others = self.members.clone().filter(|other| self.has_contacts && *other != member);
        others.map(|other| format!("{}@localhost", accounts::name(other))).collect()
    }

    /// Each member has its contacts, a bookmark and an affiliation.
    pub fn items(&self) -> usize {
        self.members.len() * (self.contacts_of(self.members.start).len() + 2)
    }

    pub async fn create(&self, cluster: &MeasuredCluster) -> Result<()> {
        let names: Vec<String> = self.members.clone().map(accounts::name).collect();
        let contacts = self.has_contacts.to_string();

        let mut words = vec!["group", "create", "--json", &self.name, "--room", &self.name, "--contacts", &contacts];
        words.extend(names.iter().flat_map(|name| ["--member", name.as_str()]));
        self.change(cluster, &words).await
    }

    pub async fn add_next_account(&mut self, cluster: &MeasuredCluster) -> Result<()> {
        let name = accounts::name(self.members.end);
        self.members.end += 1;
        self.change(cluster, &["group", "add", "--json", &self.name, &name]).await
    }

    /// Runs a command, and waits until all shards have followed it.
    async fn change(&self, cluster: &MeasuredCluster, words: &[&str]) -> Result<()> {
        let deadline = Instant::now() + ANSWER_MAX;
        let mut shown: ShownGroup = serde_json::from_slice(&cluster.ask(words).await?)?;
        while !shown.pending.is_empty() {
            if Instant::now() > deadline {
                return Err(format!("the shards {:?} have not followed the group {}", shown.pending, self.name).into());
            }

            sleep(LOOK_AGAIN).await;
            shown = serde_json::from_slice(&cluster.ask(&["group", "show", "--json", &self.name]).await?)?;
        }

        if shown.unfit.values().any(|count| *count > 0) {
            return Err(format!("items of the group {} did not fit: {:?}", self.name, shown.unfit).into());
        }
        Ok(())
    }
}
