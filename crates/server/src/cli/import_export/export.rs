//! `conclave export`.

use std::io::Write;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::accounts::{UserExport, UserList};
use conclave_daemon::admin::operations::exports::{EXPORT_NAMES_MAX, ExportKind, ExportMany, FindJoinRequests, FirstPages};
use conclave_daemon::admin::operations::import_export::{ExportAccount, ExportRoom};
use conclave_daemon::admin::operations::rooms::RoomList;
use conclave_daemon::admin::operations::suspensions::UserRows;
use conclave_daemon::admin::operations::teams::GroupList;
use conclave_daemon::admin::{Exported, LINE_BYTES_MAX, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_muc::import_export::ArchivePage;
use conclave_xmpp::{BareJid, RawElement, stanza_text};
use indicatif::ProgressBar;

use super::folder::{self, ACCOUNTS, NewFile, check_unused};
use super::report::{Fate, Kind, Remark, Report};
use super::room_file::RoomWriter;
use super::{Failure, WORKERS, ask, in_parallel, progress};
use crate::cli::bulk::NodeDisk;
use crate::cli::{ban, listing};

const HELP: &str = "The files hold password keys and private messages. Rooms and accounts are read one after the other, so an \
export is not a snapshot; `conclave backup create` makes one.";

const WITHOUT_MESSAGES: &str = "personal archives and offline messages, because of --no-personal-archives";

/// A small site gets requests of this many names, so that all workers take part.
const REQUEST_NAMES_MIN: usize = 40;

/// Requests grow only while each worker still gets this many. So the workers end at about the same time.
const REQUESTS_PER_WORKER: usize = 10;

/// More than the bytes of a request without its names.
const REQUEST_FRAME_BYTES: usize = 256;

#[derive(Args, Debug)]
#[command(after_help = HELP)]
pub struct ExportArgs {
    /// A new or empty folder
    folder: PathBuf,
    /// Write the password keys as this server needs them
    #[arg(long = "for", value_name = "SERVER")]
    reader: Option<Server>,
    /// Write the direct messages of each account: its archive, and its offline messages. This is the default
    #[arg(long, conflicts_with = "no_personal_archives")]
    personal_archives: bool,
    /// Leave the direct messages out
    #[arg(long)]
    no_personal_archives: bool,
    /// Export the rest, although groups, bans, temporary rooms or requests to join would be lost
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    node: WhichNode,
}

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug)]
enum Server {
    Ejabberd,
}

impl ExportArgs {
    fn is_for_ejabberd(&self) -> bool {
        self.reader == Some(Server::Ejabberd)
    }
}

pub fn run(asked: &ExportArgs, out: &mut impl Write) -> Result<(), CliError> {
    check_unused(&asked.folder)?;
    let report = Report::default();
    let ended = export(asked, &report);

    // The report counts the files that were written before a failure too.
    let synced = folder::sync(&asked.folder);
    report.print(ended.and(synced), out)
}

fn export(asked: &ExportArgs, report: &Report) -> Result<(), CliError> {
    note_groups_and_bans(&asked.node, report)?;
    persistent_rooms(&asked.node, report)?;
    note_join_requests(&asked.node, report)?;
    report.check_losses(asked.accept_loss, "nothing was exported, because data would be lost")?;

    let disk = NodeDisk::of(&asked.node)?;
    export_accounts(asked, &disk, report)?;
    export_rooms(asked, &disk, report)?;

    // A client may have created a temporary room meanwhile.
    report.check_losses(asked.accept_loss, "the export is incomplete")
}

/// Notes the other rooms as losses.
fn persistent_rooms(node: &WhichNode, report: &Report) -> Result<Vec<String>, CliError> {
    let mut persistent = Vec::new();
    for row in listing::all(node, |after| RoomList { after, prefix: None })? {
        if row.persistent {
            persistent.push(row.room);
        } else {
            report.note(Remark::Loss, row.room, "temporary rooms");
        }
    }
    Ok(persistent)
}

