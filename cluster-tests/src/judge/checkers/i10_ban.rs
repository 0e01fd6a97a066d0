//! I10, bans: a banned account is out of the room and stays out, through every node. It says nothing there and hears nothing. The
//! same holds for everybody whom a members-only room or a password keeps out, and after a kick. The checker of I5 finds occupants
//! who speak without voice.

use std::collections::BTreeMap;

use crate::judge::evidence::{Evidence, Gone, Ranks, Room, Seat, Session, Sight, bare, full};
use crate::judge::{Act, ActResult, Breach, Deed, Event, Findings, HistoryLine, InvariantVerdict, LoggedEntry, NewRank};

/// §7.2.5 to §7.2.7: how a room refuses an account that is banned, an account that is no member, and a request without the
/// password.
const BARS: [&str; 3] = ["forbidden", "registration-required", "not-authorized"];

/// Checks every entry that may take the right to be in a room from somebody, and everybody who enters.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    let findings =
        evidence.in_rooms(|room| Findings::from_iter([rules(room), kept_out(evidence, room), deaf(room), kept(evidence, room)]));
    findings.verdict("nobody was banned, kicked or kept out")
}

/// Checks the log alone: nobody who is barred keeps a seat, and nobody who is barred gets one.
fn rules(room: &Room<'_>) -> Findings {
    let (mut ranks, mut findings) = (Ranks::default(), Findings::default());
    for entry in &room.entries {
        if let Deed::Join { jid, creates: false, .. } = &entry.deed {
            findings.checked += usize::from(ranks.members_only || ranks.password().is_some());
            findings.breaches.extend(admission(room, &ranks, entry, jid));
        }
        ranks.apply(entry);
        if is_strict(entry) {
            findings.checked += put_out(room, entry);
            findings.breaches.extend(remaining(room, &ranks, entry));
        }
    }
    findings
}

/// How many seats this entry takes away.
fn put_out(room: &Room<'_>, entry: &LoggedEntry) -> usize {
    let by_it = |seat: &&Seat<'_>| {
        seat.until.is_some_and(|(end, how)| {
            end.index == entry.index && matches!(how, Gone::Kicked | Gone::Disaffiliated | Gone::Closed)
        })
    };
    room.seating.seats.iter().filter(by_it).count()
}

/// Counts the requests to enter that the room has refused for a reason in `BARS`.
fn kept_out(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let of_room = evidence.asked.values().filter(|asked| asked.line.room == room.jid);
    let barred = of_room.filter(|asked| match (asked.act, asked.end.map(|end| &end.event)) {
        (Act::Enter { .. }, Some(Event::Refused { error, .. })) => BARS.iter().any(|bar| error.ends_with(bar)),
        _ => false,
    });
    Findings { breaches: Vec::new(), checked: barred.count() }
}

/// Whether the entry may take a seat or a voice from somebody, or may make it harder to enter.
fn is_strict(entry: &LoggedEntry) -> bool {
    match &entry.deed {
        Deed::Moderate { items } => items.iter().any(|item| match item {
            NewRank::Role { role, .. } => role == "none" || role == "visitor",
            NewRank::Affiliation { affiliation, .. } => affiliation == "outcast" || affiliation == "none",
        }),
        Deed::Configure { fields, .. } => {
            fields.get("membersonly").is_some_and(|value| value == "1")
                || fields.get("roomsecret").is_some_and(|secret| !secret.is_empty())
        }
        _ => false,
    }
}

fn admission(room: &Room<'_>, ranks: &Ranks<'_>, entry: &LoggedEntry, jid: &str) -> Option<Breach> {
    if let Some(why) = ranks.bars(bare(jid)) {
        return Some(Breach::new(format!("{jid} is let into {}, and is {why}", room.jid), &[]).with(&[entry]));
    }
    let secret = ranks.password()?;
    // A session that is in the room and enters again needs no password.
    let before = room.seating.seats.iter().filter(|seat| seat.jid == jid && seat.taken.index < entry.index);
    let is_in = before
        .max_by_key(|seat| seat.taken.index)
        .is_some_and(|seat| seat.ends_after(entry.index - 1) && same_session(seat.taken, entry));
    let (session, stay) =
        room.stays().find(|(session, stay)| session.jid == jid && stay.entry == Some((entry.index, entry.index)))?;
    // A session that was told to wait, and asked again, may have been let in by any of these requests.
    let meanwhile = stay.asked..=stay.joined.map_or(u64::MAX, |joined| joined.at);
    let lines = session.stays.iter().flat_map(|stay| &stay.lines).filter(|(line, _)| meanwhile.contains(&line.at));
    let asked = lines.filter_map(|(line, _)| match &line.event {
        Event::Invoke { act: Act::Enter { password, .. }, .. } => Some((*line, password.as_deref())),
        _ => None,
    });
    let asked: Vec<(&HistoryLine, Option<&str>)> = asked.collect();
    let (line, given) = asked.last()?;
    let knew = asked.iter().any(|(_, given)| *given == Some(secret));
    let what = || format!("{} is let into {} with {given:?}, and the password is {secret:?}", session.name, room.jid);
    (!is_in && !knew).then(|| Breach::new(what(), &[line]).with(&[entry]))
}

