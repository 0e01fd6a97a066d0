//! Makes a plan from a seed.
//!
//! A plan has a few episodes. In each, a hazard arises, the operator acts, and a fault may hit what the operator has begun.

use super::SHARDS;
use super::plan::{
    Check, Damage, Download, Harm, Impairment, Interface, Mistake, Plan, Purpose, Setup, Step, Target, Typo, WrongValue,
};
use crate::dice::Dice;

/// Seeds take these in turn. Three nodes have no spare one, and four or five are the first to differ in their shards.
const NODES: [u32; 8] = [7, 3, 4, 5, 3, 4, 6, 4];

/// More short runs find more than fewer long ones, and shrink faster.
const EPISODES: u32 = 3;

/// The seeds from here on give plans of wrong names, values and clocks, which begin with one to five nodes.
pub(super) const FIRST_TYPO_SEED: u64 = 10_000;

/// The seeds from here on give plans about the fates of items, also on one to five nodes.
pub(super) const FIRST_FATE_SEED: u64 = 20_000;

impl Plan {
    /// With `upgrades`, the operator finishes a rolling upgrade before the last episode.
    pub fn generate(seed: u64, upgrades: bool) -> Plan {
        let mut generator = Generator { dice: Dice::new(seed), steps: Vec::new() };
        if seed >= FIRST_FATE_SEED {
            return generator.plan_of_fates(1 + (seed % 5) as u32, upgrades);
        }
        if seed >= FIRST_TYPO_SEED {
            return generator.plan_of_typos(1 + (seed % 5) as u32);
        }

        let setup = Setup {
            nodes: NODES[seed as usize % NODES.len()],
            purges_logs: generator.chance(50),
            repairs: generator.chance(30),
            has_zones: generator.chance(20),
            reuses_addresses: seed.is_multiple_of(3),
            ..Setup::default()
        };

        for episode in 1..=EPISODES {
            if upgrades && episode == EPISODES {
                generator.steps.extend([Step::Recover, Step::Roll]);
                generator.maybe(50, |_| Step::Upgrade);
            } else if upgrades {
                let target = generator.sound_node();
                generator.steps.push(Step::Stop(target, Check::DrainWhenSafe, Purpose::Restart));
            }

            generator.maybe(if episode == 1 { 60 } else { 10 }, Generator::shortage);
            generator.episode();
            if episode < EPISODES {
                generator.maybe(50, |_| Step::Recover);
            }
        }
        Plan { setup, steps: generator.steps }
    }
}

pub(super) struct Generator {
    pub dice: Dice,
    pub steps: Vec<Step>,
}

impl Generator {
    fn plan_of_typos(mut self, nodes: u32) -> Plan {
        let purges_logs = self.chance(50);
        let setup = Setup { nodes, purges_logs, has_typos: true, ..Setup::default() };

        if nodes == 1 && self.chance(60) {
            let small_disk = self.chance(30);
            self.steps.push(Step::Add { small_disk });
        }
        if nodes <= 2 {
            let impairment = self.impairment();
            self.steps.extend([Step::Impair(Target::Newest, impairment), Step::Recover]);
        }

        for _ in 0..EPISODES {
            let typos = [self.typo(), self.typo()];
            self.steps.extend(typos);
            self.maybe(50, Generator::upheaval);
        }
        Plan { setup, steps: self.steps }
    }

    fn typo(&mut self) -> Step {
        let interface = self.weighted(&[
            (3, Interface::Settings),
            (2, Interface::RoomOptions),
            (3, Interface::Commands),
            (2, Interface::Api),
            (1, Interface::AdHocCommands),
        ]);
        let value =
            self.weighted(&[(3, WrongValue::Zero), (3, WrongValue::One), (1, WrongValue::Maximum), (1, WrongValue::Thousandth)]);

        Step::Typo(Typo { interface, value, seed: self.dice.below(u16::MAX) })
    }

    fn upheaval(&mut self) -> Step {
        let target = self.sound_node();
        self.weighted(&[
            (3, Step::WrongClocks { adds_node: true }),
            (1, Step::WrongClocks { adds_node: false }),
            (2, Step::Crash(target)),
            (1, Step::Blackout),
            (2, Step::Restore),
            (1, Step::Add { small_disk: false }),
            (1, Step::Remove { target, waits: true }),
        ])
    }

    fn episode(&mut self) {
        self.maybe(40, Generator::routine);
        self.maybe(75, Generator::hazard);

        if let Some(delay @ Step::DelayDownloads(_)) = self.steps.last().copied()
            && self.chance(50)
        {
            // A check that agrees before the downloads are over costs a shard all its copies.
            let replace = Step::Stop(Target::RarestCopy, self.check(), Purpose::Replace);
            return self.steps.extend([replace, delay, replace, delay, replace]);
        }

        let command = self.command();
        self.steps.push(command);
        match command {
            Step::Remove { waits: false, .. } => self.maybe(40, |_| Step::CancelRemoval),
            // An operator who replaces one machine often replaces all.
            Step::Stop(_, _, Purpose::Replace) if self.chance(50) => self.steps.extend([command; 2]),
            Step::Restore => self.maybe(20, |_| Step::Restore),
            _ => self.maybe(25, Generator::command),
        }

        self.maybe(35, Generator::interruption);
    }

