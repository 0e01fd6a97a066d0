//! Splits long lists into pages, so that each page fits into one response on the admin socket.

use serde::Serialize;

use super::operations::audit::AuditLine;
use super::operations::bans::BanLine;
use super::operations::invitations::InvitationLine;
use super::operations::names::NameLine;
use super::operations::sessions::SessionLine;
use super::operations::suspensions::AccountLine;
use super::operations::teams::replies::GroupLine;
use super::rooms::{AffiliationLine, IdleRoomLine, ModerationLine, OccupantLine, RoomRow, UserRoomLine};
use super::{ANSWER_BYTES_MAX, AdminResponse};

/// The maximum total size of a page's rows. Half the response limit leaves ample space for the response's other fields.
const ROWS_BYTES_MAX: usize = ANSWER_BYTES_MAX / 2;

/// The maximum number of rows in a page that a room's home lists. The shard decides nothing else meanwhile.
const HOME_ROWS_MAX: usize = 1000;

/// How many rows to ask a home for. The extra row shows whether more follow.
pub(super) const HOME_ROWS_ASKED: usize = HOME_ROWS_MAX + 1;

/// An item of a list that comes in pages.
pub(crate) trait Row: Serialize + Sized {
    /// The sort key, which is also the cursor for the next page.
    fn key(&self) -> &str;
    /// Extracts the rows from a response, and whether more pages follow. `None` if the response is not a list of this row type.
    fn of(response: AdminResponse) -> Option<(Vec<Self>, bool)>;
}

macro_rules! rows {
    ($($row:ident $(.$key:ident)? in $page:ident.$rows:ident,)*) => {$(
        impl Row for $row {
            fn key(&self) -> &str {
                &self$(.$key)?[..]
            }

            fn of(response: AdminResponse) -> Option<(Vec<Self>, bool)> {
                if let AdminResponse::$page { $rows, more } = response { Some(($rows, more)) } else { None }
            }
        }
    )*};
}

rows! {
    RoomRow.room in Rooms.rooms,
    IdleRoomLine.room in IdleRooms.rooms,
    UserRoomLine.room in RoomsOfUser.rooms,
    AffiliationLine.jid in Affiliations.affiliations,
    OccupantLine.nick in Occupants.occupants,
    ModerationLine.id in Moderations.moderations,
    GroupLine.name in Groups.groups,
    SessionLine.jid in Sessions.sessions,
    AccountLine.account in AccountLines.accounts,
    NameLine.account in Names.names,
    InvitationLine.id in Invitations.invitations,
    AuditLine.id in AuditRows.rows,
    BanLine.jid in Bans.bans,
    String in Accounts.accounts,
}

/// Returns one page of the rows whose key is greater than `after`, and whether more rows follow. Assumes that any single row fits
/// a page.
pub(super) fn page<T: Row>(rows: impl IntoIterator<Item = T>, after: Option<&str>) -> (Vec<T>, bool) {
    let mut rows: Vec<T> = rows.into_iter().filter(|row| after.is_none_or(|after| row.key() > after)).collect();
    rows.sort_by(|one, other| one.key().cmp(other.key()));
    let mut bytes = 0;
    let fits = |row: &T| {
        bytes += serde_json::to_vec(row).map_or(0, |json| json.len() + 1);
        bytes <= ROWS_BYTES_MAX
    };
    let count = rows.iter().map(fits).take_while(|fits| *fits).count();
    let more = rows.len() > count;
    rows.truncate(count);
    (rows, more)
}

/// Like [`page`], for the answer of a home that was asked for [`HOME_ROWS_ASKED`] rows.
pub(super) fn page_from_home<T: Row>(rows: impl IntoIterator<Item = T>, after: Option<&str>) -> (Vec<T>, bool) {
    let (mut rows, is_cut) = page(rows, after);
    let more = is_cut || rows.len() > HOME_ROWS_MAX;
    rows.truncate(HOME_ROWS_MAX);
    (rows, more)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_are_as_long_as_an_answer_may_be_and_leave_nothing_out() {
        let all: Vec<String> = (0..100).map(|number| format!("{number:03}{}", "x".repeat(20_000))).collect();
        let (mut got, mut after, mut pages) = (Vec::new(), None, 0);
        loop {
            let (lines, more) = page(all.iter().rev().cloned(), after.as_deref());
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
