//! `conclave import fetch`: reads the rooms of another server over XMPP, as an admin of its room service.

mod archive;
mod head;
mod old_server;
mod room_list;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use conclave_daemon::admin::call::CliError;
use conclave_muc::import_export::RoomHead;
use conclave_xmpp::BareJid;
use indicatif::ProgressBar;

use self::archive::{ArchiveCopy, OldArchive};
use self::old_server::OldServer;
use super::folder::{ROOMS, files_in, path_of};
use super::report::{Fate, Kind, Remark, Report};
use super::room_file::RoomWriter;
use super::{Failure, progress};
use crate::cli::bulk::NodeDisk;

const HELP: &str = "Needs no node. The password comes from --password-file, CONCLAVE_PASSWORD or a prompt. Run the command again \
to continue after an interruption, or to add new messages. Exits with 1 if a room cannot be read; that room keeps its earlier file.";

const NO_ARCHIVE: &str = "the old server offers no archive (XEP-0313) of the room, so it gets none here; `conclave room set ROOM \
enablearchiving=1` turns it on";
const LOST_ARCHIVE: &str = "the old server no longer offers an archive (XEP-0313) of the room. Its file keeps the earlier messages, \
so it gets an archive here; `conclave room set ROOM enablearchiving=0` turns it off";

#[derive(Args, Debug)]
#[command(after_help = HELP)]
pub struct FetchArgs {
    /// The folder that gets the files, below rooms/
    folder: PathBuf,
    /// The old server's port for clients. It must offer STARTTLS, unless it is on loopback
    #[arg(long, value_name = "HOST:PORT", value_parser = address)]
    at: String,
    /// An admin of the old room service, such as admin@example.org
    #[arg(long = "as", value_name = "JID", value_parser = room_list::named_jid)]
    admin: BareJid,
    /// A file with the address of one room in each line
    #[arg(long, value_name = "LIST")]
    rooms: PathBuf,
    /// Read the password from the first line of this file (- for standard input)
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Trust the CAs, or the server's self-signed certificate, in this PEM file [default: the system's CAs]
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// How long the old server may take for an answer
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// Exit with 0 although temporary rooms were skipped
    #[arg(long)]
    accept_loss: bool,
}

struct Fetch<'a> {
    server: OldServer,
    folder: &'a Path,
    report: &'a Report,
    bar: ProgressBar,
}

fn address(text: &str) -> Result<String, &'static str> {
    let has_port = text.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    has_port.then(|| text.to_owned()).ok_or("expected a host and a port, such as example.org:5222")
}

pub fn run(asked: &FetchArgs, out: &mut impl Write) -> Result<(), CliError> {
    let report = Report::default();
    let ended = room_list::read(&asked.rooms, &report).and_then(|rooms| {
        let server = OldServer::log_in(asked)?;
        let bar = progress::bar("fetching rooms", rooms.len() as u64);
        Fetch { server, folder: &asked.folder, report: &report, bar }.rooms(&rooms)?;
        report.check_losses(asked.accept_loss, "not all rooms were fetched")
    });
    report.print(ended, out)
}

impl Fetch<'_> {
    fn rooms(mut self, rooms: &BTreeSet<BareJid>) -> Result<(), CliError> {
        let dir = self.folder.join(ROOMS);
        let mut stale = BTreeSet::from_iter(files_in(&dir)?);
        for room in rooms {
            let fetched = self.room(room);
            let fate = self.report.settle(Kind::Rooms, room, fetched).map_err(|cause| {
                CliError::Refused(format!(
                    "{cause}\nThe fetch has stopped at {room}. All files are whole; run it again to continue"
                ))
            })?;
            fate.into_iter().for_each(|fate| self.report.count(Kind::Rooms, fate, 1));
            if fate == Some(Fate::Written) {
                stale.remove(&path_of(&dir, room));
            }
            self.bar.inc(1);
        }
        for path in stale {
            let text = "this run has not renewed these files, and an import still reads them; delete those of destroyed rooms";
            self.report.note(Remark::Warning, path.display(), text);
        }
        self.server.close();
        Ok(())
    }

    /// The head comes first. It proves that the room exists, so the join does not create one.
    fn room(&mut self, room: &BareJid) -> Result<Fate, Failure> {
        let Some(head) = head::read(&mut self.server, room, self.report)? else { return Ok(Fate::Skipped) };
        let written = self.join_and_write(head);
        if !matches!(written, Err(Failure::Fatal(_))) {
            self.server.leave(room);
        }
        written.map(|()| Fate::Written)
    }

    fn join_and_write(&mut self, mut head: RoomHead) -> Result<(), Failure> {
        head.subject = self.server.join(&head.jid, head::option(&head.form, "roomsecret").as_deref())?;
        let mut copy = ArchiveCopy::begin(self.folder, &head)?;
        let show = |count| self.bar.set_message(format!("fetching rooms ({count} messages of this one)"));
        if copy.extend(&mut self.server, show)? == OldArchive::Read {
            return Ok(copy.keep(self.report)?);
        }
        if !copy.is_empty() {
            self.report.note(Remark::Warning, &head.jid, LOST_ARCHIVE);
            return Ok(copy.keep(self.report)?);
        }

        self.report.note(Remark::Warning, &head.jid, NO_ARCHIVE);
        Ok(RoomWriter::create(self.folder, &head.without_archive(), &NodeDisk::usual())?.keep()?)
    }
}