fn note_groups_and_bans(node: &WhichNode, report: &Report) -> Result<(), CliError> {
    for group in listing::all(node, |after| GroupList { account: None, after })? {
        report.note(Remark::Loss, group.name, "groups, and the contacts, bookmarks and room memberships that they give");
    }

    for ban in ban::all(node)? {
        report.note(Remark::Loss, ban.jid, "bans of remote addresses; `conclave ban list` shows them");
    }
    Ok(())
}

fn note_join_requests(node: &WhichNode, report: &Report) -> Result<(), CliError> {
    for row in listing::all(node, |after| FindJoinRequests { after })? {
        report.note(Remark::Loss, row.room, "requests to join; `conclave room requests` shows them");
    }
    Ok(())
}

/// The pages of one account or room.
struct Pages<'a> {
    node: &'a WhichNode,
    /// The first ones, if they have come with those of others.
    first: std::vec::IntoIter<Exported>,
}

impl Pages<'_> {
    /// `request` asks for the page that follows.
    fn next(&mut self, request: &impl SocketRequest<Output = Exported>) -> Result<Exported, Failure> {
        self.first.next().map_or_else(|| ask(self.node, request), Ok)
    }
}

/// Runs `write` for each name. It syncs after each request's files, so that a node on the same disk meets no large flush.
fn export_each(
    asked: &ExportArgs,
    kind: ExportKind,
    names: &[String],
    bar: &ProgressBar,
    write: impl Fn(&str, Pages<'_>) -> Result<(), CliError> + Sync,
) -> Result<(), CliError> {
    let node = &asked.node;
    in_parallel(names.chunks(names_per_request(names)), |mut names| {
        while !names.is_empty() {
            let FirstPages { mut pages } = obtain(node, &ExportMany { kind, names: names.to_vec() })?;
            if pages.is_empty() {
                pages.push(Vec::new());
            }

            let (done, rest) = names.split_at(pages.len().min(names.len()));
            for (name, first) in done.iter().zip(pages) {
                write(name, Pages { node, first: first.into_iter() })?;
                bar.inc(1);
            }

            folder::sync(&asked.folder)?;
            names = rest;
        }
        Ok(())
    })
}

fn names_per_request(names: &[String]) -> usize {
    let wanted = (names.len() / (WORKERS * REQUESTS_PER_WORKER)).clamp(REQUEST_NAMES_MIN, EXPORT_NAMES_MAX);

    // JSON can double a name, and adds two quotes and a comma.
    let name_bytes_max = 2 * names.iter().map(String::len).max().unwrap_or(0) + 3;
    wanted.min((LINE_BYTES_MAX - REQUEST_FRAME_BYTES) / name_bytes_max)
}

fn export_accounts(asked: &ExportArgs, disk: &NodeDisk, report: &Report) -> Result<(), CliError> {
    let accounts = listing::all(&asked.node, |after| UserRows(UserList { after, prefix: None, or_name: None }))?;
    for line in accounts.iter().filter(|line| line.suspended) {
        report.note(Remark::Warning, &line.account, "the account is suspended, which other servers ignore");
    }

    let names = Vec::from_iter(accounts.into_iter().map(|line| line.account));
    let kind = ExportKind::Accounts { for_ejabberd: asked.is_for_ejabberd() };
    export_each(asked, kind, &names, &progress::bar("exporting accounts", names.len() as u64), |name, pages| {
        report.settle(Kind::Accounts, name, export_account(asked, disk, name, pages, report)).map(drop)
    })
}

fn export_account(asked: &ExportArgs, disk: &NodeDisk, name: &str, mut pages: Pages<'_>, report: &Report) -> Result<(), Failure> {
    let mut file = NewFile::create(&asked.folder.join(ACCOUNTS), &BareJid::from_stored(name), disk)?;
    let mut page = pages.next(&ExportAccount { name: name.to_owned(), for_ejabberd: asked.is_for_ejabberd() })?;
    file.write(&page.xml)?;

    let offline = pages.next(&UserExport { name: name.to_owned(), page: Some(ExportCursor::Offline.to_string()) })?;
    if !asked.no_personal_archives {
        // An empty list makes an import remove the messages of an earlier export, which the user has read since.
        let is_needed = offline.xml.is_empty() && asked.reader.is_none();
        file.write(if is_needed { "\n<offline-messages/>" } else { &offline.xml })?;
    } else if !offline.xml.is_empty() {
        report.note(Remark::Omission, name, WITHOUT_MESSAGES);
    }

    let end = ExportPage::last(String::new()).xml;
    let mut skips = false;
    while page.next.is_some() {
        page = pages.next(&UserExport { name: name.to_owned(), page: page.next })?;
        if skips && page.xml != end {
            report.note(Remark::Omission, name, WITHOUT_MESSAGES);
            file.write(&end)?;
            break;
        }
        file.write(&page.xml)?;
        // The messages begin with the third page.
        skips = asked.no_personal_archives;
    }
    file.keep_unsynced()?;
    report.count(Kind::Accounts, Fate::Written, 1);
    Ok(())
}

fn export_rooms(asked: &ExportArgs, disk: &NodeDisk, report: &Report) -> Result<(), CliError> {
    let rooms = persistent_rooms(&asked.node, report)?;
    export_each(asked, ExportKind::Rooms, &rooms, &progress::bar("exporting rooms", rooms.len() as u64), |room, pages| {
        if let Some(messages) = report.settle(Kind::Rooms, room, export_room(asked, disk, room, pages))? {
            report.count(Kind::Rooms, Fate::Written, 1);
            report.count(Kind::Messages, Fate::Written, messages);
        }
        Ok(())
    })
}

/// The node has written the elements as the file needs them, so they are copied without a parse.
fn export_room(asked: &ExportArgs, disk: &NodeDisk, room: &str, mut pages: Pages<'_>) -> Result<u64, Failure> {
    let mut read = |page| pages.next(&ExportRoom { room: room.to_owned(), page });
    let answer = read(None)?.xml;
    let queries = stanza_text::split(&answer).map_err(|fault| fault.0)?;
    let head: Vec<String> = queries.iter().flat_map(RawElement::standalone_children).collect();
    if head.is_empty() {
        return Err("the room's configuration form is missing".to_owned().into());
    }

    let mut writer = RoomWriter::without_head(&asked.folder, &BareJid::from_stored(room), None, disk)?;
    head.iter().try_for_each(|element| writer.push_written(element))?;
    let messages = writer.push_archive(|after| read(Some(after.unwrap_or_default())))?;

    writer.finish()?.keep_unsynced()?;
    Ok(messages)
}

/// See [`ExportRoom::page`].
pub(super) fn read_page(node: &WhichNode, room: &BareJid, page: Option<String>) -> Result<ArchivePage, Failure> {
    let Exported { xml, next } = ask(node, &ExportRoom { room: room.to_string(), page })?;
    Ok(ArchivePage { results: stanza_text::elements(xml.as_bytes()).map_err(|fault| fault.0)?, next })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_grow_with_the_site_as_far_as_they_fit_into_a_line() {
        let short = |count: usize| names_per_request(&vec!["ann@localhost".to_owned(); count]);
        assert_eq!([0, 100, 4000, 100_000].map(short), [REQUEST_NAMES_MIN, REQUEST_NAMES_MIN, 100, EXPORT_NAMES_MAX]);

        let mut names = vec!["\\".repeat(2047); 100];
        names.truncate(names_per_request(&names));
        assert!(!names.is_empty());

        let request = ExportMany { kind: ExportKind::Accounts { for_ejabberd: false }, names };
        assert!(request.encode().unwrap().len() < LINE_BYTES_MAX);
    }
}
