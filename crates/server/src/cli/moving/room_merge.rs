//! `conclave import --merge`. Archives are append-only, so the command adds older messages by importing the whole room again.
//!
//! The steps for one room are: save its head, close it, export it, write the union with the file, move the room to the trash,
//! and import the union. The saved files stay until the import has ended, so a repeated command continues after any step.

use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::path::{Path, PathBuf};

use conclave_muc::moving::{ImportedMessage, RoomHead};
use conclave_node::{seed, ticks};
use conclave_xmpp::{BareJid, Element, Timestamp, ns};

use super::export::{read_head, write_room};
use super::folder::{ROOMS, path_of};
use super::report::{Fate, Kind, Remark, Report};
use super::room_file::{RoomReader, RoomWriter};
use super::room_import::{self, RECORD_BYTES, check_limit, check_message, expiry_loss, take_step};
use super::{Failure, ask};
use crate::admin::call::CliError;
use crate::admin::operations::affiliations::RoomModerations;
use crate::admin::operations::cluster::GetClusterStatus;
use crate::admin::operations::occupants::{RoomKick, RoomOccupants};
use crate::admin::operations::room_moves::{ImportStep, ImportTerms, ROOM_IN_USE};
use crate::admin::operations::rooms::{RoomDestroy, RoomOptions, RoomSet, RoomShow};
use crate::admin::operations::trash::TrashItems;
use crate::admin::rooms::OptionLine;
use crate::args::WhichNode;
use crate::cli::bulk::NodeDisk;
use crate::cli::listing;

/// The folder for the files of the steps, inside the import's folder.
const WORK: &str = "merging";

const ARCHIVE_LIMITS: [&str; 2] = ["archivedays", "archivemessages"];

/// The options that close a room. The last two are its password.
const CLOSING: [&str; 4] = ["persistentroom", "keeparchive", "passwordprotectedroom", "roomsecret"];

/// Begins the password of a closed room.
const PASSWORD_PREFIX: &str = "merging-";

const REASON: &str = "The room is getting its older messages back. Join it again in a moment.";

const WARNING: &str = "the room's present readers can read the older messages too. The room keeps its options and \
affiliations. It loses its invitation links, hats, mutes and groups. Authors can no longer retract their earlier messages";

const RETRACTED: &str = "messages that were retracted or purged here. No merge brings them back, but the file has their text";

/// The files of rooms, by the way in which they are imported.
pub(super) struct RoomFiles {
    pub merges: Vec<Merge>,
    /// Those for an ordinary import.
    pub others: Vec<PathBuf>,
}

/// A room that has passed the check.
pub(super) struct Merge {
    room: BareJid,
    file: PathBuf,
    work: Work,
}

/// What is left to do for a room.
enum Work {
    Whole {
        added: u64,
    },
    /// An earlier run has done all other steps.
    Import,
}

pub(super) struct RoomMerger<'a> {
    node: &'a WhichNode,
    terms: &'a ImportTerms,
    report: &'a Report,
    disk: NodeDisk,
    work: PathBuf,
    widens: bool,
}

/// What the file of a step holds.
#[derive(Clone, Copy)]
enum Stage {
    /// The room's head from before it was closed.
    Head,
    /// The room as it is now.
    Present,
    /// A union that is only counted.
    Trial,
    /// The union to import.
    Union,
}

/// The size of a union.
#[derive(Default)]
struct Union {
    /// The messages that the room lacks.
    added: u64,
    bytes: u64,
    /// The messages that it lacks too, but that are older than `archive_days`.
    expired: u64,
    /// The messages of which the room has only a tombstone.
    retracted: u64,
}

/// A file, with its next message.
struct Source {
    reader: RoomReader,
    next: Option<Message>,
}

struct Message {
    result: Element,
    id: String,
    time: Timestamp,
    bytes: u64,
    is_tombstone: bool,
}

impl<'a> RoomMerger<'a> {
    pub fn new(
        node: &'a WhichNode,
        terms: &'a ImportTerms,
        folder: &Path,
        widens: bool,
        report: &'a Report,
    ) -> Result<Self, CliError> {
        Ok(RoomMerger { node, terms, report, disk: NodeDisk::of(node)?, work: folder.join(WORK), widens })
    }

    /// Finds the rooms that lack messages of their files. Changes no room.
    pub fn check(&self, files: Vec<PathBuf>) -> Result<RoomFiles, CliError> {
        let mut found = RoomFiles { merges: Vec::new(), others: Vec::new() };
        for file in files {
            let Some(room) = self.room_to_merge(&file)? else {
                found.others.push(file);
                continue;
            };

            let checked = self.check_room(&room, &file);
            self.delete(&room, &[Stage::Present, Stage::Trial]);
            if let Some(work) = self.report.settle(Kind::Rooms, &room, checked)?.flatten() {
                found.merges.push(Merge { room, file, work });
            }
        }
        Ok(found)
    }

