//! The results of a drill, as text, as JSON and as JUnit XML.

use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use conclave_daemon::terminal;
use conclave_xmpp::Element;
use serde::Serialize;

use super::talk::Findings;

/// How often a long step says how far it is. A terminal gets one line that changes.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

const CLEAR_LINE: &str = "\r\x1b[K";

/// One play of a script, or one node of a live drill.
#[derive(Serialize)]
pub(crate) struct Case {
    /// The script, or `live`.
    pub suite: String,
    pub name: String,
    pub seconds: f64,
    /// The node that was taken down, unless a script names its own faults.
    pub node: Option<usize>,
    /// `None` if the case has passed.
    pub failure: Option<String>,
    /// What the clients of a live drill have noticed.
    pub findings: Option<Findings>,
}

impl Case {
    pub fn new(suite: &str, name: &str, began: Instant, failure: Option<String>) -> Case {
        let seconds = began.elapsed().as_millis() as f64 / 1000.0;
        Case { suite: suite.to_owned(), name: name.to_owned(), seconds, node: None, failure, findings: None }
    }
}

/// Collects the cases, and prints lines while the drill runs.
pub(crate) struct Report {
    cases: Vec<Case>,
    /// What the drill has not tested, although it may pass.
    notes: Vec<String>,
    /// The folder with the nodes' logs, if it stays.
    pub logs: Option<PathBuf>,
    /// Whether standard output is for the JSON, so that the text goes to standard error.
    is_json: bool,
    junit: Option<File>,
    progress_at: Instant,
    has_progress_line: bool,
}

impl Report {
    /// Creates the file at once. So a wrong path wastes no drill, and no earlier result stays in it.
    pub fn new(is_json: bool, junit: Option<&Path>) -> Result<Report, String> {
        let create = |path: &Path| File::create(path).map_err(|cause| format!("cannot write {}: {cause}", path.display()));
        let junit = junit.map(create).transpose()?;
        Ok(Report {
            cases: Vec::new(),
            notes: Vec::new(),
            logs: None,
            is_json,
            junit,
            progress_at: Instant::now(),
            has_progress_line: false,
        })
    }

    /// Ignores write errors, because a drill must start its node again even if the terminal is gone.
    pub fn say(&mut self, text: &str) {
        if std::mem::take(&mut self.has_progress_line) {
            let _ = io::stderr().write_all(CLEAR_LINE.as_bytes());
        }

        let text = escaped_lines(text);
        let _ = if self.is_json { io::stderr().write_all(text.as_bytes()) } else { io::stdout().write_all(text.as_bytes()) };
        self.progress_at = Instant::now();
    }

    pub fn note(&mut self, text: String) {
        self.say(&format!("note: {text}"));
        self.notes.push(text);
    }

    pub fn progress(&mut self, text: &str) {
        let mut stderr = io::stderr();
        if stderr.is_terminal() {
            // Without wrapping, the next line replaces all of this one.
            let _ = write!(stderr, "{CLEAR_LINE}\x1b[?7l{}\x1b[?7h", terminal::escaped(text));
            self.has_progress_line = true;
        } else if self.progress_at.elapsed() >= PROGRESS_INTERVAL {
            let _ = stderr.write_all(terminal::line(text).as_bytes());
            self.progress_at = Instant::now();
        }
    }

    /// Prints the case if it has failed. Returns whether it has passed.
    pub fn add(&mut self, case: Case) -> bool {
        let has_passed = case.failure.is_none();
        if let Some(failure) = &case.failure {
            self.say(&format!("FAILED {}\n  in: {}, {}", failure.trim_end(), case.suite, case.name));
        }

        self.cases.push(case);
        has_passed
    }

    pub fn has_passed(&self) -> bool {
        !self.cases.is_empty() && self.failed() == 0
    }

