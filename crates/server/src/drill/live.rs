//! `conclave drill --live`: temporary accounts talk on a real cluster, while the operator's commands take its nodes down.

mod outage;
mod site;

use std::collections::BTreeSet;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use conclave_daemon::admin::cluster::{ClusterHealth, ClusterStatus, NodeRow};
use conclave_daemon::admin::operations::drill::{DRILL_ACCOUNTS_MAX, DrillBegin, DrillBegun, DrillEnd};
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_xmpp::{BareJid, FullJid};
use tokio::time::sleep;

use super::Interrupts;
use super::report::{Case, Report};
use super::talk::{Cast, Entrance, Findings, Person, Talk};
use crate::plural::counted;
use site::Site;

pub(crate) use outage::{Commands, Outage};

const SUITE: &str = "live";

/// With two clients for each node, a load balancer gives most nodes one.
const CLIENTS_PER_NODE: usize = 2;

pub(crate) struct LiveDrill<'a> {
    /// The data directory of the local node.
    pub dir: PathBuf,
    /// Where the clients connect to. If it is empty, they ask the DNS.
    pub at: &'a [String],
    pub ca_file: Option<&'a Path>,
    /// How long the clients talk before the first outage, and while a node is down.
    pub time: Duration,
    /// See [`Cast::patience`].
    pub patience: Duration,
    /// `None` if the clients only talk.
    pub commands: Option<Commands<'a>>,
    /// The nodes to take down. Empty for all.
    pub nodes: &'a [u32],
}

/// A drill that nothing speaks against. It has changed nothing yet.
pub(crate) struct Prepared {
    site: Site,
    entrance: Entrance,
    members: Vec<u32>,
    pub outages: Vec<Outage>,
    time: Duration,
    patience: Duration,
}

impl LiveDrill<'_> {
    pub async fn prepare(&self) -> Result<Prepared, Box<dyn Error>> {
        let roots = conclave_logins::authorities("--ca-file", self.ca_file)?;
        let site = Site::new(self.dir.clone());
        let local = site.ask(GetStatus {}).await?;
        if local.addresses.c2s.is_empty() {
            return Err("a live drill needs clients with STARTTLS, but this node has no `c2s`".into());
        }

        let status = site.status().await?;
        if status.health != ClusterHealth::Healthy {
            return Err(format!("a drill needs a healthy cluster, but {}", status.reasons.join("; ")).into());
        }
        if status.survives.nodes == 0 {
            return Err(format!(
                "a drill needs a cluster that can lose a node, but this one survives {}",
                status.survives.summary
            )
            .into());
        }

        let outages = self.outages(&status)?;
        site.check_no_drill_runs().await?;

        let targets = if self.at.is_empty() { Entrance::targets_of(&local.domain).await } else { self.at.to_vec() };
        let entrance = Entrance { targets, roots };
        entrance.addresses().await.map_err(|cause| format!("{cause}; correct the DNS, or name an address with --at"))?;

        let members = members(&status).map(|line| line.node).collect();
        Ok(Prepared { site, entrance, members, outages, time: self.time, patience: self.patience })
    }

    /// The local node comes last, so that the others have been tried if its outage also ends the drill's process.
    fn outages(&self, status: &ClusterStatus) -> Result<Vec<Outage>, Box<dyn Error>> {
        let Some(commands) = &self.commands else { return Ok(Vec::new()) };
        if let Some(unknown) = self.nodes.iter().find(|node| members(status).all(|line| line.node != **node)) {
            return Err(format!("there is no node {unknown}").into());
        }

        let mut chosen = Vec::from_iter(members(status).filter(|line| self.nodes.is_empty() || self.nodes.contains(&line.node)));
        chosen.sort_by_key(|line| line.node == status.told_by);
        Ok(chosen.into_iter().map(|line| Outage::of(line, commands, status.told_by)).collect::<Result<_, _>>()?)
    }
}

fn members(status: &ClusterStatus) -> impl Iterator<Item = &NodeRow> {
    status.nodes.iter().filter(|line| line.is_member())
}

