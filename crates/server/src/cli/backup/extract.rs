//! `conclave backup extract`: writes single rooms of a backup as files for `conclave import`.

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use conclave_config::Need;
use conclave_node::storage::backup::{BackedUpRoom, BackupReader, read_rooms};
use conclave_xmpp::BareJid;
use tempfile::TempDir;

use super::{name_of, open, refused};
use crate::admin::addresses::Domains;
use crate::admin::call::CliError;
use crate::cli::bulk::{Leftover, NodeDisk};
use crate::cli::moving::report::{Fate, Kind, Remark, Report};
use crate::cli::moving::{Failure, room_file};
use crate::terminal;

pub(super) fn extract(file: &Path, folder: &Path, names: &[String], out: &mut impl Write) -> Result<(), CliError> {
    let unreadable = |error| refused(format!("{} {error}", name_of(file)));
    let unwritable = |cause| refused(format!("cannot write {}: {}", folder.display(), Need::Visit.explain(folder, &cause)));
    let backup = open(file)?;

    fs::create_dir_all(folder).map_err(unwritable)?;
    let create = || tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir_in(folder);
    let (scratch, _leftover) = Leftover::create(create, TempDir::path).map_err(unwritable)?;

    // What is read goes into the scratch folder.
    let disk = NodeDisk::usual();
    let backup = disk.meter(backup, File::open(folder).map_err(unwritable)?);
    let (head, reader) = BackupReader::open(backup).map_err(unreadable)?;
    let [accounts, rooms] = [&head.domain, &head.service_domain].map(|domain| BareJid::from_stored(domain));
    let domains = Domains { accounts, rooms, has_gateway: false };
    let wanted: Result<BTreeSet<_>, _> = names.iter().map(|name| domains.room(name)).collect();
    let wanted = wanted.map_err(|error| refused(terminal::escaped(&error.text)))?;

    let (found, report) = (read_rooms((head, reader), &wanted, scratch.path()).map_err(unreadable)?, Report::default());
    let ended = wanted.iter().try_for_each(|jid| {
        let room = found.iter().find(|found| found.room.jid() == jid);
        report.settle(Kind::Rooms, jid, write(room, folder, &disk, &report)).map(drop)
    });
    report.print(ended, out)
}

fn write(found: Option<&BackedUpRoom>, folder: &Path, disk: &NodeDisk, report: &Report) -> Result<(), Failure> {
    let (found, head) =
        found.and_then(|found| Some((found, found.room.head()?))).ok_or_else(|| "the backup has no such room".to_owned())?;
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
