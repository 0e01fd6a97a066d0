//! A client's bookmarks, read markers and list of conversations.

use conclave_testkit::{Admin, Execute};
use conclave_xmpp::{Element, stanza_text};

use super::RawClient;

const BOOKMARKS: &str = "urn:xmpp:bookmarks:1";
pub const MARKERS: &str = "urn:xmpp:mds:displayed:0";

pub fn add_user(admin: &Admin, name: &str) {
    admin.command("user add").arg(name).env("CONCLAVE_PASSWORD", "password").execute().success();
}

pub fn address(room: &str) -> String {
    format!("{room}@conference.localhost")
}

impl RawClient {
    #[track_caller]
    pub fn publish_item(&mut self, node: &str, id: &str, payload: &str) {
        let publish = format!("<publish node='{node}'><item id='{id}'>{payload}</item></publish>");
        let said = self.ask(
            &format!("<iq type='set' id='p'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{publish}</pubsub></iq>"),
            "</iq>",
        );
        assert!(!said.contains("<error"), "{said}");
    }

    #[track_caller]
    pub fn add_bookmark(&mut self, jid: &str) {
        self.publish_item(BOOKMARKS, jid, &format!("<conference xmlns='{BOOKMARKS}'/>"));
    }

    #[track_caller]
    pub fn mark_read(&mut self, room: &str, id: &str) {
        let room = address(room);
        let marker =
            format!("<displayed xmlns='{MARKERS}'><stanza-id xmlns='urn:xmpp:sid:0' by='{room}' id='{id}'/></displayed>");
        self.publish_item(MARKERS, &room, &marker);
    }

    /// The list, or the text of the error.
    pub fn conversations(&mut self, attributes: &str, children: &str) -> Result<Element, String> {
        let request = format!("<conversations xmlns='urn:conclave:unread:1' {attributes}>{children}</conversations>");
        self.ask(&format!("<iq type='get' id='list'>{request}</iq>"), "id='list'");

        let said = self.until("</iq>");
        match said.find("<conversations") {
            Some(start) if !said.contains("<error") => {
                Ok(stanza_text::element(said[start..].trim_end_matches("</iq>").as_bytes()).unwrap())
            }
            _ => Err(said),
        }
    }

    /// The bookmarked rooms, as [`summary`] writes them.
    #[track_caller]
    pub fn unread_counts(&mut self) -> Vec<String> {
        summary(&self.conversations("", "").unwrap())
    }
}

/// Each row as `garden 3`, as `garden 3+` if it is not exact, or as `garden forbidden`.
pub fn summary(list: &Element) -> Vec<String> {
    let line = |row: &Element| {
        let name = row.attribute("jid").unwrap().split('@').next().unwrap();
        let bound = if row.attribute("exact") == Some("false") { "+" } else { "" };
        format!("{name} {}{bound}", row.attribute("count").xor(row.attribute("error")).unwrap())
    };
    list.children().map(line).collect()
}
