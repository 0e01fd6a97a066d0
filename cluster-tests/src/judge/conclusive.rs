//! Checks that a run has everything that a judgement needs: an end, its logs, faults that had an effect, and requests that rooms
//! have judged.

use std::collections::{BTreeMap, BTreeSet};

use super::PROMISES;
use crate::judge::evidence::{Evidence, lacking};
use crate::judge::{FaultStage, Phase};

/// Sentences that name what the run lacks for a judgement.
pub(super) fn missing(evidence: &Evidence<'_>) -> Vec<String> {
    let mut missing = Vec::new();
    if evidence.began(Phase::Over).is_none() {
        missing.push("the run broke off before its end".to_owned());
    }
    missing.extend(of_the_journal(evidence));
    missing.extend(of_the_faults(evidence));
    missing.extend(of_the_operations(evidence));
    let judged = |number: &String| PROMISES.iter().any(|promise| promise.number == number);
    let unjudged = evidence.run.plan.promises.iter().filter(|number| !judged(number));
    missing.extend(unjudged.map(|number| format!("{number} is to be put to the test, and nobody judges it")));
    missing
}

fn of_the_journal(evidence: &Evidence<'_>) -> Vec<String> {
    if evidence.run.journal.is_empty() {
        return vec!["there is no journal".to_owned()];
    }
    let lacking = lacking(evidence.run);
    let mut missing: Vec<String> = lacking.iter().map(|shard| format!("the journal has nothing of shard {shard}")).collect();
    if evidence.run.plan.aged_bytes.is_some() {
        // The logs are purged on purpose. The reader leaves out a shard that lacks any later entry.
        return missing;
    }
    let mut first: BTreeMap<u16, u64> = BTreeMap::new();
    for replica in &evidence.run.replicas {
        if let (Some(shard), Some((begin, _))) = (replica.shard, replica.entries) {
            let first = first.entry(shard).or_insert(begin);
            *first = begin.min(*first);
        }
    }
    // In the simulation the first entry of a log is 1, and in Raft it is 0.
    let torn = first.iter().filter(|(_, begin)| **begin > 1);
    missing.extend(torn.map(|(shard, begin)| format!("no log of shard {shard} goes back before entry {begin}")));
    missing
}

fn of_the_faults(evidence: &Evidence<'_>) -> Vec<String> {
    let (mut begun, mut felt, mut classes) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    for (_, fault) in &evidence.faults {
        match fault.stage {
            FaultStage::Begun => {
                classes.insert(fault.class.as_str());
                begun.insert(fault.fault, fault);
            }
            FaultStage::Felt => drop(felt.insert(fault.fault)),
            FaultStage::Ended => {}
        }
    }
    let unfelt = begun.values().filter(|fault| !felt.contains(&fault.fault));
    let unfelt = unfelt.map(|fault| format!("fault {}, {}, was never felt: {}", fault.fault, fault.class, fault.detail));
    let never = evidence.run.plan.faults.iter().filter(|class| !classes.contains(class.as_str()));
    unfelt.chain(never.map(|class| format!("there was to be a fault {class}, and there was none"))).collect()
}

/// A room must have judged each kind of request at least once: it carried the request out, or refused it for a reason that does
/// not pass by waiting.
fn of_the_operations(evidence: &Evidence<'_>) -> Vec<String> {
    let mut judged: BTreeMap<&str, bool> = BTreeMap::new();
    for asked in evidence.asked.values() {
        *judged.entry(asked.act.kind()).or_default() |= asked.decision().is_some();
    }
    let never = judged.iter().filter(|(_, judged)| !**judged);
    never.map(|(kind, _)| format!("nobody who asked for {kind} was ever answered")).collect()
}
