//! §7.2.13-7.2.14, the discussion history that a newcomer gets.

use std::sync::Arc;

use conclave_xmpp::{BareJid, Field, FieldKind, FullJid, Presence, Timestamp, ns};

use crate::archive::{Retention, place_of};
use crate::change::{Change, HistoryWish};
use crate::config::{ConfigField, RoomConfig, number_of};
use crate::effect::{Effect, GroupchatMessage, View, What};
use crate::features::{retention, trimming};
use crate::lazy_queue::QueueItem;
use crate::request::Context;
use crate::room::{Room, RoomState};
use crate::stanza_list::StanzaList;

/// The maximum size of a room's history in bytes: a few thousand lines. It is limited because a newcomer gets it in one burst.
const HISTORY_BYTES_MAX: usize = 512 * 1024;

pub(crate) const LENGTH: ConfigField = ConfigField {
    var: "muc#roomconfig_historylength",
    needs: None,
    show: |var, config| {
        let value = config.history_length.to_string();
        Field::new(FieldKind::TextSingle, var, &value).label("Maximum number of history messages")
    },
    set: |config, field, service| {
        config.history_length = number_of(field, service.history_max)?;
        Ok(())
    },
};

pub(crate) const DEFAULT: ConfigField = ConfigField {
    var: "muc#roomconfig_defaulthistorymessages",
    needs: None,
    show: |var, config| {
        let value = config.default_history.to_string();
        Field::new(FieldKind::TextSingle, var, &value).label("Default number of history messages sent on join")
    },
    set: |config, field, service| {
        config.default_history = number_of(field, service.history_max)?;
        Ok(())
    },
};

impl QueueItem for GroupchatMessage {
    fn time(&self) -> Timestamp {
        self.time
    }

    fn content_bytes(&self) -> usize {
        self.content.as_str().len()
    }
}

/// The history that a joining client requests, with relative times resolved. The request is capped by the service's current
/// history limit and by what the archive would show `reader`, even if the room holds more messages.
pub(crate) fn wish(stanza: &Presence, existing: &RoomState, reader: &BareJid, context: &Context) -> HistoryWish {
    let wish = asked_for(stanza, &existing.config, context.now);
    let kept = retention::for_reader(existing, reader, context);

    // Counting decodes the history, which many joins do not want.
    let shown = if wish.stanzas == Some(0) { None } else { trimming::history_shown(existing) };

    let limits = [kept.messages_max, shown];
    let max = limits.into_iter().flatten().fold(u64::from(context.service.history_max), u64::min);
    HistoryWish { stanzas: Some(wish.stanzas.map_or(max, |stanzas| stanzas.min(max))), since: wish.since.max(kept.since), ..wish }
}

/// Parses the `<history/>` of a join. An invalid attribute is ignored.
fn asked_for(stanza: &Presence, config: &RoomConfig, now: Timestamp) -> HistoryWish {
    let x = stanza.payloads.iter().find(|payload| payload.is("x", ns::MUC));
    let by_default = HistoryWish { stanzas: Some(u64::from(config.default_history)), ..HistoryWish::default() };
    let Some(history) = x.and_then(|x| x.child("history", ns::MUC)) else { return by_default };
    let number = |name| history.attribute(name).and_then(|value| value.parse::<u64>().ok());
    let seconds = number("seconds").map(|seconds| now.minus(seconds.saturating_mul(1000)));
    let since = history.attribute("since").and_then(Timestamp::parse_lower_bound);
    // If the client gives both `seconds` and `since`, the later start time applies.
    let wish = HistoryWish { chars: number("maxchars"), stanzas: number("maxstanzas"), since: seconds.max(since) };
    if wish == HistoryWish::default() { by_default } else { wish }
}

/// The newest history messages that fit the client's limits in `wish` (count, characters and age), oldest first.
pub(crate) fn replay(existing: &RoomState, wish: &HistoryWish, to: &FullJid) -> Option<StanzaList> {
    // Most clients ask for none, and read the archive. The history then stays encoded.
    if wish.stanzas == Some(0) || wish.chars == Some(0) {
        return None;
    }

    let kept: Vec<&Arc<GroupchatMessage>> = existing.history.iter().collect();
    let recent = |message: &&&Arc<GroupchatMessage>| wish.since.is_none_or(|since| message.time >= since);
    let mut room_left = wish.chars;
    let mut fits = |message: &&&Arc<GroupchatMessage>| match room_left.as_mut() {
        None => true,
        Some(left) => {
            let chars = chars(message, to);
            let fits = chars <= *left;
            *left = left.saturating_sub(chars);
            fits
        }
    };
    let stanzas = usize::try_from(wish.stanzas.unwrap_or(u64::MAX)).unwrap_or(usize::MAX);
    let newest_first = kept.iter().rev().take_while(recent).take(stanzas);
    let mut chosen: Vec<Arc<GroupchatMessage>> =
        newest_first.take_while(|message| fits(message)).map(|message| Arc::clone(message)).collect();
    chosen.reverse();
    (!chosen.is_empty()).then(|| StanzaList::History(chosen.into()))
}

