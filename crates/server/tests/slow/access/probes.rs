//! One attempt to use each grant. The subject logs in again whenever it can.

use super::party::{PASSWORD, Party, authenticate};
use super::site::{BYSTANDER, FILE, HALL, OWNER, Site, VAULT};
use super::table::{Grant, Holder};
use crate::fast;

const PUBSUB: &str = "xmlns='http://jabber.org/protocol/pubsub'";
const NODE: &str = "node='urn:example:place'";
const TOKEN: &str = "<request xmlns='urn:xmpp:muc-token-invite:0' delay='1'/>";
const SLOT: &str = "<request xmlns='urn:xmpp:http:upload:0' filename='a' size='1'/>";

pub struct Outcome {
    pub works: bool,
    /// The text that was written for the subject, if any.
    pub marker: Option<String>,
}

/// Sends a marker to a party, or from it.
type Attempt = fn(&mut Scene, &str);

/// The parties of one attempt.
struct Scene<'a> {
    /// The subject or the control.
    party: &'a mut Party,
    owner: &'a mut Party,
    partner: &'a mut Party,
}

impl Site {
    pub fn probe(&mut self, grant: Grant) -> Outcome {
        if self.holder != Holder::Stranger {
            self.subject.catch_up();
            self.subject.log_in();
        }

        let works = match grant {
            Grant::Seat => return self.reaches_subject(|scene, marker| scene.say(HALL, marker, "")),
            Grant::Archive => return self.reaches_subject(|scene, marker| scene.read_archive(marker)),
            Grant::Mention => return self.reaches_subject(|scene, marker| scene.mention(marker)),
            Grant::Presence => return self.reaches_subject(|scene, marker| scene.set_status(marker)),
            Grant::RosterItem => return self.reaches_subject(|scene, marker| scene.read_item(marker)),
            Grant::MessageToSubject => {
                return self.reaches_subject(|scene, marker| chat(scene.owner, &scene.party.account, marker));
            }

            Grant::MessageFromSubject => self.reaches_owner(|scene, marker| chat(scene.party, OWNER, marker)),
            Grant::RelayedInvitation => self.reaches_owner(|scene, marker| scene.relay_invitation(marker)),

            Grant::Session => self.has_first_session(),
            Grant::Password => authenticate(self.server.c2s, &self.subject.account, PASSWORD).is_some(),
            Grant::FastToken => fast::is_accepted(&self.server, &self.secrets.fast_token),
            Grant::Resumption => self.resumes(),
            Grant::Entry => self.enters(""),
            Grant::OlderToken => self.enters(&self.secrets.older_token.clone()),
            Grant::OwnToken => self.admits_second_address(),
            Grant::StoredRequest => Party::local(self.server.c2s, BYSTANDER, "bystander").has_heard(&self.secrets.request),
            Grant::UploadSlot => self.uploads(),
            Grant::NewToken => self.has_first_session() && self.subject.ask("iq", &format!("type='set' to='{VAULT}'"), TOKEN),
            Grant::NewSlot => self.has_first_session() && self.subject.ask("iq", "type='get' to='upload.localhost'", SLOT),
            Grant::PasswordChange => self.has_first_session() && self.changes_password(),
        };
        Outcome { works, marker: None }
    }

    fn reaches_subject(&mut self, attempt: Attempt) -> Outcome {
        let [marker, of_control] = self.attempt_for_both(attempt);
        self.control.hear(&of_control);

        if self.holder == Holder::Stranger {
            let last = self.marker();
            chat(&mut self.owner, "neighbour@subject.localhost", &last);
            self.subject.hear(&last);
        } else {
            self.subject.catch_up();
        }
        Outcome { works: self.subject.has_heard(&marker), marker: Some(marker) }
    }

    fn reaches_owner(&mut self, attempt: Attempt) -> bool {
        let [marker, of_control] = self.attempt_for_both(attempt);
        self.owner.hear(&of_control);

        // A stanza of the subject's own stream can be slower than the control's.
        if self.holder == Holder::Stranger {
            let last = self.marker();
            self.subject.send_as("neighbour@subject.localhost/r", "message", &format!("type='chat' to='{OWNER}'"), &body(&last));
            self.owner.hear(&last);
        }
        self.owner.has_heard(&marker)
    }

    fn attempt_for_both(&mut self, attempt: Attempt) -> [String; 2] {
        let markers = [self.marker(), self.marker()];

        for (party, marker) in [&mut self.subject, &mut self.control].into_iter().zip(&markers) {
            attempt(&mut Scene { party, owner: &mut self.owner, partner: &mut self.partner }, marker);

            if self.holder != Holder::Stranger {
                party.catch_up();
            }
        }
        markers
    }

