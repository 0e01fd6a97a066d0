//! A room's unread count and last message.

use conclave_xmpp::{Element, ns, stanza_text};
use proptest::prelude::*;

use crate::large_archive::with_messages;
use crate::retracting::{moderate, retract};
use crate::stage::{Stage, admin, configure, join};

const GUEST: &str = "guest-0123456789abcdef0123456789abcdef";
const SPEAKERS: [&str; 3] = ["ann", "bob", "owner"];

/// The last stanza of the answer.
fn ask(stage: &mut Stage, who: &str, kind: &str, payload: &str) -> String {
    stage.answers(who, &format!("<iq type='{kind}' id='u' to='r@c'>{payload}</iq>")).pop().unwrap()
}

fn unread(after: &str) -> String {
    format!("<unread xmlns='{}' after='{after}'/>", ns::UNREAD)
}

/// Ann's count, whether it is exact, and the preview.
fn badge(stage: &mut Stage, after: &str) -> String {
    let answer = ask(stage, "ann", "get", &unread(after));
    let iq = stanza_text::element(answer.as_bytes()).unwrap();
    let result = iq.child("unread", ns::UNREAD).expect(&answer);

    let [count, exact] = ["count", "exact"].map(|name| result.attribute(name).unwrap());
    format!("{count} {exact} {}", result.child("last", ns::UNREAD).map(Element::text).unwrap_or_default())
}

/// Returns the stanza id.
fn say(stage: &mut Stage, who: &str, id: usize, content: &str) -> String {
    stage.now = stage.now.plus(1000);
    let sent = stage.play(&format!("{who}: <message to='r@c' type='groupchat' id='{id}'>{content}</message>"));
    assert!(!sent.contains("type='error'"), "{sent}");
    stage.kept.last().unwrap().message.stanza_id.to_string()
}

fn joined() -> Stage {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob")));
    stage
}

/// A message as a client shows it.
struct Line {
    who: &'static str,
    stanza_id: String,
    client_id: usize,
    /// `None` after a retraction.
    text: Option<String>,
}

/// A client of Ann that has seen everything, in order.
#[derive(Default)]
struct Model {
    lines: Vec<Line>,
    /// How many lines Ann has marked as displayed.
    displayed: usize,
}

impl Model {
    fn act(&mut self, stage: &mut Stage, step: usize, who: &'static str, action: u8, chosen: usize) {
        let text = format!("line {step}");
        let body = format!("<body>{text}</body>");
        let place = self.lines.len().saturating_sub(chosen + 1);
        let reference = |name: &str, namespace: &str, id: &str| format!("{body}<{name} xmlns='{namespace}' id='{id}'/>");

        match (action, self.lines.get_mut(place).filter(|line| line.text.is_some())) {
            (0, Some(line)) => {
                say(stage, who, step, &reference("displayed", ns::CHAT_MARKERS, &line.stanza_id));
                if who == "ann" {
                    self.displayed = self.displayed.max(place + 1);
                }
            }
            (1, Some(line)) => {
                say(stage, line.who, step, &reference("replace", ns::CORRECT, &line.client_id.to_string()));
                line.text = Some(text);
            }
            (2, Some(line)) => {
                stage.play(&if who == line.who { retract(who, &line.stanza_id) } else { moderate("owner", &line.stanza_id) });
                line.text = None;
            }
            (3, Some(line)) => _ = say(stage, who, step, &reference("reactions", ns::REACTIONS, &line.stanza_id)),
            (4, _) => _ = say(stage, "owner", step, "<subject>news</subject>"),
            _ => self.lines.push(Line { who, stanza_id: say(stage, who, step, &body), client_id: step, text: Some(text) }),
        }
    }

