//! I24, one whole answer: an IQ gets one result or one error. The messages of a page come before its result, all of them, and none
//! comes with an error. The checker of I8 compares them with the log, and finds a hole between them.

use std::collections::BTreeMap;

use conclave_xmpp::stanza_text;

use crate::judge::evidence::{Asked, Evidence};
use crate::judge::{ActResult, Breach, Event, Findings, HistoryLine, InvariantVerdict, by_session};
use crate::traffic::client::{error_of, is_error};

/// An answer is lost if its session is still shown other stanzas this many microseconds after the request, the last fault and the
/// session's last pause. A node answers after 4.5 s if no home does.
const ANSWERED_WITHIN: u64 = 10_000_000;

pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let lines: Vec<&HistoryLine> = evidence.run.history.lines.iter().collect();
    by_session(&lines).iter().map(|(_, lines)| of_session(evidence, lines)).collect::<Findings>().verdict("nobody sent an IQ")
}

fn of_session(evidence: &Evidence<'_>, lines: &[&HistoryLine]) -> Findings {
    let mut pages: BTreeMap<&str, Vec<(&HistoryLine, &String)>> = BTreeMap::new();
    let mut requests = Vec::new();
    for line in lines {
        match &line.event {
            Event::Archived { asked, stanza_id, .. } => pages.entry(asked).or_default().push((line, stanza_id)),
            Event::Invoke { send, act } if act.is_iq() => requests.extend(evidence.asked.get_key_value(send.as_str())),
            _ => {}
        }
    }
    let mut breaches = answered_twice(lines);
    for (send, asked) in &requests {
        let Some(end) = asked.end else { continue };
        let what = match end.event {
            Event::Unknown { .. } => is_lost(evidence, lines, asked, end).then_some("gets no answer to"),
            _ => torn(end, pages.get(**send).map_or(&[], Vec::as_slice)),
        };
        breaches.extend(what.map(|what| Breach::new(format!("{} {what} {send}", end.session), &[asked.line, end])));
    }
    Findings { breaches, checked: requests.len() }
}

/// Compares the messages that came for a request with its answer.
fn torn(end: &HistoryLine, shown: &[(&HistoryLine, &String)]) -> Option<&'static str> {
    let Event::Ok { answer: ActResult::Page { first, last, .. }, .. } = &end.event else {
        return (!shown.is_empty()).then_some("is shown messages, and gets no page for");
    };
    let ends = [shown.first(), shown.last()].map(|shown| shown.map(|(_, stanza_id)| *stanza_id));
    let is_whole = ends == [first.as_ref(), last.as_ref()] && shown.iter().all(|(line, _)| line.at <= end.at);
    (!is_whole).then_some("gets a page that is not whole for")
}

/// Whether the session went on without the answer, until the client gave it up.
fn is_lost(evidence: &Evidence<'_>, lines: &[&HistoryLine], asked: &Asked<'_>, end: &HistoryLine) -> bool {
    let meanwhile = || lines.iter().filter(|line| (asked.line.at..=end.at).contains(&line.at));
    let pauses = meanwhile().filter(|line| matches!(line.event, Event::Slept { .. } | Event::Resumed { .. })).map(|line| line.at);
    let troubles = evidence.troubles.iter().filter(|trouble| trouble.touches(asked.line.at, end.at));
    let calm = troubles.map(|trouble| trouble.ended.map_or(end.at, |line| line.at)).chain(pauses).fold(asked.line.at, u64::max);
    let is_late = |line: &&HistoryLine| line.at >= calm + ANSWERED_WITHIN + evidence.stalls.within(calm, line.at);
    meanwhile().filter(|line| matches!(line.event, Event::Received { .. } | Event::Seen { .. })).any(is_late)
}