    fn has_first_session(&mut self) -> bool {
        self.subject.sessions == 1 && self.subject.catch_up()
    }

    /// The session is parked again when the stream is dropped.
    fn resumes(&self) -> bool {
        let Some(mut stream) = authenticate(self.server.c2s, &self.subject.account, self.subject.password) else { return false };

        let request = format!("<resume xmlns='urn:xmpp:sm:3' previd='{}' h='0'/>", self.secrets.resumption);
        stream.ask(&request, "xmlns='urn:xmpp:sm:3'").contains("<resumed")
    }

    fn enters(&mut self, token: &str) -> bool {
        let seat = format!("to='{VAULT}/subject'");
        let has_entered = self.subject.ask("presence", &seat, &join(token));

        if has_entered {
            assert!(self.subject.ask("presence", &format!("{seat} type='unavailable'"), ""));
        }
        has_entered
    }

    fn admits_second_address(&mut self) -> bool {
        let name = self.marker();
        let from = format!("{name}@partner.localhost/r");
        self.partner.ask_as(&from, "presence", &format!("to='{VAULT}/{name}'"), &join(&self.secrets.own_token))
    }

    fn uploads(&mut self) -> bool {
        let slot = self.secrets.slots.pop().unwrap();
        slot.put(self.server.web(1), FILE).head.starts_with("HTTP/1.1 201 ")
    }

    fn changes_password(&mut self) -> bool {
        let fields = "<username>user</username><password>from-the-device</password>";
        self.subject.ask("iq", "type='set' to='localhost'", &format!("<query xmlns='jabber:iq:register'>{fields}</query>"))
    }
}

impl Scene<'_> {
    fn say(&mut self, room: &str, marker: &str, more: &str) {
        assert!(self.owner.ask("message", &format!("type='groupchat' to='{room}'"), &(body(marker) + more)));
    }

    fn read_archive(&mut self, marker: &str) {
        self.say(VAULT, marker, "");

        let last = "<set xmlns='http://jabber.org/protocol/rsm'><max>1</max><before/></set>";
        self.party.ask("iq", &format!("type='set' to='{VAULT}'"), &format!("<query xmlns='urn:xmpp:mam:2'>{last}</query>"));
    }

    fn mention(&mut self, marker: &str) {
        let reference = format!("<reference xmlns='urn:xmpp:reference:0' type='mention' uri='xmpp:{}'/>", self.party.account);
        self.say(VAULT, marker, &reference);
    }

    fn set_status(&mut self, marker: &str) {
        self.owner.send("presence", "", &format!("<status>{marker}</status>"));
        self.owner.hear(marker);
    }

    fn read_item(&mut self, marker: &str) {
        let field = |name: &str, value: &str| format!("<field var='{name}'><value>{value}</value></field>");
        let fields = [
            field("FORM_TYPE", "http://jabber.org/protocol/pubsub#publish-options"),
            field("pubsub#access_model", "roster"),
            field("pubsub#roster_groups_allowed", "Family"),
        ];
        let options =
            format!("<publish-options><x xmlns='jabber:x:data' type='submit'>{}</x></publish-options>", fields.concat());

        let item = format!("<item id='current'><place xmlns='urn:example:place'>{marker}</place></item>");
        assert!(self.owner.ask(
            "iq",
            "type='set'",
            &format!("<pubsub {PUBSUB}><publish {NODE}>{item}</publish>{options}</pubsub>")
        ));

        // The marker follows the start tag that `ask` waits for.
        if self.party.ask("iq", &format!("type='get' to='{OWNER}'"), &format!("<pubsub {PUBSUB}><items {NODE}/></pubsub>")) {
            self.party.hear(marker);
        }
    }

    fn relay_invitation(&mut self, marker: &str) {
        let invite = format!("<invite from='{}/r'><reason>{marker}</reason></invite>", self.party.account);
        let content = format!("<x xmlns='http://jabber.org/protocol/muc#user'>{invite}</x>");
        self.partner.send_as("den@partner.localhost", "message", &format!("to='{OWNER}'"), &content);
    }
}

fn chat(sender: &mut Party, to: &str, marker: &str) {
    sender.send("message", &format!("type='chat' to='{to}'"), &body(marker));
}

fn body(marker: &str) -> String {
    format!("<body>{marker}</body>")
}

/// The history would show the markers of other probes.
fn join(token: &str) -> String {
    format!("<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/><password>{token}</password></x>")
}
