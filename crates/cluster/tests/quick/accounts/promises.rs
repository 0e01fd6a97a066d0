//! Checks I25 to I29 after a run, by comparing what the clients have got with the state of the homes.

use std::collections::{BTreeMap, BTreeSet};

use conclave_accounts::features::subscription::Subscription;
use conclave_xmpp::{Element, ns, stanza_text};

use super::stanzas::between;
use super::world::{ACCOUNTS, Client, World, account, shard_of};

/// Nobody approves the requests of this account.
pub const STRANGER: &str = "dan";

/// A message or an item that a client has sent. Ids ascend.
#[derive(Debug)]
pub struct Sent {
    pub client: usize,
    pub number: u64,
    pub from: &'static str,
    pub to: &'static str,
    pub id: String,
}

#[derive(Default)]
pub struct History {
    pub messages: Vec<Sent>,
    pub items: Vec<Sent>,
    /// Who has blocked whom at any time.
    pub blocks: BTreeSet<[&'static str; 2]>,
    /// Whether subscription stanzas may have crossed.
    pub may_cross: bool,
}

/// What a client knows after it has applied its stanzas in order. A list is `None` until its first result.
#[derive(Default)]
struct View {
    roster: Option<BTreeMap<String, Element>>,
    blocked: Option<BTreeSet<String>>,
    /// The status of each available session.
    online: BTreeMap<String, Vec<String>>,
    items: BTreeSet<String>,
    stanza_ids: BTreeSet<String>,
    errors: BTreeSet<String>,
    /// The stanzas that the client's lists did not allow.
    leaks: Vec<String>,
}

impl View {
    fn of(client: &Client) -> View {
        let (mut view, own) = (View::default(), client.session.jid.to_bare());
        for text in client.inbox.borrow().iter() {
            let stanza = stanza_text::element(text.as_bytes()).unwrap();
            let (from, kind) = (stanza.attribute("from").unwrap_or(own.as_str()), stanza.attribute("type"));
            let is_own = from.starts_with(own.as_str());
            if !is_own && !view.may_get(&client.name, &stanza) {
                view.leaks.push(text.clone());
            }
            view.stanza_ids.extend(between(text, &format!("by='{own}' id='"), '\''));
            match (stanza.name(), kind) {
                ("message", Some("error")) => view.errors.extend(stanza.attribute("id").map(str::to_owned)),
                ("message", Some("headline")) if is_own => view.items.extend(between(text, "<item id='", '\'')),
                ("presence", None) => drop(view.online.insert(from.to_owned(), between(text, "<status>", '<'))),
                ("presence", Some("unavailable")) => view.online.retain(|jid, _| !jid.starts_with(from)),
                ("iq", Some("result")) if text.contains("<items") => {
                    view.items = BTreeSet::from_iter(between(text, "<item id='", '\''))
                }
                ("iq", Some("result" | "set")) => stanza.children().for_each(|list| view.apply(list, kind == Some("result"))),
                _ => {}
            }
        }
        view
    }

    fn apply(&mut self, list: &Element, is_whole: bool) {
        let items = list.children().filter_map(|item| Some((item.attribute("jid")?.to_owned(), item.clone())));
        match (list.namespace(), is_whole) {
            (ns::ROSTER, true) => self.roster = Some(items.collect()),
            (ns::BLOCKING, true) => self.blocked = Some(items.map(|(jid, _)| jid).collect()),
            (ns::ROSTER, false) => items.for_each(|(jid, item)| {
                self.online.retain(|session, _| sees(&item) || !session.starts_with(&jid));
                if let Some(roster) = &mut self.roster {
                    roster.insert(jid, item);
                    roster.retain(|_, item| item.attribute("subscription") != Some("remove"));
                }
            }),
            (ns::BLOCKING, false) => {
                let Some(blocked) = &mut self.blocked else { return };
                items.for_each(|(jid, _)| _ = if list.name() == "block" { blocked.insert(jid) } else { blocked.remove(&jid) });
            }
            _ => {}
        }
    }