/// The next node of a session does not know that the former one has given up a request, and passes on its result from the log.
fn answered_twice(lines: &[&HistoryLine]) -> Vec<Breach> {
    let (mut answered, mut breaches) = (BTreeMap::new(), Vec::new());
    for line in lines {
        let Event::Seen { stanza } = &line.event else { continue };
        let Some(Ok(iq)) = stanza.starts_with("<iq").then(|| stanza_text::element(stanza.as_bytes())) else { continue };
        let (Some("result" | "error"), Some(id)) = (iq.attribute("type"), iq.attribute("id")) else { continue };
        let is_given_up = is_error(&iq) && error_of(&iq).starts_with("wait");
        let Some((first, was_given_up)) = answered.insert(id.to_owned(), (*line, is_given_up)) else { continue };
        let has_moved = |other: &&HistoryLine| {
            other.at <= line.at && matches!(other.event, Event::Resumed { from, .. } if from != other.node)
        };
        if !(was_given_up && !is_error(&iq) && lines.iter().any(has_moved)) {
            breaches.push(Breach::new(format!("{} gets a second answer to {id}", line.session), &[first, line]));
        }
    }
    breaches
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::Run;
    use crate::judge::sketch::run;

    const ASKS: &str = "B archive q first 5\n";

    fn judged(text: &str) -> InvariantVerdict {
        check(&Evidence::of(&run(&format!("{ASKS}{text}"))))
    }

    #[test]
    fn a_whole_page_an_empty_one_and_a_refusal_pass() {
        for text in ["B archived q 1\nB archived q 2\nB page q complete 2 1 2", "B page q complete 0", "B refused q wait"] {
            assert_eq!(judged(text), InvariantVerdict::Pass { checked: 1 }, "{text}");
        }
        assert!(matches!(check(&Evidence::of(&run("A invoke s1\nA ok s1 1"))), InvariantVerdict::Untested(_)));
    }

    #[test]
    fn a_page_that_lacks_an_end_or_goes_on_after_its_result_fails() {
        const RESULT: &str = "B page q complete 2 1 2";
        for (before, after) in [("", ""), ("B archived q 1", ""), ("B archived q 2", ""), ("B archived q 1", "B archived q 2")] {
            assert_eq!(judged(&format!("{before}\n{RESULT}\n{after}")).breaches(), ["B gets a page that is not whole for q"]);
        }
        assert_eq!(judged("B archived q 1\nB refused q wait").breaches(), ["B is shown messages, and gets no page for q"]);
    }

    #[test]
    fn an_answer_is_lost_only_if_its_session_goes_on_without_faults() {
        let later = "@ 12\nB received 1\n@ 30\nB unknown q";
        assert_eq!(judged(later).breaches(), ["B gets no answer to q"]);
        for excuse in ["- fault 1 freeze begun 1\n@ 5\n- fault 1 freeze ended 1", "@ 5\nB slept 1", "@ 5\nM stalled 1"] {
            assert!(judged(&format!("{excuse}\n{later}")).passed(), "{excuse}");
        }
        assert!(judged("@ 1\nB received 1\n@ 30\nB unknown q").passed(), "the connection was dead");
    }

    /// The request times out, and its result comes later. In between, the session is resumed at a node.
    fn with_two_answers(node: u32) -> Run {
        let mut run = run("B ping p\nB seen 1\nB refused p wait\nB resumed 0 done\nB seen 2");
        let error = "<error type='wait'><resource-constraint xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error>";
        run.history.lines[1].event = Event::Seen { stanza: format!("<iq type='error' id='p'>{error}</iq>") };
        run.history.lines[3].node = node;
        run.history.lines[4].event = Event::Seen { stanza: "<iq type='result' id='p'/>".to_owned() };
        run
    }

    #[test]
    fn a_second_answer_fails_unless_the_session_has_moved_after_a_timeout() {
        assert_eq!(check(&Evidence::of(&with_two_answers(1))).breaches(), ["B gets a second answer to p"]);
        assert!(check(&Evidence::of(&with_two_answers(2))).passed());
    }
}
