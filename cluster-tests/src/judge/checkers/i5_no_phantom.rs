//! I5, no phantom and no damage: somebody who was in the room, and had voice, asked for every message of the log. Everybody is
//! shown the message as it was sent.

use crate::judge::evidence::{Asked, Evidence, Room, full};
use crate::judge::{Act, Breach, Deed, Event, Findings, HistoryLine, InvariantVerdict, LoggedEntry, PhoneEvent};
use crate::traffic::payload::{RETRACTION, payload};

/// Checks every message of the journal, and every message that a session was shown.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let findings = evidence.in_rooms(|room| Findings::from_iter([entries(evidence, room), shown(room)]));
    findings.verdict("nothing was said")
}

/// Compares the messages of the log with the requests of the clients.
fn entries(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    for entry in &room.entries {
        let Some(send) = send(&entry.deed) else { continue };
        findings.checked += 1;
        let asked = send.and_then(|send| evidence.asked.get(send));
        let wrong = match asked {
            None if is_to_a_phone(evidence, room, send) => None,
            None => Some(format!("nobody asked for {}", send.unwrap_or("a message without an id"))),
            Some(asked) => wrong(room, entry, asked),
        };
        let proof: Vec<&HistoryLine> = asked.iter().flat_map(|asked| [Some(asked.line), asked.end]).flatten().collect();
        findings.breaches.extend(wrong.map(|what| Breach::new(what, &proof).with(&[entry])));
    }
    findings
}

/// Whether the friend of a sleeping phone has sent this message to this room.
fn is_to_a_phone(evidence: &Evidence<'_>, room: &Room<'_>, name: Option<&str>) -> bool {
    let mut events = evidence.phones.iter();
    events.any(|(_, event)| matches!(event, PhoneEvent::Written { send, to } if name == Some(send) && to == room.jid))
}

/// The name of the send that a message has; the outer `None` means that the deed is no message.
fn send(deed: &Deed) -> Option<Option<&str>> {
    match deed {
        Deed::Message { .. } | Deed::Whisper { .. } | Deed::Retract { .. } => Some(deed.send()),
        _ => None,
    }
}

fn wrong(room: &Room<'_>, entry: &LoggedEntry, asked: &Asked<'_>) -> Option<String> {
    let name = send(&entry.deed).flatten().unwrap_or_default();
    if asked.line.room != room.jid {
        return Some(format!("{name} was sent to {} and is in {}", asked.line.room, room.jid));
    }
    if let Some(by) = entry.by.as_deref().filter(|by| *by != full(&asked.line.session)) {
        return Some(format!("{name} was sent by {} and is of {by} in the log", asked.line.session));
    }
    damage(room, entry, asked.act, name).or_else(|| standing(room, entry, name))
}

/// Finds a message that is in the log otherwise than it was sent. A text that is not in the history is the name of the send.
fn damage(room: &Room<'_>, entry: &LoggedEntry, act: &Act, name: &str) -> Option<String> {
    let is_same = match (&entry.deed, act) {
        // A repeated retraction is an ordinary message.
        (Deed::Message { body, retracts: None, .. }, Act::Retract { id }) => {
            room.is_retracted(id, entry.index) && body.as_deref() == Some(RETRACTION)
        }
        (Deed::Message { body, retracts: Some(retracted), .. }, Act::Retract { id }) => {
            retracted == id && body.as_deref() == Some(RETRACTION)
        }
        (Deed::Message { retracts: Some(_), .. }, _) => false,
        (Deed::Retract { id: retracted, .. }, Act::Moderate { id }) => retracted == id,
        (Deed::Message { body: Some(body), .. }, Act::Say { body: said }) => body == said.as_deref().unwrap_or(name),
        (Deed::Message { subject: Some(subject), .. }, Act::Subject { text }) => subject == text,
        // A client sends an empty subject to remove the subject.
        (Deed::Message { body: None, subject: None, .. }, Act::Subject { text }) => text.is_empty(),
        (Deed::Whisper { to, body, .. }, Act::Whisper { to: receiver, body: said }) => {
            to == receiver && body.as_ref() == Some(said)
        }
        _ => false,
    };
    (!is_same).then(|| format!("{name} is not in the log as it was sent"))
}

/// Finds a message whose sender had no seat or no voice (§5.1.1), and a retraction by somebody who was no moderator.
fn standing(room: &Room<'_>, entry: &LoggedEntry, name: &str) -> Option<String> {
    let (Deed::Message { nick, .. } | Deed::Whisper { from: nick, .. } | Deed::Retract { nick, .. }) = &entry.deed else {
        return None;
    };
    let standing = room.seating.standing.get(&entry.index)?;
    // If the journal does not say who sent the message, only the nick can be checked.
    let sits = entry.by.is_none() || standing.nick == Some(nick.as_str());
    if matches!(entry.deed, Deed::Retract { .. }) {
        let may = matches!(standing.role, "moderator" | "");
        return (!may).then(|| format!("{name} was asked for by {nick}, a {}, who may not retract messages", standing.role));
    }
    let is_whisper = matches!(entry.deed, Deed::Whisper { .. });
    if !sits && !room.seating.vague {
        return Some(format!("{name} was said as {nick} by somebody who sat {}", standing.nick.unwrap_or("nowhere")));
    }
    let mute = !is_whisper && matches!(standing.role, "visitor" | "none");
    mute.then(|| format!("{name} was said as {nick}, a {}, who has no voice", standing.role))
}

