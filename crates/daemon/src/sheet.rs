//! Reads a table of people from a CSV file, as spreadsheets save it.

pub mod columns;
pub mod invitees;
mod statuses;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use conclave_config::{Need, decode_text};
use csv::{ReaderBuilder, StringRecord};

const DELIMITERS: [u8; 4] = *b",;\t|";

/// The headings of login names. An earlier one wins, because "name" beside "username" is the person's.
pub const NAME: [&str; 7] = ["jid", "username", "login", "account", "user", "uid", "name"];

pub const FULL_NAME: [&str; 2] = ["fullname", "displayname"];

/// What spreadsheets save for a wrong formula. The first is the usual one, and the last four are its translations.
const FORMULA_ERRORS: [&str; 11] =
    ["#NAME?", "#VALUE!", "#REF!", "#DIV/0!", "#NUM!", "#N/A", "#ERROR!", "#NOM?", "#NOME?", "#NAAM?", "#¿NOMBRE?"];

/// Ends a table that was copied from a chat or from Markdown.
const CODE_FENCE: &str = "```\n";

/// How many lines are searched for the header. A title takes a few.
const TITLE_LINES_MAX: usize = 100;

/// The file is read whole. This is enough for a million accounts.
const FILE_BYTES_MAX: u64 = 64 * 1024 * 1024;

/// A CSV text in which each line ends with a line feed.
pub struct Sheet(String);

/// A line that may be the header.
pub struct Header {
    pub line: usize,
    pub cells: StringRecord,
    /// The letters and digits of each cell, in lower case, without the remarks of Google Workspace.
    pub headings: Vec<String>,
    delimiter: u8,
}

pub struct Record<'a> {
    pub cells: StringRecord,
    /// The record as the file has it.
    pub raw: &'a str,
}

pub struct Row<T> {
    /// The line at which the row begins, from 1.
    pub line: usize,
    /// The error says what is wrong with the row.
    pub content: Result<T, String>,
}

impl Sheet {
    pub fn new(text: &str) -> Sheet {
        Sheet(text.trim_start_matches('\u{feff}').replace("\r\r\n", "\n").replace("\r\n", "\n").replace('\r', "\n") + "\n")
    }

    /// Each of the first lines, read with each delimiter.
    pub fn possible_headers(&self) -> impl Iterator<Item = Header> {
        let lines = (1..).zip(self.0.lines()).take(TITLE_LINES_MAX);
        lines.flat_map(|(line, text)| DELIMITERS.map(|delimiter| Header::read(line, text, delimiter)))
    }

    /// The rows below the header, without empty ones and comments. `name` is the column of login names. Neither it nor the
    /// columns `single_line` may contain a line break.
    pub fn rows<T>(
        &self,
        header: &Header,
        name: usize,
        single_line: &[usize],
        parse: impl Fn(&Record<'_>) -> Result<T, String>,
    ) -> Vec<Row<T>> {
        let mut lines = self.rests().skip(header.line);
        let mut rows = Vec::new();
        while let Some((line, rest)) = lines.next() {
            // Spreadsheets do not quote a password or a number that begins with `#`.
            if rest.starts_with('\n') || rest.starts_with(CODE_FENCE) || (name == 0 && is_comment(rest)) {
                continue;
            }

            let record = Record::first_of(rest, header.delimiter);
            // A note may have several lines. But a stray quotation mark must not swallow the rows below it.
            let is_whole = |(at, cell): (usize, &str)| {
                !cell.contains('\n') || (at != name && !single_line.contains(&at) && record.has_quoted(cell))
            };
            if !record.cells.iter().enumerate().all(is_whole) {
                rows.push(Row { line, content: Err("a quotation mark is not closed in its line".to_owned()) });
                continue;
            }

            let text = record.cells.as_slice();
            lines.by_ref().take(text.matches('\n').count()).for_each(drop);
            if record.cells != header.cells && !text.trim().is_empty() {
                rows.push(Row { line, content: parse(&record) });
            }
        }
        rows
    }

    /// The number of each line, and the text from its start on.
    fn rests(&self) -> impl Iterator<Item = (usize, &str)> {
        let starts = [0].into_iter().chain(self.0.match_indices('\n').map(|(at, _)| at + 1));
        (1..).zip(starts.map(|at| &self.0[at..])).filter(|(_, rest)| !rest.is_empty())
    }
}

impl Header {
    fn read(line: usize, text: &str, delimiter: u8) -> Header {
        let cells = Record::first_of(text, delimiter).cells;
        let headings = cells.iter().map(heading).collect();
        Header { line, cells, headings, delimiter }
    }

