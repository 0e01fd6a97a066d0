//! A large room that shows only its moderators, on three nodes. The occupants join, a node is killed, and the occupants leave.

use std::cell::{Cell, RefCell};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use clap::{Args, ValueEnum};
use conclave_xmpp::FullJid;
use futures_util::{StreamExt, TryStreamExt, stream};
use rustix::process::Signal;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::accounts::{self, CLIENTS_AT_ONCE};
use crate::client::{LoadClient, entering, leaving, of_owner};
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::figures::Distribution;
use crate::heard::{Speech, listen};
use crate::processes::{Processes, require_connections};
use crate::report::Report;
use crate::room::address;
use crate::sasl::{Authenticator, Mechanism};
use crate::spectator::{Spectator, check, wait_while};

const ROOM: &str = "hidden";
const NODES: usize = 3;
pub const SETTINGS: [(&str, &str); 2] = [("CONCLAVE_OCCUPANTS_PER_ROOM_MAX", "100000"), ("CONCLAVE_CONNECTIONS_MAX", "100000")];
pub const FORM: &str = "<x xmlns='jabber:x:data' type='submit'>\
    <field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#roomconfig</value></field>\
    <field var='muc#roomconfig_presencebroadcast'><value>moderator</value></field></x>";

/// The time between two messages.
const EVERY: Duration = Duration::from_secs(1);
/// How long the owner speaks before the kill, and after the last resumption. The kill hits the delivery of the fourth message.
const MARGIN: Duration = Duration::from_millis(3020);

#[derive(Args)]
pub struct Hidden {
    /// The occupants besides the owner. All can resume
    #[arg(long, value_name = "NUMBER", default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(10..100_000))]
    occupants: u32,
    /// The accounts that the occupants share; fewer are created sooner [default: one for each]
    #[arg(long, value_name = "NUMBER")]
    accounts: Option<NonZeroUsize>,
    /// How many joins or leaves are in flight
    #[arg(long, value_name = "NUMBER", default_value = "1")]
    at_once: NonZeroUsize,
    /// How the clients log in. Several, separated by commas, get a cluster each
    #[arg(long, value_delimiter = ',', value_name = "NAMES", default_value = "scram")]
    mechanism: Vec<Mechanism>,
    /// The node to kill. The occupants then leave on two nodes
    #[arg(long, value_name = "NODE", default_value = "home")]
    kill: Victim,
    /// Then measure this other build, and compare the times until all are back. Its failed checks do not set the exit status
    #[arg(long, value_name = "FILE")]
    against: Option<PathBuf>,
    /// How the clients of the other build log in
    #[arg(long, value_name = "NAME", default_value = "plain", requires = "against")]
    against_mechanism: Mechanism,
}

#[derive(Clone, Copy, ValueEnum)]
enum Victim {
    /// The room's home
    Home,
    /// Another node
    Follower,
    /// Only joins and leaves are measured
    None,
}

struct Outcome {
    /// For each tenth of the occupants.
    join_cpu_ms: [f64; 10],
    /// From the kill to the last resumption.
    back: Option<Duration>,
    has_passed: bool,
}

impl Hidden {
    pub async fn measure(self, clusters: &Clusters) -> Result<Report> {
        require_connections(self.occupants as usize)?;
        let (other, mut outcomes) = (clusters.of_other(self.against.clone())?, Vec::new());
        for mechanism in &self.mechanism {
            outcomes.push(self.run(clusters, *mechanism).await?);
        }
        if let Some(other) = other {
            let theirs = self.run(&other, self.against_mechanism).await?;
            for (mechanism, ours) in self.mechanism.iter().zip(&outcomes) {
                let Some(ratio) = ours.back.zip(theirs.back).map(|(ours, theirs)| ours.div_duration_f64(theirs)) else {
                    continue;
                };
                let caveat = if ours.has_passed && theirs.has_passed { "" } else { ", but a check failed" };
                println!(
                    "back with {} / other build with {}: {ratio:.3}{caveat}",
                    mechanism.name(),
                    self.against_mechanism.name()
                );
            }
        }

        let mut report = Report::default();
        for (mechanism, outcome) in self.mechanism.iter().zip(&outcomes) {
            let [first, .., last] = outcome.join_cpu_ms;
            report.add("CPU time of a join, first tenth: ms", mechanism.name(), [first]);
            report.add("CPU time of a join, last tenth: ms", mechanism.name(), [last]);
            report.add("from the kill to the last resumption: s", mechanism.name(), outcome.back.map(|back| back.as_secs_f64()));
        }

        match outcomes.iter().all(|outcome| outcome.has_passed) {
            true => Ok(report),
            false => Err("not all occupants kept their sessions and got every message once and in order".into()),
        }
    }

