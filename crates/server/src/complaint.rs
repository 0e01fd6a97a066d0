//! Messages to the operator that go directly to standard error, not through the log.

use std::fmt::Display;
use std::io::{self, Write};

use conclave_daemon::terminal;

/// Writes a message to standard error. A write error is ignored, because there is no other place to report it.
pub(crate) fn complain(what: &dyn Display) {
    let _ = write_line(&mut io::stderr(), what);
}

/// Writes the message in a single call. The nodes of `conclave dev` share standard error, so separate writes could interleave.
/// Line feeds are kept, so the caller must escape any user input in the message.
fn write_line(to: &mut impl Write, what: &dyn Display) -> io::Result<()> {
    let text: String = format!("conclave: {what}").split('\n').map(terminal::line).collect();
    to.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Records each write separately.
    struct Writes(Vec<Vec<u8>>);

    impl Write for Writes {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.push(bytes.to_vec());
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_line_is_one_write() {
        let mut writes = Writes(Vec::new());
        write_line(&mut writes, &format_args!("node {} has ended ({})", 2, "signal: 9")).unwrap();
        assert_eq!(writes.0, [b"conclave: node 2 has ended (signal: 9)\n"]);
    }
}
