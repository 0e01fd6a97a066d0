//! I32: an invalidated FAST token and a used invitation work at no node. No node refuses a valid FAST token either, because its
//! client would throw it away.

use std::collections::BTreeMap;

use crate::judge::evidence::Evidence;
use crate::judge::{Admission, Breach, Findings, InvariantVerdict, PhoneEvent};

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    Findings::from_iter([tokens(evidence), invitations(evidence)]).verdict("nobody tried a spent token or invitation")
}

fn tokens(evidence: &Evidence<'_>) -> Findings {
    let (mut findings, mut invalidated) = (Findings::default(), BTreeMap::new());
    for (line, event) in &evidence.phones {
        if let PhoneEvent::Invalidated { token } = event {
            invalidated.insert(token, *line);
        }
        let PhoneEvent::Presented { token, admission } = event else { continue };
        let what = |verb| format!("node {} {verb} token of {}", line.node, line.session);
        match (admission, invalidated.get(token)) {
            (Admission::Accepted, Some(end)) => findings.breaches.push(Breach::new(what("accepts an invalidated"), &[end, line])),
            (Admission::Refused, None) => findings.breaches.push(Breach::new(what("refuses a valid"), &[line])),
            (Admission::Refused, Some(_)) => findings.checked += 1,
            (Admission::Accepted, None) | (Admission::Unknown, _) => {}
        }
    }
    findings
}

fn invitations(evidence: &Evidence<'_>) -> Findings {
    let (mut findings, mut used) = (Findings::default(), BTreeMap::new());
    for (line, event) in &evidence.phones {
        let PhoneEvent::Registered { invitation, account, admission } = event else { continue };
        findings.checked += usize::from(*admission == Admission::Refused && used.contains_key(invitation));
        if *admission == Admission::Accepted
            && let Some((other, first)) = used.insert(invitation, (account, *line))
        {
            findings.breaches.push(Breach::new(format!("one invitation creates {other} and {account}"), &[first, line]));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    #[test]
    fn a_token_works_until_it_is_invalidated() {
        let life = |before, after| format!("a * presented t {before}\na * invalidated t\na * presented t {after}");
        assert_eq!(judged(&life("accepted", "refused")), InvariantVerdict::Pass { checked: 1 });
        assert!(matches!(judged(&life("unknown", "unknown")), InvariantVerdict::Untested(_)));
        assert_eq!(breach(&life("accepted", "accepted")), "node 1 accepts an invalidated token of a");
        assert_eq!(breach(&life("refused", "refused")), "node 1 refuses a valid token of a");
    }

    #[test]
    fn an_invitation_creates_one_account() {
        let again =
            |admission| format!("a * registered 1 x accepted\na * registered 2 y accepted\na * registered 1 z {admission}");
        assert_eq!(judged(&again("refused")), InvariantVerdict::Pass { checked: 1 });
        assert_eq!(breach(&again("accepted")), "one invitation creates x and z");
    }
}
