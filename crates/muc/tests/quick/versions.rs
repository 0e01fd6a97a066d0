//! A client that enters again gets only what has changed (XEP-0436, XEP-0463).

use std::collections::BTreeMap;

use crate::stage::{Stage, admin, configure, join, list};
use expect_test::expect;
use proptest::prelude::*;

/// Ann's client. It keeps both lists from one visit to the next, as the standards tell it to.
#[derive(Default)]
struct Client {
    since: String,
    affiliations: BTreeMap<String, String>,
    ver: String,
    /// The affiliation, the role and the status of each other nick.
    presences: BTreeMap<String, [String; 3]>,
}

fn between(text: &str, before: &str, after: char) -> Option<String> {
    Some(text.split_once(before)?.1.split_once(after)?.0.to_owned())
}

fn attribute(text: &str, name: &str) -> Option<String> {
    between(text, &format!(" {name}='"), '\'')
}

fn items(stanza: &str) -> impl Iterator<Item = (String, String)> {
    stanza.split("<item").skip(1).map(|item| (attribute(item, "jid").unwrap(), attribute(item, "affiliation").unwrap()))
}

fn leave(who: &str) -> String {
    format!("{who}: <presence to='r@c' type='unavailable'/>\n")
}

fn status(who: &str, text: &str) -> String {
    format!("{who}: <presence to='r@c'><status>{text}</status></presence>\n")
}

fn affiliate(who: &str, affiliation: &str) -> String {
    admin("owner", &format!("<item jid='{who}@h' affiliation='{affiliation}'/>"))
}

impl Client {
    fn enter(&mut self, stage: &mut Stage) -> String {
        let Client { since, ver, .. } = &self;
        let presence = format!(
            "ann: <presence to='r@c/Ann'><x xmlns='http://jabber.org/protocol/muc'>\
             <mav xmlns='urn:xmpp:muc:affiliations:1' since='{since}'/>\
             <version xmlns='urn:xmpp:muc-presence-versioning:0' ver='{ver}'/></x></presence>"
        );
        self.watch(stage, &presence)
    }

    /// Plays a script, and returns the stanzas that Ann got. Nobody else may get a version.
    fn watch(&mut self, stage: &mut Stage, script: &str) -> String {
        let mut got = String::new();
        for line in stage.play(script).lines() {
            match line.strip_prefix("ann < ") {
                Some(stanza) => {
                    self.read(stanza);
                    got += &format!("{stanza}\n");
                }
                None => assert!(!line.contains("<mav") && !line.contains("<version"), "{line}"),
            }
        }
        got
    }

    fn read(&mut self, stanza: &str) {
        if stanza.starts_with("<presence") {
            self.read_presence(stanza);
        } else if stanza.contains("<forbidden") {
            (self.since, self.affiliations) = Default::default();
        } else if let Some(until) = attribute(stanza, "until") {
            match attribute(stanza, "since") {
                Some(since) => assert!(since == self.since && stanza.contains("<item"), "{stanza}"),
                None => self.affiliations.clear(),
            }
            self.affiliations.extend(items(stanza));
            self.affiliations.retain(|_, affiliation| affiliation != "none");
            self.since = until;
        }
    }

    fn read_presence(&mut self, stanza: &str) {
        if let Some(ver) = attribute(stanza, "ver") {
            self.ver = ver;
        }
        if stanza.contains("<reset") {
            self.presences.clear();
        } else if stanza.contains("code='110'") {
            assert_eq!(attribute(stanza, "until").unwrap_or_default(), self.since, "{stanza}");
        } else if attribute(stanza, "type").is_some() {
            self.presences.remove(&attribute(stanza, "from").unwrap());
        } else {
            let shown = [attribute(stanza, "affiliation"), attribute(stanza, "role"), between(stanza, "<status>", '<')];
            self.presences.insert(attribute(stanza, "from").unwrap(), shown.map(Option::unwrap_or_default));
        }
    }
}

/// A room in which members read the lists. Bob and Cat are in it, and Ann has been.
fn visited() -> (Stage, Client) {
    let (mut stage, mut ann) = (Stage::opened(), Client::default());
    stage.play(&["ann", "bob", "cat"].map(|who| affiliate(who, "member")).concat());
    stage.play(&configure(&[("muc#roomconfig_membersonly", "1"), ("muc#roomconfig_whois", "anyone")]));
    stage.play(&(join("bob", "Bob") + &join("cat", "Cat")));
    ann.enter(&mut stage);
    ann.watch(&mut stage, &leave("ann"));
    (stage, ann)
}

