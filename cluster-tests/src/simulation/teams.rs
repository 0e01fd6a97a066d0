//! An admin changes groups and names in meta, while users edit their lists and one shard follows under faults (I37).

mod admin;
mod checker;
mod marks;
mod users;

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::home::Notice;
use conclave_meta::{Deletion, MetaRequest};
use conclave_xmpp::BareJid;

use self::admin::Admin;
use self::checker::Checker;
use self::users::Users;
use super::replica_task::Dispatch;
use super::{ALL, Chaos, SimulatedFault, World, WorldSettings};

const DOMAIN: &str = "example.org";
const ROOMS: [&str; 2] = ["one@rooms.example.org", "two@rooms.example.org"];
const USERS: [&str; 4] = ["ann", "bob", "cat", "dan"];
/// Owns the rooms, and is in no group.
const OWNER: &str = "owner";
/// Is deleted and created again, and never logs in.
const INTERN: &str = "intern";
/// The nick that users choose themselves.
const OWN_NICK: &str = "Ace";

/// The time between two actions, in milliseconds.
const STEP_MS: u64 = 50;
/// How long the shard may take to agree with meta after the last fault, in milliseconds.
const REST_MS: u64 = 12_000;

pub(super) struct TeamsPlay {
    world: World,
    admin: Admin,
    users: Users,
    checker: Checker,
    /// The last revision that the shard has reported as finished.
    finished: u64,
}

fn account(name: &str) -> BareJid {
    BareJid::from_stored(&format!("{name}@{DOMAIN}"))
}

impl TeamsPlay {
    /// The users have contacts and bookmarks of their own before there is any group.
    pub fn start(seed: u64) -> TeamsPlay {
        let mut admin = Admin::new();
        let mut world = World::new(seed, WorldSettings { directory: admin.known().directory, ..WorldSettings::default() });
        let users = Users::settle_in(&mut world);

        admin.create_team(&mut world);
        TeamsPlay { world, admin, users, checker: Checker::default(), finished: 0 }
    }

    pub fn endure_faults(&mut self) {
        let mut chaos = Chaos::of(&[&ALL[..], &[SimulatedFault::FullDisk]].concat());
        for _ in 0..4 {
            chaos.strike(&mut self.world);
            self.work(1000);
        }
    }

    /// Makes a node the home whose meta lacks changes that the shard has followed.
    pub fn fail_over_to_old_meta(&mut self) {
        self.world.heal();
        let leader = self.world.leader();
        let node = self.world.replica_nodes().into_iter().find(|node| Some(*node) != leader).expect("there are three replicas");

        self.world.lag_meta(node, true);
        self.work(2000);
        self.world.elect(node);
        self.work(1500);
        self.world.lag_meta(node, false);
    }

    /// A backup reads meta and the shard at different times, so either can be the older one.
    pub fn restore(&mut self) {
        self.world.heal();
        for node in self.world.living() {
            self.world.kill(node);
        }

        self.admin.go_back(&mut self.world);
        for _ in 0..self.world.up_to(3) {
            self.admin.change_teams(&mut self.world);
        }
        self.world.heal();
    }

    /// Ends all faults and changes. The shard must then agree with meta, and say so.
    pub fn check_at_rest(&mut self) {
        self.world.heal();
        for _ in 0..REST_MS / STEP_MS {
            self.step();
        }

        self.checker.check_at_rest(&self.admin.meta);
        assert_eq!(self.finished, self.admin.meta.teams().revision(), "I37: the shard does not report meta's revision");
        for node in self.world.replica_nodes() {
            self.world.checkpoint(node);
        }
    }

    fn work(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / STEP_MS {
            match self.world.up_to(39) {
                0 => self.admin.replace_intern(&mut self.world),
                1..=8 => self.admin.change_teams(&mut self.world),
                9..=24 => self.users.act(&mut self.world),
                25..=28 => self.admin.rename(&mut self.world),
                _ => {}
            }
            self.step();
        }
    }

    fn step(&mut self) {
        self.world.run(STEP_MS);
        self.checker.read_log(&self.world, &self.admin.history);

        for node in self.world.living() {
            for dispatch in self.world.take_dispatches(node) {
                self.carry(dispatch);
            }
            self.poll_progress(node);
        }
    }

    fn carry(&mut self, dispatch: Dispatch) {
        match dispatch {
            Dispatch::Notice(Notice::AskMeta(request)) => self.admin.ask(&mut self.world, &MetaRequest::Team(*request)),
            Dispatch::Notice(Notice::Cleared(account, number))
                if self.admin.meta.deleted_accounts().awaits(&account, number, 0) =>
            {
                self.checker.check_cleared(&account);
                let cleared = Deletion { number, shards: vec![0], keeps_files: false };
                self.admin.ask(&mut self.world, &MetaRequest::Cleared { account, cleared });
            }
            _ => {}
        }
    }

    /// Asks as a call of the API does before it answers 200.
    fn poll_progress(&mut self, node: u32) {
        let answers = self.world.with_edge(node, |edge, _| std::mem::take(&mut edge.own_answers));
        for verdict in answers.into_values().flatten() {
            let HomeReply::Teams(progress) = verdict else { continue };
            self.checker.check_finished(progress.finished, &self.admin.history);
            self.finished = progress.finished;
        }

        if self.world.net.once_in(10) {
            self.world.with_edge(node, |edge, net| edge.ask_own(RequestKind::Teams(Box::default()), net));
        }
    }
}
