//! How long the other occupants hear nothing when the home of a busy room ends.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::process::Signal;
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::cluster::{Clusters, MeasuredCluster};
use crate::figures::Distribution;
use crate::heard::{Heard, SharedHeard, Speech, await_last, listen};
use crate::report::Report;
use crate::room::{LoadRoom, address};

const NODES: usize = 3;
const OCCUPANTS: usize = 60;
const SENDERS: usize = 10;
/// The time between two messages: 200 a second.
const EVERY: Duration = Duration::from_millis(5);
/// How long the senders speak before the home ends, and after it.
const BEFORE: Duration = Duration::from_secs(2);
const AFTER: Duration = Duration::from_secs(3);

/// How the home node goes down.
#[derive(Clone, Copy, clap::ValueEnum)]
pub enum Ending {
    /// `kill -9`.
    Killed,
    /// SIGSTOP.
    Frozen,
    /// `conclave cluster drain`.
    Drained,
    /// SIGTERM.
    Stopped,
}

/// The result of one ending, for the occupants whose streams did not break.
#[derive(Default)]
struct Round {
    /// The longest time between two messages after the home ended, and when it began, counted from the ending.
    gap: Duration,
    began: f64,
    /// The longest time between two messages before the home ended. Such gaps come from the machine.
    before: Duration,
    survivors: usize,
    messages: usize,
    refused: usize,
    lost: usize,
    doubled: usize,
    disordered: usize,
    /// How many occupants were seen leaving.
    left: usize,
}

pub async fn measure(clusters: &Clusters, ending: Ending, rounds: usize) -> Result<Report> {
    println!(
        "{ending}: {OCCUPANTS} occupants on {NODES} nodes, {} messages a second; senders on the others",
        1000 / EVERY.as_millis()
    );
    let mut all = Vec::new();
    for number in 1..=rounds {
        let round = one(clusters, ending, number).await?;
        println!("  round {number}, at {}: {round}", time_of_day());
        all.push(round);
    }
    let millis =
        |which: fn(&Round) -> Duration| Distribution::new(all.iter().map(|round| which(round).as_secs_f64() * 1e3), "ms");
    println!("  longest gap at a survivor: {}", millis(|round| round.gap));
    println!("  before the fault:          {}", millis(|round| round.before));
    let sum = |which: fn(&Round) -> usize| all.iter().map(which).sum::<usize>();
    println!(
        "  of {} messages: refused {}, lost {}, duplicated {}, out of order {}; seen leaving: {}",
        sum(|round| round.messages),
        sum(|round| round.refused),
        sum(|round| round.lost),
        sum(|round| round.doubled),
        sum(|round| round.disordered),
        sum(|round| round.left)
    );

    let mut report = Report::default();
    let faults = sum(|round| round.refused + round.lost + round.doubled + round.disordered + round.left);
    report.add("longest gap at a survivor: ms", ending, all.iter().map(|round| round.gap.as_secs_f64() * 1e3));
    report.add("refused, lost, duplicated, out of order or seen leaving", ending, [faults as f64]);
    Ok(report)
}

async fn one(clusters: &Clusters, ending: Ending, number: usize) -> Result<Round> {
    let cluster = clusters.start(NODES).await?;
    let name = format!("gap{number}");
    let home = cluster.home(&name).await?;
    let room = LoadRoom::fill(&cluster, &name, OCCUPANTS).await?;
    let (mut hearings, mut senders, mut others, mut tasks) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
    for occupant in room.occupants {
        let (hearing, task) = listen(occupant.client.ear);
        tasks.push(task);
        if occupant.node != home {
            hearings.push(hearing);
        }
        let speaks = occupant.node != home && senders.len() < SENDERS;
        if speaks { &mut senders } else { &mut others }.push(occupant.client.mouth);
    }
    let (said, goes_on) = (Rc::default(), Rc::new(Cell::new(true)));
    let speech =
        Speech { room: address(&name), mouths: senders, every: EVERY, said: Rc::clone(&said), goes_on: Rc::clone(&goes_on) };
    let speaking = spawn_local(speech.speak());
    sleep(BEFORE).await;
    // The home may have moved since the room was filled.
    if cluster.home(&name).await? != home {
        return Err("the room's home moved unexpectedly".into());
    }
    let ended = Instant::now();
    ending.bring_about(&cluster, home).await?;
    sleep(AFTER).await;
    goes_on.set(false);
    let senders = speaking.await??;
    let messages = said.borrow().len();
    await_last(&hearings, messages).await;
    tasks.iter().for_each(|task| task.abort());
    drop((senders, others));
    cluster.kill();
    Ok(Round::of(&hearings, messages, ended))
}

