//! The service searches a room's archive, and retracts messages.

use conclave_muc::archive::{MessageSearch, SearchPage};
use conclave_muc::message_view::MessageView;
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::content::ContentKind;
use conclave_xmpp::{BareJid, Element, Timestamp, stanza_text};

use crate::large_archive::with_messages;
use crate::retracting::{moderate, retract};
use crate::stage::{Stage, configure, join};

const DONE: &str = "SERVICE < <iq from='r@c' id='service' type='result'/>\n";

/// Five messages, a second apart. The last corrects the first.
fn talked() -> (Stage, Vec<String>) {
    let mut stage = Stage::opened();
    stage.play(&(join("ann", "Ann") + &join("bob", "Bob")));
    for (who, id, content) in [
        ("ann", " id='1'", "<body>CAFE\u{301} &amp; tea</body>"),
        ("bob", "", "<body>no</body><body xml:lang='fr'>café</body>"),
        ("bob", " id='3'", "<body>bid</body><json xmlns='urn:xmpp:json:0'>[\"tea\"]</json>"),
        ("owner", "", "<subject>Tea</subject>"),
        ("ann", " id='5'", "<body>milk</body><replace xmlns='urn:xmpp:message-correct:0' id='1'/>"),
    ] {
        stage.now = stage.now.plus(1000);
        stage.play(&format!("{who}: <message to='r@c' type='groupchat'{id}>{content}</message>"));
    }

    let ids = stage.kept.iter().map(|kept| kept.message.stanza_id.to_string()).collect();
    (stage, ids)
}

fn all() -> MessageSearch {
    MessageSearch { max: 100, ..MessageSearch::default() }
}

fn containing(text: &str) -> MessageSearch {
    MessageSearch { contains: Some(text.to_owned()), ..all() }
}

fn find(stage: &mut Stage, search: &MessageSearch) -> SearchPage {
    let answer = stage.all_answers_to_service(&ServiceRequest::Search(Box::new(search.clone()))).concat();
    let stanzas = stanza_text::elements(answer.as_bytes()).unwrap();
    let payloads: Vec<Element> = stanzas.into_iter().flat_map(Element::into_children).collect();
    search.read_page(&payloads).expect(&answer)
}

fn retraction(id: &str) -> ServiceRequest {
    ServiceRequest::Retract { id: id.to_owned(), reason: Some("spam".to_owned()), is_purge: false }
}

fn retracted(stage: &Stage) -> Vec<usize> {
    (0..stage.kept.len()).filter(|place| MessageView::archived(&stage.kept[*place]).retracted).collect()
}

#[test]
fn a_room_knows_within_an_hour_whether_it_may_have_messages_of_a_period() {
    const HOUR_MS: u64 = 3_600_000;

    let mut stage = Stage::opened();
    stage.play(&join("ann", "Ann"));
    assert!(!stage.room.may_have_messages_since(Timestamp(0)));

    for pause_ms in [0, HOUR_MS - 1, 1, 1, 5 * HOUR_MS, HOUR_MS / 2] {
        stage.now = stage.now.plus(pause_ms);
        stage.play("ann: <message to='r@c' type='groupchat'><body>hi</body></message>");

        let time = stage.kept.last().unwrap().message.time;
        assert!(stage.room.may_have_messages_since(time), "{pause_ms}");
        assert!(!stage.room.may_have_messages_since(time.plus(HOUR_MS)), "{pause_ms}");
    }
}

#[test]
fn each_filter_selects_its_messages() {
    let (mut stage, ids) = talked();
    let id = |place: usize| Some(ids[place].clone());
    let time = |place: usize| Some(stage.kept[place].message.time.to_string());
    let bob = || BareJid::parse("bob@h").ok();

    let cases = [
        (all(), vec![0, 1, 2, 3, 4], None),
        (MessageSearch { max: 2, ..all() }, vec![0, 1], id(1)),
        (MessageSearch { max: 2, backward: true, ..all() }, vec![3, 4], id(3)),
        (MessageSearch { max: 2, backward: true, before: id(3), ..all() }, vec![1, 2], id(1)),
        (MessageSearch { after: id(0), before: id(3), ..all() }, vec![1, 2], None),
        (MessageSearch { start: time(2), end: time(3), ..all() }, vec![2, 3], None),
        (MessageSearch { content_kind: Some(ContentKind::Text), ..all() }, vec![0, 1, 2], None),
        (MessageSearch { content_kind: Some(ContentKind::Correction), max: 1, ..all() }, vec![4], None),
        (MessageSearch { id: id(2), ..all() }, vec![2], None),
        (MessageSearch { sender: bob(), ..all() }, vec![1, 2], None),
        (MessageSearch { sender: bob(), ..containing("tea") }, vec![2], None),
        (MessageSearch { max: 2, ..containing("tea") }, vec![0, 2], id(2)),
        (containing("tea"), vec![0, 2, 3], None),
        (containing("Café"), vec![0, 1], None),
        (containing("& t"), vec![0], None),
        (containing("body"), vec![], None),
    ];
    for (search, places, next) in cases {
        let messages = places.iter().map(|place: &usize| MessageView::archived(&stage.kept[*place])).collect();
        assert_eq!(find(&mut stage, &search), SearchPage { messages, next }, "{search:?}");
    }
}

#[test]
fn a_search_finds_json_with_and_without_its_escapes() {
    let mut stage = Stage::opened();
    let json = r#"["M\u00dcnchen \ud83c\udf39", "a\/b\tc", "\"q\"", "\\u0078yz", "\é \u123é \ud83c end\"#;
    stage.play(&format!(
        "owner: <message to='r@c' type='groupchat'><body>hi</body><json xmlns='urn:xmpp:json:0'>{json}</json></message>"
    ));

    for text in ["münchen 🌹", "a/b\tc", r#""q""#, r#"\"q\""#, r"\u00dc", "end"] {
        assert_eq!(find(&mut stage, &containing(text)).messages.len(), 1, "{text}");
    }
    assert_eq!(find(&mut stage, &containing("xyz")).messages, []);
}

