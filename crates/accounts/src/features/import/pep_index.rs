//! The PEP nodes of a file. XEP-0227 spreads each over several elements, so one pass collects them.

use std::collections::BTreeMap;

use conclave_xmpp::{Element, ns};

use super::plan::inside;

/// What a file has of one node.
#[derive(Default)]
pub(super) struct FileNode<'a> {
    pub name: &'a str,
    pub form: Option<&'a Element>,
    pub affiliations: Vec<&'a Element>,
    pub subscriptions: Vec<&'a Element>,
    pub items: Vec<&'a Element>,
}

#[derive(Default)]
pub(super) struct PepIndex<'a> {
    /// In the order of the file.
    nodes: Vec<FileNode<'a>>,
    /// Their positions, by name.
    positions: BTreeMap<&'a str, usize>,
}

impl<'a> PepIndex<'a> {
    pub fn of(user: &'a Element) -> PepIndex<'a> {
        let mut index = PepIndex::default();
        for part in inside(user, "pubsub", ns::PUBSUB_OWNER) {
            let node = index.node_of(part);
            match part.name() {
                "configure" => node.form = node.form.or(part.children().next()),
                "affiliations" => node.affiliations.extend(part.children()),
                "subscriptions" => node.subscriptions.extend(part.children()),
                _ => {}
            }
        }
        for part in inside(user, "pubsub", ns::PUBSUB) {
            index.node_of(part).items.extend(part.children());
        }

        debug_assert_eq!(index.nodes.len(), index.positions.len());
        index
    }

    pub fn nodes(&self) -> &[FileNode<'a>] {
        &self.nodes
    }

    pub fn get(&self, name: &str) -> Option<&FileNode<'a>> {
        self.positions.get(name).map(|position| &self.nodes[*position])
    }

    pub fn items(&self, name: &str) -> &[&'a Element] {
        self.get(name).map_or(&[], |node| &node.items)
    }

    /// The lists of XEP-0048 in their PEP node.
    pub fn old_bookmarks(&self) -> impl Iterator<Item = &'a Element> {
        self.items(ns::BOOKMARKS_OLD).iter().flat_map(|item| item.children())
    }

    fn node_of(&mut self, part: &'a Element) -> &mut FileNode<'a> {
        let name = part.attribute("node").unwrap_or_default();
        let position = *self.positions.entry(name).or_insert(self.nodes.len());
        if position == self.nodes.len() {
            self.nodes.push(FileNode { name, ..FileNode::default() });
        }
        &mut self.nodes[position]
    }
}

impl FileNode<'_> {
    pub fn has_ban(&self) -> bool {
        self.affiliations.iter().any(|one| one.attribute("affiliation") == Some("outcast"))
    }
}
