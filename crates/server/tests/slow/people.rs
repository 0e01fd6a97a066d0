//! People come, go and change their names in a directory of two OpenLDAP replicas, while an admin works on the cluster.
//!
//! `PEOPLE_PROGRAM` names another `conclave` to judge, and `PEOPLE_SEEDS` how many seeds to run.

mod directory;
mod fixed;
mod model;
mod steps;
mod world;

use model::Name::{Ann, Bob};
use steps::Step::{self, *};
use world::World;

const STEPS: usize = 30;

/// Returns what went against the model.
fn play(steps: &[Step], bug: Option<&str>) -> Vec<String> {
    let mut world = World::start(bug);
    for step in steps {
        assert!(world.take(*step), "{step:?} does not fit its plan");
    }
    world.faults
}

#[test]
fn nobody_gets_what_is_another_persons_and_who_is_out_stays_out() {
    let seeds = std::env::var("PEOPLE_SEEDS").map_or(2, |seeds| seeds.parse().unwrap());
    for seed in 0..seeds {
        let mut world = World::start(None);
        let taken = Vec::from_iter(steps::generated(seed).filter(|step| world.take(*step)).take(STEPS));
        world.take(Round);
        assert!(world.faults.is_empty(), "seed {seed}: {:#?} in {taken:?}", world.faults);
    }
}

/// Each plan passes, and finds the planted bug of its name.
macro_rules! plans {
    ($($bug:ident: [$($step:expr),*] => $fault:literal;)*) => {$(
        mod $bug {
            use super::*;

            #[test]
            fn is_absent() {
                assert_eq!(play(&[$($step),*], None), [""; 0]);
            }

            #[test]
            fn is_found() {
                let faults = play(&[$($step),*], Some(&stringify!($bug).replace('_', "-")));
                assert!(faults.iter().any(|fault| fault.contains($fault)), "{faults:#?}");
            }
        }
    )*};
}

plans! {
    import_unbound: [Hire(0, Ann), Import(Ann), Reuse(Ann, 1), Arrive(1)] => "person 1 has the account of person 0";
    second_account_of_subject: [Hire(0, Ann), Arrive(0), Suspend(Ann), Rename(0, Bob)] => "person 0 is out, and logs in";
    deleted_account_returns: [Hire(0, Ann), Arrive(0), Suspend(Ann), Erase(Ann)] => "person 0 is out, and logs in";
    local_beside_directory: [Hire(0, Ann), Admin(Ann), Arrive(0), Dismiss(0)] => "person 0 is out, and logs in";
    disabled_entry_stays: [Hire(0, Ann), Arrive(0), Disable(0), Round] => "person 0 is out, and keeps a session";
    first_server_decides: [Hire(0, Ann), Arrive(0), Empty(0), Round, Round] => "person 0 is in, and has lost a session";
    import_lifts_ban: [Hire(0, Ann), Arrive(0), Ban(Ann), ImportRoom] => "person 0 is banned, and reads the hall";
}