    /// Counts what [`RoomMerger::merge`] would do.
    pub fn count(&self, merges: &[Merge]) -> Result<(), CliError> {
        for Merge { room, work, .. } in merges {
            if let Work::Whole { added } = work {
                self.report.count(Kind::Rooms, Fate::Changed, 1);
                self.report.count(Kind::Messages, Fate::New, *added);
            } else {
                self.report.settle(Kind::Rooms, room, self.import(room, true))?;
            }
        }
        Ok(())
    }

    pub fn merge(&self, merges: &[Merge]) -> Result<(), CliError> {
        for merge in merges {
            let merged = self.merge_room(merge);
            self.delete(&merge.room, &[Stage::Present]);
            self.report.settle(Kind::Rooms, &merge.room, merged)?;
        }
        Ok(())
    }

    /// `None` if the room does not exist here. The ordinary import also says what is wrong with a file or its address.
    fn room_to_merge(&self, file: &Path) -> Result<Option<BareJid>, CliError> {
        let Ok((head, _)) = RoomReader::open(file) else { return Ok(None) };
        let room = head.jid.spelt_like(self.terms.room_domains()).to_bare();

        match self.exists(&room) {
            Ok(exists) => Ok((exists || self.path(&room, Stage::Union).exists()).then_some(room)),
            Err(Failure::Refused(_)) => Ok(None),
            Err(Failure::Fatal(error)) => Err(error),
        }
    }

    /// `None` if the file adds nothing.
    fn check_room(&self, room: &BareJid, file: &Path) -> Result<Option<Work>, Failure> {
        if self.is_import_begun(room)? {
            return Ok(Some(Work::Import));
        }

        let head = self.open_head(room)?;
        self.check_head(&head)?;
        let trial = self.unite(&head, file, Stage::Trial)?;
        self.note_skipped(room, trial.expired, Remark::Loss, &expiry_loss(self.terms));
        self.note_skipped(room, trial.retracted, Remark::Omission, RETRACTED);

        let is_closed = self.path(room, Stage::Head).exists();
        if trial.added == 0 && !is_closed {
            self.report.count(Kind::Rooms, Fate::Unchanged, 1);
            return Ok(None);
        }

        check_limit("archive_bytes_max", trial.bytes, self.terms.archive_bytes_left.unwrap_or(u64::MAX))?;
        self.report.note(Remark::Warning, room, WARNING);
        self.note_mutes(room)?;
        Ok(Some(Work::Whole { added: trial.added }))
    }

    /// The moderation log has the last change of each account's role.
    fn note_mutes(&self, room: &BareJid) -> Result<(), Failure> {
        let log = listing::all(self.node, |after| RoomModerations { room: room.to_string(), after })?;
        let last = BTreeMap::from_iter(log.iter().filter(|line| line.role.is_some()).map(|line| (&line.jid, line)));

        let now = ticks::unix_seconds().0;
        for line in last.into_values() {
            if line.role.as_deref() == Some("visitor") && line.until.is_some_and(|until| until > now) {
                self.report.note(Remark::Warning, format!("{room}: {}", line.jid), "the merge ends these mutes");
            }
        }
        Ok(())
    }

    fn note_skipped(&self, room: &BareJid, count: u64, remark: Remark, text: &str) {
        if count > 0 {
            self.report.count(Kind::Messages, Fate::Skipped, count);
            self.report.note(remark, format!("{room}: {count}"), text);
        }
    }

    fn merge_room(&self, Merge { room, file, work }: &Merge) -> Result<(), Failure> {
        if let Work::Whole { .. } = work {
            // The check may be long ago, and an owner may have set a limit since.
            let head = self.open_head(room)?;
            self.check_head(&head)?;
            RoomWriter::create(&self.folder(Stage::Head), &head, &self.disk)?.keep()?;
            self.close(room)?;

            // Somebody may have been banned since the head was read.
            let head = self.open_head(room)?;
            self.unite(&head, file, Stage::Union)?;
            self.trash(room)?;
        }

        self.import(room, false)
    }

    /// Whether an earlier run has moved the room to the trash, and nobody has used the address since.
    fn is_import_begun(&self, room: &BareJid) -> Result<bool, Failure> {
        let Ok((head, _)) = RoomReader::open(&self.path(room, Stage::Union)) else { return Ok(false) };
        if self.path(room, Stage::Head).exists() {
            return Ok(!self.exists(room)?);
        }

        match take_step(self.node, &head, ImportStep::Check, self.widens) {
            Ok(_) => Ok(true),
            Err(Failure::Refused(_)) => Ok(false),
            Err(fatal) => Err(fatal),
        }
    }