    async fn run(&self, clusters: &Clusters, mechanism: Mechanism) -> Result<Outcome> {
        let (cluster, room) = (clusters.start_with(NODES, &SETTINGS).await?, address(ROOM));
        let (home, mut processes) = (cluster.home(ROOM).await?, cluster.processes());
        println!("{}: {} hidden occupants, {}, pids {processes}", clusters.program.display(), self.occupants, mechanism.name());
        let victim = match self.kill {
            Victim::Home => Some(home),
            Victim::Follower => Some(home % NODES + 1),
            Victim::None => None,
        };
        let spectators = self.log_in(&cluster, mechanism, victim).await?;
        let mut owner = LoadClient::bind(cluster.nodes[victim.unwrap_or(0) % NODES].c2s, 0).await?;
        owner.enter(&room, 0).await?;
        owner.exchange(&of_owner(&room, FORM), "type='result'").await?;
        let ((_, listening), mut mouths) = (listen(owner.ear), vec![owner.mouth]);
        let join_cpu_ms =
            self.time_tenths("join", &processes, &spectators, |number| entering(&room, number, 0), "<subject").await?;
        let (mut back, mut messages) = (None, 0);
        if let Some(victim) = victim {
            println!("  killing node {victim}; the room's home is node {}", cluster.home(ROOM).await?);
            processes.0.remove(victim - 1);
            (back, messages) = kill(&cluster, victim, &mut mouths, &spectators).await?;
        }
        let left =
            self.time_tenths("leave", &processes, &spectators, |number| leaving(&room, number), " type='unavailable'").await;
        // The check comes last, because an occupant's own leave follows any late duplicate.
        let has_passed = check(&spectators, messages) && left.is_ok();
        if let Err(error) = left {
            println!("  a leave failed: {error}");
        }
        listening.abort();
        cluster.kill();
        Ok(Outcome { join_cpu_ms, back, has_passed })
    }

    async fn log_in(&self, cluster: &MeasuredCluster, mechanism: Mechanism, victim: Option<usize>) -> Result<Vec<Spectator>> {
        let (began, occupants) = (Instant::now(), self.occupants as usize);
        let accounts = self.accounts.map_or(occupants, |accounts| occupants.min(accounts.get()));
        accounts::create(cluster, 0..accounts).await?;
        let authenticator = Rc::new(Authenticator::new(mechanism));
        let survivors: Vec<_> = cluster.nodes.iter().filter(|node| Some(node.node) != victim).collect();
        let start = async |number: usize| {
            let jid = FullJid::parse(&format!("{}@localhost/r{number}", accounts::name(number % accounts)))?;
            let node = &cluster.nodes[number % NODES];
            let fallback = (Some(node.node) == victim).then(|| survivors[number / NODES % survivors.len()].c2s);
            Spectator::start(jid, Rc::clone(&authenticator), node.c2s, fallback).await
        };
        let spectators = stream::iter(0..occupants).map(start).buffered(CLIENTS_AT_ONCE).try_collect().await?;
        println!("  {accounts} accounts and {occupants} logins took {:.1} s", began.elapsed().as_secs_f64());
        Ok(spectators)
    }