    fn shortage(&mut self) -> Step {
        let seed = self.dice.below(u16::MAX);
        self.weighted(&[
            (5, Step::LimitArchives { evicts: false }),
            (1, Step::LimitArchives { evicts: true }),
            (4, Step::FillDisks { seed }),
        ])
    }

    fn routine(&mut self) -> Step {
        let shard = self.dice.below(SHARDS);
        let mistake = *self.dice.pick(&[
            Mistake::RemoveUnknownNode,
            Mistake::DrainUnknownNode,
            Mistake::UndrainUnknownNode,
            Mistake::InitMember,
            Mistake::RestoreOverMember,
            Mistake::AcceptLossWhileRunning,
            Mistake::CompactWhileRunning,
        ]);
        self.weighted(&[
            (4, Step::Mistake(mistake)),
            (3, Step::Retract { shard }),
            (2, Step::Upload { shard }),
            (2, Step::BackUp),
            (1, Step::Upgrade),
        ])
    }

    fn hazard(&mut self) -> Step {
        let impair = Step::Impair(self.sound_node(), self.impairment());
        let download = self.weighted(&[(2, Download::Archives), (1, Download::Files)]);
        let damage = Damage {
            shard: self.dice.below(SHARDS),
            copies: self.weighted(&[(1, 1), (3, 2), (3, 3)]),
            harm: self.weighted(&[
                (2, Harm::FlipSameMessage),
                (2, Harm::FlipDifferentMessages),
                (3, Harm::TruncateSegment),
                (1, Harm::FlipFile),
                (1, Harm::DeleteFile),
            ]),
            seed: self.dice.below(u16::MAX),
        };
        self.weighted(&[(5, impair), (4, Step::Damage(damage)), (1, Step::DelayDownloads(download))])
    }

    fn impairment(&mut self) -> Impairment {
        self.weighted(&[
            (2, Impairment::Down),
            (4, Impairment::LostDisk),
            (4, Impairment::HungDisk),
            (1, Impairment::Frozen),
            (1, Impairment::Isolated),
            (1, Impairment::CutLink),
        ])
    }

    fn command(&mut self) -> Step {
        let target = self.target();
        let check = self.check();
        let purpose = *self.dice.pick(&[Purpose::Restart, Purpose::Compact, Purpose::AcceptLoss, Purpose::StayDown]);
        let replicas = self.weighted(&[(3, 5), (1, 3)]);
        self.weighted(&[
            (6, Step::Remove { target, waits: true }),
            (6, Step::Remove { target, waits: false }),
            (2, Step::Add { small_disk: false }),
            (2, Step::Add { small_disk: true }),
            (4, Step::Stop(target, check, purpose)),
            (3, Step::Stop(Target::RarestCopy, check, Purpose::Replace)),
            (4, Step::Restore),
            (1, Step::Salvage),
            (2, Step::StartClones),
            (1, Step::Drain(target)),
            (1, Step::Roll),
            (1, Step::Verify),
            (1, Step::SetReplicas(replicas)),
        ])
    }

    fn check(&mut self) -> Check {
        *self.dice.pick(&[Check::Wait, Check::CanStop, Check::DrainWhenSafe])
    }

    fn interruption(&mut self) -> Step {
        let target = self.target();
        let impairment = self.impairment();
        self.weighted(&[(4, Step::Crash(target)), (2, Step::Blackout), (3, Step::Impair(target, impairment))])
    }

    /// Half of the time, it chooses the node that the last step has made special.
    fn target(&mut self) -> Target {
        let sound = self.sound_node();
        let special = match self.steps.last() {
            Some(Step::Impair(..)) => Target::Impaired,
            Some(Step::Damage(_)) => Target::RarestCopy,
            Some(Step::Remove { .. }) => Target::Leaving,
            Some(Step::Add { .. } | Step::Stop(..)) => Target::Newest,
            _ => sound,
        };
        self.weighted(&[(3, special), (2, sound), (1, Target::MetaLeader)])
    }

    pub fn sound_node(&mut self) -> Target {
        Target::Sound(self.dice.below(u8::MAX))
    }

    pub fn maybe(&mut self, percent: u32, step: impl FnOnce(&mut Generator) -> Step) {
        if self.chance(percent) {
            let step = step(self);
            self.steps.push(step);
        }
    }

    pub fn chance(&mut self, percent: u32) -> bool {
        self.dice.below(100) < percent
    }

    pub fn weighted<T: Copy>(&mut self, choices: &[(usize, T)]) -> T {
        let lots: Vec<T> = choices.iter().flat_map(|(weight, choice)| std::iter::repeat_n(*choice, *weight)).collect();
        *self.dice.pick(&lots)
    }
}