#[test]
fn a_client_that_has_missed_nothing_gets_only_its_own_presence() {
    let (mut stage, mut ann) = visited();
    expect![[r#"
        <presence from='r@c/Ann'><x #='user'><mav xmlns='urn:xmpp:muc:affiliations:1' until='40f795409cf27934'/><version xmlns='urn:xmpp:muc-presence-versioning:0' ver='f2e732911a711ace'/><status code='100'/><item affiliation='member' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        <message from='r@c' type='groupchat'><subject/></message>
    "#]].assert_eq(&ann.enter(&mut stage));
}

#[test]
fn a_client_gets_the_changes_and_learns_nothing_of_people_who_came_and_went() {
    let (mut stage, mut ann) = visited();
    stage.play(&[status("bob", "out"), status("bob", "back"), affiliate("cat", "none"), affiliate("eve", "admin")].concat());
    stage.play(&[affiliate("dan", "member"), join("dan", "Dan"), affiliate("dan", "outcast")].concat());
    expect![[r#"
        <message from='r@c'><x #='user'><mav xmlns='urn:xmpp:muc:affiliations:1' since='40f795409cf27934' until='c10f671e698cdb6e'/><item jid='cat@h' affiliation='none'/><item jid='eve@h' affiliation='admin'/></x></message>
        <presence from='r@c/Bob'><status>back</status><x #='user'><item affiliation='member' role='participant' jid='bob@h/1'/></x></presence>
        <presence from='r@c/Cat' type='unavailable'><x #='user'><item affiliation='none' role='none' nick='Cat'/></x></presence>
        <presence from='r@c/Ann'><x #='user'><mav xmlns='urn:xmpp:muc:affiliations:1' until='c10f671e698cdb6e'/><version xmlns='urn:xmpp:muc-presence-versioning:0' ver='c5ff704bbde37b92'/><status code='100'/><item affiliation='member' role='participant' jid='ann@h/1'/><status code='110'/></x></presence>
        <message from='r@c' type='groupchat'><subject/></message>
    "#]].assert_eq(&ann.enter(&mut stage));
}

#[test]
fn a_client_that_has_missed_too_much_gets_both_lists_and_long_ones_in_pieces() {
    let (mut stage, mut ann) = visited();
    for number in 0..257 {
        stage.play(&(status("bob", "busy") + &affiliate(&format!("m{number}"), "member")));
    }
    let got = ann.enter(&mut stage);
    let pieces = got.lines().take(2).map(|stanza| (attribute(stanza, "since").is_some(), items(stanza).count()));
    assert_eq!(pieces.collect::<Vec<_>>(), [(false, 200), (true, 61)]);
    assert!(got.contains("<reset") && got.contains("r@c/Cat"), "{got}");
}

#[test]
fn versions_that_are_none_bring_both_lists() {
    let (mut stage, _) = visited();
    let mut ann = Client { since: "ver16".into(), ver: "f".repeat(100), ..Client::default() };
    ann.enter(&mut stage);
    assert_eq!((ann.affiliations.len(), ann.presences.len()), (4, 3));
}

#[test]
fn a_version_from_before_the_own_membership_tells_nothing_of_that_time() {
    let (mut stage, mut ann) = visited();
    stage.play(&[affiliate("ann", "none"), affiliate("cat", "none"), affiliate("ann", "member")].concat());
    let lists = ann.enter(&mut stage).lines().next().unwrap().to_owned();
    assert!(lists.contains("bob@h") && !lists.contains("cat@h"), "{lists}");
}

#[test]
fn a_client_that_may_see_more_than_last_time_gets_all_again() {
    let (mut stage, mut ann) = (Stage::opened(), Client::default());
    let got = ann.enter(&mut stage);
    assert!(got.contains("<forbidden") && !got.contains("owner@h"), "{got}");
    ann.watch(&mut stage, &(leave("ann") + &affiliate("ann", "admin")));
    let got = ann.enter(&mut stage);
    assert!(got.contains("<reset") && got.contains("owner@h/1"), "{got}");
}

#[test]
fn a_client_whose_stanzas_were_lost_keeps_its_earlier_version() {
    let (mut stage, mut ann) = visited();
    ann.enter(&mut stage);
    let got = stage.play("ann: LOST");
    assert!(got.contains("ann < ") && !got.contains("<version"), "{got}");
}

/// A line of a script, or `None` where Ann enters.
fn step() -> impl Strategy<Value = Option<String>> {
    let of = |words: &'static [&'static str]| prop::sample::select(words);
    let (other, nick) = (|| of(&["bob", "bob/2", "cat"]), || of(&["B", "C", "D"]));
    let setting = prop_oneof![
        (Just("whois"), of(&["anyone", "moderators"])),
        (of(&["membersonly", "moderatedroom"]), of(&["0", "1"])),
        (of(&["presencebroadcast", "getmemberlist"]), of(&["moderator", "participant", "participant</value><value>none"])),
    ];
    let line = prop_oneof![
        2 => (other(), nick()).prop_map(|(who, nick)| join(who, nick)),
        1 => (other(), nick()).prop_map(|(who, nick)| format!("{who}: <presence to='r@c/{nick}'/>")),
        1 => (other(), of(&["in", "out"])).prop_map(|(who, text)| status(who, text)),
        2 => of(&["ann", "ann", "ann", "bob", "cat"]).prop_map(leave),
        3 => (of(&["ann", "bob", "cat", "dan"]), of(&["outcast", "none", "member", "admin", "owner"]))
            .prop_map(|(who, affiliation)| affiliate(who, affiliation)),
        1 => (of(&["Ann", "B", "C"]), of(&["none", "visitor", "participant", "moderator"]))
            .prop_map(|(nick, role)| admin("owner", &format!("<item nick='{nick}' role='{role}'/>"))),
        1 => setting.prop_map(|(var, value)| configure(&[(&format!("muc#roomconfig_{var}"), value)])),
    ];
    prop::option::weighted(0.85, line)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(436), ..ProptestConfig::default() })]

    #[test]
    fn a_client_with_versions_knows_what_a_client_without_them_is_told(steps in prop::collection::vec(step(), 0..60)) {
        let (mut stage, mut ann) = (Stage::opened(), Client::default());
        for step in steps {
            match step {
                Some(line) => ann.watch(&mut stage, &line),
                None => ann.enter(&mut stage),
            };
        }
        if ann.enter(&mut stage).contains("code='110'") {
            let lists = ["outcast", "member", "admin", "owner"].map(|rank| list("ann", &format!("<item affiliation='{rank}'/>")));
            let lists = stage.play(&lists.concat());
            let listed: BTreeMap<_, _> = lists.lines().filter(|line| line.contains("type='result'")).flat_map(items).collect();
            prop_assert_eq!(ann.affiliations, listed);
            let mut plain = Client::default();
            plain.watch(&mut stage, &join("ann", "Ann"));
            prop_assert_eq!(ann.presences, plain.presences);
        }
    }
}
