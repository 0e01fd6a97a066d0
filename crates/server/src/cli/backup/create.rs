//! `conclave backup create`: receives a backup from the node, and verifies it while writing it.

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::path::Path;

use conclave_node::storage::backup::{BackupHeader, BackupReader, Contents};

use super::check::{complain_of, summary};
use super::output::Output;
use super::{is_standard, refused};
use crate::admin::backup::{KEPT, SILENCE_MAX};
use crate::admin::call::{CliError, connect};
use crate::admin::{AdminRequest, AdminResponse};
use crate::cli::args::WhichNode;
use crate::cli::complaint::complain;

pub(super) fn create(file: &Path, with_files: bool, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let mut output = Output::open(file)?;
    let mut client = connect(node)?;
    let request = if with_files { AdminRequest::BackupWithFiles } else { AdminRequest::Backup };
    let AdminResponse::BackupFollows = client.obtain(&request)? else { return Err(CliError::strange()) };
    let mut stream = client.into_stream();
    let lost = |cause: io::Error| refused(format!("lost the connection to the node: {cause}. No backup was created"));
    stream.get_ref().set_read_timeout(Some(SILENCE_MAX)).map_err(lost)?;
    let (head, contents) = copy(&mut stream, &mut output)?;
    output.keep()?;
    complain_of(&contents);
    if with_files && contents.files < contents.files_named {
        let (missing, all) = (contents.files_named - contents.files, contents.files_named);
        complain(&format!("the backup lacks {missing} of {all} files: they have just expired, or no running node has them"));
    }
    // Confirm the backup to the node, which records the time and closes the connection. Ignore errors, because the backup is
    // already stored.
    let told = stream.get_mut().write_all(format!("{KEPT}\n").as_bytes());
    let _ = told.and_then(|()| stream.read(&mut [0]));
    if is_standard(file) {
        return Ok(());
    }
    writeln!(out, "{} contains {}", file.display(), summary(&head, &contents)).map_err(CliError::Output)
}

fn copy(from: &mut impl Read, output: &mut Output) -> Result<(BackupHeader, Contents), CliError> {
    let unwritten = Cell::new(None);
    let copied = BackupReader::open(Copying { from, to: &mut *output, unwritten: &unwritten })
        .and_then(|(head, mut reader)| Ok((head, Contents::read(&mut reader)?)));
    match (copied, unwritten.take()) {
        (_, Some(cause)) => Err(output.failed(&cause)),
        (Err(error), None) => Err(refused(format!("no backup was created: the data from the node {error}"))),
        (Ok(copied), None) => Ok(copied),
    }
}

/// A reader that also writes everything to `to`, like `tee`.
struct Copying<'a, R, W> {
    from: R,
    to: W,
    /// Receives the error if writing the copy fails.
    unwritten: &'a Cell<Option<io::Error>>,
}

impl<R: Read, W: Write> Read for Copying<'_, R, W> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.from.read(buffer)?;
        self.to.write_all(&buffer[..read]).map_err(|cause| {
            self.unwritten.set(Some(cause));
            io::Error::other("cannot write the backup")
        })?;
        Ok(read)
    }
}
