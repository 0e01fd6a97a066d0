//! I27: soon after the last fault, all presences are true and all outboxes are empty. Both sides of a subscription agree, unless
//! their stanzas crossed. The checker looks at the moment at which the phase `looking` begins.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::evidence::{Accounts, DeviceSession, Evidence, bare, full};
use crate::judge::{AccountEvent, Breach, Findings, HistoryLine, InvariantVerdict, List, Phase, Request};

/// A change has reached everybody after this many microseconds.
pub(crate) const SETTLED_WITHIN: u64 = 5_000_000;

/// Without a fault, a subscription stanza and its automatic answer are under way for at most this many microseconds.
const ROUND_TRIP: u64 = 2_000_000;

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let (accounts, mut findings) = (&evidence.accounts, Findings::default());
    let Some(now) = evidence.began(Phase::Looking) else { return findings.verdict("the run did not come to rest") };
    let lists = FinalLists::of(accounts, now);
    for (line, seconds) in accounts.outboxes.iter().filter(|(_, seconds)| *seconds >= SETTLED_WITHIN / 1_000_000) {
        findings.breaches.push(Breach::new(format!("an envelope has waited at node {} for {seconds} s", line.node), &[line]));
    }
    findings.breaches.extend(half_subscriptions(evidence, &lists));
    let is_watching = |session: &&DeviceSession<'_>| {
        session.ended.is_none() && true_statuses(evidence, session, now).is_some_and(|statuses| !statuses.contains(&None))
    };
    for viewer in accounts.sessions.values().filter(is_watching) {
        findings.extend(of_viewer(evidence, &lists, viewer, now));
    }
    findings.verdict("nobody watched a presence")
}

/// The lists of each account, as they were read when nothing changed any more.
struct FinalLists<'a>(BTreeMap<(&'a str, List), &'a BTreeMap<String, String>>);

impl<'a> FinalLists<'a> {
    fn of(accounts: &Accounts<'a>, now: u64) -> FinalLists<'a> {
        let mut events: Vec<_> = accounts.sessions.values().flat_map(|session| session.events.iter().copied()).collect();
        // The first reading wins, because the probes of later logins repair subscriptions.
        events.sort_by_key(|(line, _)| std::cmp::Reverse(line.at));
        let lists = events.into_iter().filter_map(|(line, event)| match event {
            AccountEvent::Listed { list, items, .. } if line.at > now => Some(((bare(&line.session), *list), items)),
            _ => None,
        });
        FinalLists(lists.collect())
    }

    /// Whether `viewer` is subscribed to `contact`, by its own roster and by that of the contact.
    fn subscription(&self, viewer: &str, contact: &str) -> Option<(bool, bool)> {
        let has = |account, other: &str, way: &str| {
            Some(self.0.get(&(account, List::Subscriptions))?.get(other).is_some_and(|state| state == way || state == "both"))
        };
        has(viewer, contact, "to").zip(has(contact, viewer, "from"))
    }

    /// None if the two rosters disagree.
    fn may_see(&self, viewer: &str, contact: &str) -> Option<bool> {
        let blocks = |account, other| self.0.get(&(account, List::Blocklist)).is_some_and(|list| list.contains_key(other));
        let (to, from) = self.subscription(viewer, contact)?;
        (to == from).then(|| viewer == contact || (to && !blocks(viewer, contact) && !blocks(contact, viewer)))
    }
}

fn half_subscriptions(evidence: &Evidence<'_>, lists: &FinalLists<'_>) -> Vec<Breach> {
    let names: BTreeSet<&str> = lists.0.keys().map(|(account, _)| *account).collect();
    let pairs = names.iter().flat_map(|viewer| names.iter().map(move |contact| (*viewer, *contact)));
    let halves = pairs.filter(|(viewer, contact)| {
        lists.subscription(viewer, contact).is_some_and(|(to, from)| to != from) && !may_have_crossed(evidence, viewer, contact)
    });
    halves
        .map(|(viewer, contact)| Breach::new(format!("only one roster has the subscription of {viewer} to {contact}"), &[]))
        .collect()
}

/// By RFC 6121 appendix A, the two sides can part only if a request is under way together with a cancellation.
fn may_have_crossed(evidence: &Evidence<'_>, viewer: &str, contact: &str) -> bool {
    let accounts = &evidence.accounts;
    let spans = |from, to, kind| {
        accounts.subscriptions(from, to, kind).into_iter().map(|call| (call.line.at, call.done.unwrap_or(call.line.at)))
    };
    let deletion = [viewer, contact].into_iter().filter_map(|account| accounts.deletions.get(account).copied());
    let mut cancellations = spans(viewer, contact, "unsubscribe").chain(spans(contact, viewer, "unsubscribed")).chain(deletion);
    cancellations.any(|(begun, done)| {
        let meets = |(asked, sent)| asked < arrival(evidence, done) && begun < arrival(evidence, sent);
        spans(viewer, contact, "subscribe").any(meets)
    })
}

/// When a stanza has arrived at the latest. Each fault that it meets may hold it up.
fn arrival(evidence: &Evidence<'_>, sent: u64) -> u64 {
    evidence.troubles.iter().fold(sent.saturating_add(ROUND_TRIP), |due, trouble| match trouble.begun.at <= due {
        true => trouble.ended.map_or(u64::MAX, |ended| due.max(ended.at + SETTLED_WITHIN)),
        false => due,
    })
}

fn of_viewer(evidence: &Evidence<'_>, lists: &FinalLists<'_>, viewer: &DeviceSession<'_>, now: u64) -> Findings {
    let mut sessions: Vec<_> = evidence.accounts.sessions.values().filter(|session| session.began < now).collect();
    sessions.sort_by_key(|session| session.began);
    let newest: BTreeMap<&str, _> = sessions.into_iter().map(|session| (full(session.name), session)).collect();
    let mut findings = Findings::default();
    for (device, session) in newest {
        let statuses = |may_see| if may_see { true_statuses(evidence, session, now) } else { Some(vec![None]) };
        let Some(statuses) = lists.may_see(viewer.life.0, session.life.0).and_then(statuses) else { continue };
        let (line, status) = last_presence(viewer, device, now).unzip();
        findings.checked += 1;
        if !statuses.contains(&status.flatten()) {
            let [shown, truth] = [status.flatten(), statuses[0]].map(|status| status.unwrap_or("unavailable"));
            findings
                .breaches
                .push(Breach::new(format!("{} sees {device} as {shown}, not {truth}", viewer.name), line.as_slice()));
        }
    }
    findings
}

fn last_presence<'a>(viewer: &DeviceSession<'a>, device: &str, now: u64) -> Option<(&'a HistoryLine, Option<&'a str>)> {
    viewer.events.iter().copied().rev().filter(|(line, _)| line.at < now).find_map(|(line, event)| match event {
        AccountEvent::Presence { from, status } if from == device || from == bare(device) => Some((line, status.as_deref())),
        _ => None,
    })
}