#[test]
fn a_search_stops_at_its_bound_and_says_where_to_go_on() {
    let mut stage = with_messages(10_001, "hay");
    stage.play("owner: <message to='r@c' type='groupchat'><body>needle</body></message>");
    stage.kept.last_mut().unwrap().index += 10_001;

    let first = find(&mut stage, &containing("needle"));
    assert!(first.messages.is_empty() && first.next.is_some(), "{first:?}");

    let second = find(&mut stage, &MessageSearch { after: first.next, ..containing("needle") });
    assert_eq!((second.messages.len(), second.next), (1, None));
}

#[test]
fn a_retraction_wipes_the_corrections_and_comes_from_the_room() {
    let (mut stage, ids) = talked();
    let sent = stage.serve(&retraction(&ids[0]));
    let notice = "<moderated xmlns='urn:xmpp:message-moderate:1' by='r@c'/><reason>spam</reason>";
    assert!(sent.lines().any(|line| line.starts_with("bob < ") && line.contains(notice)), "{sent}");
    assert_eq!(retracted(&stage), [0, 4]);

    let views: Vec<_> = stage.kept.iter().map(MessageView::archived).collect();
    assert_eq!(find(&mut stage, &all()).messages, views);
}

#[test]
fn a_second_retraction_logs_nothing_whoever_made_the_first() {
    let (mut stage, ids) = talked();
    stage.serve(&retraction(&ids[0]));
    stage.play(&(retract("bob", &ids[1]) + &moderate("owner", &ids[2])));

    let index = stage.index;
    for place in [0, 1, 2, 4] {
        assert_eq!(stage.serve(&retraction(&ids[place])), DONE);
    }
    assert_eq!(stage.index, index);
}

#[test]
fn the_retraction_of_a_notice_logs_nothing() {
    let (mut stage, ids) = talked();
    stage.serve(&retraction(&ids[0]));
    let notice = stage.kept[5].message.stanza_id.clone();

    let index = stage.index;
    assert_eq!(stage.serve(&retraction(&notice)), DONE);
    assert_eq!(stage.index, index);
}

#[test]
fn a_retry_logs_nothing_if_its_lookup_preceded_the_first_retraction() {
    let (mut stage, ids) = talked();
    let before = stage.kept.clone();
    stage.serve(&retraction(&ids[0]));

    stage.kept = before;
    assert_eq!(stage.serve(&retraction(&ids[0])), DONE);
}

#[test]
fn a_retraction_goes_on_in_a_gap_and_a_later_one_wipes_the_corrections() {
    let (mut stage, ids) = talked();
    stage.play(&"bob: <message to='r@c' type='groupchat'><body>fills the history</body></message>\n".repeat(50));
    let repaired = std::mem::take(&mut stage.kept);
    assert!(stage.serve(&retraction(&ids[0])).contains("<retract "));
    assert_eq!(stage.serve(&retraction(&ids[0])), DONE);

    stage.kept = repaired;
    let sent = stage.serve(&retraction(&ids[0]));
    assert_eq!(retracted(&stage), [4]);
    assert!(sent.contains(&ids[4]) && !sent.contains(&ids[0]), "only the correction is retracted now: {sent}");
}

#[test]
fn a_sender_cannot_shield_a_message_by_retracting_another_with_its_id() {
    let (mut stage, ids) = talked();
    stage.play(&format!("bob: <message to='r@c' type='groupchat' id='{}'><body>decoy</body></message>", ids[1]));
    let decoy = stage.kept[5].message.stanza_id.clone();
    stage.play(&retract("bob", &decoy));

    stage.serve(&retraction(&ids[1]));
    assert_eq!(retracted(&stage), [1, 5]);
}

#[test]
fn a_room_without_an_archive_has_no_messages() {
    let mut stage = Stage::opened();
    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "0")]));
    stage.play("owner: <message to='r@c' type='groupchat'><body>gone</body></message>");
    assert_eq!(find(&mut stage, &all()), SearchPage { messages: Vec::new(), next: None });
}

#[test]
fn only_the_service_may_ask() {
    let (mut stage, ids) = talked();
    for name in ["search", "retract"] {
        let iq = format!("owner: <iq to='r@c' type='set' id='i'><{name} xmlns='urn:conclave:service:1' id='{}'/></iq>", ids[0]);
        assert!(stage.play(&iq).contains("<service-unavailable/>"), "{name}");
    }
}

#[test]
fn a_domain_as_the_sender_selects_all_its_users_unless_only_the_history_has_them() {
    let of = |domain| MessageSearch { sender: Some(BareJid::from_stored(domain)), ..all() };
    let (mut stage, ids) = talked();
    assert_eq!(["h", "far"].map(|domain| find(&mut stage, &of(domain)).messages.len()), [ids.len(), 0]);

    stage.play(&configure(&[("muc#roomconfig_enablearchiving", "0")]));
    stage.play("bob: <message to='r@c' type='groupchat'><body>unarchived</body></message>");
    assert!(stage.answers_to_service(&ServiceRequest::Search(Box::new(of("h")))).contains("purge each address"));

    let bodies = Vec::from_iter(find(&mut stage, &of("bob@h")).messages.into_iter().filter_map(|message| message.body));
    assert_eq!(bodies, ["no", "bid", "unarchived"]);
}
