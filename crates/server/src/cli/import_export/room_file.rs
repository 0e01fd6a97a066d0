//! The file of a room: `<room xmlns='urn:conclave:room:1' jid='…'>` with the head, and then the `<result/>` elements of the archive.

use std::path::Path;

use conclave_daemon::admin::Exported;
use conclave_daemon::admin::call::CliError;
use conclave_muc::import_export::{ArchivePage, NS, RoomHead};
use conclave_xmpp::parser::DocumentError;
use conclave_xmpp::{BareJid, Element, Fragment, Timestamp, ns, stanza_text};

use super::Failure;
use super::folder::{self, NewFile, ROOMS, XmlFile};
use crate::cli::bulk::NodeDisk;

/// Reads the archive of a room's file.
pub struct RoomReader {
    file: XmlFile,
    /// The result that ended the head.
    first: Option<Element>,
}

pub(super) struct RoomWriter(NewFile);

impl RoomReader {
    /// The errors of this type name the line, but not the file.
    pub fn open(path: &Path) -> Result<(RoomHead, RoomReader), String> {
        let mut reader = RoomReader { file: folder::open(path)?, first: None };
        Ok((reader.head().map_err(|error| error.to_string())?, reader))
    }

    pub fn next_result(&mut self) -> Result<Option<Element>, String> {
        match self.first.take().map_or_else(|| self.next_element(), |first| Ok(Some(first))) {
            Ok(Some(other)) if !other.is("result", ns::MAM) => {
                Err(self.here(format!("<{}/> stands among the messages", other.name())))
            }
            next => next.map_err(|error| error.to_string()),
        }
    }

    /// Whether the file has no message. It tells that only before the first one is read.
    pub fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Puts the present line before a text.
    pub fn here(&self, what: String) -> String {
        self.file.error(what).to_string()
    }

    fn head(&mut self) -> Result<RoomHead, DocumentError> {
        let root = self.file.enter()?.filter(|root| root.is("room", NS));
        let root = root.ok_or_else(|| self.file.error(format!("the root element is not <room xmlns='{NS}'>")))?;
        let jid = root.attribute("jid").unwrap_or_default();
        let jid = BareJid::parse(jid).map_err(|cause| self.file.error(format!("invalid address {jid:?}: {cause}")))?;
        let time = root.attribute("time").map(|time| Timestamp::parse(time).ok_or(time)).transpose();
        let time = time.map_err(|time| self.file.error(format!("invalid time {time:?}")))?;

        let mut elements = Vec::new();
        while let Some(element) = self.next_element()? {
            if element.is("result", ns::MAM) {
                self.first = Some(element);
                break;
            }
            elements.push(element);
        }
        Ok(RoomHead { time, ..RoomHead::of(jid, elements).map_err(|what| self.file.error(what))? })
    }

    fn next_element(&mut self) -> Result<Option<Element>, DocumentError> {
        self.file.enter()?.map(|start| self.file.complete(start)).transpose()
    }
}

impl RoomWriter {
    /// Begins the file of a room below `folder`.
    pub fn create(folder: &Path, head: &RoomHead, disk: &NodeDisk) -> Result<RoomWriter, CliError> {
        let mut writer = RoomWriter::without_head(folder, &head.jid, head.time, disk)?;
        head.elements().try_for_each(|element| writer.push(element))?;
        Ok(writer)
    }

    /// The caller must push the elements of the head first. For `time`, see [`RoomHead::time`].
    pub fn without_head(folder: &Path, room: &BareJid, time: Option<Timestamp>, disk: &NodeDisk) -> Result<RoomWriter, CliError> {
        let mut start = String::from("<?xml version='1.0' encoding='UTF-8'?>\n");
        let time = time.map(|time| time.to_string());
        Element::new("room", NS).with("jid", room.as_str()).with_some("time", time.as_deref()).write_start(&mut start, "");

        let mut file = NewFile::create(&folder.join(ROOMS), room, disk)?;
        file.write(&start)?;
        Ok(RoomWriter(file))
    }

    pub fn push(&mut self, element: &Element) -> Result<(), CliError> {
        let mut written = String::new();
        element.write(&mut written, NS);
        self.push_written(&written)
    }

    /// `element` must declare its namespace.
    pub fn push_written(&mut self, element: &str) -> Result<(), CliError> {
        self.0.write("\n")?;
        self.0.write(element)
    }

    pub fn keep(self) -> Result<(), CliError> {
        self.finish()?.keep()
    }

    pub fn finish(mut self) -> Result<NewFile, CliError> {
        self.0.write("\n</room>\n")?;
        Ok(self.0)
    }

    /// Copies an archive of Conclave. `page` reads it after a stanza id. Returns the number of messages.
    pub fn push_archive(&mut self, mut page: impl FnMut(Option<String>) -> Result<Exported, Failure>) -> Result<u64, Failure> {
        let (mut after, mut messages) = (None, 0);
        loop {
            let Exported { xml, next } = page(after)?;
            let results = stanza_text::split(&xml).map_err(|fault| fault.0)?;
            results.iter().try_for_each(|result| self.push_written(result.xml))?;
            messages += results.len() as u64;

            after = next;
            if after.is_none() {
                return Ok(messages);
            }
        }
    }
}

/// Writes the file of one of Conclave's rooms. See [`RoomWriter::push_archive`].
pub(in crate::cli) fn write(
    folder: &Path,
    head: &RoomHead,
    disk: &NodeDisk,
    page: impl Fn(Option<String>) -> Result<ArchivePage, Failure>,
) -> Result<u64, Failure> {
    let written = |ArchivePage { results, next }| Exported { xml: Fragment::of(&results).as_str().to_owned(), next };

    let mut writer = RoomWriter::create(folder, head, disk)?;
    let messages = writer.push_archive(|after| page(after).map(written))?;
    writer.keep()?;
    Ok(messages)
}
