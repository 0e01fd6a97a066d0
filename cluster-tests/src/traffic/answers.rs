//! Reads the answers of a room, in the form in which they are recorded.

use std::collections::BTreeMap;

use conclave_xmpp::{Element, ns};

use crate::judge::{Act, ActResult, Event};
use crate::traffic::client::{codes, error_of, is_error};

/// The answer that an IQ gives to an act; none if the IQ refuses the act.
pub(super) fn answer(act: &Act, iq: &Element) -> Option<ActResult> {
    if matches!(act, Act::Ping) {
        return ping(iq);
    }
    if is_error(iq) {
        return None;
    }
    Some(match act {
        Act::Affiliations { .. } => ActResult::Jids { jids: sorted(items(iq, "jid")) },
        Act::Configuration => ActResult::Fields { fields: fields(iq) },
        Act::Registration => ActResult::Nicks { nicks: registered(iq) },
        Act::Archive { .. } => page(iq),
        _ => ActResult::Done,
    })
}

/// The answer to a session that enters, from its own presence (status code 110).
pub(super) fn inside(presence: &Element) -> ActResult {
    let item = presence.child("x", ns::MUC_USER).and_then(|x| x.child("item", ns::MUC_USER));
    let attribute = |name| item.and_then(|item| item.attribute(name)).unwrap_or("none").to_owned();
    ActResult::Inside {
        nick: nick(presence).unwrap_or_default(),
        created: codes(presence).contains(&"201"),
        affiliation: attribute("affiliation"),
        role: attribute("role"),
    }
}

/// The nick that a stanza comes from, if it comes from an occupant.
pub(super) fn nick(stanza: &Element) -> Option<String> {
    Some(stanza.attribute("from")?.split_once('/')?.1.to_owned())
}

/// XEP-0313 §4.2: a message of an archive, if the stanza has one. A retracted message has lost its content.
pub(super) fn archived(stanza: &Element) -> Option<Event> {
    let result = stanza.child("result", ns::MAM).filter(|_| stanza.name() == "message" && !is_error(stanza))?;
    let message = result.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT);
    Some(Event::Archived {
        asked: result.attribute("queryid").unwrap_or_default().to_owned(),
        stanza_id: result.attribute("id").unwrap_or("none").to_owned(),
        wiped: message.is_none_or(is_tombstone),
        send: message.and_then(|message| message.attribute("id")).map(str::to_owned),
        nick: message.and_then(nick),
        body: message.and_then(|message| message.child("body", ns::CLIENT)).map(Element::text),
        stanza: message.map(ToString::to_string),
    })
}

/// XEP-0424 §4: the mark of a retraction, and nothing that the sender wrote.
fn is_tombstone(message: &Element) -> bool {
    let is_the_rooms = |child: &Element| matches!(child.name(), "retracted" | "moderated" | "occupant-id");
    message.child("retracted", ns::RETRACT).is_some() && message.children().all(is_the_rooms)
}

/// XEP-0313 §4.2: the end of a page.
fn page(iq: &Element) -> ActResult {
    let fin = iq.child("fin", ns::MAM);
    let set = fin.and_then(|fin| fin.child("set", ns::RSM));
    let text = |name| set.and_then(|set| set.child(name, ns::RSM)).map(Element::text);
    let complete = fin.and_then(|fin| fin.attribute("complete")) == Some("true");
    ActResult::Page {
        complete,
        first: text("first"),
        last: text("last"),
        count: text("count").and_then(|count| count.parse().ok()),
    }
}

/// One attribute of all items of a list.
pub(super) fn items(iq: &Element, attribute: &str) -> Vec<String> {
    let items = iq.child("query", ns::MUC_ADMIN).into_iter().flat_map(Element::children);
    items.filter_map(|item| item.attribute(attribute).map(str::to_owned)).collect()
}

/// XEP-0410 §3.2: some errors say that the session is in the room, and one says that it is not. Any other error says nothing.
fn ping(iq: &Element) -> Option<ActResult> {
    let joined = match (is_error(iq), error_of(iq).split_once(' ').map_or("", |(_, condition)| condition)) {
        (false, _) => true,
        (true, "not-acceptable") => false,
        (true, "service-unavailable" | "feature-not-implemented" | "item-not-found") => true,
        (true, _) => return None,
    };
    Some(ActResult::Joined { joined })
}

/// §7.10: the nick that the account has registered, if it has one.
fn registered(iq: &Element) -> Vec<String> {
    let query = iq.child("query", ns::REGISTER);
    let has = query.filter(|query| query.child("registered", ns::REGISTER).is_some());
    has.and_then(|query| query.child("username", ns::REGISTER)).map(Element::text).into_iter().collect()
}