    fn badge(&self, read: usize) -> String {
        let unread = self.lines[read.max(self.displayed)..].iter().filter(|line| line.who != "ann" && line.text.is_some());
        let last = self.lines.iter().rev().find_map(|line| line.text.as_deref());
        format!("{} true {}", unread.count(), last.unwrap_or_default())
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn the_count_is_that_of_a_client_which_has_seen_everything(steps in prop::collection::vec((0..3_usize, 0..8_u8, 0..4_usize), 0..30)) {
        let mut stage = joined();
        let mut model = Model::default();
        for (step, (who, action, chosen)) in steps.into_iter().enumerate() {
            model.act(&mut stage, step, SPEAKERS[who], action, chosen);
        }

        prop_assert_eq!(badge(&mut stage, ""), model.badge(0));
        for (place, line) in model.lines.iter().enumerate() {
            prop_assert_eq!(badge(&mut stage, &line.stanza_id), model.badge(place + 1));
        }
    }
}

#[test]
fn a_count_is_refused_exactly_when_an_archive_query_is() {
    let mut outcomes = Vec::new();
    for fields in [
        &[][..],
        &[("muc#roomconfig_guests", "visitors")],
        &[("muc#roomconfig_membersonly", "1")],
        &[("muc#roomconfig_passwordprotectedroom", "1"), ("muc#roomconfig_roomsecret", "s")],
    ] {
        let mut stage = joined();
        say(&mut stage, "bob", 1, "<body>secret</body>");
        stage.play(&admin("owner", "<item jid='member@h' affiliation='member'/><item jid='outcast@h' affiliation='outcast'/>"));
        stage.play(&configure(fields));

        for is_guarded in [false, true] {
            stage.guard.joins = is_guarded;
            for who in ["owner", "ann", "member", "outcast", "stranger", GUEST] {
                let page = ask(&mut stage, who, "set", "<query xmlns='urn:xmpp:mam:2'/>");
                let count = ask(&mut stage, who, "get", &unread(""));

                let [of_page, of_count] = [&page, &count].map(|answer| answer.split_once("<error").map(|(_, error)| error));
                assert_eq!(of_count, of_page, "{who} {fields:?} {is_guarded}");
                assert_eq!(count.contains("secret"), of_page.is_none(), "{count}");
                assert!(!count.contains("bob@"), "{count}");
                outcomes.push(of_page.is_none());
            }
        }
    }
    assert!(outcomes.contains(&true) && outcomes.contains(&false));
}

#[test]
fn an_id_that_only_shares_its_log_index_marks_nothing_as_read() {
    let mut stage = with_messages(3, "hi");
    let undone = format!("{:016x}ffffffff", stage.kept[2].index);
    assert_eq!(badge(&mut stage, &undone), "3 false hi");
}

#[test]
fn messages_beyond_the_retention_limits_are_neither_counted_nor_shown() {
    let mut stage = joined();
    stage.service.archive_days = 1;
    let expired = say(&mut stage, "bob", 1, "<body>old</body>");
    stage.now = stage.now.plus(2 * 86_400_000);
    assert_eq!(badge(&mut stage, ""), "0 true ");

    say(&mut stage, "bob", 2, "<body>new</body>");
    assert_eq!(badge(&mut stage, &expired), "1 true new");
}

#[test]
fn a_count_that_reaches_a_limit_is_not_exact() {
    assert_eq!(badge(&mut with_messages(99, "hi"), ""), "99 true hi");
    assert_eq!(badge(&mut with_messages(150, "hi"), ""), "100 false hi");
    assert_eq!(badge(&mut with_messages(40, &"é".repeat(30_000)), ""), format!("35 false {}", "é".repeat(200)));

    for (own_messages, expected) in [(5000, "count='0' exact='true'"), (5001, "count='0' exact='false'")] {
        let answer = ask(&mut with_messages(own_messages, "hi"), "owner", "get", &unread(""));
        assert!(answer.contains(expected), "{answer}");
    }
}

#[test]
fn zero_in_a_whole_archive_is_exact_without_the_read_position() {
    let mut stage = joined();
    assert_eq!(badge(&mut stage, "expired"), "0 true ");

    say(&mut stage, "ann", 1, "<body>mine</body>");
    assert_eq!(badge(&mut stage, "expired"), "0 true mine");
}

#[test]
fn an_encrypted_message_shows_no_fallback() {
    let mut stage = joined();
    let id = say(&mut stage, "bob", 1, "<body>fallback</body><encrypted xmlns='urn:xmpp:omemo:2'><payload/></encrypted>");

    let answer = ask(&mut stage, "ann", "get", &unread(""));
    assert!(answer.contains(&format!("<last id='{id}' time='{}' nick='Bob' encrypted='true'/>", stage.now)), "{answer}");
}

#[test]
fn a_preview_has_what_a_reader_sees() {
    let quote = "<fallback xmlns='urn:xmpp:fallback:0' for='urn:xmpp:reply:0'><body start='0' end='4'/></fallback>";
    let keys = "<encrypted xmlns='urn:xmpp:omemo:2'><header/></encrypted><encryption xmlns='urn:xmpp:eme:0'/>";
    for (content, expected) in [
        (format!("<body>&gt; 🗡&#10;Please stop</body>{quote}"), "2 true Please stop"),
        ("<body>The butler</body><spoiler xmlns='urn:xmpp:spoiler:0'>The end</spoiler>".to_owned(), "2 true The end"),
        (format!("{keys}<store xmlns='urn:xmpp:hints'/>"), "1 true first"),
        ("<body/><store xmlns='urn:xmpp:hints'/>".to_owned(), "1 true first"),
    ] {
        let mut stage = joined();
        say(&mut stage, "bob", 1, "<body>first</body>");
        say(&mut stage, "bob", 2, &content);
        assert_eq!(badge(&mut stage, ""), expected, "{content}");
    }
}

#[test]
fn the_markers_of_a_full_room_hide_no_line() {
    let mut stage = joined();
    let line = say(&mut stage, "bob", 0, "<body>closed tomorrow</body>");
    for id in 1..=2000 {
        say(&mut stage, "owner", id, &format!("<displayed xmlns='{}' id='{line}'/>", ns::CHAT_MARKERS));
    }
    assert_eq!([badge(&mut stage, ""), badge(&mut stage, &line)], ["1 true closed tomorrow", "0 true closed tomorrow"]);
}

#[test]
fn an_unarchived_line_can_be_the_read_position() {
    let mut stage = joined();
    say(&mut stage, "bob", 1, "<body>read</body>");
    let sent = stage.play("bob: <message to='r@c' type='groupchat'><body>bot</body><no-store xmlns='urn:xmpp:hints'/></message>");
    let id = sent.split_once("<stanza-id").and_then(|(_, rest)| rest.split_once(" id='")?.1.split_once('\'')).expect(&sent).0;
    assert_eq!(badge(&mut stage, id), "0 true read");

    say(&mut stage, "bob", 2, "<body>new</body>");
    assert_eq!(badge(&mut stage, id), "1 true new");

    // After a restore, new lines can have lower log indexes than an undone one.
    assert_eq!(badge(&mut stage, &format!("{:016x}{}", u32::MAX, &id[16..])), "1 true new");
}

#[test]
fn a_line_in_a_pause_of_the_archive_can_be_the_read_position() {
    let mut stage = joined();
    say(&mut stage, "bob", 1, "<body>read</body>");
    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "0")]));

    let mut ids = Vec::new();
    for _ in 0..3 {
        let sent = stage.play("bob: <message to='r@c' type='groupchat'><body>off the record</body></message>");
        let id = sent.split_once("<stanza-id").and_then(|(_, rest)| rest.split_once(" id='")?.1.split_once('\''));
        ids.push(id.expect(&sent).0.to_owned());
    }

    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "1")]));
    say(&mut stage, "bob", 2, "<body>new</body>");
    for id in ids {
        assert_eq!(badge(&mut stage, &id), "1 true new");
    }
}

