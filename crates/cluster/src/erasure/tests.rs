use proptest::prelude::*;

use super::*;

const START_MS: u64 = 20_000 * DAY_MS;

/// A node with one shard, whose clock follows the calendar.
#[derive(Clone)]
struct Node {
    window: UndoWindow,
    running_ms: u64,
    now_ms: u64,
    undo_hours: u64,
    days: u64,
}

impl Node {
    fn new() -> Node {
        let mut node = Node { window: UndoWindow::default(), running_ms: 0, now_ms: START_MS, undo_hours: 72, days: 90 };
        node.sample();
        node
    }

    /// The node has run for a whole period.
    fn settled() -> Node {
        let mut node = Node::new();
        node.run(72);
        node
    }

    fn sample(&mut self) {
        let value_of = |limit| if limit == Limit::UndoHours { self.undo_hours } else { self.days };
        self.window.sample(self.running_ms, value_of, Timestamp(self.now_ms), &ClockGaps::default());
        self.window.sample_shard(0, ClockTime(self.now_ms));
    }

    fn run(&mut self, hours: u64) {
        self.sample();
        for _ in 0..hours {
            self.running_ms += HOUR_MS;
            self.now_ms += HOUR_MS;
            self.sample();
        }
    }

    fn hidden_ms(&self) -> Option<u64> {
        (self.days > 0).then(|| self.now_ms - self.days * DAY_MS)
    }

    /// The cutoff of messages, which must be that of files too.
    fn erased_ms(&self) -> Option<u64> {
        let cutoffs = self.window.cutoffs(0, 1);
        let messages = cutoffs.messages(self.hidden_ms().map(Timestamp)).map(|erasable| erasable.before().0);
        assert_eq!(messages, cutoffs.files(self.hidden_ms().map(ClockTime)).map(|files| files.0));
        messages
    }

    fn erased_days(&self) -> Option<u64> {
        self.erased_ms().map(|cutoff| (self.now_ms - cutoff) / DAY_MS)
    }

    fn hold(&self) -> Option<(HoldCause, u64)> {
        self.window.hold(Limit::ArchiveDays).map(|hold| (hold.cause, hold.left_ms / HOUR_MS))
    }
}

#[test]
fn a_new_node_waits_for_one_period_and_is_punctual_from_then_on() {
    let mut node = Node::new();
    node.run(71);
    assert_eq!((node.erased_ms(), node.hold()), (None, Some((HoldCause::NewReplica, 1))));

    node.run(1);
    assert_eq!((node.erased_ms(), node.hold()), (node.hidden_ms(), None));
}

#[test]
fn a_lowered_limit_waits_and_a_correction_ends_its_hold() {
    let mut node = Node::settled();
    node.days = 1;
    node.run(71);
    assert_eq!((node.erased_days(), node.hold()), (Some(90), Some((HoldCause::Lowered(90), 1))));

    let mut corrected = node.clone();
    corrected.days = 100;
    corrected.run(0);
    assert_eq!((corrected.erased_days(), corrected.hold()), (Some(100), None));

    node.run(1);
    assert_eq!((node.erased_days(), node.hold()), (Some(1), None));
}

#[test]
fn a_jump_of_the_clock_waits_too() {
    let mut node = Node::settled();
    node.now_ms += 365 * DAY_MS;
    node.run(71);
    assert_eq!((node.erased_days(), node.hold()), (Some(455), Some((HoldCause::Clock, 1))));
    assert!(!node.window.cutoffs(0, 1).is_due(ClockTime(START_MS + 72 * HOUR_MS), ClockTime(node.now_ms)));

    node.run(1);
    assert_eq!(node.erased_days(), Some(90));
    assert!(node.window.cutoffs(0, 1).is_due(ClockTime(START_MS + 72 * HOUR_MS), ClockTime(node.now_ms)));
}

#[test]
fn erasing_the_overdue_files_after_a_jump_spares_the_rooms() {
    let mut node = Node::settled();
    let since = ClockTime(node.now_ms);
    node.now_ms += 365 * DAY_MS;
    node.run(1);

    node.window.release(Limit::FilesDays);

    let cutoffs = node.window.cutoffs(0, 1);
    assert_eq!(cutoffs.files(node.hidden_ms().map(ClockTime)), node.hidden_ms().map(ClockTime));
    assert!(!cutoffs.is_due(since, ClockTime(node.now_ms)));
    assert_eq!(cutoffs.left_ms(since, ClockTime(node.now_ms)), 71 * HOUR_MS);
}

#[test]
fn an_undo_goes_back_by_one_value_and_the_oldest_data_sets_the_time() {
    let mut node = Node::settled();
    node.days = 30;
    node.run(10);
    node.days = 3;
    node.run(0);

    assert_eq!(node.hold(), Some((HoldCause::Lowered(30), 62)));
}

