//! Finds the complete files of accounts: those directly in the folder, and those that they include.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::{Path, PathBuf};

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::operations::import_export::shortened;
use conclave_xmpp::parser::CUT_SHORT;

use super::account_file::{AccountFile, Entry, Group, User, entries};
use super::folder::files_in;
use super::progress;
use super::report::{Remark, Report};

const EJABBERD_CRASH: &str = ". The export of ejabberd 25.08 and later stops at a banned account: lift its ban for the export, and \
suspend it here afterwards";

#[derive(Default)]
pub(super) struct Survey {
    /// Each file once, however often it is included.
    pub files: Vec<AccountFile>,
    /// The JIDs of their accounts, as the files spell them.
    pub names: Vec<String>,
    /// Those of the files that have direct messages.
    pub message_files: Vec<AccountFile>,
    pub groups: Vec<Group>,
    /// Whether a file or an include was refused, so that `names` may lack accounts of the folder.
    pub is_incomplete: bool,
    pub traits: Traits,
}

/// What the accounts of some files have.
#[derive(Default, Clone, Copy)]
pub(super) struct Traits {
    /// The number of their archived and offline messages.
    pub messages: u64,
    /// Whether any has an `<archive/>`, even an empty one.
    pub has_archive: bool,
    /// Whether any does not say how it logs in.
    pub lacks_source: bool,
}

impl Traits {
    fn of(user: &User) -> Traits {
        let messages = user.archived.unwrap_or(0) + user.offline.unwrap_or(0);
        Traits { messages, has_archive: user.archived.is_some(), lacks_source: !user.has_source }
    }

    fn add(&mut self, other: Traits) {
        self.messages += other.messages;
        self.has_archive |= other.has_archive;
        self.lacks_source |= other.lacks_source;
    }
}

#[derive(Default)]
struct Contents {
    names: Vec<String>,
    groups: Vec<Group>,
    includes: Vec<AccountFile>,
    has_refused_include: bool,
    /// The files with parts of accounts.
    parts: Vec<PathBuf>,
    traits: Traits,
}

/// `listed` has the entries of the folder. The report names every file below it that is not imported.
pub(super) fn survey(listed: &[PathBuf], report: &Report) -> Result<Survey, CliError> {
    let mut waiting = VecDeque::new();
    // The file of a user cannot be read by itself, so a failure counts only if no include mends it.
    let mut failures = BTreeMap::new();
    for path in listed {
        if is_folder(path) {
            let why = "no complete file includes this one; include it, or move it up";
            failures.extend(files_below(path)?.into_iter().map(|path| (path, why.to_owned())));
        } else {
            waiting.push_back(AccountFile { path: path.clone(), root: path.with_file_name(""), host: None });
        }
    }

    let bar = progress::bar("reading accounts", (waiting.len() + failures.len()) as u64);
    let mut survey = Survey::default();
    let mut complete = BTreeSet::new();
    let mut parts = BTreeSet::new();
    while let Some(file) = waiting.pop_front() {
        if complete.contains(&file.path) {
            continue;
        }

        match read(&file, report) {
            Ok(contents) => {
                bar.inc(1);
                complete.insert(file.path.clone());
                parts.extend(contents.parts);
                waiting.extend(contents.includes);
                survey.names.extend(contents.names);
                survey.groups.extend(contents.groups);
                survey.is_incomplete |= contents.has_refused_include;
                survey.traits.add(contents.traits);
                survey.message_files.extend((contents.traits.messages > 0).then(|| file.clone()));
                survey.files.push(file);
            }
            Err(why) => drop(failures.insert(file.path, why)),
        }
    }

    for (path, why) in failures.iter().filter(|(path, _)| !complete.contains(*path) && !parts.contains(*path)) {
        let advice = if why.ends_with(CUT_SHORT) && is_from_ejabberd(path) { EJABBERD_CRASH } else { "" };
        report.note(Remark::Refusal, path.display(), format!("{why}. No account of the file is imported{advice}"));
        survey.is_incomplete = true;
    }
    Ok(survey)
}

fn read(file: &AccountFile, report: &Report) -> Result<Contents, String> {
    let mut contents = Contents::default();
    let mut unknown = BTreeSet::new();
    for entry in entries(file) {
        match entry? {
            Entry::User(user) => {
                contents.traits.add(Traits::of(&user));
                contents.names.push(user.name);
                contents.parts.extend(user.included);
            }
            Entry::Include(Ok(target)) => contents.includes.push(target),
            Entry::Include(Err(why)) => {
                report.note(Remark::Refusal, file.path.display(), why);
                contents.has_refused_include = true;
            }
            Entry::Group(group) => contents.groups.push(group),
            Entry::Unknown(element) => _ = unknown.insert(element),
        }
    }

    for text in shortened(unknown) {
        report.note(Remark::Omission, file.path.display(), text);
    }
    Ok(contents)
}

/// ejabberd names the file of a host like `20260131-140509_example_org.xml`.
pub(super) fn is_from_ejabberd(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.replace(|character: char| character.is_ascii_digit(), "0").starts_with("00000000-000000_")
}

fn files_below(folder: &Path) -> Result<Vec<PathBuf>, CliError> {
    let mut files = Vec::new();
    for path in files_in(folder)? {
        if is_folder(&path) { files.extend(files_below(&path)?) } else { files.push(path) }
    }
    Ok(files)
}

/// A symbolic link does not count, because it could form a loop.
fn is_folder(path: &Path) -> bool {
    path.is_dir() && !path.is_symlink()
}
