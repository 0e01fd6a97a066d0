//! Encodes the requests for pages of the feed, and their answers.

use conclave_meta::Undecodable;
use conclave_xmpp::Timestamp;
use prost::Message;

use super::proto::item::Content;
use super::proto::query::Start;
use super::{decode_event, encode_event, proto};
use crate::feed::{FeedContent, FeedItem, FeedQuery, FeedStart, ShardCursor, ShardPage};
use crate::wire::{Decoded, archive};

pub fn encode_query(query: &FeedQuery) -> Vec<u8> {
    let start = match query.start {
        FeedStart::Oldest => None,
        FeedStart::Now => Some(Start::Now(proto::Nothing {})),
        FeedStart::Applied => Some(Start::Applied(proto::Nothing {})),
        FeedStart::After(cursor) => Some(Start::After(wire_cursor(cursor))),
    };
    proto::Query { start, events_max: query.events_max, bytes_max: query.bytes_max }.encode_to_vec()
}

pub fn decode_query(bytes: &[u8]) -> Decoded<FeedQuery> {
    let query = proto::Query::decode(bytes).map_err(Undecodable::garbled)?;
    let start = match query.start {
        None => FeedStart::Oldest,
        Some(Start::Now(_)) => FeedStart::Now,
        Some(Start::Applied(_)) => FeedStart::Applied,
        Some(Start::After(cursor)) => FeedStart::After(read_cursor(cursor)),
    };
    Ok(FeedQuery { start, events_max: query.events_max, bytes_max: query.bytes_max })
}

pub fn encode_page(page: &ShardPage) -> Vec<u8> {
    proto::Page { items: page.items.iter().map(wire_item).collect(), next: Some(wire_cursor(page.next)) }.encode_to_vec()
}

pub fn decode_page(bytes: &[u8]) -> Decoded<ShardPage> {
    let page = proto::Page::decode(bytes).map_err(Undecodable::garbled)?;
    let items = page.items.into_iter().map(read_item).collect::<Decoded<_>>()?;
    Ok(ShardPage { items, next: read_cursor(page.next.unwrap_or_default()) })
}

fn wire_item(item: &FeedItem) -> proto::Item {
    let content = match &item.content {
        FeedContent::Event(event) => Content::Event(encode_event(event)),
        FeedContent::Lost { first, .. } => Content::FirstLost(*first),
        FeedContent::Reset => Content::Reset(proto::Nothing {}),
    };
    let message = item.sent().and_then(|(_, sent)| sent.message.as_deref()).map(archive::encode);
    proto::Item { cursor: Some(wire_cursor(item.cursor)), content: Some(content), message }
}

fn read_item(encoded: proto::Item) -> Decoded<FeedItem> {
    let cursor = read_cursor(encoded.cursor.unwrap_or_default());
    let content = match encoded.content.ok_or_else(|| Undecodable::lacks("the content of a feed's item"))? {
        Content::Event(event) => FeedContent::Event(decode_event(&event)?),
        Content::FirstLost(first) => FeedContent::Lost { first, last: cursor.number },
        Content::Reset(_) => FeedContent::Reset,
    };

    let mut item = FeedItem { cursor, content };
    if let (Some((room, sent)), Some(message)) = (item.sent_mut(), encoded.message) {
        sent.message = Some(Box::new(archive::decode(&message, room, sent.archive.unwrap_or_default(), cursor.index)?));
    }
    Ok(item)
}

pub(super) fn wire_cursor(ShardCursor { number, index, part, time, is_stored }: ShardCursor) -> proto::Cursor {
    proto::Cursor { number, index, part, time_ms: time.0, is_stored }
}

pub(super) fn read_cursor(proto::Cursor { number, index, part, time_ms, is_stored }: proto::Cursor) -> ShardCursor {
    ShardCursor { number, index, part, time: Timestamp(time_ms), is_stored }
}
