//! Imported messages are ordinary messages, in both parts of an archive.

use conclave_muc::import_export::says_no_archive;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::trimming::Wait;
use conclave_muc::{ClockGaps, ClockTime};
use conclave_xmpp::{Element, Feature, Timestamp, ns, stanza_text};
use proptest::prelude::*;

use crate::retracting::{moderate, retract};
use crate::stage::{Part, Stage, join};

const DAY_MS: u64 = 86_400_000;

#[derive(Clone, Debug)]
enum Step {
    /// A message of this many days ago.
    Import {
        days: u64,
        is_older: bool,
    },
    Say,
    /// The service retracts the message at this place, among those that the archive has.
    Retract(prop::sample::Index),
    Limit {
        messages: usize,
        days: u64,
    },
    /// The limits erase what they hide.
    Trim,
}

#[derive(Clone, Debug)]
struct Line {
    id: String,
    time: Timestamp,
    /// `None` for a tombstone or a notice.
    text: Option<String>,
}

/// The archive as two lists in memory.
#[derive(Default)]
struct Model {
    older: Vec<Line>,
    live: Vec<Line>,
    /// The last imported message of the live part, and that of the older one.
    marks: [(String, Timestamp); 2],
    is_closed: bool,
    messages_max: Option<usize>,
    since: Timestamp,
}

impl Model {
    fn visible_parts(&self) -> [Vec<Line>; 2] {
        let mut left = self.messages_max.unwrap_or(usize::MAX);
        let [live, older] = [&self.live, &self.older].map(|part| {
            let young = Vec::from_iter(part.iter().filter(|line| line.time >= self.since).cloned());
            let count = young.len().min(left);
            left -= count;
            young[young.len() - count..].to_vec()
        });
        [older, live]
    }

    /// Notes the line that the room has just archived.
    fn note_live(&mut self, stage: &Stage, text: Option<String>) {
        let id = stage.kept.last().unwrap().message.stanza_id.to_string();
        self.live.push(Line { id, time: stage.now, text });
        self.is_closed = true;
    }
}

fn result(id: &str, time: Timestamp, content: &str) -> Element {
    let xml = format!(
        "<result xmlns='urn:xmpp:mam:2' id='{id}'><forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='{time}'/>\
         <message xmlns='jabber:client' from='r@c/Ann' id='own-{id}' type='groupchat'>{content}\
         <x xmlns='http://jabber.org/protocol/muc#user'><item jid='ann@h/old'/></x></message></forwarded></result>"
    );
    stanza_text::element(xml.as_bytes()).unwrap()
}

fn import(stage: &mut Stage, after: &str, results: Vec<Element>, is_older: bool) -> bool {
    let request = ServiceRequest::Import { after: after.to_owned(), shows_jids: false, is_older, results };
    stage.serve(&request).contains("type='result'")
}

/// A room that an import has begun. The service's admin is in it.
fn imported_room() -> Stage {
    let mut stage = Stage::new();
    stage.service.archive_days = 0;
    stage.serve(&ServiceRequest::BeginImport([("persistentroom".to_owned(), vec!["1".to_owned()])].into()));
    stage.play(&join("admin", "Admin"));
    stage
}

fn limit(stage: &mut Stage, messages: usize, days: u64) {
    let field = |name, value: u64| format!("<field var='muc#roomconfig_{name}'><value>{value}</value></field>");
    let fields = field("archivemessages", messages as u64) + &field("archivedays", days);
    let form = format!("<x xmlns='jabber:x:data' type='submit'>{fields}</x>");

    let said = stage.play(&format!("admin: <iq id='c' type='set' to='r@c'><query xmlns='{}'>{form}</query></iq>", ns::MUC_OWNER));
    assert!(said.contains("type='result'"), "{said}");
}

fn trim(stage: &mut Stage) {
    let wait = Wait { now: ClockTime(stage.now.0), period_ms: 0, is_due: |_| true };

    // The first round only makes the messages wait.
    for _ in 0..2 {
        let Some(query) = stage.room.hidden_query(stage.now, &ClockGaps::default()) else { return };
        let Ok(hidden) = query.answer(&[Part::live(&stage.kept), Part::live(&[])]);
        if let Some(change) = stage.room.trim(&query, hidden.unwrap(), &wait) {
            stage.happen(change);
        }
    }
}

