//! Makes a plan about the fates of items.
//!
//! In each episode, users and admins decide that some things end. A fault may follow. Then they undo, erase, wait or make copies.

use super::steps::{FateStep, HolderKind, Manner, Retracted, RoomLimit, Setting};
use crate::arena::operator::generator::Generator;
use crate::arena::operator::plan::{Impairment, Plan, Setup, Step};

const EPISODES: u32 = 3;
const DECISIONS_PER_EPISODE: u32 = 3;

/// Longer than the hour in which a file belongs to its message.
const SHORT_HOURS: u64 = 2;

/// One such time is within `undo_hours`, and two are beyond it.
const HALF_WAIT_HOURS: u64 = 40;
const WHOLE_WAIT_HOURS: u64 = 80;

/// Longer than any retention period that a step sets, or that a release had as its default.
const SEASON_HOURS: u64 = 100 * 24;

impl Generator {
    pub fn plan_of_fates(mut self, nodes: u32, upgrades: bool) -> Plan {
        let has_own_settings = self.chance(25);
        let setup = Setup {
            nodes,
            purges_logs: has_own_settings,
            has_small_trash: has_own_settings,
            has_bucket: self.chance(20),
            has_fates: true,
            ..Setup::default()
        };

        let fill = self.fill();
        self.steps.push(fill);
        if upgrades {
            self.upgrade();
        }

        for _ in 0..EPISODES {
            self.episode_of_fates();
        }
        Plan { setup, steps: self.steps }
    }

    fn upgrade(&mut self) {
        self.maybe(70, Generator::decision);
        self.maybe(30, |_| Step::Fate(FateStep::BackUp));

        let target = self.sound_node();
        self.steps.push(Step::Fate(FateStep::Restart(target)));
        self.maybe(70, Generator::decision);
        self.steps.push(Step::Fate(FateStep::Upgrade));
    }

    fn episode_of_fates(&mut self) {
        self.maybe(60, Generator::preparation);
        self.maybe(15, |generator| Step::Impair(generator.sound_node(), Impairment::Down));

        for _ in 0..DECISIONS_PER_EPISODE {
            let decision = self.decision();
            self.steps.push(decision);
        }

        if self.floods_now() {
            self.steps.push(Step::Fate(FateStep::Flood));
        }
        self.maybe(30, Generator::failover);
        self.maybe(50, Generator::ageing);

        let sequels = [self.sequel(), self.sequel()];
        self.steps.extend(sequels);
    }

    /// A flood matters only after the end of a room.
    fn floods_now(&mut self) -> bool {
        let ends_room = |step: &Step| matches!(step, Step::Fate(FateStep::Delete { kind: HolderKind::Room, .. }));
        let has_flooded = self.steps.contains(&Step::Fate(FateStep::Flood));
        self.steps.iter().any(ends_room) && !has_flooded && self.chance(40)
    }

    fn fill(&mut self) -> Step {
        Step::Fate(FateStep::Fill { keeps_archive: self.chance(20) })
    }

    fn preparation(&mut self) -> Step {
        let fill = self.fill();
        let fetch = FateStep::Fetch { pick: self.pick() };
        self.weighted(&[
            (2, fill),
            (3, Step::Fate(FateStep::Talk)),
            (1, Step::Fate(fetch)),
            (2, Step::Fate(FateStep::BackUp)),
            (1, Step::Fate(FateStep::Age { hours: SHORT_HOURS })),
        ])
    }

    fn decision(&mut self) -> Step {
        let pick = self.pick();
        let meet = FateStep::Meet { drops_connection: self.chance(30) };
        let delete = self.deletion();

        let has_link = self.chance(50);
        let in_room = Retracted::InRoom { by_admin: self.chance(40), has_link };
        let message = self.weighted(&[(1, in_room), (1, Retracted::Direct { has_link })]);

        let limit = self.weighted(&[(1, RoomLimit::OneDay), (1, RoomLimit::OneMessage)]);
        let setting = self.weighted(&[(2, Setting::ArchiveDays), (1, Setting::FilesDays)]);
        let days = self.weighted(&[(2, 2), (1, 30)]);
        let now = self.chance(25);

        Step::Fate(self.weighted(&[
            (3, meet),
            (10, delete),
            (5, FateStep::Retract { message, pick }),
            (1, FateStep::Purge { pick }),
            (3, FateStep::LimitRoom { pick, limit }),
            (1, FateStep::LimitService { setting, days, now }),
        ]))
    }

    fn deletion(&mut self) -> FateStep {
        let kind =
            self.weighted(&[(3, HolderKind::Room), (3, HolderKind::Account), (2, HolderKind::Group), (2, HolderKind::File)]);
        let erases_files = kind == HolderKind::Account && self.chance(25);
        let command = Manner::Command { now: self.chance(25), erases_files };

        let is_by_client = matches!(kind, HolderKind::Room | HolderKind::Account) && self.chance(25);
        FateStep::Delete { kind, pick: self.pick(), manner: if is_by_client { Manner::Client } else { command } }
    }

    fn failover(&mut self) -> Step {
        let target = self.sound_node();
        self.weighted(&[(3, Step::Crash(target)), (1, Step::Blackout), (1, Step::Fate(FateStep::Restart(target)))])
    }

    fn ageing(&mut self) -> Step {
        let hours = self.weighted(&[(3, HALF_WAIT_HOURS), (3, WHOLE_WAIT_HOURS), (2, SEASON_HOURS)]);
        Step::Fate(FateStep::Age { hours })
    }

    fn sequel(&mut self) -> Step {
        let pick = self.pick();
        Step::Fate(self.weighted(&[
            (6, FateStep::Undo { pick }),
            (3, FateStep::Erase { pick }),
            (2, FateStep::AddAgain { pick }),
            (2, FateStep::Fetch { pick }),
            (1, FateStep::Purge { pick }),
            (1, FateStep::LimitRoom { pick, limit: RoomLimit::None }),
            (2, FateStep::Export),
            (2, FateStep::BackUp),
            (1, FateStep::BackUpWithoutSpace),
            (2, FateStep::Restore),
        ]))
    }

    fn pick(&mut self) -> u8 {
        self.dice.below(u8::MAX)
    }
}
