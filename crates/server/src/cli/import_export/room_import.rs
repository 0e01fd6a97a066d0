//! Imports the files of rooms. Each is read twice: to check it whole, and to send it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use conclave_daemon::admin::IMPORT_BYTES_MAX;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::import_export::{
    ImportMessages, ImportRoom, ImportSettings, ImportStep, PartEnd, RoomImport,
};
use conclave_daemon::args::WhichNode;
use conclave_muc::import_export::{ImportedMessage, RoomHead};
use conclave_node::locks::Locked;
use conclave_xmpp::BareJid;
use conclave_xmpp::archive::file_retractions::is_wiped;
use indicatif::ProgressBar;

use super::archive_import::{ArchiveCheck, ArchivePlan, ArchiveSender, Batch, Checked, Destination, PresentArchive};
use super::export::read_page;
use super::report::{Fate, Kind, Remark, Report};
use super::room_file::RoomReader;
use super::{Failure, ask, in_parallel, progress};

const HELD_BACK: &str = "what would undo a later decision. The rest of the room is imported; --widen imports this too";

const WIDENED: &str = "--widen undoes these later decisions";

const MERGED: &str = "the room keeps its options and affiliations, so its present readers can read the added messages too";

const WITHOUT_SENDERS: &str = "messages do not name the account of their sender, so a purge finds them only by `--nick`";

/// What the operator has chosen for the rooms.
#[derive(Clone, Copy)]
pub(super) struct RoomChoices {
    pub widens: bool,
    pub merges: bool,
}

/// The rooms that have passed the check.
pub(super) struct CheckedRooms<'a> {
    node: &'a WhichNode,
    report: &'a Report,
    choices: RoomChoices,
    rooms: Vec<CheckedRoom<'a>>,
}

struct CheckedRoom<'a> {
    path: &'a Path,
    jid: BareJid,
    fate: Fate,
    gains: Vec<String>,
    messages: ArchivePlan,
}

/// Takes the batches of one room.
struct RoomDestination<'a> {
    node: &'a WhichNode,
    report: &'a Report,
    bar: &'a ProgressBar,
    room: &'a BareJid,
    shows_jids: bool,
}

/// Fails if the rooms together exceed `rooms_max`.
pub(super) fn check<'a>(
    node: &'a WhichNode,
    terms: &ImportSettings,
    files: &'a [PathBuf],
    choices: RoomChoices,
    report: &'a Report,
) -> Result<CheckedRooms<'a>, CliError> {
    let (bar, by_jid) = (progress::bar("checking rooms", files.len() as u64), Mutex::new(BTreeMap::<_, Vec<_>>::new()));
    in_parallel(bar.wrap_iter(files.iter()), |path| {
        let opened = RoomReader::open(path).map_err(Failure::from);
        let Some((mut head, reader)) = report.settle(Kind::Rooms, path.display(), opened)? else { return Ok(()) };
        head.jid = head.jid.spelt_like(terms.room_domains()).to_bare();
        let name = format!("{} ({})", head.jid, path.display());
        let checked = report.settle(Kind::Rooms, name, check_room(node, terms, (path, &head, reader), choices, report))?;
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
    Ok(CheckedRooms { node, report, choices, rooms })
}

fn check_limit(setting: &str, needed: u64, left: u64) -> Result<(), CliError> {
    match needed.saturating_sub(left) {
        0 => Ok(()),
        excess => Err(CliError::Refused(format!(
            "nothing was imported, because the files would exceed `{setting}` by {excess}; raise it with `conclave settings set`"
        ))),
    }
}

fn check_room<'a>(
    node: &WhichNode,
    terms: &ImportSettings,
    (path, head, reader): (&'a Path, &RoomHead, RoomReader),
    choices: RoomChoices,
    report: &Report,
) -> Result<CheckedRoom<'a>, Failure> {
    if terms.room_domains().all(|ours| ours != head.jid.domain()) {
        let domains = Vec::from_iter(terms.room_domains()).join(" and ");
        return Err(format!("the rooms of this cluster are at {domains}, and domains cannot be renamed").into());
    }
    let present = take_step(node, head, ImportStep::Check, choices)?;
    if !present.is_kept && reader.is_empty() && !head.has_archiving_field() {
        let text = "the file does not say whether the room had an archive, and it gets one here; `conclave room set ROOM \
                    enablearchiving=0` turns it off";
        report.note(Remark::Warning, &head.jid, text);
    }

    if !present.is_kept && head.has_limits() {
        let text = "`archivedays` or `archivemessages` hides the room's older messages, and erases them after `undo_hours`; set \
                    both to 0 to keep them";
        report.note(Remark::Warning, &head.jid, text);
    }

    let archive = read_archive(node, &head.jid, &present, !reader.is_empty())?;
    let check = ArchiveCheck::new(head.jid.to_string(), Kind::Messages, archive, terms, report);
    let messages = check_messages(&head.jid, reader, check, report)?;
    if present.is_kept && messages.count > 0 {
        report.note(Remark::Warning, &head.jid, MERGED);
    }

    present.losses.iter().for_each(|loss| report.note(Remark::Omission, &head.jid, loss));
    for danger in &present.dangers {
        report.note(Remark::Refusal, &head.jid, format!("{danger}. The room stays hidden and members-only"));
    }
    for held in &present.held_back {
        let (remark, text) = if choices.widens { (Remark::Warning, WIDENED) } else { (Remark::Refusal, HELD_BACK) };
        report.note(remark, format!("{}: {held}", head.jid), text);
    }

    let fate = match present {
        RoomImport { is_new: true, .. } => Fate::New,
        RoomImport { differs: false, .. } if messages.is_empty() => Fate::Unchanged,
        _ => Fate::Changed,
    };
    Ok(CheckedRoom { path, jid: head.jid.clone(), fate, gains: present.gains, messages })
}

