//! I36, consent: each guarded join, nick and message in the log has a yes of the backend. The yes is for just that account and that
//! text, it came before anybody saw the entry, and it serves one entry.

use serde_json::{Value, json};

use super::logged_settings::LoggedSettings;
use crate::judge::evidence::{Evidence, Room, bare};
use crate::judge::{BackendAnswer, BackendEvent, Breach, Deed, Findings, HistoryLine, InvariantVerdict, LoggedEntry, Payload};

struct Answered<'a> {
    line: &'a HistoryLine,
    question: &'a Payload,
    answer: BackendAnswer,
}

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let Some((_, BackendEvent::Configured { guarded_joins, guarded_messages })) = evidence.backend.first() else {
        return InvariantVerdict::Untested("there was no backend".to_owned());
    };

    let mut findings = Findings::default();
    for room in guarded_joins.iter().filter_map(|jid| evidence.rooms.get(jid.as_str())) {
        findings.extend(of_room(evidence, room, "join.requested", |entry| join_question(room, entry)));
    }
    for room in guarded_messages.iter().filter_map(|jid| evidence.rooms.get(jid.as_str())) {
        findings.extend(of_room(evidence, room, "message.requested", message_question));
    }

    if findings.breaches.is_empty() && answers(evidence).iter().all(|answered| answered.answer.allows()) {
        return InvariantVerdict::Untested("the backend never withheld its yes".to_owned());
    }
    findings.verdict("nothing passed a guard")
}

fn answers<'a>(evidence: &Evidence<'a>) -> Vec<Answered<'a>> {
    let answers = evidence.backend.iter().filter_map(|&(line, event)| match event {
        BackendEvent::Answered { question, answer, .. } => Some(Answered { line, question, answer: *answer }),
        _ => None,
    });
    answers.collect()
}

/// `question` gives the data of the question that an entry needs, if it needs one.
fn of_room(evidence: &Evidence<'_>, room: &Room<'_>, kind: &str, question: impl Fn(&LoggedEntry) -> Option<Value>) -> Findings {
    let mut findings = Findings::default();
    let mut unused = answers(evidence);
    let settings = LoggedSettings::of(evidence, room.shard.unwrap_or_default());
    for entry in room.entries.iter().filter(|entry| settings.guards(entry, room.jid, kind)) {
        let Some(data) = question(entry) else { continue };
        findings.checked += 1;

        let seen = evidence.order(room).map_or(u64::MAX, |order| order.done(entry.index));
        let is_about = |answered: &Answered<'_>| answered.question.matches(kind, room.jid, &data);
        let is_consent = |answered: &Answered<'_>| is_about(answered) && answered.answer.allows() && answered.line.at <= seen;
        if let Some(position) = unused.iter().position(is_consent) {
            unused.remove(position);
            continue;
        }

        let proof: Vec<&HistoryLine> =
            unused.iter().filter(|answered| is_about(answered)).map(|answered| answered.line).collect();
        let what = format!("entry {} of {} has no yes to a {kind}", entry.index, room.jid);
        findings.breaches.push(Breach::new(what, &proof).with(&[entry]));
    }
    findings
}

/// An account needs no further yes for a nick under which it has a seat, except to register it.
fn join_question(room: &Room<'_>, entry: &LoggedEntry) -> Option<Value> {
    let (Deed::Join { jid, nick, .. } | Deed::Rename { jid, to: nick, .. } | Deed::Register { jid, nick }) = &entry.deed else {
        return None;
    };

    let mut seats = room.seating.seats.iter().filter(|seat| seat.covers(entry.index - 1));
    let is_seated = seats.any(|seat| bare(seat.jid) == bare(jid) && seat.nick == nick);
    let registers = matches!(entry.deed, Deed::Register { .. });
    (registers || !is_seated).then(|| json!({"jid": bare(jid), "nick": nick}))
}

fn message_question(entry: &LoggedEntry) -> Option<Value> {
    let jid = entry.by.as_deref().map(bare);
    match &entry.deed {
        Deed::Message { body: None, retracts: Some(_), .. } => None,
        Deed::Message { send, body, subject, .. } => {
            Some(json!({"jid": jid, "client_id": send, "body": body, "subject": subject}))
        }
        Deed::Whisper { send, to, body, .. } => Some(json!({"jid": jid, "client_id": send, "body": body, "to": to})),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    /// Ada has entered with a yes, and Bob was refused.
    const OPENED: &str = "b > configured joins messages\nb > no join.requested jid:B nick:bob\n\
                          b > yes join.requested jid:A nick:ada\n= create A ada";

    const QUESTION: &str = "message.requested jid:A client_id:s1 body:s1";
    const SAID: &str = "A invoke s1\n= say m1 s1 ada A\nA received m1 s1";
    const NO_YES: &str = "entry 2 of r@s has no yes to a message.requested";

    #[test]
    fn only_a_yes_lets_a_message_pass() {
        let answered = |answer| format!("{OPENED}\nb > {answer} {QUESTION}\n{SAID}");
        for answer in ["yes", "late"] {
            assert_eq!(judged(&answered(answer)), InvariantVerdict::Pass { checked: 2 });
        }
        for answer in ["no", "nonsense", "silence"] {
            assert_eq!(breach(&answered(answer)), NO_YES);
        }
    }

    #[test]
    fn a_yes_comes_first_and_is_for_one_text() {
        assert_eq!(breach(&format!("{OPENED}\n{SAID}\nb > late {QUESTION}")), NO_YES);
        for other in ["say m1 s1 ada A other", "subject m1 s1 ada A s1", "whisper s1 ada ada A s1"] {
            assert_eq!(breach(&format!("{OPENED}\nb > yes {QUESTION}\n= {other}")), NO_YES);
        }
    }

    #[test]
    fn a_yes_to_a_join_is_for_one_nick_and_lasts_until_a_leave() {
        let returned = format!("{OPENED}\n= detach 1\n= return A ada\n= join A/phone ada");
        assert_eq!(judged(&returned), InvariantVerdict::Pass { checked: 1 });

        for deed in ["join B bob", "join A/phone eve", "rename A ada eve", "leave A\n= create A ada"] {
            assert!(breach(&format!("{OPENED}\n= {deed}")).ends_with("has no yes to a join.requested"), "{deed}");
        }
    }

    #[test]
    fn a_run_needs_a_guard_and_a_refusal() {
        for sketch in [SAID, &OPENED.replace(" joins", ""), &OPENED.replace("> no", "> yes")] {
            assert!(matches!(judged(sketch), InvariantVerdict::Untested(_)), "{sketch}");
        }
    }
}
