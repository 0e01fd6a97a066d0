//! Imports the files of rooms. Each is read twice: to check it whole, and to send it.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use conclave_muc::moving::{BATCH_MESSAGES_MAX, ImportedMessage, RoomHead};
use conclave_node::locks::Locked;
use conclave_node::ticks;
use conclave_xmpp::{BareJid, Element, Timestamp, ns};
use indicatif::ProgressBar;

use super::report::{Fate, Kind, Remark, Report};
use super::room_file::RoomReader;
use super::{Failure, ask, in_parallel, progress};
use crate::admin::IMPORT_BYTES_MAX;
use crate::admin::call::CliError;
use crate::admin::operations::room_moves::{ImportMessages, ImportRoom, ImportStep, ImportTerms, RoomImport};
use crate::args::WhichNode;

/// A batch is sent when it has this size. The nodes parse a batch as a whole, into several times its size.
pub(super) const BATCH_BYTES: usize = 48 * 1024;

/// About what the archive stores for a message besides its content: ids, addresses, the record's header and its index row.
pub(super) const RECORD_BYTES: u64 = 256;

/// A message's time counts as wrong if it is off by more than this. Less can come from a wrong time zone.
pub(super) const CLOCK_ERROR_MS_MAX: u64 = 24 * 60 * 60 * 1000;

const HELD_BACK: &str = "what would undo a later decision. The rest of the room is imported; --widen imports this too";

const WIDENED: &str = "--widen undoes these later decisions";

/// The rooms that have passed the check.
pub(super) struct CheckedRooms<'a> {
    node: &'a WhichNode,
    report: &'a Report,
    widens: bool,
    rooms: Vec<CheckedRoom<'a>>,
}

struct CheckedRoom<'a> {
    path: &'a Path,
    jid: BareJid,
    fate: Fate,
    gains: Vec<String>,
    /// The stanza id of the last message that the room had.
    last: String,
    messages: NewMessages,
}

/// Which messages of a file the room lacks. Positions count the results of the file from 0.
#[derive(Default)]
struct NewMessages {
    first: u64,
    /// Positions of the refused and duplicate messages to skip, ascending.
    except: Vec<u64>,
    count: u64,
    bytes: u64,
}

/// Fails if the rooms together exceed `rooms_max`.
pub(super) fn check<'a>(
    node: &'a WhichNode,
    terms: &ImportTerms,
    files: &'a [PathBuf],
    widens: bool,
    report: &'a Report,
) -> Result<CheckedRooms<'a>, CliError> {
    let (bar, by_jid) = (progress::bar("checking rooms", files.len() as u64), Mutex::new(BTreeMap::<_, Vec<_>>::new()));
    in_parallel(bar.wrap_iter(files.iter()), |path| {
        let opened = RoomReader::open(path).map_err(Failure::from);
        let Some((mut head, reader)) = report.settle(Kind::Rooms, path.display(), opened)? else { return Ok(()) };
        head.jid = head.jid.spelt_like(terms.room_domains()).to_bare();
        let name = format!("{} ({})", head.jid, path.display());
        let checked = report.settle(Kind::Rooms, name, check_room(node, terms, (path, &head, reader), widens, report))?;
        by_jid.locked().entry(head.jid).or_default().extend(checked);
        Ok(())
    })?;
    let (single, double): (Vec<_>, Vec<_>) =
        std::mem::take(&mut *by_jid.locked()).into_values().partition(|files| files.len() == 1);
    for room in double.iter().flatten() {
        report.refuse(Kind::Rooms, room.path.display(), format!("several files hold {}; keep one", room.jid));
    }
    let rooms: Vec<_> = single.into_iter().flatten().collect();
    let new = rooms.iter().filter(|room| room.fate == Fate::New).count() as u64;
    check_limit("rooms_max", new, terms.rooms_left)?;
    Ok(CheckedRooms { node, report, widens, rooms })
}

pub(super) fn check_limit(setting: &str, needed: u64, left: u64) -> Result<(), CliError> {
    match needed.saturating_sub(left) {
        0 => Ok(()),
        excess => Err(CliError::Refused(format!(
            "nothing was imported, because the files would exceed `{setting}` by {excess}; raise it with `conclave settings set`"
        ))),
    }
}

