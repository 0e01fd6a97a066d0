//! Adds a room's history to its archive. Newcomers get the history even if the room does not archive, so a purge must find it.

use std::collections::BTreeMap;

use conclave_xmpp::Timestamp;
use conclave_xmpp::archive::Sieve;

use super::{ArchivedMessage, Extent, MessagePage, MessageSource, Retention, Wanted};

pub(super) struct WithHistory<'a, S> {
    pub archive: &'a S,
    pub history: &'a [ArchivedMessage],
}

impl<S> WithHistory<'_, S> {
    /// Adds the messages of the history in the range `wanted` to a page of the archive.
    fn merge(&self, page: MessagePage<ArchivedMessage>, wanted: &Wanted) -> MessagePage<ArchivedMessage> {
        let recent = self.history.iter().filter(|kept| wanted.takes(*kept)).cloned();

        // The archive's copy of a message replaces that of the history.
        let by_index: BTreeMap<_, _> = recent.chain(page.messages).map(|kept| (kept.index, kept)).collect();
        let excess = by_index.len().saturating_sub(wanted.max);
        let messages = by_index.into_values().skip(if wanted.newest { excess } else { 0 }).take(wanted.max).collect();
        MessagePage { messages, complete: page.complete && excess == 0 }
    }
}

impl<S: MessageSource<Record = ArchivedMessage>> MessageSource for WithHistory<'_, S> {
    type Record = ArchivedMessage;
    type Damage = S::Damage;

    fn page(&self, wanted: &Wanted) -> Result<MessagePage<ArchivedMessage>, S::Damage> {
        Ok(self.merge(self.archive.page(wanted)?, wanted))
    }

    fn sifted_page(&self, wanted: &Wanted, sieve: &Sieve) -> Result<MessagePage<ArchivedMessage>, S::Damage> {
        let page = self.archive.sifted_page(wanted, sieve)?;

        // The next page begins at the last message of this one, so the history must add nothing beyond the archive's end.
        let mut read = *wanted;
        if !page.complete && wanted.newest {
            read.after = page.messages.first().map(|kept| kept.index).or(wanted.after);
        } else if !page.complete {
            read.before = page.messages.last().map(|kept| kept.index).or(wanted.before);
        }
        Ok(self.merge(page, &read))
    }

    fn at(&self, index: u64) -> Result<Option<ArchivedMessage>, S::Damage> {
        Ok(self.archive.at(index)?.or_else(|| self.history.iter().find(|kept| kept.index == index).cloned()))
    }

    fn indexes_at(&self, time: Timestamp) -> Result<Vec<u64>, S::Damage> {
        self.archive.indexes_at(time)
    }

    fn imported(&self, ids: &[&str]) -> Result<BTreeMap<String, u64>, S::Damage> {
        self.archive.imported(ids)
    }

    fn extent(&self, retention: Retention) -> Result<Extent, S::Damage> {
        self.archive.extent(retention)
    }

    fn has_hidden_start(&self) -> Result<bool, S::Damage> {
        self.archive.has_hidden_start()
    }
}
