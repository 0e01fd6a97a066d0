//! `conclave user invite`, `conclave user reset` and `conclave user lockout`.

use std::io::{IsTerminal, stdout};

use clap::Args;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::operations::accounts::WhichAccount;
use conclave_daemon::admin::operations::lockouts::UserLockout;
use conclave_daemon::admin::operations::logins::UserInvite;
use conclave_daemon::admin::operations::resets::UserReset;
use conclave_daemon::args::WhichNode;
use conclave_daemon::terminal;
use conclave_node::accounts::links::qr_code;

use super::spreadsheet::SheetArgs;
use crate::args::WithJson;
use crate::cli::{effect, listing};

/// The light margin that scanners need around a QR code, in modules.
const QUIET_ZONE: usize = 4;

/// The code sets its own colours, because many scanners cannot read light on dark.
const BLACK_ON_WHITE: &str = "\u{1b}[38;5;16;48;5;231m";
const DEFAULT_COLOURS: &str = "\u{1b}[0m";

const NO_LINK: &str = "the account is suspended, and gets no link. If it has a stored password, repeat this with --reinstate. \
                       Otherwise end the device's access at the source, and then run `conclave user unsuspend`";

#[derive(Args, Clone, Debug)]
pub struct InviteArgs {
    #[command(flatten)]
    pub invitation: UserInvite,
    /// Print the link for browsers instead of the xmpp: link, if `web_url` is set. This is the default in a terminal
    #[arg(long)]
    pub web: bool,
    #[command(flatten)]
    pub sheet: SheetArgs,
}

pub(super) fn invite(WithJson { request, form }: &WithJson<InviteArgs>, node: &WhichNode) -> Result<String, CliError> {
    let made = obtain(node, &request.invitation)?;
    if form.json {
        return listing::json(&made);
    }

    effect::print_notes(&made.notes);

    // Scripts take the token from the `xmpp:` link, and must not break when `web_url` is set.
    let url = made.url.filter(|_| request.web || stdout().is_terminal());
    Ok(show(&url.unwrap_or(made.uri)))
}

pub(super) fn reset(WithJson { request, form }: &WithJson<WhichAccount>, node: &WhichNode) -> Result<String, CliError> {
    let made = obtain(node, &UserReset(request.clone()))?;
    if form.json { listing::json(&made) } else { Ok(show(&made.url.unwrap_or(made.uri))) }
}

pub(super) fn lock_out(WithJson { request, form }: &WithJson<UserLockout>, node: &WhichNode) -> Result<String, CliError> {
    let locked = obtain(node, request)?;
    if form.json {
        return listing::json(&locked);
    }

    let done =
        terminal::line(&format!("all devices of {} are locked out; they keep their messages and OMEMO keys", locked.account));
    Ok(match locked.reset {
        Some(made) => format!("{done}this link sets a new password within a day:\n{}", show(&made.url.unwrap_or(made.uri))),
        None => format!("{done}{NO_LINK}\n"),
    })
}

/// A terminal also gets the QR code. A script gets only the link, and so need not parse the output.
fn show(link: &str) -> String {
    let rows = qr_code(link).filter(|_| stdout().is_terminal());
    rows.as_deref().map(draw).unwrap_or_default() + &terminal::line(link)
}

/// Draws two rows in each line, because a character is about twice as high as it is wide.
fn draw(rows: &[String]) -> String {
    let module = |x: usize, y: usize| rows.get(y.checked_sub(QUIET_ZONE)?)?.as_bytes().get(x.checked_sub(QUIET_ZONE)?).copied();
    let block = |x: usize, y: usize| match (module(x, y), module(x, y + 1)) {
        (Some(b'1'), Some(b'1')) => '█',
        (Some(b'1'), _) => '▀',
        (_, Some(b'1')) => '▄',
        _ => ' ',
    };

    let size = rows.len() + 2 * QUIET_ZONE;
    let mut drawn = String::new();
    for y in (0..size).step_by(2) {
        drawn.push_str(BLACK_ON_WHITE);
        drawn.extend((0..size).map(|x| block(x, y)));
        drawn.push_str(DEFAULT_COLOURS);
        drawn.push('\n');
    }
    drawn
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_is_drawn_in_half_blocks_inside_its_quiet_zone() {
        let drawn = draw(&["110", "101", "010"].map(str::to_owned));

        let plain = drawn.replace(BLACK_ON_WHITE, "").replace(DEFAULT_COLOURS, "").replace(' ', ".");
        let margin = "...........";
        assert_eq!(plain.lines().collect::<Vec<_>>(), [margin, margin, "....█▀▄....", ".....▀.....", margin, margin]);
    }
}
