//! When a shard forgets the requests of a session.

use std::collections::BTreeMap;

use conclave_cluster::Shard;
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_muc::Origin;

use crate::bench::checkpoint;
use crate::codec::entry;
use crate::samples::session;

const TEN_MINUTES: u64 = 600_000;
const DAY: u64 = 86_400_000;

/// Logs a request and two further entries, each with its `forgets_answered`, and restarts after each.
fn is_remembered(flags: [bool; 3], acknowledged: u64, age_ms: u64) -> bool {
    let origin = Origin { session: session(), attachment: Default::default(), number: 1, floor: 1, iq: None, presence: None };
    let request = entry(ShardChange::Account { origin: Some(origin), steps: Vec::new() });
    let soon = entry(ShardChange::TeamRevision(1));
    let later = ShardEntry { time: request.time.plus(age_ms), acknowledged, ..soon.clone() };

    let mut shard = Shard::default();
    let mut records = BTreeMap::new();
    for (index, (entry, forgets_answered)) in (1..).zip([request, soon, later].into_iter().zip(flags)) {
        assert!(!shard.apply(index, &ShardEntry { epoch: 0, number: index, resumes: true, forgets_answered, ..entry }).void);
        checkpoint(&mut records, shard.changes());
        shard = Shard::read(Some(index), &Vec::from_iter(&records)).unwrap();
    }
    records.keys().any(|key| key.starts_with(b"repeat/"))
}

#[test]
fn a_request_is_forgotten_when_it_is_old_and_nobody_can_repeat_it() {
    assert!(!is_remembered([true; 3], 1, TEN_MINUTES));
    assert!(is_remembered([true; 3], 1, TEN_MINUTES - 1), "a client may resend it");
    assert!(is_remembered([true; 3], 0, DAY), "an edge may retry it after an outage");
    assert!(is_remembered([true, false, true], 2, DAY), "a dead node's phone may resend it");
    assert!(is_remembered([false; 3], 2, DAY), "entries of an earlier level fold as before");
}