impl Prepared {
    /// Stops at the first failure. Whatever happens, it starts its node again and erases its accounts and rooms.
    pub async fn run(self, report: &mut Report) -> Result<(), Box<dyn Error>> {
        let mut interrupts = Interrupts::catch()?;
        let Prepared { site, entrance, members, outages, time, patience } = self;
        let drill = Drill { site: &site, members: &members, time };

        // The operator may have taken long to answer.
        site.check_no_drill_runs().await?;

        // No signal cancels the creation, because the node would go on with it after the erasure.
        let began = Instant::now();
        let talk = match drill.create(entrance, patience, report).await {
            Ok(cast) => {
                report.progress("the clients log in, and join the rooms");
                interrupts.unless_interrupted(Talk::begin(cast)).await.flatten()
            }
            Err(failure) => Err(failure),
        };

        match talk {
            Ok(mut talk) => {
                drill.play(&mut talk, &outages, &mut interrupts, report).await;
                talk.end().await;
            }
            Err(failure) => drop(report.add(Case::new(SUITE, "log in and join", began, Some(failure)))),
        }

        let began = Instant::now();
        if let Err(cause) = site.erase(patience).await {
            let failure = format!("cannot erase the drill's accounts and rooms, so the next drill will: {cause}");
            report.add(Case::new(SUITE, "clean up", began, Some(failure)));
        }
        Ok(())
    }
}

struct Drill<'a> {
    site: &'a Site,
    members: &'a [u32],
    time: Duration,
}

impl Drill<'_> {
    async fn create(&self, entrance: Entrance, patience: Duration, report: &mut Report) -> Result<Cast, String> {
        let left = self.site.ask(DrillEnd {}).await?;
        if left.accounts + left.rooms > 0 {
            report.say(&format!(
                "erased {} and {} of an earlier drill",
                counted(left.accounts, "account"),
                counted(left.rooms, "room")
            ));
        }

        // Each address gets a client, so that each certificate is verified.
        let addresses = entrance.addresses().await?;
        let accounts = (self.members.len() * CLIENTS_PER_NODE).max(addresses.len()).min(DRILL_ACCOUNTS_MAX);
        let DrillBegun { accounts, password, rooms } = self.site.ask(DrillBegin { accounts }).await?;

        let mut people = Vec::new();
        for (number, account) in (1..).zip(&accounts) {
            let jid = FullJid::parse(&format!("{account}/drill")).map_err(|cause| cause.to_string())?;
            people.push(Person { jid, nick: format!("client {number}") });
        }

        let addresses = Vec::from_iter(addresses.iter().map(ToString::to_string)).join(", ");
        report.say(&format!(
            "{} connect to {addresses}, and join {}",
            counted(people.len(), "client"),
            counted(rooms.len(), "room")
        ));
        Ok(Cast { people, password, rooms: rooms.iter().map(|room| BareJid::from_stored(room)).collect(), entrance, patience })
    }

    async fn play(&self, talk: &mut Talk, outages: &[Outage], interrupts: &mut Interrupts, report: &mut Report) {
        let began = Instant::now();
        let talked = interrupts.unless_interrupted(self.talk(talk, report)).await.flatten();
        if !conclude(Case::new(SUITE, "talk", began, None), talked, report) {
            return;
        }

        for outage in outages {
            let began = Instant::now();
            let played = outage.play(self.site, talk, self.time, interrupts, report).await;
            let case = Case::new(SUITE, &format!("node {}", outage.node), began, None);
            if !conclude(Case { node: Some(outage.node as usize), ..case }, played, report) {
                return;
            }
        }
    }

    async fn talk(&self, talk: &mut Talk, report: &mut Report) -> Result<Findings, String> {
        talk.unreachable.iter().for_each(|failure| report.note(failure.clone()));
        let reached: BTreeSet<u32> = self.site.nodes_of(talk.cast()).await?.into_iter().flatten().collect();
        for node in self.members.iter().filter(|node| !reached.contains(node)) {
            report.note(format!("no client has reached node {node}; check that the DNS or the load balancer knows it"));
        }

        talk.speak();
        let began = Instant::now();
        while let Some(left) = self.time.checked_sub(began.elapsed()) {
            report.progress(&format!("the clients talk for another {} s", left.as_secs() + 1));
            talk.during(sleep(left.min(Duration::from_secs(1)))).await?;
        }

        talk.go_on(Duration::ZERO).await?;
        talk.settle().await?;
        Ok(talk.take_findings())
    }
}

/// Reports a case with what the clients have noticed. Returns whether it has passed.
fn conclude(case: Case, played: Result<Findings, String>, report: &mut Report) -> bool {
    let findings = match played {
        Ok(findings) => findings,
        Err(failure) => return report.add(Case { failure: Some(failure), ..case }),
    };

    let failure = findings.violation();
    if failure.is_none() {
        report.say(&format!("{}: passed", case.name));
    }

    let figures = findings.to_string().replace('\n', "\n  ");
    let has_passed = report.add(Case { failure, findings: Some(findings), ..case });
    report.say(&format!("  {figures}"));
    has_passed
}
