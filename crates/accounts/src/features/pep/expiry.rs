//! Items expire by `pubsub#item_expire`. They end on their dates, not by the shard clock, so that neither downtime nor a restore
//! shows them for longer than their publisher chose.

use conclave_xmpp::{BareJid, Timestamp};

use super::{Item, NodeConfig, nodes};
use crate::features::avatar;
use crate::{AccountData, Decision};

fn end_of(item: &Item, config: &NodeConfig) -> Option<Timestamp> {
    config.expire_seconds.map(|seconds| item.time.plus(u64::from(seconds) * 1000))
}

impl AccountData {
    /// When the next PEP item expires.
    pub fn next_item_expiry(&self) -> Option<Timestamp> {
        let nodes = self.nodes.entries().iter();
        nodes.flat_map(|(node, config)| self.items.under(node).iter().map_while(move |(_, item)| end_of(item, config))).min()
    }
}

impl Decision {
    /// Removes the expired items of an account. Like an eviction, this causes no event.
    pub fn expire_items(&mut self, account: &BareJid) {
        let before = self.data(account);
        let now = self.at.now;

        for (node, config) in before.nodes.entries().iter().filter(|(_, config)| config.expire_seconds.is_some()) {
            let kept = before.newest_items(node).iter().take_while(|(_, item)| end_of(item, config) > Some(now)).count();
            nodes::trim(self, account, node, kept as u32);
        }
        debug_assert!(self.data(account).next_item_expiry().is_none_or(|end| end > now));

        avatar::announce_change(self, account, &before);
    }
}
