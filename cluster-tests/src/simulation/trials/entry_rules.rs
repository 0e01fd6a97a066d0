//! Settings that close rooms and open them again, while homes fail over, some of them with old meta.

use conclave_cluster::home::{Job, JobResult};
use conclave_muc::EntryRules;
use conclave_xmpp::BareJid;

use super::ban_lists::{EDGE, fail_over, settings, settle};
use crate::simulation::{World, stanzas};

const OPEN: &str = "open@rooms.example.org";
const PRIVATE: &str = "private@rooms.example.org";
const ADMIN: &str = "boss@example.org";
const PARTNER: &str = "friend@far.example";
const STRANGER: &str = "eve@far.example";

#[derive(Clone, Copy, Debug)]
struct Policy {
    has_admin: bool,
    is_site_only: bool,
}

struct Visitor {
    client: usize,
    room: &'static str,
    is_admitted_by: fn(Policy) -> bool,
}

/// I39: no home ends a seat that the newest settings allow, and at rest no other seat is left.
pub fn seats_follow_the_settings_whatever_meta_a_home_has(seed: u64) {
    let mut world = World::new(seed, settings());
    let visitors = furnish(&mut world);

    for _ in 0..10 {
        let policy = Policy { has_admin: world.net.once_in(2), is_site_only: world.net.once_in(2) };
        let informed: Vec<u32> = world.replica_nodes().into_iter().filter(|_| world.net.once_in(2)).collect();
        publish(&mut world, policy, &informed);
        knock(&mut world, &visitors);

        let is_kept = |visitor: &&Visitor| (visitor.is_admitted_by)(policy) && visitor.is_seated(&world);
        let kept: Vec<&Visitor> = visitors.iter().filter(is_kept).collect();
        fail_over(&mut world);
        confirm_settings(&mut world);
        assert!(kept.iter().all(|visitor| visitor.is_seated(&world)), "a home has ended a seat that {policy:?} allows");

        if world.net.once_in(2) {
            check_at_rest(&mut world, policy, &visitors);
        }
    }

    for is_closed in [false, true] {
        check_at_rest(&mut world, Policy { has_admin: !is_closed, is_site_only: is_closed }, &visitors);
    }
}

impl Visitor {
    fn is_seated(&self, world: &World) -> bool {
        world.clients[self.client].is_in(self.room)
    }
}

fn furnish(world: &mut World) -> [Visitor; 3] {
    let owner = world.connect("owner", EDGE);
    for (room, members_only) in [(OPEN, "0"), (PRIVATE, "1")] {
        world.send(owner, stanzas::join(room, "owner", None));
        world.send(owner, stanzas::configure(room, "open", &[("membersonly", members_only)]));
    }
    world.send(owner, stanzas::affiliate(OPEN, "member", PARTNER, "member"));
    settle(world);

    let mut connect = |jid: &str| world.connect_jid(&format!("{jid}/r"), EDGE);
    [
        Visitor { client: connect(ADMIN), room: PRIVATE, is_admitted_by: |policy| policy.has_admin },
        Visitor { client: connect(STRANGER), room: OPEN, is_admitted_by: |policy| !policy.is_site_only },
        Visitor { client: connect(PARTNER), room: OPEN, is_admitted_by: |_| true },
    ]
}

fn publish(world: &mut World, policy: Policy, nodes: &[u32]) {
    world.change_service(nodes, |service| {
        service.admins = Vec::from_iter(policy.has_admin.then(|| BareJid::from_stored(ADMIN)));
        service.site_only_rooms = policy.is_site_only;
    });
}

/// Each visitor without a seat tries to join.
fn knock(world: &mut World, visitors: &[Visitor]) {
    for visitor in visitors {
        if !visitor.is_seated(world) {
            world.send(visitor.client, stanzas::join(visitor.room, &format!("nick{}", visitor.client), None));
        }
    }
    settle(world);
}

fn check_at_rest(world: &mut World, policy: Policy, visitors: &[Visitor]) {
    publish(world, policy, &world.replica_nodes());
    knock(world, visitors);
    confirm_settings(world);

    for visitor in visitors {
        let name = world.clients[visitor.client].label();
        assert_eq!(visitor.is_seated(world), (visitor.is_admitted_by)(policy), "the seat of {name} under {policy:?}");
    }
}

/// Answers the homes as meta's leader would. The first answers may fail.
fn confirm_settings(world: &mut World) {
    for round in 0..8 {
        world.run(500);
        let is_answered = round >= 2 || world.net.once_in(2);
        let entry_rules = is_answered.then(|| EntryRules::of(&world.service));

        for node in world.replica_nodes() {
            world.with_replica(node, |task, net, log| {
                for job in std::mem::take(&mut task.backend_jobs) {
                    let Job::ConfirmSettings { epoch } = job else { unreachable!("no backend is set for {job:?}") };
                    let result = JobResult::ConfirmSettings { epoch, settings: None, entry_rules: entry_rules.clone() };
                    task.job_finished(result, net, log);
                }
            });
        }
    }
    settle(world);
}
