//! `conclave generate`: writes the manual pages and shell completions that distribution packages install.

#[cfg(test)]
mod reference;
#[cfg(test)]
mod tests;

use std::fs;
use std::io::{self, Write};
use std::path::Path;

use clap::{Command, CommandFactory};
use clap_complete::{Shell, generate_to};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, roman};
use conclave_config::Need;

use crate::cli::args::ConclaveArgs;

/// The directory of the manual pages. They all describe commands, so they belong to section 1.
const PAGES: &str = "man1";

/// The directory of the completions: `conclave.bash`, `_conclave` for zsh, and `conclave.fish`.
const COMPLETIONS: &str = "completions";

/// The shells to generate completions for: those that Debian packages and that load completions from files.
const SHELLS: [Shell; 3] = [Shell::Bash, Shell::Zsh, Shell::Fish];

/// The FILES section of conclave(1).
const FILES: [(&str, &str); 3] = [
    ("/etc/conclave/conclave.toml", "The settings file that packages install. conclave-serve(1) describes each setting."),
    ("/var/lib/conclave", "The data directory of the node, unless the setting `dir` names another one."),
    ("/var/lib/conclave/admin.sock", "The admin socket, through which commands connect to the running node."),
];

const EXIT_STATUS: [(&str, &str); 3] =
    [("0", "Success."), ("1", "Failure. The reason is printed to standard error."), ("2", "Invalid command line.")];

pub fn run(dir: &Path) -> Result<(), String> {
    write(dir).map_err(|cause| {
        format!("cannot write the man pages and completions to {}: {}", dir.display(), Need::Visit.explain(dir, &cause))
    })
}

fn write(dir: &Path) -> io::Result<()> {
    let (pages, completions) = (dir.join(PAGES), dir.join(COMPLETIONS));
    fs::create_dir_all(&pages)?;
    fs::create_dir_all(&completions)?;
    for shell in SHELLS {
        generate_to(shell, &mut completed(), "conclave", &completions)?;
    }
    let mut program = ConclaveArgs::command().disable_help_subcommand(true);
    program.build();
    write_pages(&program, None, &pages)
}

/// The command tree without hidden commands, which the completion scripts would otherwise offer.
fn completed() -> Command {
    let all = ConclaveArgs::command();
    Command::new("conclave").version(env!("CARGO_PKG_VERSION")).subcommands(below(&all).cloned())
}

/// Writes the man pages of a command and of all its subcommands.
fn write_pages(command: &Command, above: Option<&str>, dir: &Path) -> io::Result<()> {
    let name = name_of(command);
    fs::write(dir.join(format!("{name}.1")), page(command, above)?)?;
    below(command).try_for_each(|command| write_pages(command, Some(&name), dir))
}

fn page(command: &Command, above: Option<&str>) -> io::Result<Vec<u8>> {
    // Omit the date, so that the page is reproducible.
    let source = format!("Conclave {}", env!("CARGO_PKG_VERSION"));
    let man = Man::new(with_short_usage(command)).source(source).manual("Conclave");
    let mut page = Vec::new();
    man.render_title(&mut page)?;
    man.render_name_section(&mut page)?;
    man.render_synopsis_section(&mut page)?;
    man.render_description_section(&mut page)?;
    if command.get_arguments().any(|argument| !argument.is_hide_set()) {
        man.render_options_section(&mut page)?;
    }
    if below(command).next().is_some() {
        man.render_subcommands_section(&mut page)?;
    }
    let mut rest = Roff::new();
    if let Some(notes) = command.get_after_help() {
        write_notes(&mut rest, &notes.to_string());
    }
    match above {
        None => {
            write_list(&mut rest, "FILES", &FILES);
            write_list(&mut rest, "EXIT STATUS", &EXIT_STATUS);
        }
        Some(above) => {
            rest.control("SH", ["SEE ALSO"]);
            rest.text([bold(above), roman("(1)")]);
        }
    }
    rest.to_writer(&mut page)?;
    page.flush()?;
    Ok(page)
}

/// Gives `command` the short usage line of `--help`. By default, its man page's synopsis would list every setting as a flag.
fn with_short_usage(command: &Command) -> Command {
    let usage = command.clone().render_usage().to_string();
    command.clone().override_usage(usage.trim_start_matches("Usage: ").to_owned())
}

/// Writes the NOTES section of a man page. Keeps the line breaks, because some lines are examples.
fn write_notes(roff: &mut Roff, notes: &str) {
    roff.control("SH", ["NOTES"]);
    // Turn justification off, because it would misalign the columns of examples.
    roff.control("ad", ["l"]);
    for line in notes.lines() {
        match line.trim().is_empty() {
            true => roff.control("PP", []),
            false => roff.text([roman(line)]).control("br", []),
        };
    }
    roff.control("ad", ["b"]);
}

fn write_list(roff: &mut Roff, title: &str, items: &[(&str, &str)]) {
    roff.control("SH", [title]);
    for (item, text) in items {
        roff.control("TP", []).text([bold(*item)]).text([roman(*text)]);
    }
}

/// The subcommands that are not hidden.
fn below(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|command| !command.is_hide_set())
}

/// The name of a command's man page, such as `conclave-cluster-status`.
fn name_of(command: &Command) -> String {
    command.get_display_name().unwrap_or_else(|| command.get_name()).to_owned()
}