fn check_room<'a>(
    node: &WhichNode,
    terms: &ImportTerms,
    (path, head, reader): (&'a Path, &RoomHead, RoomReader),
    widens: bool,
    report: &Report,
) -> Result<CheckedRoom<'a>, Failure> {
    if terms.room_domains().all(|ours| ours != head.jid.domain()) {
        let domains = Vec::from_iter(terms.room_domains()).join(" and ");
        return Err(format!("the rooms of this cluster are at {domains}, and domains cannot be renamed").into());
    }
    let present = take_step(node, head, ImportStep::Check, widens)?;
    if reader.is_empty() && !head.has_archiving_field() {
        let text = "the file does not say whether the room had an archive, and it gets one here; `conclave room set ROOM \
                    enablearchiving=0` turns it off";
        report.note(Remark::Warning, &head.jid, text);
    }

    if head.has_limits() {
        let text = "`archivedays` or `archivemessages` hides the room's older messages, and erases them after `undo_hours`; set \
                    both to 0 to keep them";
        report.note(Remark::Warning, &head.jid, text);
    }

    let messages = check_messages(&head.jid, reader, &present, terms, report)?;
    present.losses.iter().for_each(|loss| report.note(Remark::Omission, &head.jid, loss));
    for danger in &present.dangers {
        report.note(Remark::Refusal, &head.jid, format!("{danger}. The room stays hidden and members-only"));
    }
    for held in &present.held_back {
        let (remark, text) = if widens { (Remark::Warning, WIDENED) } else { (Remark::Refusal, HELD_BACK) };
        report.note(remark, format!("{}: {held}", head.jid), text);
    }

    let fate = match present {
        RoomImport { is_new: true, .. } => Fate::New,
        RoomImport { differs: false, .. } if messages.count == 0 => Fate::Unchanged,
        _ => Fate::Changed,
    };
    Ok(CheckedRoom { path, jid: head.jid.clone(), fate, gains: present.gains, last: present.last, messages })
}

/// The new messages follow the room's last one. If the file no longer has that, they are the ones after its time.
fn check_messages(
    room: &BareJid,
    mut reader: RoomReader,
    present: &RoomImport,
    terms: &ImportTerms,
    report: &Report,
) -> Result<NewMessages, String> {
    let (mut new, mut ids, mut time, mut expired) = (NewMessages::default(), HashSet::new(), 0, 0);
    let mut is_after_last = present.last.is_empty();
    for at in 0.. {
        let Some(result) = reader.next_result()? else { break };
        let message = match check_message(room, &result, &mut ids) {
            Ok(ImportedMessage { message, .. }) => message,
            Err(why) => {
                let place = reader.here(format!("id {:.64}", result.attribute("id").unwrap_or_default()));
                report.refuse(Kind::Messages, format!("{room}, {place}"), why);
                report.note(
                    Remark::Warning,
                    room,
                    "a run adds messages only at the end of an archive; correct the refused ones before the first import",
                );
                new.except.push(at);
                continue;
            }
        };
        report.links.count(&result);
        ImportedMessage::losses(&result).into_iter().for_each(|loss| report.note(Remark::Omission, room, loss));
        if message.time.0 + CLOCK_ERROR_MS_MAX < time {
            let text = "messages follow one whose time is over a day later, and get that time; correct it if it is wrong";
            report.note(Remark::Warning, format!("{room}: {}", Timestamp(time)), text);
        }
        time = message.time.0.max(time);
        let is_last = message.stanza_id == present.last;
        if is_last || time < terms.archives_since || (!is_after_last && time <= present.last_time) {
            new = NewMessages { first: at + 1, ..NewMessages::default() };
        } else {
            new.count += 1;
            new.bytes += RECORD_BYTES + message.content.as_str().len() as u64;
        }
        is_after_last |= is_last;
        expired += u64::from(time < terms.archives_since);
    }
    report.count(Kind::Messages, Fate::Skipped, expired);
    report.count(Kind::Messages, Fate::Unchanged, ids.len() as u64 - expired - new.count);
    if expired > 0 {
        report.note(Remark::Loss, format!("{room}: {expired}"), expiry_loss(terms));
    }
    if !is_after_last {
        report.note(
            Remark::Warning,
            room,
            "the file lacks the last message of the earlier import; only messages with a later time are added",
        );
    }
    Ok(new)
}

pub(super) fn expiry_loss(terms: &ImportTerms) -> String {
    format!(
        "messages older than {} days, which no later run adds. To keep them, raise `archive_days` before the first \
         import; 0 keeps all",
        terms.archive_days
    )
}

