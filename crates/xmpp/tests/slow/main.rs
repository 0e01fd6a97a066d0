//! The parser's tests compare its verdicts with a table. This test runs expat, and compares the table with that.

use std::process::Command;

#[test]
fn the_table_is_what_expat_says() {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/src/parser/tests/expat.py");
    let output = Command::new("python3").arg(script).output().expect("this test needs python3 on the PATH");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let table = include_bytes!("../../src/parser/tests/expat.txt");
    assert!(output.stdout == table, "write expat.txt again with expat.py, and review the difference");
}
