//! A room with any habits changes, while streams break and homes crash. The oracle is Ann's twin, whose stream never breaks.

use super::far_room::Habits;
use super::scene::Scene;
use super::whole_rooms::among;
use crate::accounts::random::Dice;

const SEEDS: u64 = 120;
const TURNS: usize = 120;

/// After further ones, a repair may give up the archive.
const FAULTS_OF_REPAIR_MAX: usize = 2;

/// A room that removes the seat too often has the last word.
const REMOVALS_MAX: usize = 4;

/// A repair must end within this much talk. A request can time out first.
const TALK_SECONDS_MAX: usize = 40;

/// The last nick is nobody's after its holder's ban.
const NICKS: [&str; 5] = ["Bottom", "Flute", "Quince", "Snug", "Snout"];

struct Play {
    scene: Scene,
    dice: Dice,
    faults_of_repair: usize,
    removals: usize,
    is_nick_banned: bool,
    wanted_nick: String,
    /// Whether anything has happened that justifies the notice of missing lines.
    may_miss_lines: bool,
}

fn habits(dice: &mut Dice) -> Habits {
    Habits {
        numbers_results: dice.flag(),
        names_chat_states: dice.flag(),
        write_ms: dice.pick([0, 2000]),
        lists_only_once: dice.pick([false, false, false, true]),
        ignores_unknown_id: dice.flag(),
        omits_333: dice.flag(),
        omits_subject_delay: dice.flag(),
        archives_only_while_seated: dice.pick([false, false, false, true]),
        archives_subjects: dice.flag(),
        has_exact_stamps: dice.flag(),
        shows_members: dice.flag(),
        names_subject: dice.flag(),
        page_max: dice.pick([None, Some(10)]),
        clock_ms: dice.pick([0, -30_000, 30_000]),
    }
}

fn is_subsequence<T: PartialEq>(part: &[T], whole: &[T]) -> bool {
    let mut rest = whole.iter();
    part.iter().all(|wanted| rest.any(|next| next == wanted))
}

impl Play {
    fn new(seed: u64) -> Play {
        let mut dice = Dice::new(seed);
        let habits = habits(&mut dice);
        println!("seed {seed}: {habits:?}");

        let mut scene = among(2, habits);
        scene.room.is_bridge = habits.archives_only_while_seated;
        scene.room.show(NICKS[4], "here");

        // Without a line, a repair asks by the time of the join, which the room's clock may not share.
        scene.talk(1);
        scene.run();

        let wanted_nick = scene.room.nick.clone();
        Play { scene, dice, faults_of_repair: 0, removals: 0, is_nick_banned: false, wanted_nick, may_miss_lines: false }
    }

    fn act(&mut self, turn: usize) {
        self.scene.room.now = self.scene.world.context.now;
        match self.dice.below(16) {
            0..=2 => self.talk(turn),
            3..=5 => self.change_occupants(turn),
            6 | 7 => self.break_something(),
            _ => self.go_on(),
        }
    }

    fn talk(&mut self, turn: usize) {
        match self.dice.below(6) {
            0 | 1 => self.scene.talk(self.dice.pick([1, 1, 3, 20])),
            2 | 3 => self.scene.room.react(),
            4 => self.scene.room.set_subject(&format!("scene {turn}")),
            _ => self.scene.room.show_typing(),
        }
    }

    fn change_occupants(&mut self, turn: usize) {
        let free = &NICKS[..NICKS.len() - usize::from(self.is_nick_banned)];
        let [nick, other] = [(); 2].map(|()| free[self.dice.below(free.len())]);

        match self.dice.below(10) {
            0..=2 => self.scene.room.show(nick, self.dice.pick(["here", "away"])),
            3 | 4 => self.scene.room.leave(nick),
            5 | 6 => self.scene.room.rename(nick, other),
            7 => self.scene.room.set_voice(self.dice.flag()),
            8 => {
                self.wanted_nick = format!("Ann{turn}");
                self.scene.ask_for_nick(&self.wanted_nick);
            }
            _ => self.ban(),
        }
    }

    /// Ann can tell only of those whom she has listed, so the outcast has had the nick since she was last up to date.
    fn ban(&mut self) {
        let holder = self.scene.room.others.get(NICKS[4]).cloned();
        if self.scene.sight().present.others.get(NICKS[4]) == holder.as_ref() && self.scene.room.stream.is_empty() {
            self.is_nick_banned = true;
            self.scene.room.ban(NICKS[4]);
        }
    }

