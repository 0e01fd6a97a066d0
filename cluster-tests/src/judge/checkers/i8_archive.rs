//! I8, the archive: a page is a piece of what the room has committed, without a hole and in the order of the log. It covers all that
//! was acknowledged before the request. Each message is as it was sent, unless it was retracted.
//!
//! An archive has everything that the room reflected to all: texts, subjects and retractions. It begins with the first of them, and
//! ends with its room. It is read at one moment between the request and the answer, so what happened meanwhile may be in it or not.

use std::collections::BTreeMap;

use crate::judge::evidence::{Asked, Evidence, Ranks, Room, bare, full};
use crate::judge::{Act, ActResult, Breach, Deed, Event, Findings, HistoryLine, InvariantVerdict, LoggedEntry};
use crate::traffic::payload::payload;

/// Checks every answer of an archive.
pub(crate) fn check(evidence: &Evidence<'_>) -> InvariantVerdict {
    evidence.in_rooms(|room| of_room(evidence, room)).verdict("nobody read an archive")
}

fn of_room(evidence: &Evidence<'_>, room: &Room<'_>) -> Findings {
    let Some(order) = evidence.order(room) else { return Findings::default() };
    let mut shown: BTreeMap<&str, Vec<Shown<'_>>> = BTreeMap::new();
    let (archives, rules, mut findings) = (archives(room), rules(room), Findings::default());
    for line in &room.lines {
        let send = match &line.event {
            Event::Archived { asked, stanza_id, .. } => {
                shown.entry(asked).or_default().push(Shown { line, stanza_id });
                continue;
            }
            Event::Ok { send, answer: ActResult::Page { .. } } | Event::Refused { send, .. } => send.as_str(),
            _ => continue,
        };
        let Some(asked) = evidence.asked.get(send).filter(|asked| matches!(asked.act, Act::Archive { .. })) else { continue };
        let (sure, possible) = (order.surely_at(asked.line.at), order.possibly_at(line.at));
        let reading = Reading { room, asked, end: line, shown: shown.remove(send).unwrap_or_default(), sure, possible };
        if matches!(line.event, Event::Refused { .. }) {
            findings.breaches.extend(reading.denied(&archives));
            continue;
        }
        findings.checked += 1;
        findings.breaches.extend(reading.forbidden(&rules).or_else(|| reading.wrong(&archives)));
    }
    findings
}

/// The archive of one life of a room.
struct Archive<'a> {
    /// The entry that made the room.
    made: u64,
    /// The entry that destroyed it, or made it again.
    gone: u64,
    /// The entries with its messages.
    entries: Vec<&'a LoggedEntry>,
    /// The number of each message, by its stanza id.
    numbers: BTreeMap<&'a str, usize>,
}

fn archives<'a>(room: &Room<'a>) -> Vec<Archive<'a>> {
    let mut archives: Vec<Archive<'a>> = Vec::new();
    for entry in &room.entries {
        let creates = matches!(entry.deed, Deed::Join { creates: true, .. });
        if let Some(last) = archives.last_mut().filter(|last| last.gone == u64::MAX)
            && (creates || entry.deed == Deed::Destroy)
        {
            last.gone = entry.index;
        }
        if creates {
            archives.push(Archive { made: entry.index, gone: u64::MAX, entries: Vec::new(), numbers: BTreeMap::new() });
        }
        if let (Some(archive), Deed::Message { stanza_id, .. } | Deed::Retract { stanza_id, .. }) =
            (archives.last_mut(), &entry.deed)
        {
            archive.numbers.insert(stanza_id, archive.entries.len());
            archive.entries.push(entry);
        }
    }
    archives
}

/// The rules of a room, each with the entry from which on they were in force.
fn rules<'a>(room: &Room<'a>) -> Vec<(u64, Ranks<'a>)> {
    let (mut ranks, mut rules) = (Ranks::default(), Vec::new());
    for entry in &room.entries {
        ranks.apply(entry);
        if matches!(entry.deed, Deed::Join { creates: true, .. } | Deed::Moderate { .. } | Deed::Configure { .. }) {
            rules.push((entry.index, ranks.clone()));
        }
    }
    rules
}

/// A message of a page.
struct Shown<'a> {
    line: &'a HistoryLine,
    stanza_id: &'a str,
}

/// A request to read an archive, and its answer.
struct Reading<'r, 'a> {
    room: &'r Room<'a>,
    asked: &'r Asked<'a>,
    end: &'r HistoryLine,
    shown: Vec<Shown<'r>>,
    /// The last entry that was surely done when the session asked.
    sure: u64,
    /// The last entry that may have been done when the session had its answer.
    possible: u64,
}

