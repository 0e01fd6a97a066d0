//! Four commands of service administration (XEP-0133), for console admins.

#[cfg(test)]
mod tests;

use conclave_xmpp::commands::{ACTIONS, CommandStep, description, executing, status};
use conclave_xmpp::{Condition, DataForm, Element, ErrorKind, Field, FieldKind, FormError, FormKind, Jid, StanzaError, ns};

use super::announcement::Announcement;
use super::bad_request;

const FORM_TYPE: &str = "http://jabber.org/protocol/admin";
const JIDS: &str = "accountjids";
const TEXT: &str = "announcement";
/// XEP-0133 lacks this field, so it has a namespace of its own (XEP-0068 §3.4).
const FOR_ALL: &str = "{urn:conclave:announce:1}all";

/// The maximum number of JIDs in a form. Meta changes one account at a time while the client waits.
const JIDS_MAX: usize = 20;

/// One of the commands.
#[derive(Clone, Copy)]
pub struct AdminCommand {
    /// What follows the `#` in its node.
    name: &'static str,
    title: &'static str,
    /// Makes the action of a command that takes JIDs.
    on_jids: Option<fn(Vec<Jid>) -> AdminAction>,
}

const COMMANDS: [AdminCommand; 4] = [
    AdminCommand { name: "disable-user", title: "Suspend accounts", on_jids: Some(AdminAction::Suspend) },
    AdminCommand { name: "reenable-user", title: "Unsuspend accounts", on_jids: Some(AdminAction::Unsuspend) },
    AdminCommand { name: "end-user-session", title: "Close sessions", on_jids: Some(AdminAction::EndSessions) },
    AdminCommand { name: "announce", title: "Send an announcement", on_jids: None },
];

/// What the node does about a request.
#[derive(Debug)]
pub enum AdminPlan {
    /// Send a result with this payload.
    Reply(Element),
    /// Carry out the action, and then send this payload with a [`note`].
    Act(AdminAction, Element),
}

/// What a submitted form asks for.
#[derive(PartialEq, Eq, Debug)]
pub enum AdminAction {
    /// Suspend these accounts (§4.3).
    Suspend(Vec<Jid>),
    /// End their suspension (§4.4).
    Unsuspend(Vec<Jid>),
    /// Close these sessions. A bare JID means all sessions of the account (§4.5).
    EndSessions(Vec<Jid>),
    /// Send this announcement.
    Announce(Announcement),
}

/// The items for a console admin's list of commands.
pub fn items(domain: &str) -> [Element; 4] {
    let item = Element::new("item", ns::DISCO_ITEMS).with("jid", domain);
    COMMANDS.map(|command| item.clone().with("node", &command.node()).with("name", command.title))
}

/// The report of a completed command. `kind` is `info` or `warn`.
pub fn note(kind: &str, text: &str) -> Element {
    Element::new("note", ns::COMMANDS).with("type", kind).with_text(text)
}

impl AdminCommand {
    /// The command that an IQ with this payload names.
    pub fn of(asked: &Element) -> Option<AdminCommand> {
        let name = asked.attribute("node")?.strip_prefix(FORM_TYPE)?.strip_prefix('#')?;
        COMMANDS.into_iter().find(|command| command.name == name)
    }

    /// Plans the answer. No state links the steps, so each checks `is_admin`. `fresh_id` replaces a missing `sessionid`.
    pub fn plan(self, asked: &Element, is_admin: bool, fresh_id: &str) -> Result<AdminPlan, StanzaError> {
        if !is_admin {
            let text = "only console admins may run this command";
            return Err(StanzaError::new(Condition::Forbidden).kind(ErrorKind::Cancel).text(text));
        }

        let node = self.node();
        if asked.namespace() == ns::DISCO_INFO {
            let query = Element::new("query", ns::DISCO_INFO).with("node", &node);
            return Ok(AdminPlan::Reply(query.with_children(description("command-node", self.title))));
        }

        let id = asked.attribute("sessionid").unwrap_or(fresh_id);
        let refuse = |text: &str, condition: &str| bad_request(text).detail(Element::new(condition, ns::COMMANDS));
        match CommandStep::of(asked).map_err(|condition| refuse(ACTIONS, condition))? {
            CommandStep::Begin => Ok(AdminPlan::Reply(executing(&node, id, &self.form()))),
            CommandStep::Submit(x) if x.attribute("type") != Some("cancel") => {
                let action = self.action(x, id).map_err(|error| refuse(&error.to_string(), "bad-payload"))?;
                Ok(AdminPlan::Act(action, status(&node, id, "completed")))
            }
            CommandStep::Submit(_) | CommandStep::Cancel => Ok(AdminPlan::Reply(status(&node, id, "canceled"))),
        }
    }

    fn node(self) -> String {
        format!("{FORM_TYPE}#{}", self.name)
    }

    fn form(self) -> DataForm {
        let form = DataForm { title: Some(self.title.to_owned()), ..DataForm::new(FormKind::Form, FORM_TYPE) };
        if self.on_jids.is_some() {
            return form.field(Field::multi(FieldKind::JidMulti, JIDS, []).label("Addresses").required());
        }

        form.field(Field::multi(FieldKind::TextMulti, TEXT, []).label("Announcement").required())
            .field(Field::new(FieldKind::Boolean, FOR_ALL, "0").label("Also to accounts that are offline"))
    }

    fn action(self, x: &Element, id: &str) -> Result<AdminAction, FormError> {
        let form = DataForm::submitted(x, FORM_TYPE)?;
        match self.on_jids {
            Some(action) => jids(&form).map(action),
            None => announcement(&form, id).map(AdminAction::Announce),
        }
    }
}

fn jids(form: &DataForm) -> Result<Vec<Jid>, FormError> {
    let values = form.get(JIDS)?.into_iter().flat_map(|field| &field.values);
    let texts: Vec<&str> = values.map(|text| text.trim()).filter(|text| !text.is_empty()).collect();
    if texts.is_empty() || texts.len() > JIDS_MAX {
        return Err(FormError::new(JIDS, format!("must have 1 to {JIDS_MAX} addresses")));
    }

    texts.into_iter().map(|text| Jid::parse(text).map_err(|why| FormError::new(JIDS, format!("is invalid: {why}")))).collect()
}

fn announcement(form: &DataForm, id: &str) -> Result<Announcement, FormError> {
    let text = form.get(TEXT)?.map(|field| field.values.join("\n")).unwrap_or_default();
    let is_for_all = form.get(FOR_ALL)?.map_or(Ok(false), Field::boolean)?;
    Announcement::new(id, &text, is_for_all).map_err(|why| FormError::new(TEXT, format!("is invalid: {why}")))
}
