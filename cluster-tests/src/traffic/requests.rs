//! Turns acts into the stanzas that a client sends to a room.

use std::collections::BTreeMap;

use conclave_xmpp::{Element, ns};

use super::payload::{RETRACTION, payload};
use crate::judge::Act;

/// The lists of these roles together have all occupants of a room.
pub(super) const ROLES: [&str; 3] = ["moderator", "participant", "visitor"];

/// Fields that take several values. In an act, commas separate the values.
const OF_SEVERAL_VALUES: [&str; 2] = ["presencebroadcast", "getmemberlist"];

/// XEP-0428: the text of a message is only for clients that do not know what else is in it.
const FALLBACK: &str = "urn:xmpp:fallback:0";

/// A send of a session to a room.
pub(super) struct Asking<'a> {
    /// The name of the send, which is the id of its stanza.
    pub send: &'a str,
    /// The bare JID of the room.
    pub room: &'a str,
    /// The nick that the session has in the room, or had there last.
    pub nick: &'a str,
}

impl Asking<'_> {
    /// The stanzas of an act, in the order in which they are sent. Some acts get no answer when they succeed, so a ping follows
    /// them. A room answers in the order in which it was asked, so the answer to the ping says that the act is done.
    pub fn stanzas(&self, act: &Act) -> Vec<Element> {
        match act {
            Act::Say { body } => {
                let body = text("body", body.as_deref().unwrap_or(self.send));
                vec![self.groupchat().with_child(body).with_child(payload(self.send))]
            }
            Act::Subject { text: subject } => vec![self.groupchat().with_child(text("subject", subject))],
            Act::Whisper { to, body } => vec![self.whisper(to, body), self.fence()],
            Act::Enter { nick, password, history } => vec![self.enter(nick, password.as_deref(), *history)],
            Act::Leave => vec![self.presence(self.nick).with("type", "unavailable"), self.fence()],
            Act::Rename { nick } => vec![self.presence(nick)],
            Act::Presence { status } => vec![self.presence(self.nick).with_child(text("status", status))],
            Act::Role { nick, role } => vec![self.admin("set", item().with("nick", nick).with("role", role))],
            Act::Affiliation { jid, affiliation } => {
                vec![self.admin("set", item().with("jid", jid).with("affiliation", affiliation))]
            }
            Act::Affiliations { affiliation } => vec![self.admin("get", item().with("affiliation", affiliation))],
            Act::Configure { fields } => vec![self.owner("set", Some(configuration(fields)))],
            Act::Configuration => vec![self.owner("get", None)],
            Act::Destroy => vec![self.owner("set", Some(Element::new("destroy", ns::MUC_OWNER)))],
            Act::Register { nick } => vec![self.register("set", Some(registration(nick)))],
            Act::Unregister => vec![self.register("set", Some(Element::new("remove", ns::REGISTER)))],
            Act::Registration => vec![self.register("get", None)],
            Act::Occupants => ROLES.iter().map(|role| self.list_of(role)).collect(),
            Act::Ping => vec![self.ping(self.send)],
            Act::Archive { after, before, max } => vec![self.page(after.as_deref(), before.as_deref(), *max)],
            Act::Retract { id } => vec![self.retraction(id)],
            Act::Moderate { id } => {
                let moderate = Element::new("moderate", ns::MODERATE).with("id", id).with_child(retract());
                vec![self.iq("set", self.send, self.room).with_child(moderate)]
            }
            Act::Invite { jid } => {
                let invite = Element::new("x", ns::MUC_USER).with_child(Element::new("invite", ns::MUC_USER).with("to", jid));
                let message = Element::new("message", ns::CLIENT).with("id", self.send).with("to", self.room);
                vec![message.with_child(invite), self.fence()]
            }
        }
    }

    fn groupchat(&self) -> Element {
        Element::new("message", ns::CLIENT).with("type", "groupchat").with("id", self.send).with("to", self.room)
    }

    fn whisper(&self, to: &str, body: &str) -> Element {
        let message = Element::new("message", ns::CLIENT).with("type", "chat").with("id", self.send).with("to", &self.seat(to));
        message.with_child(text("body", body)).with_child(Element::new("x", ns::MUC_USER))
    }

    fn presence(&self, nick: &str) -> Element {
        Element::new("presence", ns::CLIENT).with("id", self.send).with("to", &self.seat(nick))
    }

    fn enter(&self, nick: &str, password: Option<&str>, history: Option<usize>) -> Element {
        let history = history.map(|wanted| Element::new("history", ns::MUC).with("maxstanzas", &wanted.to_string()));
        let password = password.map(|password| Element::new("password", ns::MUC).with_text(password));
        self.presence(nick).with_child(Element::new("x", ns::MUC).with_children(password).with_children(history))
    }

    fn seat(&self, nick: &str) -> String {
        format!("{}/{nick}", self.room)
    }

    fn iq(&self, kind: &str, id: &str, to: &str) -> Element {
        Element::new("iq", ns::CLIENT).with("type", kind).with("id", id).with("to", to)
    }

    fn admin(&self, kind: &str, item: Element) -> Element {
        self.iq(kind, self.send, self.room).with_child(Element::new("query", ns::MUC_ADMIN).with_child(item))
    }

    /// §8.5 and §9.8: asks for the occupants that have this role. A room does not list its occupants to service discovery.
    fn list_of(&self, role: &str) -> Element {
        let query = Element::new("query", ns::MUC_ADMIN).with_child(item().with("role", role));
        self.iq("get", &part(self.send, role), self.room).with_child(query)
    }

    fn owner(&self, kind: &str, payload: Option<Element>) -> Element {
        self.iq(kind, self.send, self.room).with_child(Element::new("query", ns::MUC_OWNER).with_children(payload))
    }

    fn register(&self, kind: &str, payload: Option<Element>) -> Element {
        self.iq(kind, self.send, self.room).with_child(Element::new("query", ns::REGISTER).with_children(payload))
    }

    /// XEP-0313 §4.2, with the result sets of XEP-0059.
    fn page(&self, after: Option<&str>, before: Option<&str>, max: usize) -> Element {
        let of_set = |name: &str, text: &str| Element::new(name, ns::RSM).with_text(text);
        let set = Element::new("set", ns::RSM)
            .with_child(of_set("max", &max.to_string()))
            .with_children(after.map(|id| of_set("after", id)))
            .with_children(before.map(|id| of_set("before", id)));
        let query = Element::new("query", ns::MAM).with("queryid", self.send).with_child(set);
        self.iq("set", self.send, self.room).with_child(query)
    }

    /// XEP-0424: clients that do not know retractions show the text.
    fn retraction(&self, id: &str) -> Element {
        self.groupchat()
            .with_child(retract().with("id", id))
            .with_child(Element::new("fallback", FALLBACK).with("for", ns::RETRACT))
            .with_child(text("body", RETRACTION))
            .with_child(payload(self.send))
    }

    fn ping(&self, id: &str) -> Element {
        self.iq("get", id, &self.seat(self.nick)).with_child(Element::new("ping", ns::PING))
    }

    fn fence(&self) -> Element {
        self.ping(&part(self.send, ""))
    }
}

