//! Gives the messages of an archive strictly rising stamps, and filters by them. A stamp follows from the order of the records, so
//! it is the same at each replica, and old and imported messages have one too.

use super::joined::LIVE;
use super::{ArchiveRecord, Joined, MessageSource, Placed, Selection, Wanted};
use crate::Stamp;

/// The stamp of one message.
pub(super) fn stamp<S: MessageSource>(record: &Placed<S::Record>, source: &Joined<S>) -> Result<Stamp, S::Damage> {
    Ok(stamp_among(record, &source.ties_of(record)?))
}

/// The stamps of a page, the oldest first. It must not lack any message between its ends.
pub(super) fn stamps<S: MessageSource>(page: &[Placed<S::Record>], source: &Joined<S>) -> Result<Vec<Stamp>, S::Damage> {
    let mut stamps = Vec::with_capacity(page.len());
    for burst in page.chunk_by(|one, next| one.time() == next.time()) {
        let may_be_cut = stamps.is_empty() || stamps.len() + burst.len() == page.len();
        let tied = match may_be_cut {
            true => source.ties_of(&burst[0])?,
            false => burst.iter().map(ArchiveRecord::index).collect(),
        };
        stamps.extend(burst.iter().map(|record| stamp_among(record, &tied)));
    }
    Ok(stamps)
}

/// The first of several messages gets microseconds too, so that the stamps also sort as text.
fn stamp_among(record: &impl ArchiveRecord, tied: &[u64]) -> Stamp {
    match tied {
        [] | [_] => record.time().into(),
        _ => Stamp::tied(record.time(), tied.partition_point(|index| *index < record.index())),
    }
}

/// Narrows `wanted` to the query's `start` and `end`. A source knows only milliseconds, so a bound within one becomes a position.
pub(super) fn within_times<S: MessageSource>(
    mut wanted: Wanted,
    selection: &Selection,
    source: &Joined<S>,
) -> Result<Wanted, S::Damage> {
    wanted.since = selection.since.map(|start| start.time);
    wanted.until = selection.until.map(|end| end.time);

    if let Some(Stamp { time, microseconds: Some(skipped @ 1..) }) = selection.since {
        match source.positions_at(time)?.get(skipped) {
            // Where the times of the parts overlap, a position would cut off messages of the other part.
            Some(LIVE..) if has_any(source, Wanted { before: Some(LIVE), since: Some(time.plus(1)), ..Wanted::default() })? => {}
            Some(first) => wanted.after = wanted.after.max(first.checked_sub(1)),
            None => wanted.since = Some(time.plus(1)),
        }
    }

    if let Some(Stamp { time, microseconds: Some(last) }) = selection.until
        && let Some(&beyond) = source.positions_at(time)?.get(last + 1)
        && (beyond >= LIVE || !has_any(source, Wanted { after: Some(LIVE), until: Some(time.minus(1)), ..Wanted::default() })?)
    {
        wanted.before = Some(wanted.before.map_or(beyond, |before| before.min(beyond)));
    }
    Ok(wanted)
}

fn has_any<S: MessageSource>(source: &Joined<S>, range: Wanted) -> Result<bool, S::Damage> {
    Ok(!source.page(&Wanted { max: 1, ..range })?.messages.is_empty())
}
