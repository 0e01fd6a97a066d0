//! Finds the reports in the archive of the account in `reports_to`. They travel between nodes as a page of an export.

use std::fmt;

use conclave_xmpp::archive::{AccountMessage, MessageSource, Retention, Wanted};
use conclave_xmpp::{Element, ns, stanza_text};

use crate::features::export::{ExportCursor, ExportPage};

/// How many records are read at once. Each may be as large as a stanza.
const READ_MESSAGES: usize = 32;

/// A page ends after this many bytes of records. Anybody can write to the account, so few of them may be reports.
const SCANNED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// A page ends once its reports have this many bytes, so that it does not delay the shard's other answers.
const PAGE_BYTES: usize = 128 * 1024;

/// Where a page of reports begins. A report's id is its log index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReportCursor {
    /// The oldest reports after this one.
    After(u64),
    /// The newest reports before this one, newest first.
    Before(u64),
}

impl ReportCursor {
    /// The id at which the page begins.
    pub fn id(self) -> u64 {
        let (ReportCursor::After(id) | ReportCursor::Before(id)) = self;
        id
    }

    pub(crate) fn parse(text: &str) -> Option<ReportCursor> {
        match text.rsplit_once('-')? {
            ("reports-after", id) => id.parse().ok().map(ReportCursor::After),
            ("reports-before", id) => id.parse().ok().map(ReportCursor::Before),
            _ => None,
        }
    }

    /// A page with the JSON container of each report, which gets the attributes `id` and `time`.
    pub fn read<S: MessageSource<Record = AccountMessage>>(
        mut self,
        source: &S,
        retention: Retention,
    ) -> Result<ExportPage, S::Damage> {
        let retained = Wanted { after: source.extent(retention)?.after, max: READ_MESSAGES, ..Wanted::default() };
        let mut xml = String::new();
        let mut scanned = 0;

        loop {
            let wanted = self.narrow(retained);
            let mut read = source.page(&wanted)?;
            if wanted.newest {
                read.messages.reverse();
            }

            for record in &read.messages {
                if scanned >= SCANNED_BYTES_MAX || xml.len() >= PAGE_BYTES {
                    return Ok(ExportPage { xml, next: Some(ExportCursor::Reports(self)) });
                }
                if let Some(report) = report_in(record) {
                    report.write(&mut xml, ns::CLIENT);
                }

                scanned += record.stanza.rest.len();
                self = if wanted.newest { ReportCursor::Before(record.index) } else { ReportCursor::After(record.index) };
            }
            if read.complete {
                return Ok(ExportPage { xml, next: None });
            }
        }
    }

    fn narrow(self, retained: Wanted) -> Wanted {
        match self {
            ReportCursor::After(id) => Wanted { after: retained.after.max(Some(id)), ..retained },
            ReportCursor::Before(id) => Wanted { before: Some(id), newest: true, ..retained },
        }
    }
}

impl fmt::Display for ReportCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReportCursor::After(id) => write!(f, "reports-after-{id}"),
            ReportCursor::Before(id) => write!(f, "reports-before-{id}"),
        }
    }
}

/// No user can send from the bare domain, and an announcement has no JSON.
fn report_in(record: &AccountMessage) -> Option<Element> {
    if record.from.as_str() != record.account.domain() {
        return None;
    }

    let message = stanza_text::element(&record.stanza.for_receiver(record.to.as_str())).ok()?;
    let json = message.into_children().find(|payload| payload.is("json", ns::JSON))?;
    Some(json.with("id", &record.index.to_string()).with("time", &record.time.to_string()))
}