impl Reading<'_, '_> {
    /// Finds a reader that the room keeps out. Only people who may enter a room may read its archive.
    fn forbidden(&self, rules: &[(u64, Ranks<'_>)]) -> Option<Breach> {
        let begin = rules.partition_point(|(from, _)| *from <= self.sure).checked_sub(1)?;
        let mut in_force = rules[begin..].iter().take_while(|(from, _)| *from <= self.possible);
        let session = &self.asked.line.session;
        let (_, first) = in_force.next()?;
        let why = first.bars(bare(full(session)))?;
        let is_barred = in_force.all(|(_, ranks)| ranks.bars(bare(full(session))).is_some());
        let what = || format!("{session} may read the archive of {}, and is {why}", self.room.jid);
        is_barred.then(|| Breach::new(what(), &[self.asked.line, self.end]))
    }

    /// The archives that the room had between the request and the answer.
    fn archives_then<'s, 'b>(&'s self, archives: &'s [Archive<'b>]) -> impl Iterator<Item = &'s Archive<'b>> {
        archives.iter().filter(|archive| archive.made <= self.possible && archive.gone > self.sure)
    }

    /// Finds a page that no archive of that time can have had.
    fn wrong(&self, archives: &[Archive<'_>]) -> Option<Breach> {
        let gone = || self.breach(format!("is shown the archive of {}, which is gone", self.room.jid), &[], &[]);
        let compared: Vec<Result<(), Breach>> = self.archives_then(archives).map(|archive| self.compare(archive)).collect();
        let is_right = compared.iter().any(Result::is_ok);
        (!is_right).then(|| compared.into_iter().rev().find_map(Result::err).unwrap_or_else(gone))
    }

    /// Finds a page that is refused because the archive lacks the message where it begins, although the archive must have it.
    fn denied(&self, archives: &[Archive<'_>]) -> Option<Breach> {
        let Event::Refused { error, .. } = &self.end.event else { return None };
        let Act::Archive { after, before, .. } = self.asked.act else { return None };
        let id = after.as_ref().or(before.as_ref()).filter(|id| !id.is_empty() && error.ends_with("item-not-found"))?;
        let mut possible = self.archives_then(archives);
        let (archive, None) = (possible.next()?, possible.next()) else { return None };
        // A temporary room ends with its last occupant, and the log does not say so.
        let mut crowds = self.room.seating.counts(self.sure, self.possible);
        let exists = archive.made <= self.sure && archive.gone > self.possible && crowds.all(|(occupants, _)| occupants > 0);
        let entry = archive.numbers.get(id.as_str()).map(|number| archive.entries[*number])?;
        let what = || format!("is told that the archive of {} does not have {id}", self.room.jid);
        (exists && entry.index <= self.sure).then(|| self.breach(what(), &[], &[entry]))
    }

    fn compare(&self, archive: &Archive<'_>) -> Result<(), Breach> {
        let numbers = self.numbers(archive)?;
        self.place(archive, &numbers)?;
        self.shown.iter().try_for_each(|shown| self.content(archive, shown))
    }

    /// The numbers of the messages in the archive. There must be no hole between them.
    fn numbers(&self, archive: &Archive<'_>) -> Result<Vec<usize>, Breach> {
        let mut numbers: Vec<usize> = Vec::new();
        let mut earlier = None;
        for Shown { line, stanza_id } in &self.shown {
            let Some(number) = archive.numbers.get(stanza_id).copied() else {
                let what = format!("is shown {stanza_id}, which the archive of {} cannot have", self.room.jid);
                return Err(self.breach(what, &[line], &[]));
            };
            if let Some(before) = numbers.last().filter(|before| number != **before + 1) {
                let what = format!("is shown number {number} of the archive of {} behind number {before}", self.room.jid);
                let lines: Vec<&HistoryLine> = earlier.into_iter().chain([*line]).collect();
                let between = archive.entries.get(before + 1..number).unwrap_or_default();
                return Err(self.breach(what, &lines, &between[..between.len().min(1)]));
            }
            numbers.push(number);
            earlier = Some(*line);
        }
        Ok(numbers)
    }

    /// Compares the place of the page, and what it says about itself, with what was asked for.
    fn place(&self, archive: &Archive<'_>, numbers: &[usize]) -> Result<(), Breach> {
        let Act::Archive { after, before, max } = self.asked.act else { return Ok(()) };
        let Event::Ok { answer: ActResult::Page { complete, first, last, count }, .. } = &self.end.event else { return Ok(()) };
        let (after, stop) = (self.known(archive, after)?, self.known(archive, before)?);
        let is_backwards = before.is_some();
        // A page that is read backwards begins with the first message of the archive if it is complete.
        let start = if is_backwards { complete.then_some(0) } else { Some(after.map_or(0, |number| number + 1)) };
        let begin = numbers.first().copied().or(start).or(stop).unwrap_or(0);
        let end = numbers.last().map_or(begin, |number| number + 1);
        let count_at = |index: u64| archive.entries.partition_point(|entry| entry.index <= index);
        let (sure, possible) = (count_at(self.sure), count_at(self.possible));
        let reaches_end = if is_backwards { stop.is_none() } else { *complete };
        let lacking = match (start, stop) {
            (Some(start), _) if start != begin => Some(start),
            (_, Some(stop)) if stop != end => Some(end),
            _ => (reaches_end && end < sure).then_some(end),
        };
        if let Some(number) = lacking {
            let entry = archive.entries.get(number).copied();
            let what =
                format!("is not shown {}, number {number} of the archive of {}", entry.map_or("the end", id_of), self.room.jid);
            return Err(self.breach(what, &[], &entry.into_iter().collect::<Vec<_>>()));
        }
        let has_more = if is_backwards { begin > 0 } else { end < possible };
        let is_end =
            |id: &Option<String>, shown: Option<&Shown<'_>>| id.is_none() || id.as_deref() == shown.map(|shown| shown.stanza_id);
        let what = if numbers.len() > *max {
            format!("is shown {} messages of the archive, and asked for {max}", numbers.len())
        } else if !complete && !has_more {
            "is told that the archive has more, and it has not".to_owned()
        } else if let Some(count) = count.filter(|count| !(sure..=possible).contains(count)) {
            format!("is told that the archive has {count} messages, and it has {sure} to {possible}")
        } else if !is_end(first, self.shown.first()) || !is_end(last, self.shown.last()) {
            "is told other ends of the page than it has".to_owned()
        } else {
            return Ok(());
        };
        Err(self.breach(what, &[], &[]))
    }

    /// The number of the message next to which the page is. An empty id names none.
    fn known(&self, archive: &Archive<'_>, id: &Option<String>) -> Result<Option<usize>, Breach> {
        let Some(id) = id.as_deref().filter(|id| !id.is_empty()) else { return Ok(None) };
        let what = || format!("is shown a page next to {id}, which the archive of {} cannot have", self.room.jid);
        archive.numbers.get(id).copied().map(Some).ok_or_else(|| self.breach(what(), &[], &[]))
    }

    /// Finds a message that is not shown as it was sent, or that should no longer be shown.
    fn content(&self, archive: &Archive<'_>, shown: &Shown<'_>) -> Result<(), Breach> {
        let (Event::Archived { wiped, .. }, id) = (&shown.line.event, shown.stanza_id) else { return Ok(()) };
        let Some(entry) = archive.numbers.get(id).map(|number| archive.entries[*number]) else { return Ok(()) };
        let by = self.room.retracted.get(id).copied().filter(|by| by.index <= self.possible);
        let what = match by {
            None if *wiped => format!("is shown {id} of the archive without its content, and nobody has retracted it"),
            Some(by) if !wiped && by.index <= self.sure => format!("is shown {id} of the archive, which was retracted before"),
            _ if *wiped || is_same(&shown.line.event, &entry.deed) => return Ok(()),
            _ => format!("is shown {id} of the archive otherwise than it was said"),
        };
        Err(self.breach(what, &[shown.line], &by.into_iter().chain([entry]).collect::<Vec<_>>()))
    }

    /// `what` goes on after the name of the session.
    fn breach(&self, what: String, lines: &[&HistoryLine], entries: &[&LoggedEntry]) -> Breach {
        let proof: Vec<&HistoryLine> = [self.asked.line].into_iter().chain(lines.iter().copied()).chain([self.end]).collect();
        Breach::new(format!("{} {what}", self.asked.line.session), &proof).with(entries)
    }
}

/// Whether a message of the archive is what the log has. A history may leave out the nick, the text and the whole message.
fn is_same(shown: &Event, deed: &Deed) -> bool {
    let Event::Archived { send, nick, body, stanza, .. } = shown else { return true };
    let carries = |text: &str| stanza.as_ref().is_none_or(|stanza| stanza.contains(text));
    match deed {
        Deed::Message { send: sent, nick: speaker, body: said, subject, .. } => {
            let mark = sent.as_ref().filter(|_| said.is_some()).map(|send| payload(send).to_string());
            send == sent
                && nick.as_ref().is_none_or(|nick| nick == speaker)
                && (body == said || body.is_none() && stanza.is_none())
                && carries(subject.as_deref().unwrap_or_default())
                && carries(&mark.unwrap_or_default())
        }
        Deed::Retract { id, .. } => nick.is_none() && carries(id),
        _ => true,
    }
}

fn id_of(entry: &LoggedEntry) -> &str {
    match &entry.deed {
        Deed::Message { stanza_id, .. } | Deed::Retract { stanza_id, .. } => stanza_id,
        _ => "none",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::judge::checkers::preamble::first_breach as breach;
    use crate::judge::sketch::run;

    /// Three messages that everybody has seen.
    const SAID: &str = "= create A ada\nA invoke s1\nA invoke s2\nA invoke s3\n= say 1 s1 ada A\n= say 2 s2 ada A\n\
                        = say 3 s3 ada A\nA received 1 s1\nA received 2 s2\nA received 3 s3\n";

    fn judged(text: &str) -> InvariantVerdict {
        check(&Evidence::of(&run(text)))
    }

    /// B asks for a page of these three messages, and is shown the ones with these numbers.
    fn page(place: &str, shown: &[u32], end: &str) -> InvariantVerdict {
        judged(&format!("{SAID}B archive q {place}\n{}B page q {end}", archived(shown)))
    }

    fn archived(shown: &[u32]) -> String {
        shown.iter().map(|number| format!("B archived q {number} s{number}\n")).collect()
    }

    #[test]
    fn pages_of_all_kinds_pass() {
        let right: [(&str, &[u32], &str); 9] = [
            ("first 5", &[1, 2, 3], "complete 3 1 3"),
            ("first 2", &[1, 2], "more"),
            ("after:1 5", &[2, 3], "complete"),
            ("after:3 5", &[], "complete"),
            ("before: 5", &[1, 2, 3], "complete"),
            ("before: 1", &[3], "more 3 3 3"),
            ("before:3 1", &[2], "more"),
            ("before:3 5", &[1, 2], "complete"),
            ("before:1 5", &[], "complete"),
        ];
        for (place, shown, end) in right {
            assert_eq!(page(place, shown, end), InvariantVerdict::Pass { checked: 1 }, "{place}");
        }
    }

    #[test]
    fn a_page_with_a_hole_or_out_of_order_fails() {
        assert_eq!(breach(page("first 5", &[1, 3], "complete")), "B is shown number 2 of the archive of r@s behind number 0");
        assert_eq!(breach(page("first 5", &[2, 1], "more")), "B is shown number 0 of the archive of r@s behind number 1");
        assert_eq!(breach(page("first 5", &[1, 7], "more")), "B is shown 7, which the archive of r@s cannot have");
    }

    #[test]
    fn a_page_that_lacks_what_was_acknowledged_fails() {
        let lacks: [(&str, &[u32], &str, u32); 8] = [
            ("first 5", &[1, 2], "complete", 3),
            ("first 5", &[2, 3], "complete", 1),
            ("first 5", &[], "complete", 1),
            ("after:1 5", &[3], "complete", 2),
            ("after:1 5", &[], "complete", 2),
            ("before: 5", &[1, 2], "complete", 3),
            ("before:3 5", &[1], "complete", 2),
            ("before:3 5", &[2], "complete", 1),
        ];
        for (place, shown, end, lacking) in lacks {
            let what = format!("B is not shown {lacking}, number {} of the archive of r@s", lacking - 1);
            assert_eq!(breach(page(place, shown, end)), what, "{place}");
        }
    }

    #[test]
    fn a_page_that_tells_something_wrong_about_itself_fails() {
        let wrong = [
            ("first 5", "more", "B is told that the archive has more, and it has not"),
            ("first 2", "complete", "B is shown 3 messages of the archive, and asked for 2"),
            ("first 5", "complete 4", "B is told that the archive has 4 messages, and it has 3 to 3"),
            ("first 5", "complete 3 2 3", "B is told other ends of the page than it has"),
            ("after:9 5", "complete", "B is shown a page next to 9, which the archive of r@s cannot have"),
        ];
        for (place, end, what) in wrong {
            assert_eq!(breach(page(place, &[1, 2, 3], end)), what, "{place}");
        }
    }

    #[test]
    fn what_is_said_meanwhile_may_be_there_or_not() {
        let judged = |shown: &[u32]| {
            let meanwhile = "B archive q first 9\nA invoke s4\n= say 4 s4 ada A\nA received 4 s4\n";
            judged(&format!("{SAID}{meanwhile}{}B page q complete", archived(shown)))
        };
        assert!(judged(&[1, 2, 3]).passed() && judged(&[1, 2, 3, 4]).passed());
        assert_eq!(breach(judged(&[1, 2])), "B is not shown 3, number 2 of the archive of r@s");
    }

    #[test]
    fn a_message_is_as_it_was_sent() {
        let other = |shown: &str| judged(&format!("{SAID}B archive q before: 1\nB archived q 3 {shown}\nB page q more"));
        assert!(other("s3 s3").passed());
        for damaged in ["s2", "s3 another"] {
            assert_eq!(breach(other(damaged)), "B is shown 3 of the archive otherwise than it was said", "{damaged}");
        }
        assert_eq!(breach(other("")), "B is shown 3 of the archive without its content, and nobody has retracted it");
    }

    #[test]
    fn what_was_retracted_is_not_shown_any_more() {
        // A retraction is a message of the archive, too.
        let asks = "B archive q before: 3\n";
        let retracts = "A moderate m1 2\n= retract 4 m1 ada A 2\nA done m1\n";
        let (wiped, whole) = ("B archived q 2\n", "B archived q 2 s2\n");
        let judged = |before: &str, second: &str| {
            judged(&format!("{SAID}{before}{second}B archived q 3 s3\nB archived q 4 4\nB page q more"))
        };
        assert!(judged(&format!("{retracts}{asks}"), wiped).passed());
        let late = judged(&format!("{retracts}{asks}"), whole);
        assert_eq!(breach(late), "B is shown 2 of the archive, which was retracted before");
        for meanwhile in [wiped, whole] {
            assert!(judged(&format!("{asks}{retracts}"), meanwhile).passed());
        }
    }

    #[test]
    fn nobody_retracts_what_somebody_else_said() {
        let judged = |by: &str, second: &str| {
            let retracts = format!("{by} retract r1 2\n= retraction 4 r1 x {by} 2\nA received 4 r1\n");
            let shown = format!("B archive q first 2\nB archived q 1 s1\nB archived q 2 {second}\nB page q more");
            judged(&format!("{SAID}{retracts}{shown}"))
        };
        assert!(judged("A", "").passed() && judged("C", "s2").passed());
        assert_eq!(breach(judged("A", "s2")), "B is shown 2 of the archive, which was retracted before");
        assert_eq!(breach(judged("C", "")), "B is shown 2 of the archive without its content, and nobody has retracted it");
    }

    #[test]
    fn an_archive_ends_with_its_room() {
        let destroyed =
            format!("{SAID}= destroy\nA invoke s4\n= create A ada\n= say 4 s4 ada A\nA received 4 s4\nB archive q first 9\n");
        assert!(judged(&format!("{destroyed}B archived q 4 s4\nB page q complete")).passed());
        let old = judged(&format!("{destroyed}{}B page q complete", archived(&[1, 2, 3, 4])));
        assert_eq!(breach(old), "B is shown 1, which the archive of r@s cannot have");
        let gone = SAID.replace("A received 3 s3", "= destroy\nA received 3 s3");
        let other = "A invoke o1\n= say 9 o1 ada A\nA received 9 o1\n";
        let gone = judged(&format!("{gone}{other}B archive q first 9\n{}B page q complete", archived(&[1, 2, 3])));
        assert_eq!(breach(gone), "B is shown the archive of r@s, which is gone");
    }

    #[test]
    fn only_those_who_may_enter_read() {
        let judged = |rule: &str| {
            let rule = SAID.replace("= say 3", &format!("{rule}\n= say 3"));
            judged(&format!("{rule}b@s/1#1 archive q first 9\n{}b@s/1#1 page q complete", archived(&[1, 2, 3])))
        };
        assert_eq!(breach(judged("= affiliation b@s outcast")), "b@s/1#1 may read the archive of r@s, and is banned");
        assert!(judged("= affiliation b@s member").passed());
        let members = breach(judged("= configure membersonly:1"));
        assert_eq!(members, "b@s/1#1 may read the archive of r@s, and is no member, and all others are kept out");
    }

    #[test]
    fn an_archive_knows_its_messages() {
        let refused = |id: &str| judged(&format!("{SAID}B archive q after:{id} 9\nB refused q cancel item-not-found"));
        assert_eq!(breach(refused("2")), "B is told that the archive of r@s does not have 2");
        assert!(matches!(refused("9"), InvariantVerdict::Untested(_)));
    }
}