/// The last acknowledged status of a session, and all later ones. None if the truth need not have spread yet.
fn true_statuses<'a>(evidence: &Evidence<'a>, session: &DeviceSession<'a>, now: u64) -> Option<Vec<Option<&'a str>>> {
    let is_settled = |since: u64| since + SETTLED_WITHIN + evidence.stalls.within(since, now) < now;
    if let Some(ended) = session.ended {
        // A node takes minutes to notice that a half-open connection is dead.
        let is_noticed = !evidence.troubles.iter().any(|trouble| trouble.class == "client_half_open");
        let since = ended.max(evidence.began(Phase::Liveness).unwrap_or(0)) + evidence.run.plan.grace_ms * 1000;
        return (is_noticed && is_settled(since)).then(|| vec![None]);
    }
    let mut calls = evidence.accounts.calls_of(session.life.0, |request| *request == Request::Presence);
    calls.retain(|call| call.line.session == session.name);
    calls.sort_by_key(|call| call.line.at);
    let open = &calls[calls.iter().rposition(|call| call.done.is_some())?..];
    let is_calm = open.iter().all(|call| is_settled(call.done.unwrap_or(call.line.at)))
        && !evidence.naps.touch(session.name, now.saturating_sub(SETTLED_WITHIN), u64::MAX);
    is_calm.then(|| open.iter().map(|call| Some(call.send)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::TWO;

    crate::judge::checkers::preamble::evidence_helpers!();

    /// `a` is subscribed to `b` by its own roster, and has seen its presence.
    fn sketch(then: &str, roster_of_b: &str) -> String {
        format!(
            "{TWO}a/1 . presence pa\na/1 . sees a/1 pa\na/1 . done pa\nb/1 . presence pb\nb/1 . sees b/1 pb\nb/1 . done pb\n\
             a/1 . sees b/1 pb\n{then}\n@ 60\n- phase looking\na/1 . listed ra subscriptions b:to\n\
             b/2 . listed rb subscriptions {roster_of_b}"
        )
    }

    #[test]
    fn presences_are_true_and_outboxes_are_empty() {
        assert_eq!(judged(&sketch("", "a:from")), InvariantVerdict::Pass { checked: 4 });
        assert!(judged(&sketch("@ 40\nb/1 . ended", "a:from")).passed(), "the grace is not over");
        for (then, what) in [
            ("b/1 . ended", "a/1 sees b/1 as pb, not unavailable"),
            ("b/1 . presence p2\nb/1 . done p2", "a/1 sees b/1 as pb, not p2"),
            ("a/1 . sees b", "a/1 sees b/1 as unavailable, not pb"),
            ("b/1 . sees a/1 pa", "b/1 sees a/1 as pa, not unavailable"),
            ("admin . outbox 9", "an envelope has waited at node 1 for 9 s"),
        ] {
            assert_eq!(breach(&sketch(then, "a:from")), what);
        }
    }

    #[test]
    fn rosters_disagree_only_if_stanzas_crossed() {
        let asked_at = |second| sketch(&format!("a/1 . unsubscribe s1 b\n@ {second}\na/1 . subscribe s2 b"), "");
        assert!(judged(&asked_at(1)).passed());
        assert_eq!(breach(&asked_at(9)), "only one roster has the subscription of a to b");
    }
}
