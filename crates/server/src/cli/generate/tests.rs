use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::run;

/// Generates into a directory that is missing so far.
fn generated() -> (tempfile::TempDir, BTreeSet<String>) {
    let dir = tempfile::tempdir().unwrap();
    let out = dir.path().join("made/here");
    run(&out).unwrap();
    let files = ["man1", "completions"].into_iter().flat_map(|part| files_in(&out, part)).collect();
    (dir, files)
}

fn files_in(out: &Path, part: &str) -> Vec<String> {
    let name = |entry: std::io::Result<fs::DirEntry>| format!("{part}/{}", entry.unwrap().file_name().into_string().unwrap());
    fs::read_dir(out.join(part)).unwrap().map(name).collect()
}

fn read(dir: &tempfile::TempDir, name: &str) -> String {
    fs::read_to_string(dir.path().join("made/here").join(name)).unwrap()
}

#[test]
fn every_command_that_people_use_has_a_page() {
    let (_dir, files) = generated();
    for page in
        ["conclave", "conclave-serve", "conclave-cluster", "conclave-cluster-status", "conclave-user-add", "conclave-health"]
    {
        assert!(files.contains(&format!("man1/{page}.1")), "{page} is missing in {files:?}");
    }
    assert!(!files.iter().any(|name| name.contains("generate") || name.contains("help")), "{files:?}");
}

#[test]
fn a_page_says_how_the_command_is_called_and_explains_its_options() {
    let (dir, _) = generated();
    let page = read(&dir, "man1/conclave-serve.1");
    assert!(page.contains("\n\\fBconclave serve\\fR [OPTIONS]\n"), "{page}");
    for part in [".SH NAME", "\\-\\-peer\\-advertise", ".SH LIMITS", ".SH NOTES", "\\fBconclave\\fR(1)"] {
        assert!(page.contains(part), "{part} is missing in {page}");
    }
    let program = read(&dir, "man1/conclave.1");
    for part in ["conclave\\-cluster(1)", ".SH FILES", ".SH \"EXIT STATUS\""] {
        assert!(program.contains(part), "{part} is missing in {program}");
    }
}

#[test]
fn each_shell_completes_the_commands_and_flags_that_people_use() {
    let (dir, _) = generated();
    for script in ["completions/conclave.bash", "completions/_conclave", "completions/conclave.fish"] {
        let script = read(&dir, script);
        for word in ["cluster", "peer-advertise"] {
            assert!(script.contains(word), "{word} is missing in {script}");
        }
        assert!(!script.contains("generate"), "{script}");
    }
}

#[test]
fn a_directory_that_cannot_be_made_is_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let error = run(file.path()).unwrap_err();
    assert!(error.contains(file.path().to_str().unwrap()), "{error}");
}
