//! Takes the commands out of a page of the manual.

use std::cell::RefCell;
use std::collections::BTreeSet;

/// Code within a sentence or a table is a command if it begins with one of these.
const PROGRAMS: [&str; 7] = ["conclave ", "systemctl ", "kubectl ", "helm ", "docker compose ", "prlimit ", "rm "];

/// The header of the table whose rows count as sections.
const SITUATIONS: &str = "| Situation |";

/// Reads a file by its path in the repository.
pub fn read(path: &str) -> String {
    std::fs::read_to_string(format!("{}/../../{path}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

/// The text from one heading to the next, or a row in the table of situations.
#[derive(Default)]
pub struct Section {
    pub title: String,
    pub is_situation: bool,
    /// The code blocks that are not for a shell.
    pub examples: Vec<String>,
    blocks: Vec<String>,
    prose: String,
    used: RefCell<BTreeSet<String>>,
}

impl Section {
    pub fn all(page: &str) -> Vec<Section> {
        let text = read(&format!("docs/{page}"));
        let mut lines = text.lines().map(str::trim);
        let mut sections = Vec::new();
        let mut current = Section::default();

        while let Some(line) = lines.next() {
            if line.starts_with('#') {
                sections.push(std::mem::take(&mut current));
                current.title = line.trim_start_matches(['#', ' ']).to_owned();
            } else if let Some(language) = line.strip_prefix("```") {
                let block = lines.by_ref().take_while(|line| *line != "```").flat_map(|line| [line, "\n"]).collect();
                match language {
                    "text" | "toml" | "yaml" | "json" => current.examples.push(block),
                    _ => current.blocks.push(block),
                }
            } else if line.starts_with(SITUATIONS) {
                let rows = lines.by_ref().skip(1).take_while(|line| line.starts_with('|'));
                sections.extend(rows.filter_map(Section::of_row));
            } else {
                current.prose.extend([line, " "]);
            }
        }

        sections.push(current);
        sections
    }

    /// `None` for a row that only links to a section.
    fn of_row(row: &str) -> Option<Section> {
        let (title, advice) = row.trim_matches(['|', ' ']).split_once(" | ").unwrap();
        if advice.trim_start_matches("See ").starts_with('[') && advice.ends_with(')') {
            return None;
        }

        Some(Section { title: title.to_owned(), is_situation: true, prose: advice.to_owned(), ..Section::default() })
    }

    #[track_caller]
    pub fn find(pages: &[&str], title: &str) -> Section {
        let found = pages.iter().copied().flat_map(Section::all).find(|section| section.title == title);
        found.unwrap_or_else(|| panic!("{pages:?} have no section {title:?}"))
    }

    /// Whole code blocks first, and then the commands within the prose.
    fn commands(&self) -> impl Iterator<Item = &str> {
        let code = self.prose.split('`').skip(1).step_by(2);
        let inline = code.filter(|code| PROGRAMS.iter().any(|program| code.starts_with(program)));
        self.blocks.iter().map(String::as_str).chain(inline)
    }

    /// The first code block or command that contains `part`.
    #[track_caller]
    pub fn script(&self, part: &str) -> Script {
        let Some(found) = self.commands().find(|command| command.contains(part)) else {
            panic!("{:?} has no command with {part:?}", self.title);
        };

        self.used.borrow_mut().insert(found.to_owned());
        Script(found.to_owned())
    }

    /// The commands that [`Section::script`] has not returned.
    pub fn unused(&self) -> Vec<String> {
        self.commands().filter(|command| !self.used.borrow().contains(*command)).map(str::to_owned).collect()
    }
}

/// Shell commands from a page.
#[must_use]
pub struct Script(String);

impl Script {
    /// Puts the site's own value in the place of the page's example.
    #[track_caller]
    pub fn with(self, example: &str, value: impl ToString) -> Script {
        assert!(self.0.contains(example), "{example:?} is not in {:?}", self.0);
        Script(self.0.replace(example, &value.to_string()))
    }
}

impl std::ops::Deref for Script {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}