    /// The column of the first of these headings that the line has; `None` if it has that one twice.
    pub fn column(&self, wanted: &[&str]) -> Option<usize> {
        let at = wanted.iter().find_map(|heading| self.headings.iter().position(|cell| cell == heading))?;
        (!self.headings[at + 1..].contains(&self.headings[at])).then_some(at)
    }
}

impl Record<'_> {
    fn first_of(text: &str, delimiter: u8) -> Record<'_> {
        let mut reader = ReaderBuilder::new().has_headers(false).delimiter(delimiter).from_reader(text.as_bytes());
        let cells = reader.records().next().and_then(Result::ok).unwrap_or_default();
        Record { cells, raw: text.get(..reader.position().byte() as usize).unwrap_or(text) }
    }

    pub fn has_quoted(&self, cell: &str) -> bool {
        self.raw.contains(&format!("\"{}\"", cell.replace('"', "\"\"")))
    }

    /// The trimmed text of a cell; `None` if it is empty.
    pub fn text(&self, column: usize) -> Option<&str> {
        self.cells.get(column).map(str::trim).filter(|text| !text.is_empty())
    }
}

/// Google Workspace writes "Email Address [Required]".
fn heading(cell: &str) -> String {
    let cell = cell.trim_end().to_lowercase();
    let words = ["[required]", "[read only]"].iter().find_map(|remark| cell.strip_suffix(remark)).unwrap_or(&cell);
    words.replace(|one: char| !one.is_alphanumeric(), "")
}

/// Reads and decodes a file, or standard input for `-`.
pub fn read(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let mut fill = |from: &mut dyn Read| from.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    let count =
        if path == Path::new("-") { fill(&mut io::stdin()) } else { File::open(path).and_then(|mut file| fill(&mut file)) };
    if count.map_err(|cause| Need::Read.explain(path, &cause))? as u64 > FILE_BYTES_MAX {
        return Err(format!("it has more than {FILE_BYTES_MAX} bytes; split it"));
    }
    if bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0") {
        return Err("it is a workbook or an archive; save the sheet as \"CSV UTF-8\"".to_owned());
    }
    // Excel's plain CSV is in a code page of Windows. That matters only to the rows with a cell that is not in ASCII.
    let lossy = |cause| decode_text(String::from_utf8_lossy(&bytes).as_bytes()).or(Err(cause));
    decode_text(&bytes).or_else(lossy).map_err(|cause| format!("it {cause}"))
}

/// Fails if the cell no longer has the text that a person has entered. `what` names it in the error.
pub fn check_intact(what: &str, cell: &str) -> Result<(), String> {
    if cell.contains(char::REPLACEMENT_CHARACTER) {
        Err(format!("{what} is not in UTF-8; save the sheet as \"CSV UTF-8\""))
    } else if is_converted(cell) {
        Err(format!("the spreadsheet has read {what} as a formula or a number; format the column as text, and enter it again"))
    } else {
        Ok(())
    }
}

/// A spreadsheet reads `-abc` as a formula, and saves its error. It also rounds a long number, as in `1,23457E+11`.
fn is_converted(cell: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit() || b".,".contains(&byte));
    FORMULA_ERRORS.contains(&cell)
        || cell.strip_prefix("Err:").is_some_and(is_number)
        || cell.split_once("E+").is_some_and(|(digits, exponent)| is_number(digits) && is_number(exponent))
}

fn is_comment(line: &str) -> bool {
    line.starts_with('#') && !FORMULA_ERRORS.iter().any(|error| line.starts_with(error))
}
