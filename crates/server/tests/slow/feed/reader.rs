//! A backend that keeps a copy of the room `annals` by its events.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use conclave_testkit::{Serving, net, poll};
use serde_json::Value;

use crate::common::{CONCLAVE, LIMIT, Reach};

#[derive(Clone, Default)]
pub struct Reader {
    token: String,
    cursor: Option<String>,
    /// The number of each shard's last event. It is unknown after a reset.
    numbers: BTreeMap<u64, u64>,
    /// Each stanza id with its text.
    messages: Vec<(String, String)>,
    nicks: BTreeSet<String>,
}

impl Reader {
    /// Turns all events on, and reads the notices of that.
    pub fn begin(node: &Serving) -> Reader {
        CONCLAVE.run(&node.dir, &["settings", "set", "events", "*"]).success();
        let token = CONCLAVE.run(&node.dir, &["token", "add", "backend", "--may", "events,rooms,archive"]).success();

        let mut reader = Reader { token: token.trim().to_owned(), ..Reader::default() };
        assert!(reader.read(node).starts_with("events.changed"));
        reader
    }

    /// Reads to the end of the feed. Returns the texts of the messages, and the types of the feed's notices.
    #[track_caller]
    pub fn read(&mut self, node: &Serving) -> String {
        let mut words = Vec::new();
        poll(LIMIT, Duration::from_millis(10), || {
            let after = self.cursor.as_ref().map(|cursor| format!("&after={cursor}")).unwrap_or_default();
            let page = self.get(node, &format!("events?wait=0&limit=2{after}"));
            words.extend(list(&page["events"]).iter().filter_map(|event| self.handle(node, event)));
            self.cursor = Some(text(&page["next"]));

            if list(&page["events"]).is_empty() && list(&page["unavailable"]).is_empty() { Ok(()) } else { Err(page) }
        });
        words.join(" ")
    }

    /// Reads as [`Reader::read`] does. Then the copy must equal the room.
    #[track_caller]
    pub fn expect(&mut self, node: &Serving, words: &str) {
        assert_eq!(self.read(node), words);
        assert_eq!(self.messages, self.list_messages(node));

        // The grace period of a seat may end at any time.
        poll(LIMIT, Duration::from_millis(10), || {
            let listed = self.list_nicks(node);
            assert_eq!(self.read(node), "");
            if listed == self.nicks { Ok(()) } else { Err(format!("the room has {listed:?}, and the copy {:?}", self.nicks)) }
        });
    }

    fn handle(&mut self, node: &Serving, event: &Value) -> Option<String> {
        self.check_numbers(event);

        let data = &event["data"];
        let kind = text(&event["type"]);
        match kind.as_str() {
            "message.sent" => {
                // After a notice, the list may have brought the message already.
                if !self.messages.contains(&message(data)) {
                    self.messages.push(message(data));
                }
                return Some(text(&data["body"]));
            }
            "occupant.joined" => drop(self.nicks.insert(text(&data["nick"]))),
            "occupant.left" => drop(self.nicks.remove(&text(&data["nick"]))),
            "events.lost" | "events.reset" => {
                self.messages = self.list_messages(node);
                self.nicks = self.list_nicks(node);
            }
            _ => {}
        }
        kind.starts_with("events.").then_some(kind)
    }

    /// Events and reported gaps together have each number once.
    fn check_numbers(&mut self, event: &Value) {
        let field = |name: &str| event["data"][name].as_u64().unwrap();
        if event["type"] == "events.reset" {
            self.numbers.remove(&field("shard"));
            return;
        }

        let id_part = |part: usize| text(&event["id"]).split('-').nth(part).unwrap().parse::<u64>().unwrap();
        let [shard, first, last] =
            if event["type"] == "events.lost" { ["shard", "first", "last"].map(field) } else { [0, 1, 1].map(id_part) };
        if let Some(previous) = self.numbers.insert(shard, last) {
            assert_eq!(first, previous + 1, "{event}");
        }
    }

    fn list_messages(&self, node: &Serving) -> Vec<(String, String)> {
        list(&self.get(node, "rooms/annals/messages")["messages"]).iter().map(message).collect()
    }

    fn list_nicks(&self, node: &Serving) -> BTreeSet<String> {
        list(&self.get(node, "rooms/annals/occupants")["occupants"]).iter().map(|occupant| text(&occupant["nick"])).collect()
    }

    fn get(&self, node: &Serving, path: &str) -> Value {
        let head = format!("GET /v1/{path} HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer {}\r\n", self.token);
        let response = net::request(node.status().addresses.api[0], &head, Some(LIMIT));
        assert_eq!(response.split(' ').nth(1), Some("200"), "{path}: {response}");
        serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
    }
}

fn message(data: &Value) -> (String, String) {
    assert!(data["body"].is_string(), "{data}");
    (text(&data["id"]), text(&data["body"]))
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}
