//! What a script needs of its cluster, and the mistakes that show without one.

use std::collections::BTreeMap;
use std::path::Path;

use conclave_config::Behaviour;
use conclave_scansion::{Script, ScriptError, StepAction, Victim};
use conclave_xmpp::{BareJid, Element, Jid, ns};

use crate::dev::throwaway::Shape;

pub(super) struct Plan {
    pub script: Script,
    pub shape: Shape,
}

impl Plan {
    pub fn read(path: &Path, nodes: u16, behaviour: &Behaviour) -> Result<Plan, ScriptError> {
        Plan::of(Script::read(path)?, nodes, behaviour)
    }

    fn of(script: Script, nodes: u16, behaviour: &Behaviour) -> Result<Plan, ScriptError> {
        let Some(first) = script.clients.first().filter(|_| !script.steps.is_empty()) else {
            return Err(script.wrong(1, "the script needs a client and a step".to_owned()));
        };
        script.check_sequence()?;

        let domain = first.jid.domain().to_owned();
        let accounts = accounts(&script, &domain)?;
        let service_domain = service_domain(&script, &domain)?;
        check_victims(&script, &[&domain, &service_domain])?;

        Ok(Plan { shape: Shape { nodes, domain, service_domain, accounts, behaviour: behaviour.taken.clone() }, script })
    }

    pub fn title(&self) -> String {
        self.script.path.display().to_string()
    }

    /// The address whose home dies after this many steps: the room to which the script has sent last, or else its first room. A
    /// script without rooms has the account of that step's client.
    pub fn target_after(&self, steps: usize) -> BareJid {
        let (played, to_come) = self.script.steps.split_at(steps);
        let latest = played.iter().flat_map(|step| step.sent()).rev().find_map(|stanza| self.room_of(stanza));
        let first = || to_come.iter().flat_map(|step| step.sent()).find_map(|stanza| self.room_of(stanza));

        let client = played.last().and_then(|step| step.client).unwrap_or(0);
        latest.or_else(first).unwrap_or_else(|| self.script.clients[client].jid.to_bare())
    }

    /// Whether the script sends only to rooms, and so changes no account.
    pub fn is_only_about_rooms(&self) -> bool {
        self.script.steps.iter().flat_map(|step| step.sent()).all(|stanza| self.room_of(stanza).is_some())
    }

    fn room_of(&self, stanza: &Element) -> Option<BareJid> {
        let to = receiver(stanza)?;
        (to.local().is_some() && to.domain() == self.shape.service_domain).then(|| to.to_bare())
    }
}

fn receiver(stanza: &Element) -> Option<Jid> {
    Jid::parse(stanza.attribute("to")?).ok()
}

fn accounts(script: &Script, domain: &str) -> Result<Vec<(String, String)>, ScriptError> {
    let mut passwords = BTreeMap::new();
    for client in &script.clients {
        let (name, account) = (&client.name, client.jid.to_bare());
        if account.domain() != domain {
            let what = format!("{name} is at {}, but a cluster has one domain of accounts, here {domain}", account.domain());
            return Err(script.wrong(client.line, what));
        }
        if client.password.is_empty() {
            return Err(script.wrong(client.line, format!("{name} has an empty password")));
        }
        if *passwords.entry(account.to_string()).or_insert_with(|| client.password.clone()) != client.password {
            return Err(script.wrong(client.line, format!("{name} has another password than an earlier client of {account}")));
        }
    }
    Ok(passwords.into_iter().collect())
}

/// The domain to which the script sends the stanzas of XEP-0045.
fn service_domain(script: &Script, domain: &str) -> Result<String, ScriptError> {
    let mut found: Option<String> = None;
    for step in &script.steps {
        let mut joined = step.sent().iter().filter(|stanza| is_join(stanza)).filter_map(receiver);
        if let Some(to) = joined.find(|to| to.domain() == domain) {
            return Err(
                script.wrong(step.line, format!("{to} is at the accounts' domain; rooms need another, as conference.{domain}"))
            );
        }

        let receivers = step.sent().iter().filter(|stanza| is_for_room(stanza)).filter_map(receiver);
        for to in receivers.filter(|to| to.domain() != domain) {
            let first = found.get_or_insert_with(|| to.domain().to_owned());
            if first != to.domain() {
                let what = format!("{to} is at {}, but a drill has one domain of rooms, here {first}", to.domain());
                return Err(script.wrong(step.line, what));
            }
        }
    }
    Ok(found.unwrap_or_else(|| first_subdomain(script, domain).unwrap_or_else(|| format!("conference.{domain}"))))
}

