//! Generates the reference in `docs/reference/commands.md` from the command tree, and checks that the page is up to date.
//! `UPDATE_EXPECT=1` rewrites everything below the marker.

use clap::{Arg, Command, CommandFactory};
use expect_test::expect_file;

use super::{ConclaveArgs, below};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/commands.md");

const MARKER: &str = "<!-- Generated below this line. Update: UPDATE_EXPECT=1 cargo test --workspace --lib reference:: -->\n";

#[test]
fn the_manual_lists_every_command() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let (introduction, _) = page.split_once(MARKER).expect("docs/reference/commands.md has the marker");

    let mut program = ConclaveArgs::command().disable_help_subcommand(true);
    program.build();

    expect_file![PAGE].assert_eq(&format!("{introduction}{MARKER}{}", subcommands(&program, "conclave")));
}

/// A line of links to the subcommands, and then their sections. `path` is how a user calls `parent`.
fn subcommands(parent: &Command, path: &str) -> String {
    let mut links = Vec::new();
    let mut sections = String::new();

    for command in below(parent) {
        let name = command.get_name();
        let path = format!("{path} {name}");
        links.push(format!("[`{name}`](#{})", path.replace(' ', "-")));
        sections.push_str(&section(command, &path));
    }

    if links.is_empty() { String::new() } else { format!("\nCommands:\n{}.\n{sections}", links.join(",\n")) }
}

fn section(command: &Command, path: &str) -> String {
    let heading = "#".repeat(path.split(' ').count());
    let about = command.get_about().expect("every command has a description");
    let mut text = format!("\n{heading} `{path}`\n\n{about}.\n");

    let usage = command.clone().render_usage().to_string();
    let usages: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
    text.push_str(&code_block(&usages.join("\n")));

    let mut arguments: Vec<&Arg> = command.get_arguments().filter(|argument| is_listed(argument)).collect();
    arguments.sort_by_key(|argument| !argument.is_positional());
    if !arguments.is_empty() {
        text.push_str("\n| Argument | Meaning |\n|---|---|\n");
        text.extend(arguments.into_iter().map(row));
    }

    if let Some(notes) = command.get_after_help() {
        text.extend(notes.to_string().split("\n\n").map(paragraph));
    }

    text.push_str(&subcommands(command, path));
    text
}

/// The page's introduction explains how commands find their node, and `docs/reference/configuration.md` the settings.
fn is_listed(argument: &Arg) -> bool {
    let is_setting = matches!(argument.get_help_heading(), Some("Settings" | "Limits"));
    let is_help = argument.get_long() == Some("help");
    let names_the_node = argument.is_global_set() && matches!(argument.get_long(), Some("dir" | "config"));

    !(is_setting || is_help || names_the_node || argument.is_hide_set())
}

fn row(argument: &Arg) -> String {
    let mut facts = vec![argument.get_help().expect("every argument has a description").to_string()];

    if let Some(variable) = argument.get_env() {
        facts.push(format!("[env: {}]", variable.to_string_lossy()));
    }

    if argument.get_action().takes_values() {
        let defaults = argument.get_default_values().iter();
        facts.extend(defaults.map(|default| format!("[default: {}]", default.to_string_lossy())));

        let choices: Vec<String> = argument.get_possible_values().iter().map(|choice| choice.get_name().to_owned()).collect();
        if !choices.is_empty() {
            facts.push(format!("[possible values: {}]", choices.join(", ")));
        }
    }

    format!("| `{argument}` | {} |\n", facts.join(" "))
}

/// A paragraph with an indent or with line breaks has examples, which must keep their layout.
fn paragraph(text: &str) -> String {
    if text.starts_with(' ') || text.contains('\n') { code_block(text) } else { format!("\n{text}\n") }
}

fn code_block(text: &str) -> String {
    format!("\n```text\n{text}\n```\n")
}