    /// Prints the sum, and writes the results.
    pub fn finish(mut self) -> io::Result<()> {
        if let Some(logs) = &self.logs {
            self.say(&format!("the nodes' logs are in {}", logs.display()));
        }
        self.say(&format!("{} passed, {} failed", self.cases.len() - self.failed(), self.failed()));
        self.write()
    }

    /// Writes the results of a drill that could not begin. The caller prints the reason.
    pub fn refuse(mut self, reason: String) -> io::Result<()> {
        self.cases.push(Case::new("drill", "begin", Instant::now(), Some(reason)));
        self.write()
    }

    fn write(mut self) -> io::Result<()> {
        if let Some(mut file) = self.junit.take() {
            file.write_all(junit(&self.cases).as_bytes())?;
        }
        if self.is_json {
            let logs = self.logs.as_deref().map(Path::to_string_lossy);
            let json = serde_json::json!({"passed": self.has_passed(), "cases": self.cases, "notes": self.notes, "logs": logs});
            writeln!(io::stdout(), "{}", terminal::json(&format!("{json:#}")))?;
        }
        Ok(())
    }

    fn failed(&self) -> usize {
        failures(&self.cases)
    }
}

fn failures(cases: &[Case]) -> usize {
    cases.iter().filter(|case| case.failure.is_some()).count()
}

fn escaped_lines(text: &str) -> String {
    text.lines().map(terminal::line).collect()
}

fn junit(cases: &[Case]) -> String {
    let suites = cases.chunk_by(|one, next| one.suite == next.suite).map(|cases| {
        let suite = with_counts(Element::new("testsuite", "").with("name", &terminal::escaped(&cases[0].suite)), cases);
        suite.with_children(cases.iter().map(junit_case))
    });

    let mut xml = "<?xml version='1.0' encoding='UTF-8'?>\n".to_owned();
    with_counts(Element::new("testsuites", ""), cases).with_children(suites).write(&mut xml, "");
    xml + "\n"
}

fn with_counts(element: Element, cases: &[Case]) -> Element {
    let seconds: f64 = cases.iter().map(|case| case.seconds).sum();
    let element = element.with("tests", &cases.len().to_string()).with("failures", &failures(cases).to_string());
    element.with("time", &format!("{seconds:.3}"))
}

fn junit_case(case: &Case) -> Element {
    let failure = case
        .failure
        .as_deref()
        .map(escaped_lines)
        .map(|text| Element::new("failure", "").with("message", text.lines().next().unwrap_or_default()).with_text(&text));
    let findings = case.findings.as_ref().map(|findings| Element::new("system-out", "").with_text(&findings.to_string()));

    let element = Element::new("testcase", "").with("classname", &terminal::escaped(&case.suite)).with("name", &case.name);
    element.with("time", &format!("{:.3}", case.seconds)).with_children(failure).with_children(findings)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn junit_has_a_suite_for_each_script_and_keeps_text_as_text() {
        let case = |suite, failure: Option<&str>| Case {
            seconds: 0.25,
            ..Case::new(suite, "no fault", Instant::now(), failure.map(str::to_owned))
        };
        let cases = [case("a&b.scs", None), case("a&b.scs", Some("step 1 \u{1b}\n  <message/>")), case("c.scs", None)];
        expect![[r#"
            <?xml version='1.0' encoding='UTF-8'?>
            <testsuites tests='3' failures='1' time='0.750'><testsuite name='a&amp;b.scs' tests='2' failures='1' time='0.500'><testcase classname='a&amp;b.scs' name='no fault' time='0.250'/><testcase classname='a&amp;b.scs' name='no fault' time='0.250'><failure message='step 1 \u{1b}'>step 1 \u{1b}
              &lt;message/&gt;
            </failure></testcase></testsuite><testsuite name='c.scs' tests='1' failures='0' time='0.250'><testcase classname='c.scs' name='no fault' time='0.250'/></testsuite></testsuites>
        "#]].assert_eq(&junit(&cases));
    }
}