    /// Whether the client's lists allow this stanza from another account.
    fn may_get(&self, who: &str, stanza: &Element) -> bool {
        let from = stanza.attribute("from").unwrap();
        let sender = from.split('/').next().unwrap();
        let is_blocked = self.blocked.as_ref().is_some_and(|blocked| blocked.contains(sender));
        let is_subscribed =
            !who.starts_with(STRANGER) && self.roster.as_ref().is_none_or(|roster| roster.get(sender).is_some_and(sees));
        match stanza.attribute("type") {
            None | Some("headline") => is_subscribed && !is_blocked,
            // The client's own home sends these in the name of a blocked account.
            Some("error") => true,
            Some("unavailable") if stanza.children().next().is_none() => true,
            // An offline message may be older than the block.
            Some("chat") if stanza.child("delay", ns::DELAY).is_some() => true,
            _ => !is_blocked,
        }
    }
}

fn sees(item: &Element) -> bool {
    matches!(item.attribute("subscription"), Some("to" | "both"))
}

fn subscription(world: &World, user: &str, contact: &str) -> Subscription {
    world.data(user).contacts.get(&account(contact)).map(|contact| contact.effective_subscription()).unwrap_or_default()
}

pub fn check(world: &World, history: &History) {
    let views: Vec<View> = world.clients.iter().map(View::of).collect();
    check_archives(world, history, &views);
    for sent in history.items.iter().filter(|sent| world.clients[sent.client].answered.contains_key(&sent.number)) {
        assert!(world.data(sent.from).items.get(&("n".into(), sent.id.as_str().into())).is_some(), "I28: {sent:?} is lost");
    }
    for (client, view) in world.clients.iter().zip(&views).filter(|(client, _)| !client.has_ended.get()) {
        check_device(world, client, view);
        ACCOUNTS.iter().for_each(|contact| check_presences(world, history, (client, view), contact));
    }
    views.iter().for_each(|view| assert!(view.leaks.is_empty(), "I29: {:?}", view.leaks));
}

fn check_archives(world: &World, history: &History, views: &[View]) {
    let (archives, mut last) = (BTreeMap::from(ACCOUNTS.map(|name| (name, world.archived(name)))), BTreeMap::new());
    for sent in &history.messages {
        let [kept, arrived] = [sent.from, sent.to].map(|name| {
            let places: Vec<usize> = (0..archives[name].len()).filter(|at| archives[name][*at] == sent.id).collect();
            assert!(places.len() <= 1, "I25: {sent:?} is doubled");
            assert!(places.iter().all(|at| last.insert((sent.client, name), *at) < Some(*at)), "I25: {sent:?} has overtaken");
            !places.is_empty()
        });
        let client = &world.clients[sent.client];
        let was_blocked = history.blocks.contains(&[sent.from, sent.to]) || history.blocks.contains(&[sent.to, sent.from]);
        // An error reaches only a session that is still there.
        let is_refused = was_blocked && (views[sent.client].errors.contains(&sent.id) || client.has_ended.get());
        let is_unsent = !kept && !arrived && client.has_ended.get() && !client.answered.contains_key(&sent.number);
        assert!((kept && arrived) || (is_refused && !arrived) || is_unsent, "I25: {sent:?} is lost");
    }
}

/// The session has got all messages since it was bound, and knows the account's lists.
fn check_device(world: &World, client: &Client, view: &View) {
    let (who, name) = (&client.name, client.session.jid.local().unwrap());
    let (data, (_, bound)) = (world.data(name), client.answered.first_key_value().unwrap());
    for message in world.archive(name).iter().filter(|message| message.index > *bound && client.session.jid != message.from) {
        assert!(view.stanza_ids.contains(&message.stanza_id), "I26: {who} has missed {message:?}");
    }
    let roster = data.contacts.entries().iter().map(|(jid, contact)| (jid.to_string(), contact.to_element(jid)));
    assert_eq!(view.roster, Some(roster.collect()), "I28: {who}");
    assert_eq!(view.blocked, Some(data.blocked.entries().iter().map(|(jid, ())| jid.to_string()).collect()), "I28: {who}");
    assert_eq!(view.items, data.items.entries().iter().map(|((_, id), _)| id.to_string()).collect(), "I28: {who}");
}

fn check_presences(world: &World, history: &History, (client, view): (&Client, &View), contact: &str) {
    let (who, name, jid) = (&client.name, client.session.jid.local().unwrap(), account(contact));
    let (to, from) = (subscription(world, name, contact).to, subscription(world, contact, name).from);
    assert!(to == from || history.may_cross, "I27: {name} and {contact} disagree");
    let blocks = |user, other| world.data(user).blocked.get(&*account(other)).is_some();
    let is_visible = name == contact || (to && from && !blocks(name, contact) && !blocks(contact, name));
    let live = world.clients.iter().filter(|other| is_visible && !other.has_ended.get() && other.session.jid.to_bare() == jid);
    let status = |other: &Client| {
        let bound = world.homes[shard_of(&jid)].replica.shard().accounts().get(&other.session).unwrap();
        (other.session.jid.to_string(), between(&format!("{:?}", bound.state), "<status>", '<'))
    };
    let seen = view.online.clone().into_iter().filter(|(session, _)| session.starts_with(jid.as_str()));
    assert_eq!(BTreeMap::from_iter(seen), live.map(status).collect(), "I27: {who}");
}