fn take(step: Step, number: usize, stage: &mut Stage, model: &mut Model) {
    let text = format!("line{number} {}", ["even", "odd"][number % 2]);
    match step {
        Step::Import { days, is_older } => {
            let (id, time) = (format!("old-{number}"), stage.now.minus(days * DAY_MS + 1));
            let mark = &mut model.marks[usize::from(is_older)];

            let is_taken = import(stage, &mark.0, vec![result(&id, time, &format!("<body>{text}</body>"))], is_older);
            assert_eq!(is_taken, is_older || !model.is_closed);
            if is_taken {
                *mark = (id.clone(), time.max(mark.1));
                let part = if is_older { &mut model.older } else { &mut model.live };
                part.push(Line { id, time: mark.1, text: Some(text) });
            }
        }
        Step::Say => {
            stage.play(&format!("admin: <message to='r@c' type='groupchat'><body>{text}</body></message>"));
            model.note_live(stage, Some(text));
        }
        Step::Retract(place) => {
            let mut lines = Vec::from_iter(model.older.iter_mut().chain(&mut model.live).filter(|line| line.text.is_some()));
            if !lines.is_empty() {
                let at = place.index(lines.len());
                lines[at].text = None;

                stage.serve(&ServiceRequest::Retract { id: lines[at].id.clone(), reason: None, is_purge: false });
                model.note_live(stage, None);
            }
        }
        Step::Limit { messages, days } => {
            limit(stage, messages, days);
            model.messages_max = (messages > 0).then_some(messages);
            model.since = if days > 0 { stage.now.minus(days * DAY_MS) } else { Timestamp(0) };
        }
        Step::Trim => {
            trim(stage);
            [model.older, model.live] = model.visible_parts();
        }
    }
}

fn between(text: &str, start: &str, end: &str) -> Option<String> {
    Some(text.split_once(start)?.1.split_once(end)?.0.to_owned())
}

/// Pages through the archive. Returns each message's id and text, oldest first, and the count of the first page.
fn read(stage: &mut Stage, word: Option<&str>, max: usize, is_backwards: bool) -> (Vec<(String, Option<String>)>, Option<usize>) {
    let field = word.map(|word| format!("<field var='{{{}}}fulltext'><value>{word}</value></field>", ns::FULLTEXT));
    let form = format!("<x xmlns='jabber:x:data' type='submit'>{}</x>", field.unwrap_or_default());

    let (mut lines, mut count) = (Vec::new(), None);
    let mut cursor = if is_backwards { "<before/>".to_owned() } else { String::new() };
    loop {
        let set = format!("<set xmlns='{}'><max>{max}</max>{cursor}</set>", ns::RSM);
        let mut page = stage
            .answers("admin", &format!("<iq id='m' type='set' to='r@c'><query xmlns='{}'>{form}{set}</query></iq>", ns::MAM));
        let fin = page.pop().unwrap();
        assert!(fin.contains("<fin"), "{fin}");
        count = count.or_else(|| between(&fin, "<count>", "<")?.parse().ok());

        let line = |stanza: &String| {
            (between(stanza, "<result", ">").and_then(|tag| between(&tag, " id='", "'")).unwrap(), between(stanza, "<body>", "<"))
        };
        let end = if is_backwards { 0 } else { lines.len() };
        lines.splice(end..end, page.iter().map(line));
        if fin.contains("complete='true'") {
            return (lines, count);
        }

        let (name, reached) = if is_backwards { ("before", "<first") } else { ("after", "<last") };
        let id = between(&fin, reached, "</").and_then(|rest| Some(rest.split_once('>')?.1.to_owned())).unwrap();
        cursor = format!("<{name}>{id}</{name}>");
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        8 => (0..30u64, any::<bool>()).prop_map(|(days, is_older)| Step::Import { days, is_older }),
        2 => Just(Step::Say),
        2 => any::<prop::sample::Index>().prop_map(Step::Retract),
        2 => (0..12usize, 0..20u64).prop_map(|(messages, days)| Step::Limit { messages, days }),
        1 => Just(Step::Trim),
    ];
    prop::collection::vec(step, 1..25)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn pages_counts_and_searches_equal_those_of_one_list(steps in steps(), max in 1..5usize) {
        let (mut stage, mut model) = (imported_room(), Model::default());
        for (number, step) in steps.into_iter().enumerate() {
            take(step, number, &mut stage, &mut model);

            let all = Vec::from_iter(model.visible_parts().concat().into_iter().map(|line| (line.id, line.text)));
            let even = Vec::from_iter(all.iter().filter(|(_, text)| text.as_ref().is_some_and(|text| text.ends_with("even"))).cloned());
            for is_backwards in [false, true] {
                prop_assert_eq!(read(&mut stage, None, max, is_backwards), (all.clone(), Some(all.len())));
                prop_assert_eq!(&read(&mut stage, Some("even"), max, is_backwards).0, &even);
            }
        }
    }
}

