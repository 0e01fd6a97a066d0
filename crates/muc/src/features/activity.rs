//! XEP-0502, a room's message rate. The room estimates it from its history, so it needs no counter.

use conclave_xmpp::timestamp::HOUR_MS;
use conclave_xmpp::{Field, FieldKind, Timestamp, ns};

use crate::effect::GroupchatMessage;
use crate::features::history;
use crate::room::RoomState;

const VAR: &str = "{urn:xmpp:muc-activity}message-activity";

/// The period over which messages are counted. XEP-0502 allows up to 72 hours.
const COUNTED_MS: u64 = 24 * HOUR_MS;

/// The minimum period over which the message rate is averaged. Over a shorter period, one burst would give a huge hourly rate.
const COUNTED_MS_MIN: u64 = HOUR_MS / 6;

/// The disco#info field with the room's messages per hour. Only public, persistent rooms that anyone may join publish it
/// (XEP-0502 §4.1, §11).
pub(crate) fn field(existing: &RoomState, now: Timestamp) -> Option<Field> {
    let config = &existing.config;
    let tells = config.public && config.persistent && config.is_open_to_all() && config.history_length > 0;
    tells.then(|| {
        let value = format!("{:.2}", per_hour(existing, now));
        Field::new(FieldKind::TextSingle, VAR, &value).label("Messages per hour")
    })
}

/// The room's messages per hour, averaged over the last day. A busy room's history may not reach back a whole day. Then the
/// average covers only the span of the history.
fn per_hour(existing: &RoomState, now: Timestamp) -> f64 {
    let day_ago = now.minus(COUNTED_MS);
    // Directories ask every public room, and should not leave all histories decoded.
    let messages = existing.history.to_queue();
    let oldest = messages.peek().filter(|_| history::is_full(existing));
    let since = oldest.map_or(day_ago, |oldest| oldest.time.max(day_ago));
    let counted = messages.iter().filter(|message| message.time > since && is_new_text(message)).count();
    let hours = now.0.saturating_sub(since.0).max(COUNTED_MS_MIN) as f64 / HOUR_MS as f64;
    counted as f64 / hours
}

/// Whether a message has a body and is not a correction (XEP-0502 §5). A substring search for the tags is safe, because `<` in
/// text is escaped.
fn is_new_text(message: &GroupchatMessage) -> bool {
    let content = message.content.as_str();
    let corrects = content.contains(&format!("<replace xmlns='{}'", ns::CORRECT));
    (content.contains("<body>") || content.contains("<body ")) && !corrects
}