    fn go_on(&mut self) {
        match self.dice.below(8) {
            0..=2 => self.scene.tick(self.dice.pick([10, 500, 1000, 5000])),
            3..=5 => self.scene.pass(self.dice.pick([1, 2, 30])),
            6 => (0..self.dice.below(6)).for_each(|_| _ = self.scene.world.step(self.dice.below(3))),
            _ => self.hurry(),
        }
    }

    /// Some round trips take hardly any time.
    fn hurry(&mut self) {
        for _ in 0..self.dice.below(8) {
            self.scene.advance();
            self.scene.pass(usize::MAX);
        }
    }

    fn break_something(&mut self) {
        let choice = self.dice.below(6);
        if choice == 0 {
            self.scene.world.checkpoint(0);
            return self.scene.world.crash(0);
        }

        if self.is_at_rest() {
            self.faults_of_repair = 0;
        }
        if self.faults_of_repair >= FAULTS_OF_REPAIR_MAX {
            return;
        }
        self.faults_of_repair += 1;

        match choice {
            1 => {
                self.scene.break_stream();
                self.scene.room.is_seated = false;
                self.scene.talk(self.dice.below(2));
            }
            2 if self.removals < REMOVALS_MAX => {
                self.removals += 1;
                self.scene.room.remove_for_bounce();
            }
            3 if self.is_at_rest() => self.expire_archive(),
            4 => {
                self.scene.talk(1);
                self.scene.break_stream();
                self.hurry();
            }
            _ => self.scene.break_stream(),
        }

        // A further fault can hit the join, and nobody knows then whether the bridge has kept the seat.
        self.may_miss_lines |= self.scene.room.is_bridge && (!self.scene.room.is_seated || self.faults_of_repair > 1);
    }

    /// The archive drops all lines, which Ann has. After its refusal, the next repair asks by the time.
    fn expire_archive(&mut self) {
        let Habits { ignores_unknown_id, clock_ms, .. } = self.scene.room.habits;
        if ignores_unknown_id || clock_ms == 0 {
            self.scene.room.expired = self.scene.room.lines.len();
            self.may_miss_lines |= !ignores_unknown_id;
        }
    }

    fn is_at_rest(&mut self) -> bool {
        self.scene.world.settle();
        self.scene.room.is_seated && self.scene.room.stream.is_empty() && !self.scene.is_repairing()
    }

    fn talk_until_repaired(&mut self) {
        for _ in 0..TALK_SECONDS_MAX {
            self.scene.talk(1);
            self.scene.tick(1000);
            self.scene.pass(usize::MAX);

            if self.is_at_rest() {
                return;
            }
        }
        panic!("the repair does not end while the room talks: {:?}", self.scene.room.requests);
    }

    fn check_lines(&mut self) {
        let (sight, unbroken) = (self.scene.sight(), self.scene.unbroken_sight());

        if self.scene.heard().contains("may be missing") {
            assert!(self.may_miss_lines, "a notice of missing lines has no cause: {}", self.scene.story());
            assert!(is_subsequence(&sight.lines, &unbroken.lines), "a line is doubled or misplaced: {:?}", sight.lines);
        } else {
            assert_eq!(sight.lines, unbroken.lines);
        }
        assert!(is_subsequence(&sight.subjects, &unbroken.subjects), "a subject is doubled or misplaced: {:?}", sight.subjects);
    }

    fn check_occupants(&mut self) {
        let (sight, unbroken) = (self.scene.sight(), self.scene.unbroken_sight());
        let habits = self.scene.room.habits;

        assert_eq!(unbroken.present.nick, self.wanted_nick);
        assert_eq!([&sight.present.nick, &sight.present.role], [&unbroken.present.nick, &unbroken.present.role]);

        let mut known_members = unbroken.members.intersection(&sight.acquaintances);
        assert!(known_members.all(|member| sight.members.contains(member)), "a member is struck: {sight:?}");
        assert!(["Elf0", "Elf1"].iter().all(|nick| sight.present.others.contains_key(*nick)), "a leave is made up: {sight:?}");

        if self.scene.heard().contains("out of date") {
            return assert!(habits.lists_only_once, "a notice of a stale list has no cause");
        }

        assert_eq!(sight.present, unbroken.present);
        assert_eq!(sight.renamed_strangers, [""; 0]);
        assert!(!habits.shows_members || sight.members.is_subset(&unbroken.members), "an outcast is a member: {sight:?}");
    }
}

#[test]
fn nothing_is_lost_doubled_or_stale_whatever_breaks_during_a_repair() {
    for seed in 0..SEEDS {
        let mut play = Play::new(seed);
        (0..TURNS).for_each(|turn| play.act(turn));
        play.talk_until_repaired();

        play.check_lines();
        play.check_occupants();
    }
}
