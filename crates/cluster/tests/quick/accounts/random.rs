//! Seeded traffic under crashes and delays.

use conclave_accounts::BindOptions;
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};

use super::promises::{self, History, Sent};
use super::stanzas::*;
use super::world::{ACCOUNTS, Lane, World};
use crate::bench::finds;

/// A seed takes a quarter of a second. Try some hundred after a change of the rules.
const SEEDS: u64 = 6;
const ACTIONS: usize = 150;

pub struct Dice(TestRng);

impl Dice {
    pub fn new(seed: u64) -> Dice {
        Dice(TestRng::from_seed(RngAlgorithm::ChaCha, &seed.to_le_bytes().repeat(4)))
    }

    pub fn below(&mut self, limit: usize) -> usize {
        self.0.next_u32() as usize % limit
    }

    pub fn flag(&mut self) -> bool {
        self.below(2) == 1
    }

    pub fn pick<T, const N: usize>(&mut self, choices: [T; N]) -> T {
        choices.into_iter().nth(self.below(N)).unwrap()
    }
}

struct Run {
    world: World,
    dice: Dice,
    history: History,
}

impl Run {
    fn log_in(&mut self, who: &str) {
        self.world.bind(who, Some(BindOptions { syncs: self.dice.flag(), carbons: true }));
        self.world.send_all(who, [ROSTER, BLOCKLIST]);
        self.world.send_all(who, wanting("n"));
        self.world.send(who, &items(&who[..3], "n"));
    }

    /// One client does something. `id` is unique.
    fn act(&mut self, id: String) {
        let at = self.dice.below(4);
        let (name, other) = (ACCOUNTS[at], ACCOUNTS[(at + 1 + self.dice.below(3)) % 4]);
        let who = &format!("{name}/{}", 1 + self.dice.below(2));
        if self.world.client(who).has_ended.get() {
            return self.log_in(who);
        }
        let client = self.world.client(who).session.id as usize;
        match self.dice.below(20) {
            0 => self.log_in(who),
            1 | 2 => self.world.log_out(who),
            3 => _ = self.world.send(who, &format!("<presence><status>{id}</status></presence>")),
            4 => _ = self.world.send(who, self.dice.pick([ROSTER, BLOCKLIST, &contact(other, &format!("name='{id}'"))])),
            5 | 6 => {
                let verb = self.dice.pick(["block", "unblock", "unblock"]);
                self.history.blocks.extend((verb == "block").then_some([name, other]));
                self.world.send(who, &blocking(verb, other));
            }
            7..=10 => self.change_subscription(who, other),
            11 | 12 => {
                let number =
                    self.world.send(who, &publish("n", &id, &payload(self.dice.pick([20, 5000])), &[("max_items", "max")]));
                self.history.items.push(Sent { client, number, from: name, to: name, id });
            }
            _ => {
                let address = self.dice.pick(["@o", "@o", "@o/1"]);
                let number = self.world.send(who, &chat(other, &id).replace("@o", address));
                self.history.messages.push(Sent { client, number, from: name, to: other, id });
            }
        }
    }

    fn change_subscription(&mut self, who: &str, other: &str) {
        if !self.history.may_cross {
            self.world.release();
        }
        match self.dice.pick(["subscribe", "subscribe", "subscribed", "subscribed", "unsubscribe", "unsubscribed", "remove"]) {
            "subscribed" if other == promises::STRANGER => {}
            "remove" => _ = self.world.send(who, &contact(other, "subscription='remove'")),
            kind => _ = self.world.send(who, &presence(other, kind)),
        }
    }

    fn change_team(&mut self) {
        let name = self.dice.pick(["ann", "bob", "cat"]);
        match self.dice.below(16) {
            0 | 1 => self.world.join_team(&[name]),
            2 => self.world.leave_team(&[name]),
            3 => self.world.held = vec![(self.dice.below(2), Lane::Meta)],
            _ => {}
        }
    }

    fn disturb(&mut self) {
        let (Run { world, dice, .. }, lanes) = (self, [Lane::Batches, Lane::Confirmations, Lane::Log, Lane::Disk, Lane::Barrier]);
        let shard = dice.below(2);
        match dice.below(40) {
            0 | 1 => world.crash(shard),
            2 => world.kill(2),
            3..=5 => world.checkpoint(shard),
            6..=8 => world.repeat_batches(),
            // An entry of Raft's own makes the home's guesses of indexes wrong.
            9 | 10 => world.commit(shard, Vec::new()),
            11..=14 => world.held = vec![(shard, dice.pick(lanes))],
            15 | 16 => world.held.clear(),
            17..=26 => world.tick(300),
            _ => {}
        }
        (0..dice.below(40)).for_each(|_| _ = world.step(dice.below(50)));
    }
}

fn play(seed: u64) {
    play_with(seed, &[("ann", "bob"), ("bob", "cat"), ("cat", "ann")], |_| {});
}

/// `meanwhile` follows each action.
fn play_with(seed: u64, friends: &[(&str, &str)], meanwhile: fn(&mut Run)) {
    println!("seed {seed}");
    let history = History { may_cross: seed % 2 == 1, ..History::default() };
    let mut run = Run { world: World::with(&[]), dice: Dice::new(seed), history };
    ACCOUNTS.iter().for_each(|name| (1..=2).for_each(|node| run.log_in(&format!("{name}/{node}"))));
    friends.iter().for_each(|(one, other)| run.world.befriend(one, other));
    for action in 0..ACTIONS {
        run.act(format!("{action:03}"));
        meanwhile(&mut run);
        run.disturb();
    }
    run.world.release();
    promises::check(&run.world, &run.history);
}

#[test]
fn random_traffic_keeps_the_five_promises() {
    let failed: Vec<u64> = (0..SEEDS).filter(|seed| std::panic::catch_unwind(|| play(*seed)).is_err()).collect();
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

#[test]
fn random_traffic_finds_a_missing_push() {
    finds("push-skipped", "I28: ", || (1..3).for_each(play));
}

#[test]
fn random_traffic_keeps_the_five_promises_while_a_team_changes() {
    (0..SEEDS / 2).for_each(|seed| play_with(seed, &[("bob", "cat")], Run::change_team));
}
