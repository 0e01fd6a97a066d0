//! The CSV file of links for a mail merge. The console's `spreadsheet_files.js` writes the same format.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;

use conclave_daemon::admin::operations::invitation_preview::PreviewRow;
use conclave_daemon::admin::operations::logins::InvitationMade;
use conclave_raft::directory::sync_parent;
use conclave_xmpp::Timestamp;
use csv::{ByteRecord, QuoteStyle, ReaderBuilder, Terminator, Writer, WriterBuilder};
use tempfile::NamedTempFile;

const HEADER: [&str; 6] = ["account", "full name", "mail", "link", "expires", "id"];
const ACCOUNT_COLUMN: usize = 0;
const ID_COLUMN: usize = 5;

/// Without it, Excel reads the file in a code page of Windows.
const BOM: &[u8] = "\u{feff}".as_bytes();

/// The rows from earlier runs.
#[derive(Default)]
pub(super) struct SavedLinks(Vec<ByteRecord>);

pub(super) struct LinkFile(Writer<File>);

impl SavedLinks {
    /// Refuses any other file, such as the spreadsheet itself.
    pub fn read(path: &Path) -> io::Result<SavedLinks> {
        let foreign = || io::Error::other("it is not a file of links from this command; choose another name with --out");
        let bytes = match fs::symlink_metadata(path) {
            _ if path == Path::new("-") => return Err(foreign()),
            Ok(metadata) if metadata.is_file() => fs::read(path)?,
            Ok(_) => return Err(foreign()),
            Err(cause) if cause.kind() == ErrorKind::NotFound => return Ok(SavedLinks::default()),
            Err(cause) => return Err(cause),
        };

        // A full disk may have cut the last row.
        let mut reader = ReaderBuilder::new().flexible(true).from_reader(bytes.strip_prefix(BOM).unwrap_or(&bytes));
        if !bytes.is_empty() && !reader.byte_headers()?.iter().eq(HEADER.map(str::as_bytes)) {
            return Err(foreign());
        }
        Ok(SavedLinks(reader.into_byte_records().collect::<Result<_, _>>()?))
    }

    pub fn has_link_of(&self, row: &PreviewRow) -> bool {
        row.invitation.as_ref().is_some_and(|id| self.0.iter().any(|saved| saved.get(ID_COLUMN) == Some(id.as_bytes())))
    }

    /// Replaces the file by one of mode 600. Leaves out the dead links of `invitees`, so that nobody gets two mails.
    pub fn rewrite(self, path: &Path, invitees: &[&PreviewRow]) -> io::Result<LinkFile> {
        let accounts: Vec<String> = invitees.iter().filter_map(|row| row.account.as_deref()).map(as_text).collect();
        let is_kept = |saved: &&ByteRecord| accounts.iter().all(|account| saved.get(ACCOUNT_COLUMN) != Some(account.as_bytes()));

        let (mut file, temporary) = NamedTempFile::new_in(path.parent().unwrap_or(path))?.into_parts();
        file.write_all(BOM)?;
        let mut writer =
            WriterBuilder::new().flexible(true).quote_style(QuoteStyle::Always).terminator(Terminator::CRLF).from_writer(file);
        writer.write_record(HEADER)?;
        self.0.iter().filter(is_kept).try_for_each(|saved| writer.write_record(saved))?;

        let mut file = LinkFile(writer);
        file.sync()?;
        temporary.persist(path)?;

        // Otherwise a power loss could bring back the old file, and lose links that the node cannot show again.
        sync_parent(path)?;
        Ok(file)
    }
}

impl LinkFile {
    /// Writes the row at once, because the node cannot show the link again.
    pub fn append(&mut self, row: &PreviewRow, made: &InvitationMade) -> io::Result<()> {
        let [account, full_name, mail] =
            [&row.account, &row.full_name, &row.mail].map(|cell| cell.as_deref().unwrap_or_default());
        let link = made.url.as_deref().unwrap_or(&made.uri);
        let expires = Timestamp(made.until.saturating_mul(1000)).to_string();

        self.0.write_record([account, full_name, mail, link, &expires, &made.id].map(as_text))?;
        self.0.flush()
    }

    pub fn sync(&mut self) -> io::Result<()> {
        self.0.flush()?;
        self.0.get_ref().sync_all()
    }
}

/// Keeps a spreadsheet from running the cell as a formula. In many locales, a semicolon begins a new cell.
fn as_text(cell: &str) -> String {
    let mut text = String::new();
    for part in cell.split_inclusive(';') {
        if part.trim_start_matches([' ', '"']).starts_with(['=', '+', '-', '@']) {
            text.push('\'');
        }
        text.push_str(part);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_cell_begins_a_formula() {
        let cells = ["=1", "+1", "-1", "@a", "a; =1;\"=2", "Ann-Marie; a@b"];
        assert_eq!(cells.map(as_text), ["'=1", "'+1", "'-1", "'@a", "a;' =1;'\"=2", "Ann-Marie; a@b"]);
    }
}
