//! One attempt to subscribe to a list and to read all of it.

use std::collections::BTreeSet;

use conclave_meta::BanListCopy;
use conclave_muc::ban_lists::BanHash;
use conclave_xmpp::{Condition, Element, Iq, IqKind, StanzaError, ns};

use super::{overflow, parse_hash};

/// With the usual payloads, a page stays well below the default of `stanza_bytes_max`.
const PAGE_ITEMS: usize = 500;

/// A full list in pages of 20. The limit ends a source that pages for ever.
const PAGES_MAX: usize = 1_000;

/// A cursor goes back to the source in a request.
const CURSOR_BYTES_MAX: usize = 1_024;

pub(super) enum Progress {
    /// The payload of the next IQ get.
    Ask(Element),
    Whole {
        hashes: BTreeSet<BanHash>,
        warning: Option<String>,
    },
    Failed(String),
}

enum Stage {
    Subscribing,
    Items,
    /// Reading the items has failed, for this reason. Discovery has no payloads, so a longer list fits into a stanza.
    Discovery(String),
}

pub(super) struct Fetch {
    node: String,
    stage: Stage,
    /// Why there will be no events.
    warning: Option<String>,
    pages: Pages,
}

#[derive(Default)]
struct Pages {
    number: usize,
    hashes: BTreeSet<BanHash>,
    /// The items whose id is no hash.
    skipped: usize,
    /// How many items the source last said that it has.
    count: Option<usize>,
    cursor: Option<String>,
}

impl Fetch {
    pub fn new(node: &str) -> Fetch {
        Fetch { node: node.to_owned(), stage: Stage::Subscribing, warning: None, pages: Pages::default() }
    }

    pub fn time_out(&mut self) -> Progress {
        self.fall_back("its source does not answer".to_owned())
    }

    pub fn receive(&mut self, iq: &Iq) -> Progress {
        let error = iq.payloads.iter().find(|payload| payload.name() == "error").filter(|_| iq.kind == IqKind::Error);

        // The source's own words stay out of the operator's status.
        match (&self.stage, error.map(StanzaError::condition_of)) {
            (Stage::Subscribing, refusal) => {
                let is_pending = iq.payloads.iter().flat_map(Element::children).any(awaits_approval);
                let why = refusal.map(Condition::as_str).or(is_pending.then_some("pending"));
                self.warning = why.map(|why| format!("its source grants no subscription ({why})"));
                self.begin(Stage::Items)
            }
            (_, Some(Condition::ItemNotFound)) if self.pages.number == 0 => {
                Progress::Failed("its node does not exist".to_owned())
            }
            // The stream puts this error in the place of an oversized result.
            (_, Some(Condition::ResourceConstraint)) => {
                self.fall_back("its answer exceeds `stanza_bytes_max`, or its source is overloaded".to_owned())
            }
            (_, Some(condition)) => self.fall_back(format!("the request failed with {}", condition.as_str())),
            (_, None) => self.read_page(iq).unwrap_or_else(|why| self.fall_back(why.to_owned())),
        }
    }

    fn fall_back(&mut self, why: String) -> Progress {
        match &self.stage {
            Stage::Subscribing => Progress::Failed(why),
            Stage::Items => self.begin(Stage::Discovery(why)),
            Stage::Discovery(first) => Progress::Failed(first.clone()),
        }
    }

    fn begin(&mut self, stage: Stage) -> Progress {
        self.stage = stage;
        self.pages = Pages::default();
        self.ask()
    }

    fn is_discovery(&self) -> bool {
        matches!(self.stage, Stage::Discovery(_))
    }

    /// A source without paging (XEP-0059) ignores the `<set/>`.
    fn ask(&self) -> Progress {
        let max = Element::new("max", ns::RSM).with_text(&PAGE_ITEMS.to_string());
        let after = self.pages.cursor.as_deref().map(|cursor| Element::new("after", ns::RSM).with_text(cursor));
        let query = if self.is_discovery() {
            Element::new("query", ns::DISCO_ITEMS).with("node", &self.node)
        } else {
            Element::new("pubsub", ns::PUBSUB).with_child(Element::new("items", ns::PUBSUB).with("node", &self.node))
        };
        Progress::Ask(query.with_child(Element::new("set", ns::RSM).with_child(max).with_children(after)))
    }

    fn read_page(&mut self, iq: &Iq) -> Result<Progress, &'static str> {
        const MALFORMED: &str = "its source answers without the node's items";
        let payload = iq.payloads.first().filter(|_| iq.kind == IqKind::Result).ok_or(MALFORMED)?;
        let (items, attribute) = match self.stage {
            Stage::Discovery(_) => (Some(payload), "name"),
            _ => (payload.child("items", ns::PUBSUB), "id"),
        };
        let items = items.filter(|items| items.attribute("node") == Some(self.node.as_str())).ok_or(MALFORMED)?;

        let ids = items.children().filter(|child| child.name() == "item").map(|item| item.attribute(attribute));
        let has_more = self.pages.add(ids, payload.child("set", ns::RSM))?;
        if self.pages.hashes.len() > BanListCopy::HASHES_MAX {
            return Ok(Progress::Failed(overflow()));
        }
        if has_more {
            return Ok(self.ask());
        }

        // Discovery also finds nothing where it may not look.
        if self.is_discovery() && self.pages.hashes.is_empty() {
            return Err(MALFORMED);
        }
        Ok(Progress::Whole { hashes: std::mem::take(&mut self.pages.hashes), warning: self.warning.take() })
    }
}

fn awaits_approval(subscription: &Element) -> bool {
    matches!(subscription.attribute("subscription"), Some("pending" | "unconfigured"))
}

impl Pages {
    /// Returns whether another page follows.
    fn add<'a>(&mut self, ids: impl Iterator<Item = Option<&'a str>>, set: Option<&Element>) -> Result<bool, &'static str> {
        let mut is_empty = true;
        for id in ids {
            is_empty = false;
            match id.and_then(parse_hash) {
                Some(hash) => _ = self.hashes.insert(hash),
                None => self.skipped += 1,
            }
        }
        self.number += 1;

        let field = |name: &str| Some(set?.child(name, ns::RSM)?.text());
        let last = field("last").filter(|_| !is_empty);
        self.count = field("count").and_then(|count| count.trim().parse().ok()).or(self.count);
        let has_all = self.count.map(|count| self.hashes.len() + self.skipped >= count);

        match (last, has_all) {
            (None, Some(false)) => Err("its source sends only a part of it"),
            (None, _) => Ok(false),
            // After several pages, the count proves nothing: items of the first may have been retracted meanwhile.
            (Some(_), Some(true)) if self.number == 1 => Ok(false),
            (Some(last), _)
                if self.cursor.as_ref() == Some(&last) || last.len() > CURSOR_BYTES_MAX || self.number >= PAGES_MAX =>
            {
                Err("its source does not page properly")
            }
            (last, _) => {
                self.cursor = last;
                Ok(true)
            }
        }
    }
}
