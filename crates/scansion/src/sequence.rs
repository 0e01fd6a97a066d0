//! Finds the steps that fail on any server, because their client is not in the state that they need.

use crate::fault::Victim;
use crate::script::{Script, ScriptError, StepAction};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Link {
    Absent,
    Online,
    /// A fault has hit the client's node.
    Broken,
    Left,
}

impl Script {
    /// Fails at the first such step.
    pub fn check_sequence(&self) -> Result<(), ScriptError> {
        let mut links = vec![Link::Absent; self.clients.len()];
        for step in &self.steps {
            let client = match step.act {
                StepAction::Fault(Victim::NodeOf(client), _) => Some(client),
                _ => step.client,
            };
            let Some(client) = client else { continue };

            let name = &self.clients[client].name;
            links[client] = after(links[client], &step.act, name).map_err(|what| self.wrong(step.line, what))?;
        }
        Ok(())
    }
}

fn after(link: Link, action: &StepAction, name: &str) -> Result<Link, String> {
    match (link, action) {
        (Link::Online, StepAction::Connect) => Err(format!("{name} is already connected")),
        (_, StepAction::Connect) => Ok(Link::Online),
        (Link::Absent, StepAction::ReceiveNothing) => Ok(link),
        (Link::Absent, _) => Err(format!("{name} is not connected; add `{name} connects` before this step")),

        // A client keeps what it has received, and the scansion language ignores what it sends after its end.
        (Link::Left, StepAction::Send(_) | StepAction::Receive(_) | StepAction::ReceiveNothing | StepAction::Fault(..)) => {
            Ok(link)
        }
        (Link::Left, _) => Err(format!("{name} has disconnected")),

        (_, StepAction::Resume) => Ok(Link::Online),
        (_, StepAction::Fault(..)) => Ok(Link::Broken),
        (Link::Broken, StepAction::Receive(_) | StepAction::ReceiveNothing | StepAction::Disconnect) => {
            Err(format!("{name} has lost the connection; add `{name} resumes` before this step"))
        }
        (_, StepAction::Disconnect) => Ok(Link::Left),
        _ => Ok(link),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn complaint(steps: &str) -> String {
        let text = format!("[Client] A\njid: a@one.example\npassword: x\n--\n{}\n", steps.replace("; ", "\n"));
        let checked = Script::parse(Path::new("t"), &text).and_then(|script| script.check_sequence());
        checked.err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn a_step_that_cannot_pass_is_named_with_its_line() {
        let table = [
            ("A connects; A's node freezes; A sends: <a/>; A resumes; A receives: <a/>; A disconnects; A sends: <a/>", ""),
            ("A connects; The home of r@c is drained; A receives: <a/>; All nodes recover; A resumes", ""),
            ("A connects; A's node is killed; A's node restarts; A connects", ""),
            ("A connects; A connects", "t:6: A is already connected"),
            ("A's node is killed", "t:5: A is not connected; add `A connects` before this step"),
            (
                "A connects; A's node restarts; A receives: <a/>",
                "t:7: A has lost the connection; add `A resumes` before this step",
            ),
            ("A connects; A disconnects; A resumes", "t:7: A has disconnected"),
            ("A's node explodes", "t:5: unknown fault `explodes`; use `is killed`, `freezes`, `is drained` or `restarts`"),
            ("The home of garden freezes", "t:5: `garden` is not the address of a room; write garden@conference.localhost"),
            ("B's node freezes", "t:5: `B's node freezes` does not begin with a client's name; the clients are: A"),
            ("All nodes recover;  <a/>", "t:6: `All nodes recover` takes no indented lines"),
        ];
        for (steps, expected) in table {
            assert_eq!(complaint(steps), expected, "{steps}");
        }
    }
}
