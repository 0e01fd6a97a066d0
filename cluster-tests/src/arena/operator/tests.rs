use std::collections::BTreeSet;

use conclave_config::service_keys;
use conclave_muc::config::FIELDS;

use super::advice::{Remedy, remedies};
use super::command_lines::{self, Words};
use super::disks::items_in;
use super::generator::{FIRST_FATE_SEED, FIRST_TYPO_SEED};
use super::ledger::{Duty, ItemId, Kind, Ledger};
use super::plan::{Interface, Step};
use super::remote_calls::api_calls;
use super::{Plan, shrink};

fn hundred_plans() -> impl Iterator<Item = Plan> {
    (1..=100).map(|seed| Plan::generate(seed, false))
}

fn plans_of_typos() -> impl Iterator<Item = Plan> {
    (FIRST_TYPO_SEED..).take(50).map(|seed| Plan::generate(seed, false))
}

fn plans_of_fates() -> impl Iterator<Item = Plan> {
    (FIRST_FATE_SEED..).take(30).map(|seed| Plan::generate(seed, false))
}

#[test]
fn thirty_plans_of_fates_have_one_to_five_nodes_and_mostly_default_settings() {
    assert_eq!(BTreeSet::from_iter(plans_of_fates().map(|plan| plan.setup.nodes)), (1..=5).collect());

    let with_own_settings = plans_of_fates().filter(|plan| plan.setup.has_small_trash).count();
    assert!((1..15).contains(&with_own_settings), "{with_own_settings}");

    let with_bucket = plans_of_fates().filter(|plan| plan.setup.has_bucket).count();
    assert!((1..15).contains(&with_bucket), "{with_bucket}");
}

#[test]
fn fifty_plans_try_each_setting_option_command_flag_and_call() {
    let words = Words { scratch: "scratch".into(), vacant: ([127, 0, 0, 1], 1).into() };
    let offers: [(Interface, Vec<String>); 4] = [
        (Interface::Settings, service_keys().map(str::to_owned).collect()),
        (Interface::RoomOptions, FIELDS.iter().map(|field| field.var.to_owned()).collect()),
        (Interface::Commands, command_lines::all(&words).unwrap().into_iter().map(|line| line.title).collect()),
        (Interface::Api, api_calls("1").unwrap().into_iter().map(|call| call.title).collect()),
    ];

    let steps: Vec<Step> = plans_of_typos().flat_map(|plan| plan.steps).collect();
    for (interface, names) in offers {
        let is_tried = |name: &&String| {
            steps.iter().any(|step| matches!(step, Step::Typo(typo) if typo.interface == interface && typo.chooses(name)))
        };

        assert!(names.len() > 20, "{interface:?}: {names:?}");
        assert_eq!(names.iter().find(|name| !is_tried(name)), None, "{interface:?}");
    }
}

#[test]
fn plans_of_typos_begin_with_one_to_five_nodes() {
    assert_eq!(BTreeSet::from_iter(plans_of_typos().map(|plan| plan.setup.nodes)), (1..=5).collect());
}

#[test]
fn seeds_bring_three_to_seven_nodes_with_purged_and_whole_logs() {
    let seen: BTreeSet<_> = hundred_plans().map(|plan| (plan.setup.nodes, plan.setup.purges_logs)).collect();
    assert_eq!(seen, (3..=7).flat_map(|nodes| [(nodes, false), (nodes, true)]).collect());
}

#[test]
fn a_written_plan_reads_back() {
    let file = tempfile::NamedTempFile::new().unwrap();
    for plan in hundred_plans().chain(plans_of_typos()).chain(plans_of_fates()) {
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
