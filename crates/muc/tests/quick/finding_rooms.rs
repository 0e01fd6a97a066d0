//! What a client finds at the service's own domain: its features (§6.2), its public rooms (§6.3, XEP-0433), and names for new rooms
//! (XEP-0307).

use conclave_muc::discovery::{self, ServiceReply};
use conclave_muc::{Listing, ListingDetails};
use conclave_xmpp::{BareJid, Contacts, Stanza};
use expect_test::expect;

use crate::stage::Transcript;

fn room(name: &str, title: &str, occupants: u32) -> Listing {
    let details = ListingDetails {
        description: format!("A room with {occupants} people"),
        lang: if occupants == 0 { String::new() } else { "en".to_owned() },
        occupants,
        open: occupants != 7,
        non_anonymous: occupants == 7,
        site_only: None,
    };
    Listing { jid: BareJid::parse(&format!("{name}@c")).unwrap(), name: title.to_owned(), details: Some(details) }
}

/// The last room is one of a home that knows neither details nor searches.
fn rooms() -> Vec<Listing> {
    let old = Listing { details: None, ..room("attic", "Old Things", 0) };
    vec![room("tea", "Café Zürich", 3), room("den", "Den", 7), room("bar", "Bar", 0), old]
}

fn request(payload: &str) -> Stanza {
    let stanza = format!("<iq xmlns='jabber:client' type='get' id='1' from='ann@h/1' to='c'>{payload}</iq>");
    Stanza::from_text(stanza.as_bytes()).unwrap()
}

fn reply(stanza: &Stanza) -> ServiceReply {
    let contacts = Contacts::parse(&["admin=xmpp:admin@h".to_owned()]).unwrap();
    discovery::reply(stanza, &contacts, "4d1ce")
}

/// Asks the service, whose rooms are in two shards.
fn ask(payload: &str) -> String {
    let stanza = request(payload);
    let answer = match reply(&stanza) {
        ServiceReply::Now(answer) => answer,
        ServiceReply::Rooms(query) => {
            let shards: Vec<_> = rooms().chunks(2).map(|rooms| query.of_one_shard().page_of(rooms.to_vec())).collect();
            discovery::list(&stanza, &query, &query.join(&shards))
        }
    };
    let answer = format!("{:?}", answer.unwrap()).replace(" xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'", "");
    answer.replace("urn:xmpp:channel-search:0:", "SEARCH:").replace("<iq to='TO' from='c' id='1' ", "<iq ") + "\n"
}

fn submitted(rest: &str, fields: &[(&str, &str)]) -> String {
    let field = |(var, value): &(&str, &str)| format!("<field var='{var}'><value>{value}</value></field>");
    let fields: String = fields.iter().map(field).collect();
    let x = format!("<x xmlns='jabber:x:data' type='submit'>{fields}</x>");
    format!("<search xmlns='urn:xmpp:channel-search:0:search'>{x}{rest}</search>")
}

fn search(rest: &str, fields: &[(&str, &str)]) -> String {
    ask(&submitted(rest, fields))
}

/// The addresses of the rooms that a search finds.
fn found(fields: &[(&str, &str)]) -> Vec<String> {
    let answer = search("", fields);
    assert!(answer.contains("type='result'"), "{answer}");
    answer.split("address='").skip(1).map(|rest| rest.split('@').next().unwrap().to_owned()).collect()
}