#[test]
fn a_confirmed_gap_waits_from_its_confirmation() {
    let mut node = Node::settled();
    let mut gaps = ClockGaps::default();
    gaps.add(Timestamp(node.now_ms)..Timestamp(node.now_ms + 365 * DAY_MS));
    let value_of = |limit| if limit == Limit::UndoHours { 72 } else { 90 };

    for (hours, gaps) in [(0, &gaps), (50, &gaps), (100, &gaps), (100, &ClockGaps::default())] {
        let now = Timestamp(node.now_ms + 365 * DAY_MS + hours * HOUR_MS);
        node.window.sample(node.running_ms + hours * HOUR_MS, value_of, now, gaps);
        assert_eq!(node.window.cutoffs(0, 1).messages_kept_since().0, node.now_ms + hours * HOUR_MS - 90 * DAY_MS);
    }
}

#[test]
fn turning_undo_off_waits_unless_it_is_released() {
    let mut node = Node::settled();
    node.undo_hours = 0;
    node.days = 1;
    node.run(71);
    assert_eq!(node.erased_days(), Some(90));

    for limits in [&[Limit::UndoHours][..], &[Limit::ArchiveDays, Limit::FilesDays]] {
        let mut released = node.clone();
        limits.iter().for_each(|limit| released.window.release(*limit));
        assert_eq!(released.erased_days(), Some(1));
    }

    node.run(1);
    assert_eq!(node.window.cutoffs(0, 1), Cutoffs::IMMEDIATE);
}

#[test]
fn pressure_tightens_a_bound_but_never_beyond_the_setting() {
    let mut node = Node::settled();
    node.days = 10;
    node.run(1);

    for (value, mildest) in [(200, 90), (50, 50), (5, 10)] {
        node.window.tighten(Limit::ArchiveBytesMax, value);
        assert_eq!(node.window.mildest(Limit::ArchiveBytesMax), Some(mildest));
    }
}

#[test]
fn a_replica_that_replays_its_log_holds_nothing_back() {
    let mut node = Node::settled();
    node.window.sample_shard(0, ClockTime(5));
    node.run(0);
    assert_eq!(node.window.hold(Limit::FilesDays), None);
}

#[derive(Clone, Debug)]
enum Step {
    Run(u64),
    Days(u64),
    Jump(u64),
    /// The node is down for some hours. Its file may be damaged.
    Restart(u64, Option<usize>),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        (0..40_u64).prop_map(Step::Run),
        (0..200_u64).prop_map(Step::Days),
        (0..400 * DAY_MS).prop_map(Step::Jump),
        (0..100_u64, proptest::option::weighted(0.1, 0..10_000_usize)).prop_map(|(hours, damage)| Step::Restart(hours, damage)),
    ]
}

proptest! {
    /// What is erased has been hidden for a whole period, or would have expired within it under a rule of that period.
    #[test]
    fn no_settings_clocks_and_restarts_erase_early(steps in proptest::collection::vec(step(), 1..120)) {
        let mut node = Node::new();
        let (mut elapsed_ms, mut past) = (0, Vec::new());

        for step in steps {
            past.push((elapsed_ms, node.hidden_ms()));
            match step {
                Step::Run(hours) => {
                    node.run(hours);
                    elapsed_ms += hours * HOUR_MS;
                }
                Step::Days(days) => node.days = days,
                Step::Jump(ms) => node.now_ms += ms,
                Step::Restart(hours, damage) => {
                    let mut file = node.window.to_text().into_bytes();
                    let length = file.len();
                    damage.inspect(|at| file[at % length] ^= 1);

                    let read = UndoWindow::from_text(&String::from_utf8_lossy(&file));
                    prop_assert_eq!(read.as_ref(), damage.is_none().then_some(&node.window));
                    node.window = read.unwrap_or_default();
                    node.running_ms = node.window.running_ms();
                    node.now_ms += hours * HOUR_MS;
                    elapsed_ms += hours * HOUR_MS;
                }
            }
            node.sample();

            for (then_ms, hidden_ms) in past.iter().filter(|(then_ms, _)| elapsed_ms - then_ms < 72 * HOUR_MS) {
                let allowed = hidden_ms.map(|hidden_ms| hidden_ms + (elapsed_ms - then_ms));
                prop_assert!(node.erased_ms() <= allowed);
            }
        }

        node.run(72);
        prop_assert_eq!(node.erased_days(), Some(node.days).filter(|days| *days > 0));
    }
}

#[test]
fn a_limit_that_falls_without_end_takes_bounded_memory_and_erases_nothing_early() {
    let mut node = Node::settled();
    for days in (1..=500).rev() {
        node.days = days;
        node.running_ms += 1000;
        node.now_ms += 1000;
        node.sample();
    }

    assert_eq!(node.series_lengths().max(), Some(64));
    assert_eq!(node.erased_days(), Some(500));
}

impl Node {
    fn series_lengths(&self) -> impl Iterator<Item = usize> {
        self.window.series.values().map(|series| series.samples().count())
    }
}