/// The id of a stanza that belongs to a send, but does not have the name of the send as its id.
fn part(send: &str, name: &str) -> String {
    format!("{send}~{name}")
}

fn retract() -> Element {
    Element::new("retract", ns::RETRACT)
}

fn item() -> Element {
    Element::new("item", ns::MUC_ADMIN)
}

fn text(name: &str, text: &str) -> Element {
    Element::new(name, ns::CLIENT).with_text(text)
}

fn configuration(fields: &BTreeMap<String, String>) -> Element {
    let form = form(ns::MUC_ROOMCONFIG);
    let field = |(name, value): (&String, &String)| {
        let several = OF_SEVERAL_VALUES.contains(&name.as_str());
        let values: Vec<&str> = if several { value.split(',').filter(|v| !v.is_empty()).collect() } else { vec![value] };
        field(&format!("muc#roomconfig_{name}"), &values)
    };
    form.with_children(fields.iter().map(field))
}

fn registration(nick: &str) -> Element {
    form(ns::MUC_REGISTER).with_child(field("muc#register_roomnick", &[nick]))
}

fn form(form_type: &str) -> Element {
    Element::new("x", ns::DATA).with("type", "submit").with_child(field("FORM_TYPE", &[form_type]))
}

fn field(var: &str, values: &[&str]) -> Element {
    let value = |value: &&str| Element::new("value", ns::DATA).with_text(value);
    Element::new("field", ns::DATA).with("var", var).with_children(values.iter().map(value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn sent(act: &Act) -> String {
        let asking = Asking { send: "s1", room: "r@s", nick: "Me" };
        asking.stanzas(act).iter().map(Element::to_string).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn what_is_not_answered_has_a_ping_after_it() {
        let whisper = sent(&Act::Whisper { to: "You".to_owned(), body: "psst".to_owned() });
        let (message, fence) = whisper.split_once('\n').expect("two stanzas");
        assert!(message.starts_with("<message ") && message.contains("r@s/You") && message.contains("psst"), "{message}");
        assert!(fence.starts_with("<iq ") && fence.contains("s1~") && fence.contains("r@s/Me"), "{fence}");
        assert_eq!(sent(&Act::Leave).lines().count(), 2);
        assert_eq!(sent(&Act::Ping).lines().count(), 1);
    }

    #[test]
    fn an_archive_is_asked_for_a_page() {
        let last = sent(&Act::Archive { after: None, before: Some(String::new()), max: 5 });
        assert!(last.contains("queryid='s1'") && last.contains("<max>5</max><before/>"), "{last}");
        let next = sent(&Act::Archive { after: Some("7".to_owned()), before: None, max: 5 });
        assert!(next.contains("<after>7</after>") && !next.contains("before"), "{next}");
    }

    #[test]
    fn a_form_has_every_field_once_and_lists_in_parts() {
        let fields = [("roomsecret", "a,b"), ("presencebroadcast", "moderator,none")];
        let fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let form = sent(&Act::Configure { fields });
        assert!(form.contains("<value>a,b</value>"), "{form}");
        assert!(form.contains("<value>moderator</value><value>none</value>"), "{form}");
    }

    #[test]
    fn who_enters_says_how_much_history_it_wants() {
        let enter = sent(&Act::Enter { nick: "Nick".to_owned(), password: Some("<secret>".to_owned()), history: Some(5) });
        assert!(enter.contains("r@s/Nick") && enter.contains("maxstanzas='5'") && enter.contains("&lt;secret"), "{enter}");
    }
}