fn same_session(one: &LoggedEntry, other: &LoggedEntry) -> bool {
    one.origin.map(|origin| origin.0) == other.origin.map(|origin| origin.0)
}

/// The sessions that still have a seat after this entry, and should not.
fn remaining(room: &Room<'_>, ranks: &Ranks<'_>, entry: &LoggedEntry) -> Vec<Breach> {
    let seats = room.seating.seats.iter().filter(|seat| seat.covers(entry.index));
    let barred = seats.filter_map(|seat| Some((seat, ranks.bars(bare(seat.jid))?)));
    barred
        .map(|(seat, why)| {
            Breach::new(format!("{} still sits in {}, and is {why}", seat.jid, room.jid), &[]).with(&[seat.taken, entry])
        })
        .collect()
}

/// Finds sessions that hear something that was said after their removal.
fn deaf(room: &Room<'_>) -> Findings {
    let mut findings = Findings::default();
    for (session, stay) in room.stays() {
        let Some((removal, _)) = stay.entered().and_then(|entered| room.seating.end_of(session.jid, entered)) else { continue };
        let heard = stay.shown().filter(|shown| !shown.2).find_map(|(line, stanza_id, _)| {
            let entry = room.message(stanza_id)?;
            (entry.index > removal.index).then_some((line, entry))
        });
        if let Some((line, entry)) = heard {
            let what = format!("{} is shown what is said in {} when it has no seat there any more", session.name, room.jid);
            findings.breaches.push(Breach::new(what, &[line]).with(&[removal, entry]));
        }
    }
    findings.breaches.extend(room.sessions.iter().flat_map(overheard));
    findings
}

/// Finds sessions that are shown a message or a presence of others between the news that they are out and their next request to
/// enter.
fn overheard<'a>(session: &'a Session<'_>) -> impl Iterator<Item = Breach> + 'a {
    let after_farewell = session.stays.iter().zip(session.stays.iter().skip(1)).filter(|(before, _)| before.told.is_some());
    after_farewell.filter_map(|(before, stay)| {
        // A session that was told to wait has asked again. If its first request let it in, the second one may do so now. Then it
        // is shown who is there, and its own presence ends the time outside.
        let is_let_in = before.wanted.len() > 1 && stay.joined.is_some() && stay.entry.is_some();
        let at_the_door = |sight: &Option<Sight>, is_own: bool| {
            is_let_in && matches!(sight, Some(Sight::Presence(presence)) if !presence.unavailable && presence.is_own() == is_own)
        };
        let mut outside = stay.lines.iter().take_while(|(line, sight)| !line.event.asks_to_enter() && !at_the_door(sight, true));
        let (line, _) = outside.find(|(line, sight)| is_of_inside(line, sight.as_ref()) && !at_the_door(sight, false))?;
        let farewell = before.told.as_ref().map(|(line, _)| *line);
        let what = format!("{} is shown what happens in the room when it was told that it is out", session.name);
        Some(Breach::new(what, &farewell.into_iter().chain([*line]).collect::<Vec<_>>()))
    })
}

fn is_of_inside(line: &HistoryLine, sight: Option<&Sight>) -> bool {
    match sight {
        Some(Sight::Presence(presence)) => presence.nick.is_some() && !presence.is_own(),
        _ => matches!(line.event, Event::Received { .. }),
    }
}

/// Finds changes of roles and affiliations that were acknowledged more often than the log has them.
fn kept(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let mut done: BTreeMap<Deal<'_>, Vec<&HistoryLine>> = BTreeMap::new();
    for asked in evidence.asked.values().filter(|asked| asked.line.room == room.jid) {
        let (Some(ActResult::Done), Some(deal)) = (asked.answer(), Deal::asked(full(&asked.line.session), asked.act)) else {
            continue;
        };
        done.entry(deal).or_default().push(asked.line);
    }
    let mut logged: BTreeMap<Deal<'_>, usize> = BTreeMap::new();
    for entry in &room.entries {
        if let (Deed::Moderate { items }, Some(by)) = (&entry.deed, entry.by.as_deref()) {
            items.iter().for_each(|item| *logged.entry(Deal::logged(by, item)).or_default() += 1);
        }
    }
    let lost = done.iter().filter(|(deal, lines)| logged.get(deal).copied().unwrap_or(0) < lines.len());
    let breach = |(deal, lines): (&Deal<'_>, &Vec<&HistoryLine>)| {
        let (Deal { by, whom, what }, times) = (deal, lines.len());
        let what = format!("{by} was told {times} times that {whom} is {what} in {}, and the log has it less often", room.jid);
        Breach::new(what, lines)
    };
    Findings { breaches: lost.map(breach).collect(), checked: 0 }
}

/// One change of a role or an affiliation: its author, the nick or JID that it concerns, and the new role or affiliation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Deal<'a> {
    by: &'a str,
    whom: &'a str,
    what: &'a str,
}