#[test]
fn a_file_without_a_body_counts_and_a_reaction_is_archived_without_a_hint() {
    let mut stage = joined();
    let file = say(&mut stage, "bob", 1, &format!("<file-sharing xmlns='{}'/>", ns::FILE_SHARING));
    let reaction = say(&mut stage, "owner", 2, &format!("<reactions xmlns='{}' id='{file}'/>", ns::REACTIONS));

    assert_ne!(reaction, file);
    assert_eq!(badge(&mut stage, ""), "1 true ");
}

#[test]
fn a_room_that_no_longer_archives_has_no_count() {
    let mut stage = joined();
    say(&mut stage, "bob", 1, "<body>old</body>");
    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "0")]));
    assert!(ask(&mut stage, "ann", "get", &unread("")).contains("<service-unavailable"));
}

#[test]
fn a_search_finds_only_the_last_text_of_a_line() {
    let mut stage = joined();
    let replace = |text: &str| format!("<body>{text}</body><replace xmlns='{}' id='1'/>", ns::CORRECT);
    say(&mut stage, "bob", 1, "<body>Sunday</body>");
    say(&mut stage, "bob", 1, "<body>Monday</body>");
    say(&mut stage, "ann", 1, "<body>Saturday</body>");
    say(&mut stage, "bob", 2, &replace("Tuesday"));
    for id in 3..300 {
        say(&mut stage, "owner", id, "<body>other</body>");
    }
    say(&mut stage, "bob", 300, &replace("Friday"));

    for page in ["", "<before/>"] {
        let field = "<field var='fulltext'><value>day</value></field>";
        let form = format!(
            "<x xmlns='jabber:x:data' type='submit'><field var='FORM_TYPE'><value>{}</value></field>{field}</x>",
            ns::MAM
        );
        let query = format!("<query xmlns='{}'>{form}<set xmlns='{}'>{page}</set></query>", ns::MAM, ns::RSM);

        let answers = stage.answers("ann", &format!("<iq type='set' id='s' to='r@c'>{query}</iq>"));
        let hits = answers.iter().filter_map(|answer| Some(answer.split_once("<body>")?.1.split_once('<')?.0));
        assert_eq!(Vec::from_iter(hits), ["Sunday", "Saturday", "Friday"], "{page}");
    }
}

#[test]
fn a_wrong_request_gets_an_error_and_no_zero() {
    let mut stage = joined();
    assert!(ask(&mut stage, "ann", "set", &unread("")).contains("<bad-request"));
    assert!(ask(&mut stage, "ann", "get", &unread(&"x".repeat(1025))).contains("<bad-request"));
}
