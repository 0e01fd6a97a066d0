//! The routes behind the page of `conclave dev`, which kill and start its nodes.

use conclave_testkit::{Dev, STEP_LIMIT, net, within};
use serde_json::Value;

pub struct Page {
    pub address: String,
    pub secret: String,
}

impl Page {
    pub fn of(dev: &Dev) -> Page {
        let url = dev.page_url();
        let (address, secret) = url.strip_prefix("http://").unwrap().split_once("/#").unwrap();
        Page { address: address.to_owned(), secret: secret.to_owned() }
    }

    pub fn send(&self, route: &str, host: &str, secret: Option<&str>) -> String {
        let authorization = secret.map(|secret| format!("Authorization: Bearer {secret}\r\n")).unwrap_or_default();
        net::request(&self.address, &format!("{route} HTTP/1.1\r\nHost: {host}\r\n{authorization}"), Some(STEP_LIMIT))
    }

    pub fn call(&self, route: &str) -> String {
        self.send(route, &self.address, Some(&self.secret))
    }

    pub fn cluster(&self) -> Value {
        serde_json::from_str(self.call("GET /cluster").split_once("\r\n\r\n").unwrap().1).unwrap()
    }

    /// Waits until the first node has this state, and returns the node.
    pub fn await_state(&self, state: &str) -> Value {
        within(STEP_LIMIT, state, || Some(self.cluster()["nodes"][0].take()).filter(|node| node["state"] == state))
    }
}
