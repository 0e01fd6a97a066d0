//! `conclave backup create`: receives a backup from the node, and verifies it while writing it.

use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;

use conclave_daemon::admin::backup::{Backup, BackupSpace, BackupWithFiles, KEPT, SILENCE_MAX, Uploads};
use conclave_daemon::admin::call::{CliError, connect};
use conclave_daemon::admin::client::AdminClient;
use conclave_node::storage::backup::{BackupHeader, BackupReader, Contents};

use super::check::{complain_with_advice, summary};
use super::output::{INCOMPLETE, Output};
use super::{CreateArgs, FileOptions, is_standard, refused};
use crate::cli::bulk::{NodeDisk, Space};

const UNREAD_ADVICE: &str = "no running node can read them; look for `file_failed` in the nodes' logs";

pub(super) fn create(asked: &CreateArgs, out: &mut impl Write) -> Result<(), CliError> {
    let CreateArgs { file, retention, .. } = asked;
    let disk = NodeDisk::of(&asked.node)?;
    let mut output = Output::open(file, &disk)?;
    let mut client = connect(&asked.node)?;

    retention.prune(file, &disk)?;
    let uploads = wanted_uploads(&asked.files, output.space(&disk));
    request(&mut client, uploads)?;

    let mut stream = client.into_stream();
    let lost = |cause: io::Error| refused(format!("lost the connection to the node: {cause}. No backup was created"));
    stream.get_ref().set_read_timeout(Some(SILENCE_MAX)).map_err(lost)?;
    let (head, contents) = copy(&mut stream, &mut output)?;

    if !contents.is_whole() && !asked.accept_loss {
        let kept = output.keep_as(INCOMPLETE)?;
        let shortage = close(stream);
        complain_with_advice(&contents, shortage.as_deref().unwrap_or(UNREAD_ADVICE));
        retention.prune(file, &disk)?;

        let place = kept.map(|path| format!(", and lies in {}", path.display())).unwrap_or_default();
        let remedy = match shortage {
            Some(_) if contents.lacks.is_empty() => "If the backups shall lack the uploaded files, add --no-files",
            _ => "Start all nodes, and back up again; if the data is lost for good, add --accept-loss",
        };
        return Err(refused(format!("the backup is incomplete{place}. {remedy}")));
    }
    output.spare_replaced(&head, &contents)?;
    output.keep()?;

    // Confirm the backup to the node, which records the time and closes the connection. Ignore errors, because the backup is
    // already stored.
    let _ = stream.get_mut().write_all(format!("{KEPT}\n").as_bytes());
    let shortage = close(stream);

    let advice = match uploads {
        Uploads::Never => "to add them, back up with `--files`; in the Helm chart, set `backup.files`",
        _ if contents.files_unread > 0 => UNREAD_ADVICE,
        _ => "they have expired or were deleted meanwhile",
    };
    complain_with_advice(&contents, shortage.as_deref().unwrap_or(advice));
    retention.prune(file, &disk)?;

    if is_standard(file) {
        return Ok(());
    }
    writeln!(out, "{} contains {}", file.display(), summary(&head, &contents)).map_err(CliError::Output)
}

/// Waits until the node has recorded the backup. Returns its reason, if the uploaded files did not fit.
fn close(mut stream: BufReader<UnixStream>) -> Option<String> {
    let _ = stream.get_ref().shutdown(Shutdown::Write);

    let mut shortage = String::new();
    stream.read_line(&mut shortage).ok()?;
    (!shortage.is_empty()).then(|| shortage.trim_end().to_owned())
}

fn wanted_uploads(options: &FileOptions, measured: Option<Space>) -> Uploads {
    let is_shared = measured.is_some_and(|space| space.kept_bytes.is_some());

    match options.free_bytes.or(measured.map(|space| space.free_bytes)) {
        _ if options.no_files => Uploads::Never,
        Some(free_bytes) if !options.files => {
            Uploads::Within(BackupSpace { free_bytes, is_shared, further_backups: options.room_for })
        }
        _ => Uploads::Always,
    }
}

fn request(client: &mut AdminClient, uploads: Uploads) -> Result<(), CliError> {
    let response = match uploads {
        Uploads::Never => client.ask(&Backup {})?,
        Uploads::Always => client.ask(&BackupWithFiles {})?,
        Uploads::Within(space) => client.ask(&space)?,
    };

    response.map(drop).map_err(CliError::from)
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
