//! I25: an acknowledged direct message is once in both archives, in the order of sending, or an error goes back.
//!
//! An error reaches only a session that is there. So a message may vanish if its sender's session has ended, but only if the
//! receiver had a reason to refuse it.

use std::collections::{BTreeMap, BTreeSet};

use crate::judge::evidence::{Accounts, Call, Evidence, bare};
use crate::judge::{AccountEvent, Breach, Findings, InvariantVerdict, Request, Via};

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let (accounts, mut findings) = (&evidence.accounts, Findings::default());
    for archive in &accounts.archives {
        let sends = archive.messages.iter().map(|(_, send)| send.as_str());
        findings.breaches.extend(disorder(accounts, &format!("the archive of {}", archive.life.0), sends));
    }
    for session in accounts.sessions.values() {
        // A message that another session did not acknowledge may come late, and twice.
        let live = session.events.iter().filter_map(|(_, event)| match event {
            AccountEvent::Message { send, via: Via::Live, .. } => Some(send.as_str()),
            _ => None,
        });
        findings.breaches.extend(disorder(accounts, &format!("the stream of {}", session.name), live));
    }
    for call in accounts.calls.values().filter(|call| call.error.is_none()) {
        let Request::Message { to } = call.request else { continue };
        findings.checked += usize::from(call.done.is_some());
        let lacking = lacking_archive(evidence, call, bare(to));
        let what = lacking.map(|account| format!("{account} lacks {}, and no error came back", call.send));
        findings.breaches.extend(what.map(|what| Breach::new(what, &[call.line])));
    }
    findings.verdict("no direct message was acknowledged")
}

fn disorder<'a>(accounts: &Accounts<'_>, place: &str, sends: impl Iterator<Item = &'a str>) -> Vec<Breach> {
    let (mut breaches, mut seen, mut last) = (Vec::new(), BTreeSet::new(), BTreeMap::new());
    for send in sends {
        let Some(call) = accounts.calls.get(send) else {
            breaches.push(Breach::new(format!("{place} has {send}, which nobody sent"), &[]));
            continue;
        };
        if !seen.insert(send) {
            breaches.push(Breach::new(format!("{place} has {send} twice"), &[call.line]));
        } else if let Some(before) = last.insert(&call.line.session, call).filter(|before| before.line.at > call.line.at) {
            breaches.push(Breach::new(format!("{place} has {send} after {}", before.send), &[call.line, before.line]));
        }
    }
    breaches
}

/// Whether the final archive of an account has a message; none if it was not read, or the account is younger than the message.
fn is_archived(accounts: &Accounts<'_>, account: &str, call: &Call<'_>) -> Option<bool> {
    let is_younger = accounts.deletions.get(account).is_some_and(|(_, recreated)| call.line.at < *recreated);
    let archive = accounts.archives.iter().rfind(|archive| archive.life.0 == account && !is_younger)?;
    Some(archive.id_of(call.send).is_some())
}

/// A message without an acknowledgement must be in both archives or in none.
fn lacking_archive<'a>(evidence: &Evidence<'_>, call: &Call<'a>, receiver: &'a str) -> Option<&'a str> {
    let (accounts, sender) = (&evidence.accounts, call.life.0);
    let [sent, received] = [sender, receiver].map(|account| is_archived(accounts, account, call));
    if accounts.is_deleted(call.life, call.done.unwrap_or(u64::MAX)) {
        return None;
    }
    if call.done.is_none() && sent != Some(true) && received != Some(true) {
        return None;
    }
    if sent == Some(false) {
        return Some(sender);
    }
    let may_miss_error = || accounts.session_of(call).ended.is_some() && may_refuse(evidence, receiver, sender);
    (received == Some(false) && !may_miss_error()).then_some(receiver)
}

fn may_refuse(evidence: &Evidence<'_>, receiver: &str, sender: &str) -> bool {
    !evidence.accounts.blockings(receiver, sender, true).is_empty()
        || evidence.accounts.deletions.contains_key(receiver)
        || evidence.troubles.iter().any(|trouble| trouble.class == "disk_fills")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::TWO;

    crate::judge::checkers::preamble::evidence_helpers!();

    /// `m1` is acknowledged, and `m2` is not.
    fn sketch(then: &str, sent: &str, received: &str) -> String {
        let messages = "a/1 . message m1 b\na/1 . done m1\na/1 . message m2 b/1";
        format!("{TWO}{messages}\n{then}\na/2 . archive {sent}\nb/1 . archive {received}")
    }

    #[test]
    fn both_archives_have_a_message_once_and_in_order() {
        assert!(judged(&sketch("", "1:m1", "1:m1")).passed());
        for (sent, received, what) in [
            ("", "", "a lacks m1, and no error came back"),
            ("1:m1", "", "b lacks m1, and no error came back"),
            ("1:m1 2:m2", "1:m1", "b lacks m2, and no error came back"),
            ("1:m1", "1:m1 2:m1", "the archive of b has m1 twice"),
            ("1:m1 2:m2", "1:m2 2:m1", "the archive of b has m1 after m2"),
            ("1:m1", "1:m1 2:m3", "the archive of b has m3, which nobody sent"),
        ] {
            assert_eq!(breach(&sketch("", sent, received)), what);
        }
    }

    #[test]
    fn a_missed_error_needs_a_reason_and_an_ended_session() {
        let fails = |then: &str| matches!(judged(&sketch(then, "1:m1", "")), InvariantVerdict::Fail(_));
        let (blocks, ends) = ("b/1 . write w blocklist a x", "a/1 . ended");
        assert!(fails(blocks) && fails(ends));
        assert!(!fails(&format!("{blocks}\n{ends}")) && !fails("a/1 . failed m1 cancel"));
    }

    #[test]
    fn a_stream_has_a_message_once() {
        let gets = "b/1 . gets m1 live";
        assert!(judged(&sketch(gets, "1:m1", "1:m1")).passed());
        assert_eq!(breach(&sketch(&format!("{gets}\n{gets}"), "1:m1", "1:m1")), "the stream of b/1 has m1 twice");
    }
}