pub(super) fn check_message(room: &BareJid, result: &Element, ids: &mut HashSet<Box<str>>) -> Result<ImportedMessage, String> {
    let imported = ImportedMessage::of_result(room, result, false).map_err(|why| why.to_string())?;
    // Times never go back in an archive, so all later messages would lose theirs.
    if imported.message.time.0 > ticks::wall_clock().0 + CLOCK_ERROR_MS_MAX {
        return Err("the time of a message is in the future".to_owned());
    }
    let is_new = ids.insert(imported.message.stanza_id.as_str().into());
    is_new.then_some(imported).ok_or_else(|| "an earlier message has the same id".to_owned())
}

pub(super) fn take_step(node: &WhichNode, head: &RoomHead, step: ImportStep, widens: bool) -> Result<RoomImport, Failure> {
    let time = head.time.map(|time| time.0);
    let request = ImportRoom { room: head.jid.to_string(), head: head.to_element().to_string(), step, time, widens };
    // JSON can double the size.
    if request.head.len() >= IMPORT_BYTES_MAX / 2 {
        return Err(format!("the room has more than {} bytes without its archive", IMPORT_BYTES_MAX / 2).into());
    }
    ask(node, &request)
}

impl CheckedRooms<'_> {
    /// Fails unless the archives take the rooms' messages, and `other_bytes` too.
    pub fn check_space(&self, terms: &ImportTerms, other_bytes: u64) -> Result<(), CliError> {
        let bytes: u64 = self.rooms.iter().map(|room| room.messages.bytes).sum();
        check_limit("archive_bytes_max", bytes + other_bytes, terms.archive_bytes_left.unwrap_or(u64::MAX))
    }

    /// Names everybody who gets rights in a room that has been here before.
    pub fn note_gains(&self) {
        for room in &self.rooms {
            room.gains
                .iter()
                .for_each(|gain| self.report.note(Remark::Warning, format!("{}: {gain}", room.jid), "these gain access"));
        }
    }

    /// Counts what [`CheckedRooms::import`] would do.
    pub fn count(&self) {
        for room in &self.rooms {
            self.report.count(Kind::Rooms, room.fate, 1);
            self.report.count(Kind::Messages, Fate::New, room.messages.count);
        }
    }

    /// Whether rooms have passed the check, and equal their files.
    pub fn are_all_unchanged(&self) -> bool {
        !self.rooms.is_empty() && self.rooms.iter().all(|room| room.fate == Fate::Unchanged && room.messages.except.is_empty())
    }

    pub fn import(&self) -> Result<(), CliError> {
        let bar = progress::bar("importing rooms and messages", self.rooms.iter().map(|room| room.messages.count + 1).sum());
        in_parallel(self.rooms.iter(), |room| {
            let imported = if room.fate == Fate::Unchanged { Ok(()) } else { self.import_room(room, &bar) };
            bar.inc(1);
            self.report.settle(Kind::Rooms, &room.jid, imported.map(|()| self.report.count(Kind::Rooms, room.fate, 1))).map(drop)
        })
    }

    fn import_room(&self, room: &CheckedRoom, bar: &ProgressBar) -> Result<(), Failure> {
        let (mut head, mut reader) = RoomReader::open(room.path)?;
        head.jid = head.jid.spelt_like([room.jid.domain()]).to_bare();
        let shows_jids = take_step(self.node, &head, ImportStep::Begin, self.widens)?.shows_jids;
        let (mut after, mut left, mut at) = (room.last.clone(), room.messages.count, 0);
        while left > 0 {
            let mut batch =
                ImportMessages { room: room.jid.to_string(), after: after.clone(), shows_jids, results: String::new() };
            let mut count = 0;
            while count < left.min(BATCH_MESSAGES_MAX as u64) && batch.results.len() < BATCH_BYTES {
                let result = reader.next_result()?.ok_or_else(|| "the file has changed during the import".to_owned())?;
                if at >= room.messages.first && room.messages.except.binary_search(&at).is_err() {
                    result.write(&mut batch.results, ns::CLIENT);
                    result.attribute("id").unwrap_or_default().clone_into(&mut after);
                    count += 1;
                }
                at += 1;
            }
            ask(self.node, &batch)?;
            self.report.count(Kind::Messages, Fate::New, count);
            bar.inc(count);
            left -= count;
        }
        take_step(self.node, &head, ImportStep::Finish, self.widens).map(drop)
    }
}
