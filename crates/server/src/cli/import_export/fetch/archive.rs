//! Copies a room's archive (XEP-0313) into its file, one message at a time.

use std::collections::HashSet;
use std::path::Path;

use conclave_daemon::admin::call::CliError;
use conclave_muc::import_export::RoomHead;
use conclave_xmpp::{BareJid, Condition, DataForm, Element, Field, FieldKind, FormKind, Timestamp, ns};

use super::old_server::{OldServer, is_address_of};
use crate::cli::bulk::NodeDisk;
use crate::cli::import_export::Failure;
use crate::cli::import_export::folder::{ROOMS, path_of};
use crate::cli::import_export::report::{Fate, Kind, Report};
use crate::cli::import_export::room_file::{RoomReader, RoomWriter};

/// How many messages a query asks for. With file storage or Mnesia, the old server reads the whole archive for each page.
const PAGE_MESSAGES: usize = 1000;

/// The attribute of a written result with the old server's id for paging, if that is not the stanza id.
const CURSOR: &str = "cursor";

pub(super) struct ArchiveCopy<'a> {
    room: &'a BareJid,
    writer: RoomWriter,
    /// The id after which the next page begins. Without one, it begins at `second`.
    after: Option<String>,
    /// The latest time so far, in whole seconds, because Prosody compares no fractions.
    second: Option<Timestamp>,
    /// The messages of that second, which a query by time returns again.
    known: HashSet<String>,
    written: u64,
    /// How many of the written messages come from the earlier file.
    earlier: u64,
}

/// What the old server has of a room's messages.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OldArchive {
    Read,
    NotOffered,
}

impl<'a> ArchiveCopy<'a> {
    /// Begins a new file with the messages of the earlier one, which may have expired at the old server since.
    pub fn begin(folder: &Path, head: &'a RoomHead) -> Result<ArchiveCopy<'a>, Failure> {
        let (room, writer) = (&head.jid, RoomWriter::create(folder, head, &NodeDisk::usual())?);
        let mut copy = ArchiveCopy { room, writer, after: None, second: None, known: HashSet::new(), written: 0, earlier: 0 };
        let path = path_of(&folder.join(ROOMS), room);
        let unusable = |why| format!("cannot continue {}; delete it to fetch the whole room again: {why}", path.display());
        if path.try_exists().unwrap_or(true) {
            let (earlier, mut reader) = RoomReader::open(&path).map_err(unusable)?;
            if earlier.jid != *room {
                return Err(unusable(format!("it holds {}", earlier.jid)).into());
            }
            while let Some(result) = reader.next_result().map_err(unusable)? {
                copy.push(&result)?;
            }
        }
        Ok(ArchiveCopy { earlier: copy.written, ..copy })
    }

    /// Reads to the end of the archive. `show` gets the number of messages before each page.
    pub fn extend(&mut self, server: &mut OldServer, show: impl Fn(u64)) -> Result<OldArchive, Failure> {
        let mut written_at_expiry = None;
        loop {
            show(self.written);
            let after = self.after.clone();
            match server.search(self.room, self.query(), |result| self.push(result))? {
                Ok(Some(fin)) if matches!(fin.attribute("complete"), Some("true" | "1")) => return Ok(OldArchive::Read),
                // This is how ejabberd answers when its database fails.
                Ok(_) if self.after == after => return Err("the pages of the archive stop before its end".to_owned().into()),
                Ok(_) => {}
                Err(error) if error.condition == Condition::ItemNotFound && written_at_expiry != Some(self.written) => {
                    (self.after, written_at_expiry) = (None, Some(self.written));
                }
                Err(error) if error.is_unsupported() && self.written == self.earlier => return Ok(OldArchive::NotOffered),
                Err(error) => return Err(error.failure("cannot read the archive")),
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.written == 0
    }

    pub fn keep(self, report: &Report) -> Result<(), CliError> {
        self.writer.keep()?;
        report.count(Kind::Messages, Fate::New, self.written - self.earlier);
        report.count(Kind::Messages, Fate::Unchanged, self.earlier);
        Ok(())
    }

    fn query(&self) -> Element {
        let start = self.second.filter(|_| self.after.is_none()).map(|start| {
            DataForm::new(FormKind::Submit, ns::MAM)
                .field(Field::new(FieldKind::TextSingle, "start", &start.to_string()))
                .to_element()
        });
        let page = Element::new("set", ns::RSM)
            .with_child(Element::new("max", ns::RSM).with_text(&PAGE_MESSAGES.to_string()))
            .with_children(self.after.iter().map(|id| Element::new("after", ns::RSM).with_text(id)));
        Element::new("query", ns::MAM).with_children(start).with_child(page)
    }

    /// A result without an id or a time is written too, so that the import names it.
    fn push(&mut self, result: &Element) -> Result<(), CliError> {
        let stamp = result.child("forwarded", ns::FORWARD).and_then(|inner| inner.child("delay", ns::DELAY)?.attribute("stamp"));
        let second = stamp.and_then(Timestamp::parse).map(|time| time.minus(time.0 % 1000));
        if second > self.second {
            (self.second, self.known) = (second, HashSet::new());
        }
        if let Some(id) = result.attribute(CURSOR).or(result.attribute("id")) {
            self.after = Some(id.to_owned());
            if second == self.second && !self.known.insert(id.to_owned()) {
                return Ok(());
            }
        }
        self.written += 1;
        self.writer.push(with_stanza_id(self.room, result).as_ref().unwrap_or(result))
    }
}

/// Openfire's results have the numbers of its database as ids, against XEP-0313. Clients and retractions name a message by the
/// stanza id inside it, so that becomes the id. `None` if the result needs no change.
fn with_stanza_id(room: &BareJid, result: &Element) -> Option<Element> {
    let number = result.attribute("id").filter(|id| id.bytes().all(|byte| byte.is_ascii_digit()))?;
    let message = result.child("forwarded", ns::FORWARD)?.child("message", ns::CLIENT)?;

    let is_by_room = |id: &&Element| id.attribute("by").is_some_and(|by| is_address_of(room, by));
    let of_room = message.children().filter(|child| child.is("stanza-id", ns::STANZA_ID)).filter(is_by_room).last()?;
    let stanza_id = of_room.attribute("id").filter(|id| !id.is_empty() && *id != number)?;

    Some(result.clone().with("id", stanza_id).with(CURSOR, number))
}