impl<'a> Deal<'a> {
    fn asked(by: &'a str, act: &'a Act) -> Option<Deal<'a>> {
        match act {
            Act::Role { nick, role } => Some(Deal { by, whom: nick, what: role }),
            Act::Affiliation { jid, affiliation } => Some(Deal { by, whom: jid, what: affiliation }),
            _ => None,
        }
    }

    fn logged(by: &'a str, item: &'a NewRank) -> Deal<'a> {
        match item {
            NewRank::Role { nick, role } => Deal { by, whom: nick, what: role },
            NewRank::Affiliation { jid, affiliation, .. } => Deal { by, whom: jid, what: affiliation },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    crate::judge::checkers::preamble::evidence_helpers!();

    const BOTH: &str = "= create a@s/1 ada\na@s/1 joined\n= join b@s/1 bob\nb@s/1 joined\n";

    #[test]
    fn who_is_banned_goes_and_comes_back_when_it_may() {
        let text = format!(
            "{BOTH}a@s/1 affiliation k1 b@s outcast\n= by=a@s/1 affiliation b@s outcast bob\na@s/1 done k1\nb@s/1 left removed\n\
             = by=a@s/1 affiliation b@s none\n= join b@s/1 bob\nb@s/1 joined"
        );
        assert_eq!(judged(&text), InvariantVerdict::Pass { checked: 1 });
    }

    #[test]
    fn who_is_banned_and_stays_or_comes_back_fails() {
        assert_eq!(breach(&format!("{BOTH}= affiliation b@s outcast")), "b@s/1 still sits in r@s, and is banned");
        let again = format!("{BOTH}= affiliation b@s outcast bob\n= join b@s/2 bob");
        assert_eq!(breach(&again), "b@s/2 is let into r@s, and is banned");
        let domain = format!("{BOTH}= affiliation other outcast\n= join c@other/2 cid");
        assert_eq!(breach(&domain), "c@other/2 is let into r@s, and is banned");
    }

    #[test]
    fn members_only_and_passwords_keep_others_out() {
        let closed = format!("{BOTH}= affiliation b@s member\n= configure membersonly:1\n");
        assert!(matches!(judged(&closed), InvariantVerdict::Untested(_)), "nobody has to go, and nobody comes");
        let knocks = format!("{closed}c@s/1 enter e1 cid\nc@s/1 refused e1 auth registration-required\n");
        assert_eq!(judged(&knocks), InvariantVerdict::Pass { checked: 1 });
        assert!(breach(&format!("{closed}= join c@s/1 cid")).starts_with("c@s/1 is let into r@s, and is no member"));
        let secret = format!(
            "{BOTH}= configure roomsecret:sesame\nc@s/1 enter e1 cid PASSWORD\n= join c@s/1 cid\nc@s/1 sees cid - 110\nc@s/1 joined"
        );
        assert!(judged(&secret.replace("PASSWORD", "sesame")).passed());
        assert_eq!(
            breach(&secret.replace("PASSWORD", "x")),
            r#"c@s/1 is let into r@s with Some("x"), and the password is "sesame""#
        );
    }

    #[test]
    fn who_is_kicked_hears_nothing() {
        let text =
            format!("{BOTH}= role bob none\na@s/1 invoke s1\n= say 1 s1 ada a@s/1\na@s/1 received 1 s1\nb@s/1 received 1 s1");
        assert_eq!(breach(&text), "b@s/1 is shown what is said in r@s when it has no seat there any more");
        let told = format!("{BOTH}= role bob none\nb@s/1 misses bob none 307,110\nb@s/1 left removed\n");
        for later in ["received 1 s1", "sees cid", "misses cid"] {
            assert_eq!(
                breach(&format!("{told}b@s/1 {later}")),
                "b@s/1 is shown what happens in the room when it was told that it is out"
            );
        }
    }

    #[test]
    fn a_second_request_to_enter_may_be_granted_after_a_kick() {
        let inside = "= join c@s/1 cid\nc@s/1 sees ada\nc@s/1 sees cid - 110\nc@s/1 joined\n";
        let kicked = "= role cid none\nc@s/1 misses cid none 307,110\nc@s/1 left removed\n";
        let once = format!("{BOTH}c@s/1 enter e1 cid\n");
        let twice = format!("{once}c@s/1 refused e1 wait resource-constraint\nc@s/1 enter e2 cid\n{inside}{kicked}");
        assert!(judged(&format!("{twice}{inside}")).passed());
        for overheard in ["received 1 s1", "misses bob"] {
            assert_eq!(
                breach(&format!("{twice}c@s/1 {overheard}\n{inside}")),
                "c@s/1 is shown what happens in the room when it was told that it is out"
            );
        }
        assert!(!judged(&format!("{once}{inside}{kicked}{inside}")).passed());
    }

    #[test]
    fn a_ban_that_was_acknowledged_is_in_the_log() {
        let text = format!("{BOTH}= role bob visitor\na@s/1 affiliation k1 b@s outcast\na@s/1 done k1");
        assert_eq!(breach(&text), "a@s/1 was told 1 times that b@s is outcast in r@s, and the log has it less often");
    }

    #[test]
    fn an_open_room_tests_nothing() {
        assert!(matches!(judged(BOTH), InvariantVerdict::Untested(_)));
    }
}
