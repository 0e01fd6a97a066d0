//! Logins by XEP-0388, with the steps that they take along.

use super::*;

fn authenticate(more: &str) -> String {
    let response = "<initial-response>AHVzZXIAc2VjcmV0</initial-response>";
    format!("C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'>{response}{more}</authenticate>")
}

const RESUME: &str = "<resume xmlns='urn:xmpp:sm:3' previd='t' h='7'/>";
const BIND: &str = "<user-agent id='d4565fa7'/><bind xmlns='urn:xmpp:bind:0'><tag>App</tag>\
                    <enable xmlns='urn:xmpp:sm:3' resume='true'/><inactive xmlns='urn:xmpp:csi:0'/></bind>";

#[test]
fn one_success_has_all_outcomes_and_a_resource_is_bound_only_if_no_session_is_resumed() {
    let both = authenticate(&format!("{RESUME}{BIND}"));
    let scripts = [
        format!("{both}<presence/>\nL: known\nR: phone"),
        format!("{both}<presence/>\nL: known\nR: gone\nB: phone\nE: u"),
        format!("{}\nL: known\nC: {{bind}}\nB: phone", authenticate("")),
        format!("{}\nL: known\nB: phone\n{}", authenticate("<bind xmlns='urn:xmpp:bind:0'/>"), authenticate("")),
    ];
    transcripts(Way::Direct, OPEN, &scripts.each_ref().map(String::as_str)).assert_is(expect![[r#"
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response><resume xmlns='urn:xmpp:sm:3' previd='t' h='7'/><user-agent id='d4565fa7'/><bind xmlns='urn:xmpp:bind:0'><tag>App</tag><enable xmlns='urn:xmpp:sm:3' resume='true'/><inactive xmlns='urn:xmpp:csi:0'/></bind></authenticate><presence/>
          LookUp { account: user@localhost }
        L: known
          Authenticated { account: user@localhost }
          Manage(Resume { token: "t", has: 7 })
        R: phone
          S: <success xmlns='urn:xmpp:sasl:2'><authorization-identifier>user@localhost/phone</authorization-identifier><resumed xmlns='urn:xmpp:sm:3' previd='t' h='3'/></success>
          stanza: Presence(Presence { head: Head { to: None, to_written: None, from: Some(user@localhost/phone), id: None, lang: None }, kind: Available, payloads: [] })
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response><resume xmlns='urn:xmpp:sm:3' previd='t' h='7'/><user-agent id='d4565fa7'/><bind xmlns='urn:xmpp:bind:0'><tag>App</tag><enable xmlns='urn:xmpp:sm:3' resume='true'/><inactive xmlns='urn:xmpp:csi:0'/></bind></authenticate><presence/>
          LookUp { account: user@localhost }
        L: known
          Authenticated { account: user@localhost }
          Manage(Resume { token: "t", has: 7 })
        R: gone
          Bind { resource: "App/e8a225d88a8cbd93ea" }
        B: phone
          Active(false)
          Manage(Enable { seconds: 4294967295 })
        E: u
          S: <success xmlns='urn:xmpp:sasl:2'><authorization-identifier>user@localhost/phone</authorization-identifier><failed xmlns='urn:xmpp:sm:3' h='3'><item-not-found xmlns='…stanzas'/></failed><bound xmlns='urn:xmpp:bind:0'><enabled xmlns='urn:xmpp:sm:3' id='u' resume='true' max='300'/></bound></success>
          S: <stream:features><csi xmlns='urn:xmpp:csi:0'/>[limits]</stream:features>
          stanza: Presence(Presence { head: Head { to: None, to_written: None, from: Some(user@localhost/phone), id: None, lang: None }, kind: Available, payloads: [] })
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response></authenticate>
          LookUp { account: user@localhost }
        L: known
          Authenticated { account: user@localhost }
          S: <success xmlns='urn:xmpp:sasl:2'><authorization-identifier>user@localhost</authorization-identifier></success>
          S: <stream:features><bind xmlns='…bind'/><csi xmlns='urn:xmpp:csi:0'/><sm xmlns='urn:xmpp:sm:3'/>[limits]</stream:features>
        C: {bind}
          Bind { resource: "TER7YcS_3Hlw9tiH6KxUoC0G" }
        B: phone
          S: <iq id='b' type='result'><bind xmlns='…bind'><jid>user@localhost/phone</jid></bind></iq>
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response><bind xmlns='urn:xmpp:bind:0'/></authenticate>
          LookUp { account: user@localhost }
        L: known
          Authenticated { account: user@localhost }
          Bind { resource: "TER7YcS_3Hlw9tiH6KxUoC0G" }
        B: phone
          S: <success xmlns='urn:xmpp:sasl:2'><authorization-identifier>user@localhost/phone</authorization-identifier><bound xmlns='urn:xmpp:bind:0'/></success>
          S: <stream:features><csi xmlns='urn:xmpp:csi:0'/><sm xmlns='urn:xmpp:sm:3'/>[limits]</stream:features>
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response></authenticate>
          S: <stream:error><unsupported-stanza-type xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>&lt;authenticate xmlns='urn:xmpp:sasl:2'/&gt; is not supported here</text></stream:error></stream:stream>
          Close
    "#]]);
}

#[test]
fn a_login_that_fails_takes_no_step_along() {
    let bind = authenticate(BIND);
    let scripts = [
        format!("{bind}\nL: unknown\nC: {{plain}}\nL: known"),
        format!("{bind}\nL: known\nB: taken\nC: {{bind}}"),
        "C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'/><abort xmlns='urn:xmpp:sasl:2'/>".to_owned(),
        "C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'/>{plain}".to_owned(),
        format!("{}\nL: known", authenticate("<resume xmlns='urn:xmpp:sm:3' previd='t' h='many'/>")),
    ];
    transcripts(Way::Direct, OPEN, &scripts.each_ref().map(String::as_str)).assert_is(expect![[r#"
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response><user-agent id='d4565fa7'/><bind xmlns='urn:xmpp:bind:0'><tag>App</tag><enable xmlns='urn:xmpp:sm:3' resume='true'/><inactive xmlns='urn:xmpp:csi:0'/></bind></authenticate>
          LookUp { account: user@localhost }
        L: unknown
          S: <failure xmlns='urn:xmpp:sasl:2'><not-authorized xmlns='…sasl'/></failure>
        C: {plain}
          LookUp { account: user@localhost }
        L: known
          S: <success xmlns='…sasl'/>
          Authenticated { account: user@localhost }
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response><user-agent id='d4565fa7'/><bind xmlns='urn:xmpp:bind:0'><tag>App</tag><enable xmlns='urn:xmpp:sm:3' resume='true'/><inactive xmlns='urn:xmpp:csi:0'/></bind></authenticate>
          LookUp { account: user@localhost }
        L: known
          Authenticated { account: user@localhost }
          Bind { resource: "App/e8a225d88a8cbd93ea" }
        B: taken
          S: <failure xmlns='urn:xmpp:sasl:2'><temporary-auth-failure xmlns='…sasl'/><text>no resource can be bound at the moment; close another session, or try again</text></failure>
        C: {bind}
          S: <stream:error><not-authorized xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>log in first</text></stream:error></stream:stream>
          Close
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'/><abort xmlns='urn:xmpp:sasl:2'/>
          S: <challenge xmlns='urn:xmpp:sasl:2'/>
          S: <failure xmlns='urn:xmpp:sasl:2'><aborted xmlns='…sasl'/></failure>
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'/>{plain}
          S: <challenge xmlns='urn:xmpp:sasl:2'/>
          S: <stream:error><policy-violation xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>no other element is allowed during authentication</text></stream:error></stream:stream>
          Close
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response><resume xmlns='urn:xmpp:sm:3' previd='t' h='many'/></authenticate>
          LookUp { account: user@localhost }
        L: known
          Authenticated { account: user@localhost }
          S: <stream:error><bad-format xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>h of &lt;resume/&gt; is not an unsigned 32-bit integer</text></stream:error></stream:stream>
          Close
    "#]]);
}

#[test]
fn it_needs_tls_and_the_account_of_the_header() {
    let other = format!("C: {}", header("to='localhost' from='other@localhost' version='1.0'"));
    transcripts(Way::Direct, &other, &[&format!("{}\nL: known", authenticate(""))]).assert_is(expect![[r#"
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response></authenticate>
          LookUp { account: user@localhost }
        L: known
          S: <failure xmlns='urn:xmpp:sasl:2'><invalid-authzid xmlns='…sasl'/><text>the account does not match the from attribute of the stream</text></failure>
    "#]]);
    transcripts(Way::Dev, OPEN, &[&authenticate("")]).assert_is(expect![[r#"
        C: <authenticate xmlns='urn:xmpp:sasl:2' mechanism='PLAIN'><initial-response>AHVzZXIAc2VjcmV0</initial-response></authenticate>
          S: <stream:error><unsupported-stanza-type xmlns='…streams'/><text xmlns='…streams' xml:lang='en'>&lt;authenticate xmlns='urn:xmpp:sasl:2'/&gt; is not supported here</text></stream:error></stream:stream>
          Close
    "#]]);
}

#[test]
fn an_installation_is_known_by_its_resources_whatever_their_tags() {
    let bind = |agent: &str, tag: &str| {
        let (mut stream, mut out) = (open(Way::Direct), Vec::new());
        let login = authenticate(&format!("<user-agent id='{agent}'/><bind xmlns='urn:xmpp:bind:0'><tag>{tag}</tag></bind>"));
        for line in [OPEN, &login, "L: known"] {
            step(&mut stream, line, usize::MAX, &mut out);
        }
        let Some(Action::Bind { resource }) = out.pop() else { panic!("{out:?}") };
        (stream.installation(), resource)
    };
    let phone = bind("phone", "App").0.unwrap();
    for tag in ["App 2", "a/b", "", "\u{1f600}"] {
        let (_, resource) = bind("phone", tag);
        assert!(phone.owns(&resource) && !resource.contains("phone"), "{resource}");
        assert!(!phone.owns(&bind("desk", tag).1), "{tag}");
    }
    assert!(!phone.owns(&bind("desk", &bind("phone", "").1).1), "a tag names no installation");
    assert_eq!(bind("", "App").0, None);
}