    /// The present head of the room, without what this or an earlier run has changed to close it.
    fn open_head(&self, room: &BareJid) -> Result<RoomHead, Failure> {
        let head = RoomHead { time: Some(ticks::wall_clock()), ..read_head(self.node, room)? };
        let saved = self.path(room, Stage::Head);
        if !saved.exists() {
            return Ok(head);
        }

        let (before, _) = RoomReader::open(&saved)?;
        Ok(RoomHead { form: reopened(head.form, before.form), ..head })
    }

    /// Fails if the import would refuse the head, or if the merge would erase messages that a limit only hides.
    fn check_head(&self, head: &RoomHead) -> Result<(), Failure> {
        match take_step(self.node, head, ImportStep::Check, self.widens) {
            Err(Failure::Refused(text)) if text == ROOM_IN_USE => {}
            checked => drop(checked?),
        }

        // The imported room's limits would erase, even if the present ones are from before feature level 22.
        let options = ask(self.node, &RoomOptions(RoomShow { room: head.jid.to_string() }))?.options;
        let is_limited = |option: &OptionLine| ARCHIVE_LIMITS.contains(&option.name.as_str()) && option.values != ["0"];
        if options.iter().any(is_limited) {
            return Err(format!(
                "the merge would erase what the room's limits hide; first set {} to 0",
                ARCHIVE_LIMITS.join(" and ")
            )
            .into());
        }

        if !self.terms.has_trash {
            return Ok(());
        }

        // Only all nodes together know what `archive_days` hides.
        let nodes = ask(self.node, &GetClusterStatus {})?.nodes;
        if let Some(away) = nodes.iter().find(|line| line.is_away()) {
            return Err(format!("no answer from node {}; start or remove it, and try again", away.node).into());
        }

        let trash = listing::all(self.node, |after| TrashItems { after, ..TrashItems::default() })?;
        if trash.iter().any(|item| item.id == "archive_days" && item.bytes > 0) {
            return Err("the merge would erase what `archive_days` hides; first undo or erase that in the trash"
                .to_owned()
                .into());
        }
        Ok(())
    }

    /// Nobody knows the password, so no message can come between the export and the end of the room.
    fn close(&self, room: &BareJid) -> Result<(), Failure> {
        let password = format!("{PASSWORD_PREFIX}{}", hex::encode(&seed::fresh()[..16]));
        let options = CLOSING.into_iter().zip(["1", "0", "1", &password]);
        let options = options.map(|(name, value)| (name.to_owned(), vec![value.to_owned()])).collect();
        ask(self.node, &RoomSet { room: room.to_string(), options })?;

        for occupant in listing::all(self.node, |after| RoomOccupants { room: room.to_string(), after, parked: false })? {
            let kick = RoomKick { room: room.to_string(), nick: occupant.nick, reason: Some(REASON.to_owned()) };
            // The occupant may have left meanwhile.
            if let Err(fatal @ Failure::Fatal(_)) = ask(self.node, &kick) {
                return Err(fatal);
            }
        }
        Ok(())
    }

    fn trash(&self, room: &BareJid) -> Result<(), Failure> {
        let reason = Some(REASON.to_owned());
        ask(self.node, &RoomDestroy { room: room.to_string(), reason, alternate: None, idle_days: None, now: false }).map(drop)
    }

    fn import(&self, room: &BareJid, is_dry_run: bool) -> Result<(), Failure> {
        let union = [self.path(room, Stage::Union)];
        let checked = room_import::check(self.node, self.terms, &union, self.widens, self.report)?;
        checked.check_space(self.terms, 0)?;
        if is_dry_run {
            checked.count();
            return Ok(());
        }

        self.delete(room, &[Stage::Head]);
        checked.import()?;

        // Until the room has all messages, the union may be their only copy.
        let (head, _) = RoomReader::open(&union[0])?;
        if room_import::check(self.node, self.terms, &union, self.widens, &Report::default())?.are_all_unchanged() {
            self.delete(room, &[Stage::Union]);
            return Ok(());
        }
        Err(format!("{} is not whole yet; keep {}, and repeat the command", head.jid, self.work.display()).into())
    }