    /// Each occupant sends its stanza, and waits for `mark`. Prints the cost for each tenth of the occupants, and returns its
    /// CPU time in ms for each stanza.
    async fn time_tenths(
        &self,
        what: &str,
        processes: &Processes,
        spectators: &[Spectator],
        stanza: impl Fn(usize) -> String,
        mark: &'static str,
    ) -> Result<[f64; 10]> {
        // Otherwise the first tenth would pay for the checkpoints of earlier work.
        sleep(QUIET).await;
        let alive: Vec<_> = (1..).zip(spectators).filter(|(_, spectator)| !spectator.has_failed()).collect();
        let (began, mut cpu, mut wall) = (Instant::now(), [0.0; 10], [0.0; 10]);
        for (tenth, (cpu, wall)) in cpu.iter_mut().zip(&mut wall).enumerate() {
            let (start, part) = (Instant::now(), &alive[alive.len() * tenth / 10..alive.len() * (tenth + 1) / 10]);
            let exchanges = stream::iter(part).map(|(number, spectator)| spectator.exchange(stanza(*number), mark));
            let all = exchanges.buffer_unordered(self.at_once.get()).try_fold(0, async |done, ()| Ok(done + 1));
            *cpu = processes.spent_on(all).await? / 1e3;
            *wall = start.elapsed().as_secs_f64() * 1e3 / part.len() as f64;
        }
        println!(
            "  {} {what}s on {} nodes took {:.1} s; ms a {what}, by tenths:",
            alive.len(),
            processes.0.len(),
            began.elapsed().as_secs_f64()
        );
        for (clock, tenths @ [first, .., last]) in [("CPU", cpu), ("wall", wall)] {
            let tenths = tenths.map(|ms| format!("{ms:7.2}")).concat();
            println!("    {clock:4}{tenths}; last / first {:.2}, first / last {:.2}", last / first, first / last);
        }
        Ok(cpu)
    }
}

/// Kills a node while the owner speaks. Returns the time until the last resumption, and the number of messages.
async fn kill(
    cluster: &MeasuredCluster,
    victim: usize,
    mouths: &mut Vec<OwnedWriteHalf>,
    spectators: &[Spectator],
) -> Result<(Option<Duration>, usize)> {
    let (said, goes_on) = (Rc::new(RefCell::default()), Rc::new(Cell::new(true)));
    let speech = Speech {
        room: address(ROOM),
        mouths: std::mem::take(mouths),
        every: EVERY,
        said: said.clone(),
        goes_on: goes_on.clone(),
    };
    let kills = async {
        sleep(MARGIN).await;
        let (clients, killed) = (Processes(vec![std::process::id()]), Instant::now());
        let before = clients.seconds()?;
        cluster.signal(victim, Signal::KILL)?;
        wait_while(spectators, Spectator::is_away).await;
        println!("    the clients used {:.2} s of CPU time until all were back", clients.seconds()? - before);
        sleep(MARGIN).await;
        goes_on.set(false);
        Ok(killed)
    };
    let killed;
    (*mouths, killed) = tokio::try_join!(speech.speak(), kills)?;
    let said = said.take();
    wait_while(spectators, |spectator| spectator.log.borrow().messages.last().is_none_or(|(number, _)| number + 1 < said.len()))
        .await;
    let logs: Vec<_> = spectators.iter().map(|spectator| spectator.log.borrow()).collect();
    // A session that moved before the kill has no time here.
    let returns = logs.iter().filter_map(|log| log.resumed?.checked_duration_since(killed));
    let delays =
        logs.iter().flat_map(|log| &log.messages).filter_map(|(number, at)| Some((*at - *said.get(*number)?).as_secs_f64()));
    println!("    from the kill to <resumed/>: {}", Distribution::new(returns.clone().map(|time| time.as_secs_f64()), "s"));
    println!("    latency of a delivery: {}", Distribution::new(delays, "s"));
    println!("    retried logins: {}", logs.iter().map(|log| log.retries).sum::<usize>());
    Ok((returns.max(), said.len()))
}
