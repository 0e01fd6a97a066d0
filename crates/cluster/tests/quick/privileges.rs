//! A home ends the seats of a former service admin, and notes what an admin does.

use std::sync::Arc;

use conclave_cluster::home::JobResult;
use conclave_muc::EntryRules;
use conclave_xmpp::{BareJid, Element, ns};

use crate::bench::{Bench, configure, iq, join};

const QUESTION: [&str; 1] = ["confirm the settings"];

fn set_admins(bench: &mut Bench, admins: &[&str]) -> EntryRules {
    Arc::make_mut(&mut bench.context.service).admins = admins.iter().copied().map(BareJid::from_stored).collect();
    EntryRules::of(&bench.context.service)
}

fn private_room() -> Bench {
    let mut bench = Bench::new();
    set_admins(&mut bench, &["boss@h"]);
    bench.ask_each("ann", [join("Ann"), configure("muc#roomconfig_membersonly", "1")]);
    bench
}

/// Returns what the home does beyond its entries.
fn scan(bench: &mut Bench) -> Vec<String> {
    let service = bench.context.service.clone();
    let said = bench.run(|replica, out| {
        let (home, shard) = replica.home_mut().unwrap();
        home.end_forbidden_seats(shard, &service, out);
    });

    bench.commit_all();
    said
}

fn confirm(bench: &mut Bench, epoch: u64, rules: &EntryRules) {
    bench.finish(JobResult::ConfirmSettings { epoch, settings: None, entry_rules: Some(rules.clone()) });
}

fn occupants(bench: &Bench) -> usize {
    bench.replica.shard().room(&bench.room).unwrap().occupant_count()
}

#[test]
fn a_home_ends_no_seat_before_the_leader_of_meta_has_its_settings() {
    let mut bench = private_room();
    bench.ask_each("boss", [join("Boss")]);
    assert!(scan(&mut bench).is_empty());

    let former_epoch = bench.replica.shard().epoch();
    let with_admin = EntryRules::of(&bench.context.service);
    let without_admin = set_admins(&mut bench, &[]);
    bench.restart();
    bench.commit_all();
    let epoch = bench.replica.shard().epoch();
    assert_eq!(scan(&mut bench), QUESTION);

    confirm(&mut bench, former_epoch, &without_admin);
    assert!(scan(&mut bench).is_empty(), "the answer to an earlier activation counts for nothing");
    confirm(&mut bench, epoch, &with_admin);
    assert_eq!(scan(&mut bench), QUESTION);
    assert_eq!(occupants(&bench), 2);

    confirm(&mut bench, epoch, &without_admin);
    scan(&mut bench);
    assert_eq!(occupants(&bench), 1);
}

#[test]
fn an_admins_reads_of_a_room_make_one_row_in_an_hour() {
    let mut bench = private_room();
    let mut rows_at = |seconds: u64| {
        let time = bench.context.now;
        bench.run(|replica, out| replica.tick(seconds * 1000, time, out));

        let said = bench.ask("boss", iq("get", "f", Element::new("query", ns::MUC_OWNER)));
        said.iter().filter(|line| line.starts_with("audit show_room")).count()
    };

    assert_eq!([0, 1, 3599, 3601, 3602].map(&mut rows_at), [1, 0, 0, 1, 0]);
}