/// Ann has said `one` and corrected it by `two`, at the old server. She and Bob are in the room.
fn with_correction(is_older: bool) -> Stage {
    let mut stage = imported_room();
    let correction = format!("<body>secret two</body><replace xmlns='{}' id='own-one'/>", ns::CORRECT);
    let results = vec![result("one", Timestamp(1000), "<body>secret one</body>"), result("two", Timestamp(2000), &correction)];
    assert!(import(&mut stage, "", results, is_older));

    stage.play(&(join("ann", "Anna") + &join("bob", "Ann")));
    stage
}

fn secrets(stage: &Stage) -> usize {
    stage.kept.iter().filter(|kept| kept.message.content.as_str().contains("secret")).count()
}

#[test]
fn its_author_and_moderators_retract_an_imported_message_with_its_correction_and_nobody_else_does() {
    for is_older in [false, true] {
        for (script, left) in [
            (retract("ann", "one"), 0),
            (retract("ann", "two"), 0),
            (moderate("admin", "one"), 0),
            (moderate("admin", "two"), 0),
            (retract("bob", "one"), 2),
            (moderate("bob", "one"), 2),
        ] {
            let mut stage = with_correction(is_older);
            stage.play(&script);
            assert_eq!(secrets(&stage), left, "{script}");
        }
    }
    assert!(!with_correction(true).play(&retract("ann", "one").repeat(2)).contains("type='error'"));
    assert!(with_correction(true).play(&retract("bob", "one")).contains("<forbidden/>"));
    assert!(with_correction(true).play(&moderate("admin", "three")).contains("<item-not-found/>"));
}

#[test]
fn below_its_feature_level_an_archive_has_no_older_part_and_its_imports_stay() {
    let mut stage = with_correction(false);
    stage.service.feature_level = Feature::OlderParts.level() - 1;

    assert!(!import(&mut stage, "", vec![result("zero", Timestamp(0), "<body>older</body>")], true));
    assert!(stage.play(&moderate("admin", "one")).contains("<item-not-found/>"));
}

#[test]
fn imported_messages_are_unread_only_after_a_position() {
    for is_older in [false, true] {
        let mut stage = imported_room();
        let results = ["one", "two", "three"].map(|id| result(id, Timestamp(1000), "<body>old</body>"));
        import(&mut stage, "", results.into(), is_older);
        stage.play("admin: <message to='r@c' type='groupchat'><body>live</body></message>");

        for (who, after, count) in [("bob", "", 1), ("bob", " after='one'", 3), ("ann", " after='one'", 1)] {
            let said = stage.play(&format!("{who}: <iq id='u' type='get' to='r@c'><unread xmlns='{}'{after}/></iq>", ns::UNREAD));
            assert!(said.contains(&format!("count='{count}'")), "{said}");
        }
    }
}

#[test]
fn the_imported_subject_ends_with_the_message_that_has_set_it() {
    let mut stage = imported_room();
    let line = result("one", Timestamp(1000), "<subject>secret</subject>");
    let subject = line.child("forwarded", ns::FORWARD).unwrap().child("message", ns::CLIENT).cloned();
    import(&mut stage, "", vec![line], false);
    stage.serve(&ServiceRequest::ImportSubject(subject));

    assert!(stage.play(&join("ann", "Ann")).contains("secret"));
    stage.play(&moderate("admin", "one"));
    assert!(!stage.play(&join("bob", "Bob")).contains("secret"));
}

#[test]
fn a_time_within_a_millisecond_cuts_off_nothing_of_the_other_part() {
    let mut stage = imported_room();
    let at = |id, time| result(id, Timestamp(time), "<body>line</body>");
    import(&mut stage, "", vec![at("l1", 1000), at("l2", 1000)], false);
    import(&mut stage, "", vec![at("o1", 2000), at("o2", 2000)], true);

    for (var, time, id) in [("end", "02.000000", "l1"), ("start", "01.000001", "o1")] {
        let form = format!(
            "<x xmlns='jabber:x:data' type='submit'><field var='{var}'><value>1970-01-01T00:00:{time}Z</value></field></x>"
        );
        let said = stage.play(&format!("admin: <iq id='m' type='set' to='r@c'><query xmlns='{}'>{form}</query></iq>", ns::MAM));
        assert!(said.contains(&format!(" id='{id}'")), "{said}");
    }
}

#[test]
fn a_head_denies_an_archive_only_until_either_part_has_a_message() {
    let denies_archive = |stage: &mut Stage| {
        let answer = stanza_text::element(stage.answers_to_service(&ServiceRequest::ReadHead).as_bytes()).unwrap();
        says_no_archive(&answer.children().next().unwrap().to_string())
    };

    for is_older in [false, true] {
        let mut stage = imported_room();
        assert!(denies_archive(&mut stage));

        let message = result("old", stage.now.minus(DAY_MS), "<body>hi</body>");
        assert!(import(&mut stage, "", vec![message], is_older));
        assert!(!denies_archive(&mut stage));
    }
}
