//! I26: a device that catches up from its last stanza id ends with the whole archive. It catches up only when it logs in, so a
//! session that skips one message or carbon leaves a hole. A message may come twice, but always with the id that the archive has.

use std::collections::BTreeSet;

use crate::judge::evidence::{Accounts, Evidence, FinalArchive, full};
use crate::judge::{AccountEvent, Breach, Findings, InvariantVerdict};

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let accounts = &evidence.accounts;
    accounts
        .archives
        .iter()
        .map(|archive| of_device(accounts, archive))
        .collect::<Findings>()
        .verdict("no account has an archive")
}

fn of_device(accounts: &Accounts<'_>, archive: &FinalArchive<'_>) -> Findings {
    let device = full(&archive.line.session);
    let sessions = accounts.sessions.values().filter(|session| full(session.name) == device && session.life == archive.life);
    let (mut known, mut breaches) = (BTreeSet::new(), Vec::new());
    for (line, event) in sessions.flat_map(|session| &session.events) {
        if let AccountEvent::Asked { send, .. } | AccountEvent::Message { send, .. } = event {
            known.insert(send);
        }
        if let AccountEvent::Message { send, stanza_id, .. } = event
            && stanza_id.as_ref() != archive.id_of(send)
        {
            breaches.push(Breach::new(format!("{device} gets {send} with another id than the archive has"), &[line]));
        }
    }
    for (id, send) in archive.messages.iter().filter(|(_, send)| !known.contains(send)) {
        let sent = accounts.calls.get(send.as_str()).map(|call| call.line);
        breaches.push(Breach::new(format!("{device} never gets {send}, which is archived as {id}"), sent.as_slice()));
    }
    Findings { breaches, checked: archive.messages.len() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::TWO;

    crate::judge::checkers::preamble::evidence_helpers!();

    fn sketch(seen: &str) -> String {
        format!("{TWO}a/1 . message m1 b\n{seen}\na/1#2 . gets m3 catch_up 3\na/1#2 . archive 1:m1 2:m2 3:m3")
    }

    #[test]
    fn the_sessions_of_one_device_together_have_the_archive() {
        assert_eq!(judged(&sketch("a/1 . gets m2 carbon 2")), InvariantVerdict::Pass { checked: 3 });
        assert_eq!(breach(&sketch("a/2 . gets m2 live 2")), "a/1 never gets m2, which is archived as 2");
    }

    #[test]
    fn a_message_that_comes_again_keeps_its_id() {
        let again = |id| sketch(&format!("a/1 . gets m2 live 2\na/1 . gets m2 delayed {id}"));
        assert!(judged(&again(2)).passed());
        assert_eq!(breach(&again(4)), "a/1 gets m2 with another id than the archive has");
    }
}
