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
    check_each(Way::Direct, OPEN, &scripts.each_ref().map(String::as_str), expect![[""]]);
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
    check_each(Way::Direct, OPEN, &scripts.each_ref().map(String::as_str), expect![[""]]);
}

#[test]
fn it_needs_tls_and_the_account_of_the_header() {
    let other = format!("C: {}", header("to='localhost' from='other@localhost' version='1.0'"));
    check_each(Way::Direct, &other, &[&format!("{}\nL: known", authenticate(""))], expect![[""]]);
    check_each(Way::Dev, OPEN, &[&authenticate("")], expect![[""]]);
}
