//! `conclave backup create`: receives a backup from the node, and verifies it while writing it.

use std::cell::Cell;
use std::io::{self, BufRead, Read, Write};
use std::path::Path;

use conclave_node::storage::backup::{BackupHeader, BackupReader, Contents};

use super::check::{complain_with_advice, summary};
use super::output::Output;
use super::{FileOptions, is_standard, refused};
use crate::admin::backup::{Backup, BackupSpace, BackupWithFiles, KEPT, SILENCE_MAX, Uploads};
use crate::admin::call::{CliError, connect};
use crate::admin::client::AdminClient;
use crate::admin::{Reason, Refusal};
use crate::args::WhichNode;
use crate::complaint::complain;

pub(super) fn create(file: &Path, options: &FileOptions, node: &WhichNode, out: &mut impl Write) -> Result<(), CliError> {
    let mut output = Output::open(file)?;
    let mut client = connect(node)?;
    let wanted = wanted_uploads(options, output.space(&node.directory()?));
    let uploads = request(&mut client, wanted)?;

    let mut stream = client.into_stream();
    let lost = |cause: io::Error| refused(format!("lost the connection to the node: {cause}. No backup was created"));
    stream.get_ref().set_read_timeout(Some(SILENCE_MAX)).map_err(lost)?;
    let (head, contents) = copy(&mut stream, &mut output)?;
    output.keep()?;

    // Confirm the backup to the node, which records the time and closes the connection. Ignore errors, because the backup is
    // already stored.
    let told = stream.get_mut().write_all(format!("{KEPT}\n").as_bytes());
    let mut shortage = String::new();
    let _ = told.and_then(|()| stream.read_line(&mut shortage));

    let advice = match uploads {
        Uploads::Never => "to add them, back up with `--files`; in the Helm chart, set `backup.files`",
        _ if !shortage.is_empty() => shortage.trim_end(),
        _ => {
            "they have just expired, or no running node can read them. Start all nodes, look for `file_failed` in their logs, and \
              back up again"
        }
    };
    complain_with_advice(&contents, advice);
    if is_standard(file) {
        return Ok(());
    }
    writeln!(out, "{} contains {}", file.display(), summary(&head, &contents)).map_err(CliError::Output)
}

fn wanted_uploads(options: &FileOptions, measured: Option<BackupSpace>) -> Uploads {
    let is_shared = measured.is_some_and(|space| space.is_shared);
    let given = options.free_bytes.map(|free_bytes| BackupSpace { free_bytes, is_shared, further_backups: 0 });

    match given.or(measured) {
        _ if options.no_files => Uploads::Never,
        Some(space) if !options.files => Uploads::Within(BackupSpace { further_backups: options.room_for, ..space }),
        _ => Uploads::Always,
    }
}

/// Asks for the backup. Returns what the node has agreed to.
fn request(client: &mut AdminClient, uploads: Uploads) -> Result<Uploads, CliError> {
    let response = match uploads {
        Uploads::Never => client.ask(&Backup {})?,
        Uploads::Always => client.ask(&BackupWithFiles {})?,
        Uploads::Within(space) => client.ask(&space)?,
    };

    match response {
        Ok(_) => Ok(uploads),
        // A package upgrade does not restart the node, and the daily backup must go on meanwhile.
        Err(Refusal::Refused { reason: Reason::Malformed, .. }) if !matches!(uploads, Uploads::Never) => {
            complain(&"the node runs an older version, which cannot check the space for uploaded files; restart it");
            request(client, Uploads::Never)
        }
        Err(refusal) => Err(refusal.into()),
    }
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
