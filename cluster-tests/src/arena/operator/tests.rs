use std::collections::BTreeSet;

use clap::{Command, CommandFactory};
use conclave_server::cli::args::ConclaveArgs;

use super::advice::{Remedy, remedies};
use super::disks::items_in;
use super::ledger::{Duty, ItemId, Kind, Ledger};
use super::plan::{Check, Purpose, Step};
use super::{Plan, shrink};

/// Commands, or groups of them, that no plan has.
const EXCUSED: [(&str, &[&str]); 6] = [
    (
        "only reads",
        &[
            "cluster status",
            "cluster events",
            "settings list",
            "backup extract",
            "export",
            "events",
            "audit",
            "reports",
            "health",
        ],
    ),
    ("touches no cluster", &["dev", "demo", "prepare", "setup", "generate"]),
    ("changes nothing that is stored", &["reload", "log", "session", "announce"]),
    ("is an ordinary write, like a message", &["room", "user", "group", "ban", "token", "file"]),
    ("needs a CA, which the server's tests `acme` have", &["certificate"]),
    ("needs a wrong clock, which `processes::clocks` has", &["cluster repair-time"]),
];

/// Each run begins with these.
const OF_THE_SETUP: [&str; 2] = ["serve", "import"];

fn commands_of(step: Step) -> Vec<&'static str> {
    match step {
        Step::LimitArchives { .. } | Step::SetReplicas(_) => vec!["settings set"],
        Step::Add { .. } => vec!["cluster invite", "cluster join"],
        Step::Remove { .. } | Step::CancelRemoval => vec!["cluster remove"],
        Step::Stop(_, _, Purpose::Compact) => vec!["disk"],
        Step::Stop(_, _, Purpose::AcceptLoss) => vec!["cluster accept-loss"],
        Step::Stop(_, Check::Wait, _) => vec!["cluster wait"],
        Step::Stop(_, Check::CanStop, _) => vec!["cluster can-stop"],
        Step::Stop(_, Check::DrainWhenSafe, _) | Step::Drain(_) => vec!["cluster drain"],
        Step::Roll => vec!["cluster roll"],
        Step::Upgrade => vec!["cluster upgrade"],
        Step::Verify => vec!["cluster verify"],
        Step::BackUp => vec!["backup create", "backup check"],
        Step::Restore => vec!["backup restore"],
        Step::Salvage => vec!["backup salvage"],
        Step::Mistake(mistake) => vec![mistake.command()],
        _ => Vec::new(),
    }
}

/// The commands below `parent` that neither `known` nor one of their groups is in.
fn unknown(parent: &Command, prefix: &str, known: &BTreeSet<&str>) -> Vec<String> {
    let below = |command: &Command| match format!("{prefix}{}", command.get_name()) {
        name if known.contains(name.as_str()) => Vec::new(),
        name if command.has_subcommands() => unknown(command, &format!("{name} "), known),
        name => vec![name],
    };
    parent.get_subcommands().flat_map(below).collect()
}

fn hundred_plans() -> impl Iterator<Item = Plan> {
    (1..=100).map(|seed| Plan::generate(seed, false))
}

#[test]
fn each_command_is_generated_or_excused() {
    let mut known: BTreeSet<&str> = hundred_plans().flat_map(|plan| plan.steps).flat_map(commands_of).collect();
    known.extend(OF_THE_SETUP);
    for (excuse, commands) in EXCUSED {
        for command in commands {
            assert!(known.insert(command), "`{command}` is generated, but has the excuse that it {excuse}");
        }
    }

    let forgotten = unknown(&ConclaveArgs::command(), "", &known);
    assert!(forgotten.is_empty(), "give the operator a step for {forgotten:?}, or an excuse");
}

#[test]
fn seeds_bring_three_to_seven_nodes_with_purged_and_whole_logs() {
    let seen: BTreeSet<_> = hundred_plans().map(|plan| (plan.setup.nodes, plan.setup.purges_logs)).collect();
    assert_eq!(seen, (3..=7).flat_map(|nodes| [(nodes, false), (nodes, true)]).collect());
}

#[test]
fn a_written_plan_reads_back() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for plan in hundred_plans() {
        plan.write(file.path()).unwrap();
        assert_eq!(Plan::read(file.path()), Ok(plan));
    }
}

#[test]
fn a_plan_shrinks_to_the_steps_that_make_it_fail() {
    let culprits = [Step::LimitArchives { evicts: false }, Step::Restore];
    let fails = |plan: &Plan| {
        let mut steps = plan.steps.iter();
        culprits.iter().all(|culprit| steps.any(|step| step == culprit))
    };

    let failing: Vec<Plan> = hundred_plans().filter(fails).collect();
    assert!(!failing.is_empty());
    for plan in failing {
        assert_eq!(shrink(&plan, fails).steps, culprits);
    }
}

#[test]
fn an_item_with_any_byte_changed_or_cut_off_is_not_found() {
    let id = ItemId { number: 17, padding: 12 };
    let intact = format!("~1~{}", id.text()).into_bytes();
    assert_eq!(items_in(&intact), [(id, 3)].into());

    for at in 3..intact.len() {
        let mut flipped = intact.clone();
        flipped[at] ^= 1;
        assert!(!items_in(&flipped).contains_key(&id), "byte {at}");
        assert!(items_in(&intact[..at]).is_empty(), "{at} bytes");
    }
}

#[test]
fn the_duty_of_an_item_says_whether_it_may_be_present_or_absent() {
    let id = ItemId { number: 1, padding: 0 };
    let table =
        [(Duty::Keep, true, false), (Duty::MayLose, true, true), (Duty::MayEvict, true, true), (Duty::Erase, false, true)];

    for (duty, may_be_present, may_be_absent) in table {
        let mut ledger = Ledger::default();
        ledger.acknowledge(id, 0, Kind::Imported);
        ledger.update(id, |item| item.duty = duty);

        let allows = |found: BTreeSet<ItemId>| ledger.check_kept(&found, |_| true).and(ledger.check_erased(&found)).is_ok();
        assert_eq!(allows([id].into()), may_be_present, "{duty:?}");
        assert_eq!(allows([].into()), may_be_absent, "{duty:?}");
    }
}

#[test]
fn the_operator_applies_only_the_remedies_that_a_text_names() {
    let table: [(&str, &[Remedy]); 4] = [
        ("node 12 is drained: run `conclave cluster undrain 12`", &[Remedy::Undrain(12)]),
        ("nodes 2, 3: give up a part of shard 1 with `conclave cluster accept-loss --archives`", &[Remedy::AcceptLoss(2)]),
        ("Add a node, or raise `archive_bytes_max`", &[Remedy::RaiseArchiveLimit, Remedy::AddNode]),
        ("node 4: has yet to load shard 2", &[]),
    ];
    for (text, expected) in table {
        assert_eq!(Vec::from_iter(remedies(text)), expected, "{text}");
    }
}