#[test]
fn the_service_tells_what_it_can_do_and_who_runs_it() {
    let answers = ask("<query xmlns='http://jabber.org/protocol/disco#info'/>")
        + &ask("<query xmlns='http://jabber.org/protocol/disco#info' node='n'/>")
        + &ask("<unique xmlns='http://jabber.org/protocol/muc#unique'/>")
        + &ask("<ping xmlns='urn:xmpp:ping'/>")
        + &ask("<what xmlns='urn:example:what'/>");
    answers.assert_is(expect![[r#"
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#info'><identity category='conference' type='text' name='Rooms'/><feature var='http://jabber.org/protocol/muc'/><feature var='http://jabber.org/protocol/disco#info'/><feature var='http://jabber.org/protocol/disco#items'/><feature var='http://jabber.org/protocol/muc#stable_id'/><feature var='http://jabber.org/protocol/muc#unique'/><feature var='http://jabber.org/protocol/rsm'/><feature var='urn:xmpp:ping'/><feature var='urn:xmpp:occupant-id:0'/><feature var='SEARCH:search'/><feature var='vcard-temp'/><feature var='http://jabber.org/protocol/commands'/><x xmlns='jabber:x:data' type='result'><field type='hidden' var='FORM_TYPE'><value>http://jabber.org/network/serverinfo</value></field><field type='list-multi' var='admin-addresses'><value>xmpp:admin@h</value></field></x></query></iq>
        <iq type='error'><error type='cancel'><item-not-found/><text>the service has no such node</text></error></iq>
        <iq type='result'><unique xmlns='http://jabber.org/protocol/muc#unique'>4d1ce</unique></iq>
        <iq type='result'/>
        <iq type='error'><error type='cancel'><service-unavailable/></error></iq>
    "#]]);
}

#[test]
fn public_rooms_are_listed_in_pages() {
    let page = |set: &str| {
        let set = format!("<set xmlns='http://jabber.org/protocol/rsm'>{set}</set>");
        ask(&format!("<query xmlns='http://jabber.org/protocol/disco#items'>{set}</query>"))
    };
    let answers = ask("<query xmlns='http://jabber.org/protocol/disco#items'/>")
        + &page("<max>3</max>")
        + &page("<max>3</max><after>den@c</after>")
        + &page("<max>1</max><before>den@c</before>")
        + &page("<max>1</max><before/>")
        + &page("<max>1</max><index>2</index>")
        + &page("<index>2000</index>")
        + &page("<index>2001</index>")
        + &search("<set xmlns='http://jabber.org/protocol/rsm'><index>4000000000</index></set>", &[("all", "1")])
        + &page("<max>0</max>")
        + &page("<max>many</max>");
    answers.assert_is(expect![[r#"
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='attic@c' name='Old Things'/><item jid='bar@c' name='Bar'/><item jid='den@c' name='Den'/><item jid='tea@c' name='Café Zürich'/></query></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='attic@c' name='Old Things'/><item jid='bar@c' name='Bar'/><item jid='den@c' name='Den'/><set xmlns='http://jabber.org/protocol/rsm'><first index='0'>attic@c</first><last>den@c</last><count>4</count></set></query></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='tea@c' name='Café Zürich'/><set xmlns='http://jabber.org/protocol/rsm'><first index='3'>tea@c</first><last>tea@c</last><count>4</count></set></query></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='bar@c' name='Bar'/><set xmlns='http://jabber.org/protocol/rsm'><first index='1'>bar@c</first><last>bar@c</last><count>4</count></set></query></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='tea@c' name='Café Zürich'/><set xmlns='http://jabber.org/protocol/rsm'><first index='3'>tea@c</first><last>tea@c</last><count>4</count></set></query></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><item jid='den@c' name='Den'/><set xmlns='http://jabber.org/protocol/rsm'><first index='2'>den@c</first><last>den@c</last><count>4</count></set></query></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><set xmlns='http://jabber.org/protocol/rsm'><count>4</count></set></query></iq>
        <iq type='error'><error type='cancel'><feature-not-implemented/><text>the maximum index in a room list is 2000; page with after and the last room that you received</text></error></iq>
        <iq type='error'><error type='cancel'><feature-not-implemented/><text>the maximum index in a room list is 2000; page with after and the last room that you received</text></error></iq>
        <iq type='result'><query xmlns='http://jabber.org/protocol/disco#items'><set xmlns='http://jabber.org/protocol/rsm'><count>4</count></set></query></iq>
        <iq type='error'><error type='modify'><bad-request/><text>invalid max in the result set</text></error></iq>
    "#]]);
}

#[test]
fn a_search_has_a_form_and_finds_rooms() {
    let answers = ask("<search xmlns='urn:xmpp:channel-search:0:search'/>") + &search("", &[("all", "1")]);
    answers.assert_is(expect![[r#"
        <iq type='result'><search xmlns='SEARCH:search'><x xmlns='jabber:x:data' type='form'><field type='hidden' var='FORM_TYPE'><value>SEARCH:search-params</value></field><field type='text-single' label='Search for' var='q'/><field type='boolean' label='List all rooms instead' var='all'><value>false</value></field><field type='boolean' label='Search in names' var='sinname'><value>true</value></field><field type='boolean' label='Search in descriptions' var='sindescription'><value>true</value></field><field type='boolean' label='Search in addresses' var='sinaddr'><value>true</value></field><field type='list-multi' label='Types of service' var='types'><option label='Multi-User Chat'><value>xep-0045</value></option><value>xep-0045</value></field><field type='list-single' label='Sort by' var='key'><option label='Number of people in the room'><value>{SEARCH:order}nusers</value></option><option label='Address'><value>{SEARCH:order}address</value></option><value>{SEARCH:order}nusers</value></field></x></search></iq>
        <iq type='result'><result xmlns='SEARCH:search'><item address='den@c'><name>Den</name><description>A room with 7 people</description><language>en</language><nusers>7</nusers><service-type>xep-0045</service-type><anonymity-mode>{SEARCH:anonymity}none</anonymity-mode></item><item address='tea@c'><name>Café Zürich</name><description>A room with 3 people</description><language>en</language><nusers>3</nusers><service-type>xep-0045</service-type><is-open>true</is-open><anonymity-mode>muc_semianonymous</anonymity-mode></item><item address='attic@c'><name>Old Things</name></item><item address='bar@c'><name>Bar</name><description>A room with 0 people</description><nusers>0</nusers><service-type>xep-0045</service-type><is-open>true</is-open><anonymity-mode>muc_semianonymous</anonymity-mode></item></result></iq>
    "#]]);
}

/// A page of rooms by number of occupants ends with a text from which the next page can go on.
#[test]
fn a_search_goes_on_where_its_last_page_ended() {
    let page = |set: &str| {
        let set = format!("<set xmlns='http://jabber.org/protocol/rsm'><max>1</max>{set}</set>");
        search(&set, &[("q", "people")])
    };
    let first = page("");
    let last = first.split("<last>").nth(1).unwrap().split("</last>").next().unwrap();
    let second = page(&format!("<after>{last}</after>"));
    assert!(first.contains("<item address='den@c'>") && first.contains("index='0'"), "{first}");
    assert!(second.contains("<item address='tea@c'>") && second.contains("index='1'"), "{second}");
    assert!(second.contains("<count>3</count>"), "{second}");
}

#[test]
fn every_word_has_to_be_in_a_text_that_is_searched() {
    for (query, expected) in [
        (&[("q", "ZÜRICH")][..], &["tea"][..]),
        (&[("q", "with café")], &["tea"]),
        (&[("q", "&quot;with café&quot;")], &[]),
        (&[("q", "&quot;with 3&quot; room")], &["tea"]),
        (&[("q", "attic")], &["attic"]),
        (&[("q", "attic"), ("sinaddr", "0")], &[]),
        (&[("q", "attic"), ("sinaddress", "false")], &[]),
        (&[("q", "a room")], &["den", "tea", "bar"]),
        (&[("q", "a room"), ("sindescription", "0")], &[]),
        (&[("q", "a"), ("sindescription", "0"), ("sinaddr", "0")], &["tea", "bar"]),
        (&[("q", "a"), ("sinname", "0"), ("sindescription", "0")], &["tea", "attic", "bar"]),
        (&[("q", "room"), ("key", "{urn:xmpp:channel-search:0:order}address")], &["bar", "den", "tea"]),
        (&[("q", "room"), ("min_users", "4"), ("unknown", "x")], &["den", "tea", "bar"]),
        (&[("q", "c"), ("sindescription", "0"), ("sinname", "0")], &["den", "tea", "attic", "bar"]),
    ] {
        assert_eq!(found(query), expected, "{query:?}");
    }
}

#[test]
fn an_accent_is_found_whether_it_is_part_of_its_letter_or_follows_it() {
    let spellings = ["Caf\u{e9}", "Cafe\u{301}", "CAFE\u{301}"];
    let rooms: Vec<Listing> = spellings.iter().zip(["a", "b", "c"]).map(|(title, name)| room(name, title, 1)).collect();
    for word in spellings {
        let ServiceReply::Rooms(query) = reply(&request(&submitted("", &[("q", word)]))) else { panic!("{word}") };
        assert_eq!(query.page_of(rooms.clone()).count, rooms.len(), "{word:?}");
    }
}

#[test]
fn a_search_for_other_types_of_channels_finds_no_room() {
    for (types, expected) in
        [("xep-0045", &["den"][..]), ("xep-0369</value><value>xep-0045", &["den"]), ("", &["den"]), ("xep-0369", &[])]
    {
        assert_eq!(found(&[("q", "den"), ("types", types)]), expected, "{types}");
    }
    let answers =
        search("<set xmlns='http://jabber.org/protocol/rsm'><max>1</max></set>", &[("all", "1"), ("types", "xep-0369")]);
    answers.assert_is(expect![[r#"
        <iq type='result'><result xmlns='SEARCH:search'><set xmlns='http://jabber.org/protocol/rsm'><count>0</count></set></result></iq>
    "#]]);
}

#[test]
fn a_search_that_makes_no_sense_is_told_why() {
    let many = "w ".repeat(11);
    let long = "w".repeat(501);
    let asked = [
        &[][..],
        &[("q", "")],
        &[("q", " ")],
        &[("q", &many)],
        &[("q", &long)],
        &[("q", "den"), ("all", "1")],
        &[("q", "den"), ("sinname", "0"), ("sindescription", "0"), ("sinaddr", "0")],
        &[("q", "den"), ("key", "colour")],
        &[("q", "den"), ("sinname", "perhaps")],
        &[("q", "den"), ("q", "bar")],
        &[("q", "den"), ("FORM_TYPE", "urn:example:other")],
    ];
    let answers: String = asked.iter().map(|fields| search("", fields)).collect();
    answers.assert_is(expect![[r#"
        <iq type='error'><error type='cancel'><bad-request/><text>the field q must contain the search terms</text><no-search-conditions xmlns='SEARCH:error'/></error></iq>
        <iq type='error'><error type='cancel'><bad-request/><text>the field q must contain the search terms</text><no-search-conditions xmlns='SEARCH:error'/></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>a search must have 1 to 10 words and at most 500 characters</text><invalid-search-terms xmlns='SEARCH:error'/></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>a search must have 1 to 10 words and at most 500 characters</text><invalid-search-terms xmlns='SEARCH:error'/></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>a search must have 1 to 10 words and at most 500 characters</text><invalid-search-terms xmlns='SEARCH:error'/></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>a search can list all rooms or match search terms, but not both</text><conflicting-fields xmlns='SEARCH:error'><var>all</var><var>q</var></conflicting-fields></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>select at least one of names, descriptions and addresses to search in</text><conflicting-fields xmlns='SEARCH:error'><var>sinname</var><var>sindescription</var><var>sinaddr</var></conflicting-fields></error></iq>
        <iq type='error'><error type='modify'><feature-not-implemented/><text>rooms cannot be sorted by "colour"; the search form lists the valid values</text><invalid-sort-key xmlns='SEARCH:error'/></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>sinname must be 0, 1, false or true</text></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>q appears twice</text></error></iq>
        <iq type='error'><error type='modify'><bad-request/><text>FORM_TYPE must be SEARCH:search-params</text></error></iq>
    "#]]);
}
