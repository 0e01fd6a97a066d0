//! An import may know a sender only by its nick, and so did a room before feature level 4. A search by account misses those
//! messages, and no index finds them. But they precede all others, so a scan can stop at the first one that Conclave archived itself.

use conclave_muc::archive::place_of;

use crate::admin::message_json::MessageJson;
use crate::admin::operations::archive::MessagePage;

/// Before feature level 4, the ids were shorter.
const ID_DIGITS: usize = 32;

/// A log stays below this index, although a restore moves it to the time in microseconds. Another server's id may consist of
/// hex digits too, but nearly always names a higher one.
const LOG_INDEX_MAX: u64 = 1 << 53;

/// Reduces an unfiltered page to its old messages without an account. The result has no `next` if the old ones end here.
pub(super) fn without_account(mut page: MessagePage) -> MessagePage {
    if let Some(first_new) = page.messages.iter().position(was_archived_when_sent) {
        page.messages.truncate(first_new);
        page.next = None;
    }

    page.messages.retain(|message| message.nick.is_some() && message.jid.is_none() && !message.retracted);
    page
}

/// Keeps the first `max` messages of `nick`.
pub(super) fn of_nick(mut page: MessagePage, nick: &str, max: usize) -> MessagePage {
    page.messages.retain(|message| message.nick.as_deref() == Some(nick));

    if page.messages.len() > max {
        page.messages.truncate(max);
        page.next = page.messages.last().and_then(|last| last.id.clone());
    }
    page
}

fn was_archived_when_sent(message: &MessageJson) -> bool {
    let id = message.id.as_deref().filter(|id| id.len() == ID_DIGITS);
    id.and_then(place_of).is_some_and(|index| index <= LOG_INDEX_MAX)
}

#[cfg(test)]
mod tests {
    use conclave_muc::message_view::MessageView;

    use super::*;

    #[test]
    fn the_ids_of_other_servers_and_of_the_first_levels_count_as_old() {
        let after_restore = format!("{:016x}0123456789abcdef", 1_800_000_000_000_000_u64);
        let cases = [
            ("000000000000002a0123456789abcdef", true),
            (&after_restore, true),
            ("000000000000002a01234567", false),
            ("1700000000123456", false),
            ("0b9f1c527d1e4c0a9a553c1f0e6d2b77", false),
            ("0b9f1c52-7d1e-4c0a-9a55-3c1f0e6d2b77", false),
        ];

        for (id, expected) in cases {
            let message = MessageJson::from(MessageView { id: Some(id.to_owned()), ..MessageView::default() });
            assert_eq!(was_archived_when_sent(&message), expected, "{id}");
        }
    }
}