impl Ending {
    pub async fn bring_about(self, cluster: &MeasuredCluster, node: usize) -> Result<()> {
        match self {
            Ending::Killed => cluster.signal(node, Signal::KILL),
            Ending::Frozen => cluster.signal(node, Signal::STOP),
            Ending::Stopped => cluster.signal(node, Signal::TERM),
            Ending::Drained => cluster.drain(node).await,
        }
    }
}

impl Round {
    fn of(hearings: &[SharedHeard], messages: usize, ended: Instant) -> Round {
        let mut round = Round { survivors: hearings.len(), messages, ..Round::default() };
        let refused: BTreeSet<u32> = hearings.iter().flat_map(|hearing| hearing.borrow().refused.clone()).collect();
        round.refused = refused.len();
        // It is enough to print the faults of one survivor.
        let mut told = false;
        let Some(first) = hearings.first() else { return round };
        // All survivors must hear the same order. They hear each sender's messages in the order in which it said them, which is
        // that of the numbers.
        let order: Vec<u32> = first.borrow().messages.iter().map(|(number, _)| *number).collect();
        for hearing in hearings {
            let heard = hearing.borrow();
            let once: BTreeSet<u32> = heard.messages.iter().map(|(number, _)| *number).collect();
            round.lost += (messages - refused.len()).saturating_sub(once.len());
            round.doubled += heard.messages.len() - once.len();
            round.disordered += heard.messages.iter().zip(&order).filter(|((number, _), other)| number != *other).count();
            round.disordered += of_each_sender(&order).filter(|ordered| !ordered).count();
            round.left += heard.left.len() + usize::from(heard.ended.is_some());
            told = told || tell_faults(&heard, &once, &refused, messages, ended);
            round.note_gaps(&heard, ended);
        }
        round
    }

    fn note_gaps(&mut self, heard: &Heard, ended: Instant) {
        for pair in heard.messages.windows(2) {
            let (began, until) = (pair[0].1, pair[1].1);
            let gap = until - began;
            if until < ended {
                self.before = self.before.max(gap);
            } else if gap > self.gap {
                self.gap = gap;
                self.began = if began < ended { -(ended - began).as_secs_f64() } else { (began - ended).as_secs_f64() };
            }
        }
    }
}

/// Prints everything that went wrong at one survivor. Returns false if nothing did.
fn tell_faults(heard: &Heard, once: &BTreeSet<u32>, refused: &BTreeSet<u32>, messages: usize, ended: Instant) -> bool {
    let after = |at: Instant| at.saturating_duration_since(ended).as_millis();
    let lost: Vec<u32> = (0_u32..).take(messages).filter(|number| !once.contains(number) && !refused.contains(number)).collect();
    if !lost.is_empty() {
        println!("    lost: {lost:?}");
    }
    if let Some(at) = heard.ended {
        println!("    a survivor's stream closed {} ms after the fault", after(at));
    }
    if let Some((stanza, at)) = heard.left.first() {
        println!("    {} seen leaving, the first {} ms after the fault: {stanza}", heard.left.len(), after(*at));
    }
    !(lost.is_empty() && heard.ended.is_none() && heard.left.is_empty())
}

/// For each sender, whether its messages came in the order of their numbers.
fn of_each_sender(order: &[u32]) -> impl Iterator<Item = bool> {
    (0..SENDERS).map(|sender| order.iter().filter(|number| **number as usize % SENDERS == sender).is_sorted())
}

/// The time of day in UTC, as in the logs of the nodes.
fn time_of_day() -> String {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let seconds = since.as_secs() % 86_400;
    format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Ending::Killed => "kills",
            Ending::Frozen => "freezes",
            Ending::Drained => "drains",
            Ending::Stopped => "stops",
        })
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (gap, began, before) = (self.gap.as_secs_f64() * 1e3, self.began * 1e3, self.before.as_secs_f64() * 1e3);
        write!(f, "gap {gap:.0} ms, which began {began:.0} ms after the fault; {before:.0} ms before; ")?;
        let Round { survivors, messages, refused, lost, doubled, disordered, left, .. } = self;
        write!(f, "{survivors} survivors, {messages} messages: refused {refused}, lost {lost}, duplicated {doubled}, ")?;
        write!(f, "out of order {disordered}; seen leaving {left}")
    }
}
