//! `conclave user invite --from FILE`: invites the people of a spreadsheet, and saves their links.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::invitation_preview::{InvitationPreview, PreviewInvitations, PreviewRow, RowState};
use conclave_daemon::admin::operations::logins::UserInvite;
use conclave_daemon::admin::operations::teams::WhichGroup;
use conclave_daemon::admin::{SHEET_BYTES_MAX, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_daemon::sheet::columns::ChosenColumns;
use conclave_daemon::{sheet, terminal};

use super::link_file::SavedLinks;
use crate::args::AsJson;
use crate::cli::import_export::report::{Fate, Kind, Remark, Report};
use crate::cli::import_export::{ask, progress};
use crate::cli::listing;

/// The arguments that describe a single invitation.
const SINGLE: [&str; 2] = ["name", "full_name"];

#[derive(Args, Clone, Debug)]
pub struct SheetArgs {
    /// Invite up to 500 people from a CSV file with the columns login name, full name, groups and mail (- for standard input)
    #[arg(long, value_name = "FILE", conflicts_with_all = SINGLE)]
    pub from: Option<PathBuf>,
    /// The CSV file to which their links are added
    #[arg(long, value_name = "FILE", default_value = "links.csv", requires = "from", conflicts_with_all = SINGLE)]
    out: PathBuf,
    /// Replace each open invitation whose link that file lacks. The link that was sent stops working
    #[arg(long, requires = "from", conflicts_with_all = SINGLE)]
    renew: bool,
    /// Only check the rows. With --json, print them
    #[arg(long, requires = "from", conflicts_with_all = SINGLE)]
    dry_run: bool,
    #[command(flatten)]
    columns: ChosenColumns,
    /// A further status that means active, as HEADING=CELL; can be repeated. Rows with an unknown status are skipped
    #[arg(long, value_name = "STATUS", requires = "from")]
    active: Vec<String>,
}

impl SheetArgs {
    /// Every row joins `groups`.
    pub(super) fn run(
        &self,
        from: &Path,
        groups: &[WhichGroup],
        form: &AsJson,
        node: &WhichNode,
        out: &mut impl Write,
    ) -> Result<(), CliError> {
        if form.json && !self.dry_run {
            return Err(CliError::Refused("with --from, --json needs --dry-run; the links go to the file of --out".to_owned()));
        }

        let preview = self.preview(from, groups, node)?;
        if form.json {
            return out.write_all(listing::json(&preview)?.as_bytes()).map_err(CliError::Output);
        }

        let report = Report::default();
        preview.warnings.iter().for_each(|warning| report.note(Remark::Warning, from.display(), warning));
        for status in &preview.unknown_statuses {
            report.note(Remark::Warning, from.display(), format!("if this status means active, give --active {status:?}"));
        }

        let saved = SavedLinks::read(&self.out).map_err(|cause| self.unwritable(&cause))?;
        let invitees = self.choose(&preview.rows, &saved, &report);
        if let Some(heading) = &preview.derived_from {
            let text = format!("the sheet has no login names, so these come from the column {heading:?}");
            invitees.iter().for_each(|row| report.note(Remark::Warning, subject(row), &text));
        }

        if self.dry_run || invitees.is_empty() {
            report.count(Kind::Invitations, Fate::New, invitees.len() as u64);
            writeln!(out, "nothing was changed").map_err(CliError::Output)?;
            return report.print(Ok(()), out);
        }

        let ended = self.invite(&invitees, saved, &report, node);
        if ended.is_ok() {
            let advice = format!("the links are in {}; send them privately, and then delete the file", self.out.display());
            out.write_all(terminal::line(&advice).as_bytes()).map_err(CliError::Output)?;
        }
        report.print(ended, out)
    }

    fn preview(&self, from: &Path, groups: &[WhichGroup], node: &WhichNode) -> Result<InvitationPreview, CliError> {
        let unusable = |why: String| CliError::Refused(format!("cannot invite from {}: {why}", from.display()));
        let csv = sheet::read(from).map_err(unusable)?;
        let request =
            PreviewInvitations { csv, columns: self.columns.clone(), active: self.active.clone(), groups: groups.to_vec() };
        if request.encode().is_ok_and(|line| line.len() > SHEET_BYTES_MAX) {
            return Err(unusable(format!(
                "it does not fit into a request of {SHEET_BYTES_MAX} bytes; split it, or remove columns"
            )));
        }

        match obtain(node, &request) {
            Err(CliError::Refused(why)) => Err(unusable(why)),
            other => other,
        }
    }

    /// Returns the rows that get a link, and reports the others.
    fn choose<'a>(&self, rows: &'a [PreviewRow], saved: &SavedLinks, report: &Report) -> Vec<&'a PreviewRow> {
        let skip = |row, why: &str| {
            report.count(Kind::Invitations, Fate::Skipped, 1);
            report.note(Remark::Omission, subject(row), why);
        };
        let unsaved = format!("an invitation is open, but {} lacks its link; --renew replaces it", self.out.display());

        let mut invitees = Vec::new();
        for row in rows {
            match row.state {
                RowState::Invited if saved.has_link_of(row) => report.count(Kind::Invitations, Fate::Unchanged, 1),
                RowState::Invited if !self.renew => skip(row, &unsaved),
                RowState::Invited | RowState::New => invitees.push(row),
                RowState::Exists => skip(row, row.problem.as_deref().unwrap_or("the account exists")),
                RowState::Skipped => skip(row, row.problem.as_deref().unwrap_or_default()),
                RowState::Wrong => report.refuse(Kind::Invitations, subject(row), row.problem.clone().unwrap_or_default()),
            }
        }
        invitees
    }

    fn invite(&self, invitees: &[&PreviewRow], saved: SavedLinks, report: &Report, node: &WhichNode) -> Result<(), CliError> {
        let mut file = saved.rewrite(&self.out, invitees).map_err(|cause| self.unwritable(&cause))?;

        for row in progress::bar("inviting", invitees.len() as u64).wrap_iter(invitees.iter()) {
            let groups = row.groups.iter().copied().map(WhichGroup::Id).collect();
            let request = UserInvite { name: row.account.clone(), full_name: row.full_name.clone(), groups, local: false };
            let response = report.settle(Kind::Invitations, subject(row), ask(node, &request));

            let stopped =
                |cause| CliError::Refused(format!("stopped at line {}; repeat the command to go on: {cause}", row.line));
            let Some(made) = response.map_err(stopped)? else { continue };

            made.notes.iter().for_each(|note| report.note(Remark::Warning, subject(row), note));
            file.append(row, &made).map_err(|cause| self.unwritable(&cause))?;
            report.count(Kind::Invitations, Fate::New, 1);
        }
        file.sync().map_err(|cause| self.unwritable(&cause))
    }

    fn unwritable(&self, cause: &io::Error) -> CliError {
        CliError::Refused(format!("cannot save the links in {}: {cause}", self.out.display()))
    }
}

/// The report sorts the lines as text, so their numbers have one width.
fn subject(row: &PreviewRow) -> String {
    match row.account.as_ref().or(row.full_name.as_ref()) {
        Some(name) => format!("line {:3}: {name}", row.line),
        None => format!("line {:3}", row.line),
    }
}
