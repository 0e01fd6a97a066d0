//! An import goes on while each node changes its program. After the upgrade, its archives take older messages and a retraction.

use std::fs;
use std::ops::Range;
use std::path::Path;
use std::thread;

use conclave_xmpp::{Timestamp, ns};

use super::{change, raise};
use crate::arena::Arena;

/// How many messages each run adds to each archive, and how many precede those of the first.
const RUN_MESSAGES: u64 = 500;

/// The messages are from yesterday, because a release may limit their age.
const AGE_MS: u64 = 86_400_000;

/// A folder with one room and one account.
struct Site<'a> {
    folder: &'a Path,
    start: Timestamp,
}

pub(super) fn through_upgrade(arena: Arena) -> Result<(), String> {
    let site = Site { folder: &arena.dir().join("import"), start: conclave_node::ticks::wall_clock().minus(AGE_MS) };
    let mut end = RUN_MESSAGES;
    for node in arena.nodes() {
        let by = arena.nodes().into_iter().find(|other| *other != node).ok_or("the cluster has only one node")?;
        thread::scope(|scope| {
            let changing = scope.spawn(|| change(&arena, node, |_, _| {}));
            while !changing.is_finished() {
                end += RUN_MESSAGES;
                site.import(&arena, by, RUN_MESSAGES..end, false)?;
            }
            changing.join().map_err(|_| format!("the change of node {node} has panicked"))?
        })?;
    }

    raise(&arena)?;
    site.import(&arena, 1, 0..end, true)?;
    site.check(&arena, end)?;

    println!("an import through the upgrade: {end} messages in a room and in an account, each once");
    Ok(())
}

impl Site<'_> {
    /// If it `retracts`, the room's file ends with the retraction of the first run's first message.
    fn import(&self, arena: &Arena, by: u32, numbers: Range<u64>, retracts: bool) -> Result<(), String> {
        let texts = |attributes| String::from_iter(numbers.clone().map(|number| self.result(number, attributes, &body(number))));

        let in_room = "from='moved@conference.localhost/Ann' type='groupchat'";
        let retraction = format!("<retract xmlns='{}' id='old-{RUN_MESSAGES}'/>", ns::RETRACT);
        let last = if retracts { self.result(numbers.end, in_room, &retraction) } else { String::new() };
        let head = "<room xmlns='urn:conclave:room:1' jid='moved@conference.localhost'><x xmlns='jabber:x:data' type='form'/>";
        self.write("rooms", &format!("{head}{}{last}</room>", texts(in_room)))?;

        let archive = texts("from='bob@example.net' to='moved@localhost' type='chat'");
        let user =
            format!("<user name='moved' password='a long secret'><archive xmlns='{}#mam'>{archive}</archive></user>", ns::PIE);
        self.write("accounts", &format!("<server-data xmlns='{}'><host jid='localhost'>{user}</host></server-data>", ns::PIE))?;

        arena.tell(by, &["import", &self.folder.to_string_lossy()]).map(drop)
    }

    fn result(&self, number: u64, attributes: &str, content: &str) -> String {
        let delay = format!("<delay xmlns='{}' stamp='{}'/>", ns::DELAY, self.start.plus(number));
        let message = format!("<message xmlns='{}' {attributes}>{content}</message>", ns::CLIENT);
        format!(
            "\n<result xmlns='{}' id='old-{number}'><forwarded xmlns='{}'>{delay}{message}</forwarded></result>",
            ns::MAM,
            ns::FORWARD
        )
    }

    fn write(&self, kind: &str, text: &str) -> Result<(), String> {
        let dir = self.folder.join(kind);
        let written = fs::create_dir_all(&dir).and_then(|()| fs::write(dir.join("moved.xml"), text));
        written.map_err(|cause| format!("{}: {cause}", dir.display()))
    }

    fn check(&self, arena: &Arena, end: u64) -> Result<(), String> {
        let exported = self.folder.with_file_name("export");
        arena.tell(1, &["export", &exported.to_string_lossy()])?;

        for (kind, retracted) in [("rooms", Some(RUN_MESSAGES)), ("accounts", None)] {
            let files = fs::read_dir(exported.join(kind)).map_err(|cause| format!("the export has no {kind}: {cause}"))?;
            let text: String = files.flatten().flat_map(|file| fs::read_to_string(file.path())).collect();

            let found = text.split("<body>").skip(1).filter_map(|rest| rest.split_once('<')?.0.parse::<u64>().ok());
            if !found.eq((0..end).filter(|number| Some(*number) != retracted)) {
                return Err(format!("after the upgrade, the {kind} in {} differ from their files", exported.display()));
            }
        }
        Ok(())
    }
}

fn body(number: u64) -> String {
    format!("<body>{number}</body>")
}