fn is_join(stanza: &Element) -> bool {
    stanza.name() == "presence" && stanza.child("x", ns::MUC).is_some()
}

fn is_for_room(stanza: &Element) -> bool {
    stanza.attribute("type") == Some("groupchat") || stanza.children().any(|child| child.namespace().starts_with(ns::MUC))
}

/// For a script that only asks the service, such as for its features.
fn first_subdomain(script: &Script, domain: &str) -> Option<String> {
    let mut receivers = script.steps.iter().flat_map(|step| step.sent()).filter_map(receiver);
    receivers.find(|to| to.domain().ends_with(&format!(".{domain}"))).map(|to| to.domain().to_owned())
}

/// Any address has a home. So a typo would silently hit some node.
fn check_victims(script: &Script, domains: &[&str]) -> Result<(), ScriptError> {
    let receivers = script.steps.iter().flat_map(|step| step.sent()).filter_map(receiver).map(|to| to.to_bare());
    let mut known = Vec::from_iter(receivers.chain(script.clients.iter().map(|client| client.jid.to_bare())));
    known.retain(|jid| domains.contains(&jid.domain()));

    for step in &script.steps {
        if let StepAction::Fault(Victim::HomeOf(jid), _) = &step.act
            && !known.contains(jid)
        {
            return Err(script.wrong(step.line, format!("{jid} is neither a room nor an account of this script")));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANN: &str = "[Client] Ann; jid: ann@one.example; password: x";
    const JOIN: &str = "<x xmlns='http://jabber.org/protocol/muc'/></presence>";

    fn plan(text: &str) -> Result<Plan, String> {
        let text = text.replace("ANN", ANN).replace("JOIN", JOIN).replace("; ", "\n");
        let script = Script::parse(Path::new("t"), &text).unwrap();
        Plan::of(script, 3, &Behaviour::default()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_script_that_no_cluster_can_play_is_refused_with_its_line() {
        let table = [
            ("ANN; --", "t:1: the script needs a client and a step"),
            (
                "ANN; [Client] Bo; jid: bo@two.example; password: x; --; Bo connects",
                "t:4: Bo is at two.example, but a cluster has one domain of accounts, here one.example",
            ),
            (
                "ANN; [Client] Bo; jid: ann@one.example; password: y; --; Bo connects",
                "t:4: Bo has another password than an earlier client of ann@one.example",
            ),
            (
                "ANN; --; Ann connects; Ann sends: <presence to='a@rooms/A'>JOIN; Ann sends: <presence to='a@halls/A'>JOIN",
                "t:7: a@halls/A is at halls, but a drill has one domain of rooms, here rooms",
            ),
            (
                "ANN; --; Ann connects; Ann sends: <presence to='a@rooms/A'>JOIN; The home of b@rooms freezes",
                "t:7: b@rooms is neither a room nor an account of this script",
            ),
            (
                "ANN; --; Ann connects; Ann sends: <presence to='a@one.example/A'>JOIN",
                "t:6: a@one.example/A is at the accounts' domain; rooms need another, as conference.one.example",
            ),
        ];
        for (text, expected) in table {
            assert_eq!(plan(text).err().as_deref(), Some(expected));
        }
    }

    #[test]
    fn the_kill_follows_the_script_from_room_to_room() {
        let rooms = "ANN; --; Ann connects; Ann sends: <presence to='a@rooms/A'>JOIN; Ann sends: <presence to='b@rooms/A'>JOIN";
        let rooms = plan(rooms).unwrap();
        assert_eq!([1, 2, 3].map(|step| rooms.target_after(step).to_string()), ["a@rooms", "a@rooms", "b@rooms"]);
        assert!(rooms.is_only_about_rooms());

        let alone = plan("ANN; --; Ann connects; Ann sends: <presence/>").unwrap();
        assert_eq!(alone.target_after(2).as_str(), "ann@one.example");
        assert_eq!(alone.shape.service_domain, "conference.one.example");
        assert!(!alone.is_only_about_rooms());
    }
}
