//! Which fault comes when. A seed decides all of it.

use std::collections::BTreeMap;
use std::time::Duration;

use super::class::{Class, Lane};
use super::victims::shuffled;
use crate::dice::Dice;

/// The shortest and the longest pause between two faults of a lane, in milliseconds. Most pauses are long enough for the cluster
/// to serve for a moment.
const PAUSE_MS: (u64, u64) = (300, 3000);

/// A plan of faults. The same seed, classes, nodes and duration give the same schedule.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Schedule {
    /// In the order in which the faults begin.
    pub planned: Vec<Planned>,
}

/// One fault of a schedule.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Planned {
    /// The faults are numbered from 1, in the order in which they begin.
    pub number: u32,
    pub class: Class,
    /// When the fault begins, counted from the start of the schedule.
    pub at: Duration,
    /// After this time the fault is taken back.
    pub lasts: Duration,
    /// Decides which nodes the fault hits, and how hard.
    pub seed: u64,
}

impl Schedule {
    /// Plans faults of these classes for a cluster with this number of nodes. Every class comes at least once, even if that takes
    /// longer than `duration`. Without classes there are no faults. There are five kinds of faults: those that kill nodes, stop
    /// them or spoil their disks, those that add and remove nodes, those of wires between nodes, those of clients' connections,
    /// and those of slow disks and wrong clocks. Faults of one kind come one after the other, and the kinds overlap.
    ///
    /// # Errors
    ///
    /// If a class needs more nodes.
    pub fn of(seed: u64, classes: &[Class], nodes: usize, duration: Duration) -> Result<Schedule, String> {
        if let Some(class) = classes.iter().find(|class| class.nodes_min() > nodes) {
            return Err(format!("{class} needs {} nodes, and there are {nodes}", class.nodes_min()));
        }
        let mut dice = Dice::new(seed);
        let mut lanes: BTreeMap<Lane, Vec<Class>> = BTreeMap::new();
        for class in classes {
            let lane = lanes.entry(class.lane()).or_default();
            if !lane.contains(class) {
                lane.push(*class);
            }
        }
        let mut planned: Vec<Planned> = lanes.into_values().flat_map(|classes| lane(&classes, duration, &mut dice)).collect();
        planned.sort_by_key(|planned| (planned.at, planned.class));
        for (planned, number) in planned.iter_mut().zip(1..) {
            planned.number = number;
        }
        Ok(Schedule { planned })
    }

    /// The same schedule, but faults that break wires between nodes last no longer than `most`. So no request waits so long for
    /// its answer that it is refused.
    pub fn with_wires_broken_at_most(mut self, most: Duration) -> Schedule {
        let wires = self.planned.iter_mut().filter(|planned| planned.class.breaks_wires());
        wires.for_each(|planned| planned.lasts = planned.lasts.min(most));
        self
    }
}

/// Plans the faults of one lane: first each class once in a random order, then any of the classes while there is time.
fn lane(classes: &[Class], duration: Duration, dice: &mut Dice) -> Vec<Planned> {
    let mut planned = Vec::new();
    let mut due = shuffled(classes.to_vec(), dice);
    let mut at = Duration::ZERO;
    loop {
        at += between(PAUSE_MS.0, PAUSE_MS.1, dice);
        let class = match due.pop() {
            Some(class) => class,
            None if at < duration => *dice.pick(classes),
            None => return planned,
        };
        let lasts = lasts(class, dice);
        planned.push(Planned { number: 0, class, at, lasts, seed: dice.below(usize::MAX) as u64 });
        at += lasts;
    }
}

/// How long a fault lasts. Half of the faults are short, from the lower quarter of the range.
fn lasts(class: Class, dice: &mut Dice) -> Duration {
    let range = class.lasts();
    let millis = |duration: &Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let (least, most) = (millis(range.start()), millis(range.end()));
    if dice.below(2) == 0 { between(least, least + (most - least) / 4, dice) } else { between(least, most, dice) }
}

fn between(least: u64, most: u64, dice: &mut Dice) -> Duration {
    Duration::from_millis(least + dice.below(most - least + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DURATION: Duration = Duration::from_secs(60);

    #[test]
    fn a_seed_gives_the_same_schedule_again_and_another_gives_another() {
        let of = |seed| Schedule::of(seed, &Class::ALL, 5, DURATION).expect("five are enough for all");
        assert_eq!(of(7), of(7));
        assert_ne!(of(7), of(8));
    }

    #[test]
    fn every_class_is_there_and_those_of_a_lane_do_not_overlap() {
        for seed in 0..200 {
            let schedule = Schedule::of(seed, &Class::ALL, 5, DURATION).expect("five are enough for all");
            for class in Class::ALL {
                assert!(schedule.planned.iter().any(|planned| planned.class == class), "seed {seed} has no {class}");
            }
            assert!(schedule.planned.is_sorted_by_key(|planned| planned.at));
            assert!(schedule.planned.iter().map(|planned| planned.number).eq(1..=schedule.planned.len() as u32));
            let mut ends: BTreeMap<Lane, Duration> = BTreeMap::new();
            for planned in &schedule.planned {
                let end = ends.insert(planned.class.lane(), planned.at + planned.lasts).unwrap_or_default();
                assert!(planned.at > end, "seed {seed}: {planned:?} begins before {end:?}");
                assert!(planned.class.lasts().contains(&planned.lasts), "seed {seed}: {planned:?}");
            }
        }
    }

    #[test]
    fn a_schedule_goes_on_until_the_time_is_over() {
        let schedule = Schedule::of(3, &[Class::KillHome], 3, DURATION).expect("three are enough");
        let last = schedule.planned.last().expect("there is time for many");
        assert!(schedule.planned.len() > 5 && last.at < DURATION && last.at > DURATION / 2, "{schedule:?}");
        assert_eq!(Schedule::of(3, &[], 3, DURATION), Ok(Schedule { planned: Vec::new() }));
    }

    #[test]
    fn a_class_that_needs_more_nodes_is_named() {
        let error = Schedule::of(1, &[Class::KillHome, Class::Ring], 3, DURATION).expect_err("a ring of three is whole");
        assert_eq!(error, "ring needs 4 nodes, and there are 3");
    }
}
