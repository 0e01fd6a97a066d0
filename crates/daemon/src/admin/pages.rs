//! Splits long lists into pages, so that each page fits into one response on the admin socket.

use serde::de::{DeserializeOwned, Error};
use serde::ser::SerializeMap;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::ANSWER_BYTES_MAX;

/// The maximum total size of a page's rows. Half the response limit leaves ample space for the response's other fields.
const ROWS_BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;

/// The maximum number of rows in a page that a room's home lists. The shard decides nothing else meanwhile.
const HOME_ROWS_MAX: usize = 1000;

/// How many rows to ask a home for. The extra row shows whether more follow.
pub(super) const HOME_ROWS_ASKED: usize = HOME_ROWS_MAX + 1;

/// An item of a list that comes in pages.
pub trait Row: Serialize {
    /// The JSON field that has the rows.
    const FIELD: &str;

    /// The sort key, which is also the cursor for the next page.
    fn key(&self) -> &str;
}

/// Implements [`Row`], as in `row!(BanRow.jid in "bans")`.
macro_rules! row {
    ($row:ident $(.$key:ident)? in $field:literal) => {
        impl $crate::admin::pages::Row for $row {
            const FIELD: &str = $field;

            fn key(&self) -> &str {
                &self$(.$key)?[..]
            }
        }
    };
}

pub(super) use row;

pub struct Page<T> {
    pub rows: Vec<T>,
    /// Whether another page follows.
    pub more: bool,
}

impl<T: Row> Page<T> {
    /// Truncates the page to `limit` rows. If more rows follow, returns the `after` cursor for the next page.
    pub(crate) fn shorten(&mut self, limit: usize) -> Option<String> {
        self.more |= self.rows.len() > limit;
        self.rows.truncate(limit);
        self.rows.last().filter(|_| self.more).map(|row| row.key().to_owned())
    }

    pub(super) fn map<U>(self, convert: fn(T) -> U) -> Page<U> {
        Page { rows: self.rows.into_iter().map(convert).collect(), more: self.more }
    }
}

impl<T: Row> Serialize for Page<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut fields = serializer.serialize_map(Some(2))?;
        fields.serialize_entry(T::FIELD, &self.rows)?;
        fields.serialize_entry("more", &self.more)?;
        fields.end()
    }
}

impl<'de, T: Row + DeserializeOwned> Deserialize<'de> for Page<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Page<T>, D::Error> {
        let fields = Value::deserialize(deserializer)?;
        let rows = Vec::deserialize(&fields[T::FIELD]).map_err(Error::custom)?;
        let more = bool::deserialize(&fields["more"]).map_err(Error::custom)?;
        Ok(Page { rows, more })
    }
}

/// Returns one page of the rows whose key is greater than `after`. Assumes that any single row fits a page.
pub(super) fn page<T: Row>(rows: impl IntoIterator<Item = T>, after: Option<&str>) -> Page<T> {
    let mut rows = sorted_after(rows, after);

    let mut bytes = 0;
    let mut json = Vec::new();
    let fits = |row: &T| {
        json.clear();
        bytes += serde_json::to_writer(&mut json, row).map_or(0, |()| json.len() + 1);
        bytes <= ROWS_BYTES_MAX
    };
    let count = rows.iter().map(fits).take_while(|fits| *fits).count();
    let more = rows.len() > count;
    rows.truncate(count);
    Page { rows, more }
}

/// Like [`page`], for the answer of a home that was asked for [`HOME_ROWS_ASKED`] rows.
pub(super) fn page_from_home<T: Row>(rows: impl IntoIterator<Item = T>, after: Option<&str>) -> Page<T> {
    let mut page = page(rows, after);
    page.shorten(HOME_ROWS_MAX);
    page
}

/// Like [`page_from_home`], for rows whose JSON has at most `bytes_max` bytes in all. If that fits, it measures no row.
pub(super) fn bounded_page_from_home<T: Row>(
    rows: impl IntoIterator<Item = T>,
    after: Option<&str>,
    bytes_max: usize,
) -> Page<T> {
    if bytes_max > ROWS_BYTES_MAX {
        return page_from_home(rows, after);
    }

    let mut page = Page { rows: sorted_after(rows, after), more: false };
    page.shorten(HOME_ROWS_MAX);
    page
}

fn sorted_after<T: Row>(rows: impl IntoIterator<Item = T>, after: Option<&str>) -> Vec<T> {
    let mut rows: Vec<T> = rows.into_iter().filter(|row| after.is_none_or(|after| row.key() > after)).collect();
    rows.sort_by(|one, other| one.key().cmp(other.key()));
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_as_long_as_an_answer_may_be_and_leave_nothing_out() {
        let all: Vec<String> = (0..100).map(|number| format!("{number:03}{}", "x".repeat(20_000))).collect();
        let (mut got, mut after, mut pages) = (Vec::new(), None, 0);
        loop {
            let Page { rows: lines, more } = page(all.iter().rev().cloned(), after.as_deref());
            assert!(!lines.is_empty() && serde_json::to_vec(&lines).unwrap().len() < ANSWER_BYTES_MAX);
            after = lines.last().cloned();
            got.extend(lines);
            pages += 1;
            if !more {
                break;
            }
        }
        assert_eq!((got, pages), (all, 4));
    }
}
