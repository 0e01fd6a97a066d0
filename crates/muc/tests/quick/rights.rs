//! Nobody gets more than was granted, by any order of events. Random steps run on a room and on a model of the manual's rules. After
//! each step, both must agree on who may enter, speak and read, and on who waits for an admin.

mod model;
mod product;
mod steps;

use conclave_muc::{Affiliation, Role};
use proptest::prelude::*;
use proptest::test_runner::{RngSeed, TestError, TestRunner};

use model::Model;
use product::Product;
use steps::{Step, USERS};

/// What would become of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Access {
    Refused,
    AsksBackend,
    Granted,
}

#[derive(PartialEq, Eq, Debug)]
struct Rights {
    enter: Access,
    speak: Access,
    read: Access,
    /// How many messages that read may show.
    readable: usize,
    role: Role,
    affiliation: Affiliation,
    is_waiting: bool,
}

fn compare(steps: Vec<Step>) -> Result<(), TestCaseError> {
    let mut product = Product::new();
    let mut model = Model::default();

    for step in steps {
        product.run(step);
        model.run(step);

        prop_assert_eq!(product.messages(), model.messages(), "the messages after {:?}", step);
        for user in USERS {
            prop_assert_eq!(product.rights(user), model.rights(user), "{:?} after {:?}", user, step);
        }
    }
    Ok(())
}

/// The error has the shortest failing steps that proptest finds.
fn search(config: ProptestConfig) -> Result<(), TestError<Vec<Step>>> {
    TestRunner::new(ProptestConfig { failure_persistence: None, ..config }).run(&steps::sequence(), compare)
}

#[test]
fn rights_follow_the_model_in_any_order_of_events() {
    let mut config = ProptestConfig::default();
    if config.rng_seed == RngSeed::Random {
        config.rng_seed = RngSeed::Fixed(1);
    }
    search(config).unwrap();
}

#[test]
#[cfg(debug_assertions)]
fn the_model_of_rights_finds_the_planted_bugs() {
    // A planted bug is process-wide.
    conclave_testkit::in_own_process(|| {
        for (bug, right, step) in [
            ("team-takes-used-room", "affiliation: Member", "CreateGroup"),
            ("viewer-owns-room", "affiliation: Owner", "Answer"),
            ("visitor-gains-voice", "role: Participant", "Moderated(false)"),
        ] {
            assert!(conclave_muc::planted::plant(bug));

            let config = ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(256) };
            let failure = format!("{:?}", search(config).expect_err(bug));
            assert!(failure.contains(right) && failure.contains(step), "{bug}: {failure}");
            println!("{bug}: {failure}");
        }
    });
}
