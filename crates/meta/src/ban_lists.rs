//! The cluster's copies of shared ban lists. They outlive the gateway that fetched them, and an outage of their source.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use conclave_muc::ban_lists::{BanHash, BanLists};
use conclave_xmpp::BareJid;
use rpds::RedBlackTreeSetSync;

use super::decide::Decided;
use super::part::{Part, Records, Table};
use super::{Meta, MetaChange, MetaDone, MetaRefusal, NewCluster};
use crate::wire::records::BAN_LISTS;

const SETTING: &str = "ban_lists";

/// Each stanza of a foreign address is looked up in every list.
const LISTS_MAX: usize = 4;

/// The name of a list is in each of its records, and in errors to users.
const NODE_BYTES_MAX: usize = 200;

/// The PubSub node that publishes a list.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct BanListSource {
    /// The domain of the PubSub service.
    pub service: BareJid,
    /// The node at that service.
    pub node: String,
}

impl BanListSource {
    /// Parses the items of the setting `ban_lists`.
    pub fn parse_all(names: &[String]) -> Result<Vec<BanListSource>, String> {
        let mut sources = names.iter().map(|name| BanListSource::parse(name)).collect::<Result<Vec<_>, _>>()?;
        sources.sort();
        sources.dedup();

        if sources.len() > LISTS_MAX {
            return Err(format!("these are {} lists, and the maximum is {LISTS_MAX}", sources.len()));
        }
        Ok(sources)
    }

    /// Parses one item of the setting `ban_lists`.
    pub fn parse(name: &str) -> Result<BanListSource, String> {
        let (service, node) = name.split_once('/').ok_or_else(|| format!("{name:?} has no node; write DOMAIN/NODE"))?;
        let service = BareJid::parse(service).ok().filter(|jid| jid.local().is_none() && !service.contains(':'));
        let service = service.ok_or_else(|| format!("{name:?} does not begin with a domain; write DOMAIN/NODE"))?;

        let is_word = node.bytes().all(|byte| byte.is_ascii_graphic() && byte != b',');
        if !is_word || !(1..=NODE_BYTES_MAX).contains(&node.len()) {
            return Err(format!("the node of {name:?} must have 1 to {NODE_BYTES_MAX} ASCII characters, and no space or comma"));
        }
        Ok(BanListSource { service, node: node.to_owned() })
    }
}

impl fmt::Display for BanListSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.service, self.node)
    }
}

/// Meta's copy of one list. Clones share the hashes.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct BanListCopy {
    /// How many edits it has had.
    pub revision: u64,
    /// The hashes of the listed addresses and domains.
    pub hashes: RedBlackTreeSetSync<BanHash>,
}

impl BanListCopy {
    /// A stranger fills the list, and every node keeps it in memory: about 2 MB at this size.
    pub const HASHES_MAX: usize = 20_000;

    /// Applies an edit without validating it.
    pub fn apply(&mut self, edit: &BanListEdit) {
        self.revision = edit.revision;
        for hash in &edit.removed {
            self.hashes.remove_mut(hash);
        }
        for hash in &edit.added {
            self.hashes.insert_mut(*hash);
        }
    }

    /// Edits that rebuild this copy, in any order.
    fn parts(&self, list: &str) -> Vec<BanListEdit> {
        let part = |added: &[BanHash]| BanListEdit {
            list: list.to_owned(),
            revision: self.revision,
            added: added.to_vec(),
            removed: Vec::new(),
        };

        let hashes: Vec<BanHash> = self.hashes.iter().copied().collect();
        if hashes.is_empty() { vec![part(&[])] } else { hashes.chunks(BanListEdit::HASHES_MAX).map(part).collect() }
    }
}

/// A change of one list.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BanListEdit {
    /// The list's name, as in the setting.
    pub list: String,
    /// The revision that the list has afterwards.
    pub revision: u64,
    /// The hashes that the list gains.
    pub added: Vec<BanHash>,
    /// The hashes that the list loses.
    pub removed: Vec<BanHash>,
}

impl BanListEdit {
    /// This keeps an entry at 32 kB, because meta decides one request at a time.
    pub const HASHES_MAX: usize = 1_000;
}

impl Meta {
    /// The lists in force.
    pub fn ban_lists(&self) -> BanLists {
        self.ban_lists.by_name.iter().map(|(name, copy)| (name.clone(), copy.hashes.clone())).collect()
    }

    /// The lists that the gateway must follow.
    pub fn ban_list_sources(&self) -> Vec<BanListSource> {
        let names = self.service.get(SETTING).map_or("", String::as_str);
        names.split_whitespace().filter_map(|name| BanListSource::parse(name).ok()).collect()
    }

    /// The copy of the list with this name; empty before its first edit.
    pub fn ban_list(&self, name: &str) -> BanListCopy {
        self.ban_lists.by_name.get(name).cloned().unwrap_or_default()
    }

    pub(super) fn edit_ban_list(&self, edit: &BanListEdit) -> Decided {
        let is_followed = self.ban_list_sources().iter().any(|source| source.to_string() == edit.list);
        if !is_followed || edit.revision != self.ban_list(&edit.list).revision + 1 {
            return Err(MetaRefusal::BanListChanged);
        }
        Ok((vec![MetaChange::BanList(edit.clone())], MetaDone::Done))
    }

    /// Deletes the lists that a new value of a setting no longer names.
    pub(super) fn drop_ban_lists(&self, key: &str, value: &str) -> Vec<MetaChange> {
        let is_dropped = |list: &&Arc<str>| key == SETTING && value.split_whitespace().all(|name| name != &***list);
        self.ban_lists.by_name.keys().filter(is_dropped).map(|list| MetaChange::BanListGone(list.to_string())).collect()
    }
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct BanListCopies {
    by_name: BTreeMap<Arc<str>, BanListCopy>,
}

impl BanListCopies {
    pub fn edit(&mut self, edit: &BanListEdit) {
        self.by_name.entry(edit.list.as_str().into()).or_default().apply(edit);
    }

    pub fn remove(&mut self, list: &str) {
        self.by_name.remove(list);
    }
}

impl Part for BanListCopies {
    fn tables(&self) -> &'static [Table] {
        &[BAN_LISTS]
    }

    fn store(&self, out: &mut Records<'_>) {
        let BanListCopies { by_name } = self;
        for list in out.keys(by_name.keys(), |changed| &changed.ban_lists) {
            let Some(copy) = by_name.get(list) else { continue };
            for (number, part) in copy.parts(list).into_iter().enumerate() {
                out.put(&BAN_LISTS, format!("{list} {number}"), &MetaChange::BanList(part));
            }
        }
    }

    /// The copies stay in force until the gateway has fetched the lists again.
    fn restore(&mut self, _new: &NewCluster) {
        let BanListCopies { by_name: _ } = self;
    }
}