    /// Writes the room's messages and those of `file`, in the order of their times. Of two with one id, the room's counts: it may
    /// have been retracted since.
    fn unite(&self, head: &RoomHead, file: &Path, into: Stage) -> Result<Union, Failure> {
        let room = &head.jid;
        write_room(self.node, head, &self.folder(Stage::Present), &self.disk)?;
        let present = self.path(room, Stage::Present);

        let mut known = HashSet::new();
        let mut tombstones = HashSet::new();
        let mut own = Source::open(&present, room)?;
        while let Some(message) = own.take(room)? {
            tombstones.extend(message.is_tombstone.then(|| message.id.clone()));
            known.insert(message.id);
        }

        // The union of an interrupted run has the messages of the room that it has moved to the trash.
        let earlier = Some(self.path(room, Stage::Union)).filter(|path| path.exists());
        let paths = [Some(present), earlier, Some(file.to_owned())].into_iter().flatten();
        let mut sources = paths.map(|path| Source::open(&path, room)).collect::<Result<Vec<_>, _>>()?;

        let mut writer = RoomWriter::create(&self.folder(into), head, &self.disk)?;
        let mut union = Union::default();
        while let Some(at) = earliest(&sources) {
            let Some(message) = sources[at].take(room)? else { break };
            union.retracted += u64::from(!message.is_tombstone && tombstones.remove(&message.id));

            let is_new = at > 0 && known.insert(message.id);
            let is_added = is_new && message.time.0 >= self.terms.archives_since;
            union.expired += u64::from(is_new && !is_added);
            if at == 0 || is_added {
                writer.push(&message.result)?;
                union.added += u64::from(is_added);
                union.bytes += message.bytes;
            }
        }

        writer.keep()?;
        Ok(union)
    }

    fn exists(&self, room: &BareJid) -> Result<bool, Failure> {
        let shown = ask(self.node, &RoomShow { room: room.to_string() })?;
        if !shown.home_answered {
            return Err(CliError::Refused(format!("the home of {room} does not answer; try again")).into());
        }
        Ok(shown.exists.is_some())
    }

    fn folder(&self, stage: Stage) -> PathBuf {
        self.work.join(match stage {
            Stage::Head => "head",
            Stage::Present => "present",
            Stage::Trial => "trial",
            Stage::Union => "union",
        })
    }

    fn path(&self, room: &BareJid, stage: Stage) -> PathBuf {
        path_of(&self.folder(stage).join(ROOMS), room)
    }

    /// A folder goes with its last file.
    fn delete(&self, room: &BareJid, stages: &[Stage]) {
        for path in stages.iter().map(|stage| self.path(room, *stage)) {
            let _ = fs::remove_file(&path);
            let folders = path.ancestors().skip(1).take_while(|folder| folder.starts_with(&self.work));
            folders.for_each(|folder| drop(fs::remove_dir(folder)));
        }
    }
}

impl Source {
    fn open(path: &Path, room: &BareJid) -> Result<Source, String> {
        let mut source = Source { reader: RoomReader::open(path)?.1, next: None };
        source.take(room)?;
        Ok(source)
    }

    /// Fails for a message that the import would refuse, because the merge would lose it.
    fn take(&mut self, room: &BareJid) -> Result<Option<Message>, String> {
        let read = |result: Element| {
            let ImportedMessage { message, .. } = check_message(room, &result, &mut HashSet::new())?;
            let bytes = RECORD_BYTES + message.content.as_str().len() as u64;
            let is_tombstone = is_tombstone(&result);
            Ok::<_, String>(Message { id: message.stanza_id.to_string(), time: message.time, bytes, is_tombstone, result })
        };

        let following = self.reader.next_result()?.map(read).transpose().map_err(|why| self.reader.here(why))?;
        Ok(std::mem::replace(&mut self.next, following))
    }
}

/// XEP-0424 §4.
fn is_tombstone(result: &Element) -> bool {
    let stanza = result.child("forwarded", ns::FORWARD).and_then(|forwarded| forwarded.child("message", ns::CLIENT));
    stanza.is_some_and(|stanza| stanza.child("retracted", ns::RETRACT).is_some())
}

/// The form of a `closed` room, with the closing options as they were `before`. A password that an owner has set since then stays.
fn reopened(closed: Element, before: Element) -> Element {
    let is_named = |field: &Element, names: &[&str]| {
        let name = field.attribute("var").and_then(|var| var.strip_prefix("muc#roomconfig_"));
        name.is_some_and(|name| names.contains(&name))
    };

    let passwords = closed.children().filter(|field| is_named(field, &["roomsecret"])).flat_map(Element::children);
    let has_own_password = !passwords.map(Element::text).any(|password| password.starts_with(PASSWORD_PREFIX));
    let restored = if has_own_password { &CLOSING[..2] } else { &CLOSING[..] };
    let is_closing = |field: &Element| is_named(field, restored);

    let form = Element::new(closed.name(), closed.namespace()).with_some("type", closed.attribute("type"));
    let others = closed.into_children().filter(|field| !is_closing(field));
    form.with_children(others.chain(before.into_children().filter(is_closing)))
}

/// The source whose next message is the oldest. At equal times the later source wins, because it has the older messages.
fn earliest(sources: &[Source]) -> Option<usize> {
    let times = sources.iter().enumerate().rev().filter_map(|(at, source)| Some((at, source.next.as_ref()?.time)));
    times.min_by_key(|(_, time)| *time).map(|(at, _)| at)
}
