//! One part of the stage's archive.

use std::collections::BTreeMap;
use std::convert::Infallible;

use conclave_muc::archive::{ArchivedMessage, Extent, InMemory, MessagePage, MessageSource, Retention, Wanted, live_part};
use conclave_xmpp::Timestamp;
use conclave_xmpp::archive::joined::position_in;

pub struct Part<'a> {
    both: &'a [ArchivedMessage],
    own: Vec<ArchivedMessage>,
}

impl<'a> Part<'a> {
    pub fn live(both: &'a [ArchivedMessage]) -> Part<'a> {
        Part::of(both, false)
    }

    fn of(both: &'a [ArchivedMessage], is_older: bool) -> Part<'a> {
        let own = both.iter().filter(|kept| (kept.archive != live_part(kept.archive)) == is_older);
        Part { both, own: own.cloned().collect() }
    }
}

impl MessageSource for Part<'_> {
    type Record = ArchivedMessage;
    type Damage = Infallible;

    fn page(&self, wanted: &Wanted) -> Result<MessagePage<ArchivedMessage>, Infallible> {
        InMemory(&self.own).page(wanted)
    }

    fn at(&self, index: u64) -> Result<Option<ArchivedMessage>, Infallible> {
        InMemory(&self.own).at(index)
    }

    fn indexes_at(&self, time: Timestamp) -> Result<Vec<u64>, Infallible> {
        InMemory(&self.own).indexes_at(time)
    }

    fn imported(&self, ids: &[&str]) -> Result<BTreeMap<String, u64>, Infallible> {
        let found = self.both.iter().filter(|kept| ids.contains(&kept.message.stanza_id.as_str()));
        Ok(found.map(|kept| (kept.message.stanza_id.to_string(), position_in(kept.archive, kept.index))).collect())
    }

    fn extent(&self, retention: Retention) -> Result<Extent, Infallible> {
        InMemory(&self.own).extent(retention)
    }

    fn older(&self) -> Option<Self> {
        Some(Part::of(self.both, true)).filter(|older| !older.own.is_empty())
    }
}