/// §7.2.14: `maxchars` counts the characters of the complete stanza, as its receiver gets it.
fn chars(message: &Arc<GroupchatMessage>, to: &FullJid) -> u64 {
    let stanza = What::Message { message: message.clone(), delayed: true }.encode(View::Plain);
    String::from_utf8_lossy(&stanza.for_receiver(to.as_str())).chars().count() as u64
}

/// Adds a message to the room's history, and drops the oldest messages if the history has grown too long.
pub(crate) fn keep(existing: &mut RoomState, message: Arc<GroupchatMessage>) {
    existing.derived.history_bytes += message.content.as_str().len();
    existing.history.enqueue_mut(message);
    trim(existing);
}

/// Forgets the messages for which `is_gone` is true.
pub(crate) fn forget(existing: &mut RoomState, is_gone: impl Fn(&GroupchatMessage) -> bool) {
    if existing.history.iter().any(|message| is_gone(message)) {
        existing.history = existing.history.iter().filter(|message| !is_gone(message)).cloned().collect();
        existing.derived.history_bytes = existing.history.content_bytes();
    }
}

/// Call this before a retraction shortens the history. A message beyond the room's limit would otherwise move up, although the
/// archive still hides it. That has its copy if the limit is raised.
pub(crate) fn keep_hidden_out(existing: &mut RoomState) {
    let config = &existing.config;
    if !config.limits_erase || !config.archiving || config.archive_messages == 0 {
        return;
    }

    let last = last_hidden(existing, Retention { since: None, messages_max: Some(config.archive_messages.into()) });
    forget(existing, |message| place_of(&message.stanza_id).is_some_and(|index| index <= last));
}

/// The log index of the newest history message that `retention` keeps from newcomers; 0 if there is none.
pub(crate) fn last_hidden(existing: &RoomState, retention: Retention) -> u64 {
    let history = &existing.history;
    let excess = retention.messages_max.map_or(0, |max| (history.len() as u64).saturating_sub(max));
    let is_old = |time: Timestamp| Some(time) < retention.since;

    // The history of a quiet room stays encoded.
    if excess == 0 && !history.oldest_time().is_some_and(is_old) {
        return 0;
    }
    let hidden = history.iter().zip(0..).filter(|(message, position)| *position < excess || is_old(message.time));
    hidden.filter_map(|(message, _)| place_of(&message.stanza_id)).max().unwrap_or(0)
}

impl Room {
    /// Builds a change that deletes the history messages older than `before`; `None` if there are none. Otherwise a quiet room
    /// would keep old messages, because no new ones push them out.
    pub fn history_expiry(&self, before: Timestamp) -> Option<Change> {
        let oldest = self.existing.as_deref()?.history.oldest_time()?;
        (oldest < before).then_some(Change::TrimHistory(before))
    }
}

pub(crate) fn apply_trim(room: &mut Room, before: Timestamp) -> Vec<Effect> {
    room.existing.iter_mut().for_each(|existing| forget(existing, |message| message.time < before));
    Vec::new()
}

/// Whether the room may have dropped old messages from its history. True if the history is at its length limit, or above half its
/// size limit.
pub(crate) fn is_full(existing: &RoomState) -> bool {
    existing.history.len() >= existing.config.history_length as usize || existing.derived.history_bytes > HISTORY_BYTES_MAX / 2
}

/// Drops the oldest messages until the history fits both the room's `history_length` and `HISTORY_BYTES_MAX`.
pub(crate) fn trim(existing: &mut RoomState) {
    while existing.history.len() > existing.config.history_length as usize || existing.derived.history_bytes > HISTORY_BYTES_MAX {
        let forgotten = existing.history.peek().map_or(0, |message| message.content.as_str().len());
        debug_assert!(!existing.history.is_empty(), "{} bytes are counted in an empty history", existing.derived.history_bytes);
        existing.derived.history_bytes -= forgotten;
        if !existing.history.dequeue_mut() {
            return;
        }
    }
}