/// Reads the room's messages only if that `is_needed`.
fn read_archive(node: &WhichNode, room: &BareJid, present: &RoomImport, is_needed: bool) -> Result<PresentArchive, Failure> {
    let mut archive = PresentArchive::default();
    archive.live = (!present.is_closed).then(|| PartEnd { last: present.last.clone(), time: present.last_time });
    archive.older = present.older.clone().unwrap_or_default();
    archive.merges = present.is_kept;
    archive.limits = present.limits;

    let mut next = (is_needed && !present.is_new).then(String::new);
    while next.is_some() {
        let page = read_page(node, room, next)?;
        page.results.into_iter().for_each(|result| archive.add(result));
        next = page.next;
    }
    Ok(archive)
}

fn check_messages(
    room: &BareJid,
    mut reader: RoomReader,
    mut check: ArchiveCheck,
    report: &Report,
) -> Result<ArchivePlan, String> {
    let mut without_senders = 0;
    while let Some(result) = reader.next_result()? {
        let read = ImportedMessage::of_result(room, &result, false).map_err(|why| why.to_string());
        let lacks_sender = read.as_ref().is_ok_and(|read| read.message.nick.is_some() && read.sender.is_none());

        let read = read.map(|read| Checked { time: read.message.time, content_bytes: read.message.content.as_str().len() });
        if let Err(why) = check.add(&result, read) {
            let place = reader.here(format!("id {:.64}", result.attribute("id").unwrap_or_default()));
            report.refuse(Kind::Messages, format!("{room}, {place}"), why);

            let text = "a later run cannot put a message between others; correct the refused ones before the first import";
            report.note(Remark::Warning, room, text);
            continue;
        }

        without_senders += u64::from(lacks_sender && !is_wiped(&result));
        report.links.count(&result);
        ImportedMessage::losses(&result).into_iter().for_each(|loss| report.note(Remark::Omission, room, loss));
    }

    let plan = check.finish();
    if without_senders > 0 && plan.count > 0 {
        report.note(Remark::Warning, format!("{room}: {without_senders}"), WITHOUT_SENDERS);
    }
    Ok(plan)
}

fn take_step(node: &WhichNode, head: &RoomHead, step: ImportStep, choices: RoomChoices) -> Result<RoomImport, Failure> {
    let RoomChoices { widens, merges } = choices;
    let time = head.time.map(|time| time.0);
    let request = ImportRoom { room: head.jid.to_string(), head: head.to_element().to_string(), step, time, widens, merges };
    // JSON can double the size.
    if request.head.len() >= IMPORT_BYTES_MAX / 2 {
        return Err(format!("the room has more than {} bytes without its archive", IMPORT_BYTES_MAX / 2).into());
    }
    ask(node, &request)
}

impl CheckedRooms<'_> {
    /// Fails unless the archives take the rooms' messages, and `other_bytes` too.
    pub fn check_space(&self, terms: &ImportSettings, other_bytes: u64) -> Result<(), CliError> {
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
            self.report.count(Kind::Messages, Fate::Retracted, room.messages.retracted_count());
        }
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
        let shows_jids = take_step(self.node, &head, ImportStep::Begin, self.choices)?.shows_jids;

        if !room.messages.is_empty() {
            let destination = RoomDestination { node: self.node, report: self.report, bar, room: &room.jid, shows_jids };
            let mut sender = ArchiveSender::new(&room.messages, destination);
            while let Some(result) = reader.next_result()? {
                sender.add(result)?;
            }
            sender.finish()?;
            self.report.count(Kind::Messages, Fate::Retracted, room.messages.retracted_count());
        }

        take_step(self.node, &head, ImportStep::Finish, self.choices).map(drop)
    }
}

impl Destination for RoomDestination<'_> {
    fn append(&mut self, Batch { is_older, after, results, count }: Batch) -> Result<(), Failure> {
        let (room, shows_jids) = (self.room.to_string(), self.shows_jids);
        ask(self.node, &ImportMessages { room, after, shows_jids, results, is_older, retracted: Vec::new() })?;

        self.report.count(Kind::Messages, Fate::New, count as u64);
        self.bar.inc(count as u64);
        Ok(())
    }

    fn retract(&mut self, retracted: Vec<String>) -> Result<(), Failure> {
        ask(self.node, &ImportMessages { room: self.room.to_string(), retracted, ..ImportMessages::default() }).map(drop)
    }
}