/// Compares the messages that sessions were shown with the log. The checker of I1 finds messages that the log does not have at
/// all.
fn shown(room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    for line in &room.lines {
        let Event::Received { stanza_id, nick, body, stanza, .. } = &line.event else { continue };
        let Some(entry) = room.message(stanza_id) else { continue };
        let Deed::Message { nick: speaker, body: said, send, .. } = &entry.deed else { continue };
        let carries = |stanza: &String| send.as_ref().is_some_and(|send| stanza.contains(&payload(send).to_string()));
        let is_same = nick.as_ref().is_none_or(|nick| nick == speaker)
            && body.as_ref().is_none_or(|body| Some(body) == said.as_ref())
            && stanza.as_ref().is_none_or(carries);
        if !is_same {
            let what = format!("{} is shown {stanza_id} otherwise than it was said", line.session);
            findings.breaches.push(Breach::new(what, &[line]).with(&[entry]));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::sketch::run;

    crate::judge::checkers::preamble::evidence_helpers!();

    #[test]
    fn what_was_sent_from_a_seat_passes() {
        let text = "= create A ada\nA joined\nA invoke s1\nA say s2 hallo\n= say 1 s1 ada A\n= say 2 s2 ada A hallo\n\
                    A subject s3 news\n= subject 3 s3 ada A news\nA whisper w1 bob psst\n= whisper w1 ada bob A psst";
        assert_eq!(judged(text), InvariantVerdict::Pass { checked: 4 });
    }

    #[test]
    fn what_nobody_sent_fails() {
        assert_eq!(breach("= create A ada\n= say 1 s1 ada A"), "nobody asked for s1");
        assert_eq!(
            breach("= create A ada\n= join B bob\nB invoke s1\n= say 1 s1 ada A"),
            "s1 was sent by B and is of A in the log"
        );
    }

    #[test]
    fn what_was_damaged_fails() {
        let text = "= create A ada\nA say s1 hallo\n= say 1 s1 ada A hullo";
        assert_eq!(breach(text), "s1 is not in the log as it was sent");
        let mut run = run("= create A ada\nA say s1 hallo\n= say 1 s1 ada A hallo\nB received 1 s1");
        let Event::Received { body, .. } = &mut run.history.lines[1].event else { panic!("it is shown") };
        *body = Some("hullo".to_owned());
        let InvariantVerdict::Fail(breaches) = check(&Evidence::of(&run)) else { panic!("it passes") };
        assert_eq!(breaches[0].what, "B is shown 1 otherwise than it was said");
    }

    #[test]
    fn a_message_that_has_lost_what_it_carried_fails() {
        let mut run = run("= create A ada\nA say s1 hallo\n= say 1 s1 ada A hallo\nB received 1 s1");
        let mut shown = |carried: &str| {
            let Event::Received { stanza, .. } = &mut run.history.lines[1].event else { panic!("it is shown") };
            *stanza = Some(format!("<message><body>hallo</body>{carried}</message>"));
            check(&Evidence::of(&run))
        };
        let carried = payload("s1").to_string();
        assert!(shown(&carried).passed());
        for damaged in [String::new(), carried.replace("&lt;", ""), payload("s2").to_string()] {
            assert!(!shown(&damaged).passed(), "{damaged}");
        }
    }

    #[test]
    fn who_does_not_sit_or_has_no_voice_cannot_speak() {
        let gone = "= create A ada\n= join B bob\n= leave B\nB invoke s1\n= say 1 s1 bob B";
        assert_eq!(breach(gone), "s1 was said as bob by somebody who sat nowhere");
        let kicked = "= create A ada\n= join B bob\n= role bob visitor\nB invoke s1\n= say 1 s1 bob B";
        assert_eq!(breach(kicked), "s1 was said as bob, a visitor, who has no voice");
    }

    #[test]
    fn only_moderators_retract_what_others_said() {
        let judged = |by: &str, id: &str| {
            let text =
                format!("= create A ada\n= join B bob\nB invoke s1\n= say 1 s1 bob B\n{by} moderate m1 1\n= retract 9 m1 ");
            check(&Evidence::of(&run(&format!("{text}{} {by} {id}", if by == "A" { "ada" } else { "bob" }))))
        };
        assert!(judged("A", "1").passed());
        assert_eq!(judged("A", "2").breaches(), ["m1 is not in the log as it was sent"]);
        assert_eq!(judged("B", "1").breaches(), ["m1 was asked for by bob, a participant, who may not retract messages"]);
    }

    #[test]
    fn only_a_repeated_retraction_may_retract_nothing() {
        let said = "= create A ada\nA invoke s1\n= say 1 s1 ada A\n";
        let first = "A moderate m1 1\n= retract 2 m1 ada A 1\n";
        let without_effect = "A retract r1 1\n= retraction 3 r1 ada A";
        assert!(check(&Evidence::of(&run(&[said, first, without_effect].concat()))).passed());
        assert_eq!(breach(&[said, without_effect].concat()), "r1 is not in the log as it was sent");
    }

    #[test]
    fn silence_tests_nothing() {
        assert!(matches!(check(&Evidence::of(&run("= create A ada"))), InvariantVerdict::Untested(_)));
    }
}
