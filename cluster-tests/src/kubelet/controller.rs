//! What the controller of a StatefulSet with `Parallel` pods does next. See `stateful_set_control.go` of Kubernetes.

use std::collections::BTreeSet;

/// What people have asked for.
#[derive(Clone, Default, Debug)]
pub struct DesiredState {
    pub replicas: u32,
    /// Grows with each change of the template.
    pub revision: u32,
    /// Pods for which there is no machine at the moment.
    pub held: BTreeSet<u32>,
}

/// A pod, as the controller sees it.
#[derive(Clone, Copy, Debug)]
pub struct Seen {
    pub ordinal: u32,
    pub revision: u32,
    pub is_leaving: bool,
    /// It has been ready for `minReadySeconds`.
    pub is_available: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ControllerStep {
    Start(u32),
    Delete(u32),
}

pub fn steps(wanted: &DesiredState, seen: &[Seen]) -> Vec<ControllerStep> {
    let find = |ordinal: u32| seen.iter().find(|pod| pod.ordinal == ordinal);
    let missing = (0..wanted.replicas).filter(|ordinal| find(*ordinal).is_none() && !wanted.held.contains(ordinal));
    let too_many = seen.iter().filter(|pod| pod.ordinal >= wanted.replicas && !pod.is_leaving);
    let steps: Vec<ControllerStep> =
        missing.map(ControllerStep::Start).chain(too_many.map(|pod| ControllerStep::Delete(pod.ordinal))).collect();
    if !steps.is_empty() {
        return steps;
    }
    // An update goes from the highest pod down. It deletes an old pod without a look at those below it.
    for pod in (0..wanted.replicas).rev().map(find) {
        match pod {
            Some(pod) if pod.revision != wanted.revision && !pod.is_leaving => return vec![ControllerStep::Delete(pod.ordinal)],
            Some(pod) if pod.is_available && !pod.is_leaving => {}
            _ => break,
        }
    }
    Vec::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seen(pods: &[(u32, u32, bool)]) -> Vec<Seen> {
        let pod = |&(ordinal, revision, is_available)| Seen { ordinal, revision, is_available, is_leaving: false };
        pods.iter().map(pod).collect()
    }

    #[test]
    fn all_pods_start_at_once_and_the_highest_leave() {
        let mut wanted = DesiredState { replicas: 3, revision: 1, held: [1].into() };
        assert_eq!(steps(&wanted, &[]), [ControllerStep::Start(0), ControllerStep::Start(2)]);
        wanted.held.clear();
        let four = seen(&[(0, 1, true), (1, 1, false), (2, 1, true), (3, 1, true)]);
        assert_eq!(steps(&wanted, &four), [ControllerStep::Delete(3)]);
    }

    #[test]
    fn an_update_goes_down_from_the_highest_and_waits_only_for_those_above() {
        let wanted = DesiredState { replicas: 3, revision: 2, held: [0].into() };
        let lowest_is_away = seen(&[(1, 1, true), (2, 1, true)]);
        assert_eq!(steps(&wanted, &lowest_is_away), [ControllerStep::Delete(2)]);
        let highest_is_new = |is_available| seen(&[(0, 1, true), (1, 1, true), (2, 2, is_available)]);
        assert_eq!(steps(&wanted, &highest_is_new(false)), []);
        assert_eq!(steps(&wanted, &highest_is_new(true)), [ControllerStep::Delete(1)]);
    }
}
