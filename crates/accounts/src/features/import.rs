//! Imports an account from a `<user/>` of XEP-0227.
//!
//! A node runs the account's own requests on an empty account, so all rules and limits apply. The account's home then stores
//! the result, and sends no stanza.

pub mod archive;
pub mod budget;
mod ejabberd_ban;
mod lists;
pub mod login;
pub mod messages;
pub mod offline;
mod pep_index;
mod plan;
mod shelf;
mod storage;
mod unread;
mod vcard;
mod vcard4;

use std::collections::BTreeMap;

use conclave_xmpp::BareJid;

use super::pep::Item;
use crate::{AccountData, AccountStep, BoundSessions, DataChange, Decision};
pub use plan::AccountPlan;

/// A node's request to the home of an account. It may be repeated.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportRequest {
    /// The account.
    pub account: BareJid,
    /// The account's generation.
    pub generation: u64,
    /// Whether the account may be in use.
    pub replaces: bool,
    /// Whether the home may answer that it is busy. A node allows that only before it stores the login.
    pub can_wait: bool,
    /// See [`AccountPlan::steps`]. `None` only asks whether the home would take them.
    pub steps: Option<Vec<AccountStep>>,
}

impl BoundSessions {
    /// Whether a client is logged in, or has left a trace of a login.
    fn is_in_use(&self, account: &BareJid) -> bool {
        let data = self.data(account);
        self.of(account).next().is_some()
            || data.last_activity.is_some()
            || data.synced.is_some()
            || !data.fast_tokens.entries().is_empty()
    }
}

impl Decision {
    /// The steps that make an account equal to its file; `None` if the home declines. They may exceed a log entry, so they come
    /// in groups, after each of which an entry may end. No item is ever stored under another access model than its own.
    pub fn import(mut self, request: &ImportRequest) -> Option<Vec<Vec<AccountStep>>> {
        let ImportRequest { account, generation, replaces, steps, .. } = request;
        if self.state.has_ended(account, *generation) || (!replaces && self.state.is_in_use(account)) {
            return None;
        }
        let Some(steps) = steps else { return Some(Vec::new()) };
        self.check_disk().ok()?;
        let (mut file, mut values) = (AccountData::default(), BTreeMap::new());
        for step in steps {
            match step {
                AccountStep::Data(_, change) => file.apply(change),
                AccountStep::Value(serial, xml) => drop(values.insert(*serial, xml.clone())),
                _ => return None,
            }
        }
        let AccountData { vcard, contacts, requests, blocked, nodes, items, subscribers, preferences, .. } = file;
        let (present, roster_version) = (self.data(account), Some(format!("{:016x}", self.random()).into()));
        // The marks of teams go with the contacts and items. The home then applies the teams again.
        let emptied = AccountData { items: Default::default(), team_bookmarks: Default::default(), ..present.clone() };
        let target = AccountData {
            vcard,
            contacts,
            roster_version,
            requests,
            blocked,
            nodes,
            subscribers,
            preferences,
            ..emptied.clone()
        };
        let step = |change| AccountStep::Data(account.clone(), change);
        let changes = present.changes_to(&emptied).into_iter().chain(emptied.changes_to(&target));
        let mut groups: Vec<_> = changes.map(|change| vec![step(change)]).collect();
        let mut items = items.entries().to_vec();
        items.sort_by_key(|(_, item)| item.serial);
        for (key, item) in items {
            let serial = self.serial();
            let value = values.remove(&item.serial).map(|xml| AccountStep::Value(serial, xml));
            groups.push(value.into_iter().chain([step(DataChange::Item(key, Some(Item { serial, ..item })))]).collect());
        }
        Some(groups)
    }
}
