//! `conclave backup extract`: writes single rooms and accounts of a backup as files for `conclave import`.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use conclave_accounts::features::export::ExportCursor;
use conclave_accounts::features::import::login::{self, Extraction};
use conclave_config::Need;
use conclave_daemon::admin::addresses::Domains;
use conclave_daemon::admin::call::CliError;
use conclave_daemon::terminal;
use conclave_muc::import_export::RoomHead;
use conclave_node::storage::backup::{BackedUpAccount, BackedUpRoom, BackupReader, extract};
use conclave_node::ticks;
use conclave_xmpp::{BareJid, Element, Timestamp, ns};
use tempfile::TempDir;

use super::{name_of, open, refused};
use crate::cli::bulk::{Leftover, NodeDisk};
use crate::cli::import_export::folder::{ACCOUNTS, NewFile, check_unused};
use crate::cli::import_export::report::{Fate, Kind, Remark, Report};
use crate::cli::import_export::{Failure, room_file};

/// What a deletion removes outside an account's own data. The import repeats these in its report.
const LEFT_OUT: [&str; 3] = [
    "uploaded files",
    "groups, affiliations with rooms, and admin rights; give them again",
    "the other side of each subscription, if the account was deleted; its contacts must add it again",
];

pub(super) fn run(file: &Path, folder: &Path, names: &[String], from_trash: bool, out: &mut impl Write) -> Result<(), CliError> {
    let unreadable = |error| refused(format!("{} {error}", name_of(file)));
    let unwritable = |cause| refused(format!("cannot write {}: {}", folder.display(), Need::Visit.explain(folder, &cause)));
    let backup = open(file)?;
    check_unused(folder)?;

    fs::create_dir_all(folder).map_err(unwritable)?;
    let create = || tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir_in(folder);
    let (scratch, _leftover) = Leftover::create(create, TempDir::path).map_err(unwritable)?;

    // What is read goes into the scratch folder.
    let disk = NodeDisk::usual();
    let backup = disk.meter(backup, File::open(folder).map_err(unwritable)?);
    let (head, reader) = BackupReader::open(backup).map_err(unreadable)?;
    let [accounts, rooms] = [&head.domain, &head.service_domain].map(|domain| BareJid::from_stored(domain));
    let domains = Domains { accounts, rooms, more_rooms: Vec::new(), has_gateway: false };
    // The head of a backup does not name the further domains of rooms.
    let wanted: Result<BTreeSet<_>, _> = names.iter().map(|name| domains.any_room(name)).collect();
    let wanted = wanted.map_err(|error| refused(terminal::escaped(&error.text)))?;

    let time = Timestamp(head.time.saturating_mul(1000));
    let found = extract((head, reader), &wanted, scratch.path()).map_err(unreadable)?;
    let report = Report::default();
    let ended = wanted.iter().try_for_each(|jid| {
        if jid.domain() == domains.accounts.domain() {
            let account = found.accounts.iter().find(|found| found.jid == *jid);
            return report.settle(Kind::Accounts, jid, write_account(account, folder, &disk, &report)).map(drop);
        }

        let room = found.rooms.iter().find(|found| found.room.jid() == jid && (found.is_trashed || !from_trash));
        if room.is_none() && from_trash {
            report.refuse(Kind::Rooms, jid, "the backup's trash has no such room".to_owned());
            return Ok(());
        }
        report.settle(Kind::Rooms, jid, write_room(room, time, folder, &disk, &report)).map(drop)
    });
    report.print(ended, out)
}

/// Writes what `conclave export` would have written at the time of the backup.
fn write_account(found: Option<&BackedUpAccount>, folder: &Path, disk: &NodeDisk, report: &Report) -> Result<(), Failure> {
    let found = found.ok_or_else(|| "the backup has no such account".to_owned())?;
    let mut file = NewFile::create(&folder.join(ACCOUNTS), &found.jid, disk)?;

    let mut page = found.page(ExportCursor::Contacts)?;
    page.xml.push_str(&login::write(&found.login, found.full_name.as_ref(), false));
    Extraction { time: ticks::wall_clock(), generation: found.login.generation }.write(&mut page.xml);
    for text in LEFT_OUT {
        report.note(Remark::Warning, &found.jid, format!("the file lacks {text}"));
        Element::new("left-out", login::NAMESPACE).with_text(text).write(&mut page.xml, ns::PIE);
    }
    file.write(&page.xml)?;
    file.write(&found.page(ExportCursor::Offline)?.xml)?;

    while let Some(next) = page.next {
        page = found.page(next)?;
        file.write(&page.xml)?;
    }
    file.keep()?;

    report.count(Kind::Accounts, Fate::Written, 1);
    if !found.login.source.is_outside() {
        report.note(Remark::Warning, &found.jid, "the file has the password of the backup's time");
    }
    found.lacks.iter().for_each(|lacks| report.note(Remark::Warning, &found.jid, format!("messages may be missing: {lacks}")));
    Ok(())
}

fn write_room(
    found: Option<&BackedUpRoom>,
    time: Timestamp,
    folder: &Path,
    disk: &NodeDisk,
    report: &Report,
) -> Result<(), Failure> {
    let (found, head) = found
        .and_then(|found| Some((found, RoomHead { time: Some(time), ..found.room.head()? })))
        .ok_or_else(|| "the backup has no such room".to_owned())?;
    report.count(Kind::Messages, Fate::Written, room_file::write(folder, &head, disk, |after| Ok(found.page(after)?))?);
    report.count(Kind::Rooms, Fate::Written, 1);
    if found.is_trashed {
        report.note(
            Remark::Warning,
            &head.jid,
            "the room had ended before the backup; this is the newest of its address in the trash",
        );
    }
    found.lacks.iter().for_each(|lacks| report.note(Remark::Warning, &head.jid, format!("messages may be missing: {lacks}")));
    Ok(())
}