fn fields(iq: &Element) -> BTreeMap<String, String> {
    let form = iq.child("query", ns::MUC_OWNER).and_then(|query| query.child("x", ns::DATA));
    let fields = form.into_iter().flat_map(Element::children).filter(|field| field.is("field", ns::DATA));
    let field = |field: &Element| {
        let name = field.attribute("var")?;
        let values = field.children().filter(|value| value.is("value", ns::DATA)).map(Element::text);
        let name = name.strip_prefix("muc#roomconfig_").unwrap_or(name).to_owned();
        Some((name, values.collect::<Vec<_>>().join(",")))
    };
    fields.filter_map(field).filter(|(name, _)| name != "FORM_TYPE").collect()
}

fn sorted(mut texts: Vec<String>) -> Vec<String> {
    texts.sort();
    texts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::traffic::client::stanza;

    #[test]
    fn lists_and_forms_are_read() {
        let list = "<iq type='result' from='r@s'><query xmlns='http://jabber.org/protocol/muc#admin'>\
                    <item affiliation='member' jid='b@s'/><item affiliation='member' jid='a@s' nick='N'/></query></iq>";
        let asked = Act::Affiliations { affiliation: "member".to_owned() };
        let jids = vec!["a@s".to_owned(), "b@s".to_owned()];
        assert_eq!(answer(&asked, &stanza(list)), Some(ActResult::Jids { jids }));

        let form = "<iq type='result' from='r@s'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data'>\
                    <field var='FORM_TYPE'><value>f</value></field><field var='muc#roomconfig_roomname'><value>Hall</value></field>\
                    <field var='muc#roomconfig_presencebroadcast'><value>moderator</value><value>visitor</value></field>\
                    </x></query></iq>";
        let fields = [("presencebroadcast", "moderator,visitor"), ("roomname", "Hall")];
        let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        assert_eq!(answer(&Act::Configuration, &stanza(form)), Some(ActResult::Fields { fields }));
    }

    #[test]
    fn an_archive_answers_with_messages_and_their_end() {
        let result = |inside: &str| {
            let forwarded = format!("<forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay'/>{inside}</forwarded>");
            let text =
                format!("<message from='r@s'><result xmlns='urn:xmpp:mam:2' queryid='q1' id='7'>{forwarded}</result></message>");
            archived(&stanza(&text)).expect("it is from an archive")
        };
        let message = "<message xmlns='jabber:client' from='r@s/N' id='s1' type='groupchat'><body>b</body></message>";
        let Event::Archived { asked, stanza_id, wiped, send, nick, body, .. } = result(message) else { panic!("it is none") };
        let texts = [Some(asked), Some(stanza_id), send, nick, body].map(Option::unwrap_or_default);
        assert_eq!((wiped, texts), (false, ["q1", "7", "s1", "N", "b"].map(str::to_owned)));
        assert!(matches!(result(""), Event::Archived { wiped: true, stanza: None, .. }));

        let end = "<iq type='result' from='r@s'><fin xmlns='urn:xmpp:mam:2' complete='true'>\
                   <set xmlns='http://jabber.org/protocol/rsm'><first>7</first><last>8</last><count>9</count></set></fin></iq>";
        let asked = Act::Archive { after: None, before: None, max: 2 };
        let page = ActResult::Page { complete: true, first: Some("7".to_owned()), last: Some("8".to_owned()), count: Some(9) };
        assert_eq!(answer(&asked, &stanza(end)), Some(page));
    }

    #[test]
    fn a_registration_is_at_most_one_nick() {
        let query = |inside: &str| stanza(&format!("<iq type='result'><query xmlns='jabber:iq:register'>{inside}</query></iq>"));
        let nicks = |iq: &Element| match answer(&Act::Registration, iq) {
            Some(ActResult::Nicks { nicks }) => nicks,
            other => panic!("{other:?}"),
        };
        assert_eq!(nicks(&query("<registered/><username>N</username>")), ["N"]);
        assert_eq!(nicks(&query("<x xmlns='jabber:x:data'/>")), [""; 0]);
    }

    #[test]
    fn an_error_to_a_ping_may_say_that_one_is_in() {
        let error = |condition: &str| {
            let condition = format!("<{condition} xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/>");
            stanza(&format!("<iq type='error' from='r@s/N'><error type='cancel'>{condition}</error></iq>"))
        };
        let joined = |joined| Some(ActResult::Joined { joined });
        assert_eq!(answer(&Act::Ping, &stanza("<iq type='result' from='r@s/N'/>")), joined(true));
        assert_eq!(answer(&Act::Ping, &error("not-acceptable")), joined(false));
        assert_eq!(answer(&Act::Ping, &error("item-not-found")), joined(true));
        assert_eq!(answer(&Act::Ping, &error("internal-server-error")), None);
        assert_eq!(answer(&Act::Configuration, &error("forbidden")), None);
    }
}
