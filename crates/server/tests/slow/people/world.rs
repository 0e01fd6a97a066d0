//! The node, the directory and everybody's sessions, and their comparison with the model.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use conclave_client::login;
use conclave_testkit::{Execute, Program, Serving, WITHOUT_TLS, within};
use conclave_xmpp::FullJid;
use tempfile::TempDir;

use super::directory::{Directory, Entry, password_of};
use super::model::{Model, NAMES, Name, PEOPLE, Who};
use crate::common::{CONCLAVE, CONCLAVE_UNDER_TEST, LIMIT, RawClient};

/// An entry without an account, so that the directory is never empty.
const BYSTANDER: usize = 100;

/// An entry that leaves whenever the test must know that a round has ended. Its name sorts last.
const CANARY: usize = 101;

/// How long a session may outlive the command or the round that ends it.
const END_MAX: Duration = Duration::from_secs(10);

/// The only message of both rooms. They stay quiet, so an import can still change them.
const MINUTES: &str = "the minutes";

pub struct World {
    pub model: Model,
    pub faults: Vec<String>,
    /// For the texts of faults.
    pub step: String,
    pub empty_replica: Option<usize>,
    pub backups: usize,
    pub extracts: usize,
    sessions: Vec<Session>,
    /// A local account, which writes to everybody.
    clerk: RawClient,
    passwords: usize,
    program: Program,
    c2s: SocketAddr,
    node: Serving,
    directory: Directory,
    dir: TempDir,
}

struct Session {
    who: Who,
    name: Name,
    client: RawClient,
}

impl World {
    pub fn start(bug: Option<&str>) -> World {
        let chosen = std::env::var("PEOPLE_PROGRAM").map(|path| Program(path.leak()));
        let program = if bug.is_some() { CONCLAVE_UNDER_TEST } else { chosen.unwrap_or(CONCLAVE) };
        let (dir, directory) = (tempfile::tempdir().unwrap(), Directory::start(&[Entry::new(BYSTANDER, "bystander")]));

        let own = "ldap_recheck_seconds = 1\nshards = 2\n[limits]\nlogin_failures_per_minute = 0\n";
        let environment = Vec::from_iter(bug.map(|bug| ("CONCLAVE_PLANTED", bug)));
        let node =
            program.spawn_serve(dir.path(), &format!("{WITHOUT_TLS}{}{own}", directory.settings()), &environment).listening();
        let c2s = node.await_said("listening for clients on ").split([' ', ',']).next().unwrap().parse().unwrap();

        for name in ["clerk", "robbed"] {
            program.at(&node.dir, &["user", "add", name]).env("CONCLAVE_PASSWORD", password_of(0)).execute().success();
        }
        let mut world = World {
            model: Model::default(),
            faults: Vec::new(),
            step: String::new(),
            empty_replica: None,
            backups: 0,
            extracts: 0,
            sessions: Vec::new(),
            clerk: log_in(c2s, "clerk", &password_of(0)).unwrap(),
            passwords: 0,
            program,
            c2s,
            node,
            directory,
            dir,
        };

        world.import_room("rooms", "hall", false);
        world.import_room("first", "vault", true);
        world.publish(true);
        world
    }

    fn import_room(&self, folder: &str, name: &str, is_private: bool) {
        let room = format!("{name}@conference.localhost");
        let field = format!("<field var='muc#roomconfig_membersonly'><value>{}</value></field>", u8::from(is_private));
        let message =
            format!("<message xmlns='jabber:client' type='groupchat' from='{room}/Clerk'><body>{MINUTES}</body></message>");
        let file = format!(
            "<room xmlns='urn:conclave:room:1' jid='{room}'><x xmlns='jabber:x:data' type='form'>{field}</x>\
             <item xmlns='http://jabber.org/protocol/muc#admin' jid='clerk@localhost' affiliation='owner'/>\
             <result xmlns='urn:xmpp:mam:2' id='first'><forwarded xmlns='urn:xmpp:forward:0'>\
             <delay xmlns='urn:xmpp:delay' stamp='{}'/>{message}</forwarded></result></room>",
            conclave_node::ticks::wall_clock(),
        );

        self.write(&format!("{folder}/rooms/{name}.xml"), &file);
        let (is_done, said) = self.run(&format!("import {folder}"));
        assert!(is_done, "{said}");
    }

    pub fn write(&self, path: &str, content: &str) {
        let path = self.dir.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    /// Whether the command has succeeded, and all that it has said.
    pub fn run(&self, command: &str) -> (bool, String) {
        self.run_with_password(command, "unused")
    }

    pub fn run_with_password(&self, command: &str, password: &str) -> (bool, String) {
        let words = Vec::from_iter(command.split(' '));
        let needs_node = !command.starts_with("backup extract");
        let mut command = if needs_node { self.program.at(&self.node.dir, &words) } else { self.program.command(&words) };

        let output = command.current_dir(&self.dir).env("CONCLAVE_PASSWORD", password).output().unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// A program without a trash for accounts erases each at once.
    pub fn erasure_of(&self, name: Name) -> String {
        let flag = if self.run("user del --help").1.contains("--now") { " --now" } else { "" };
        format!("user del {}{flag}", name.as_str())
    }

    /// Without the rows of rounds, which come at any time.
    pub fn audit_rows(&self) -> Vec<String> {
        self.run("audit").1.lines().filter(|row| !row.contains("end the logins")).map(str::to_owned).collect()
    }

    pub fn fault(&mut self, what: String) {
        self.faults.push(format!("after {}: {what}", self.step));
    }

    /// Gives the replicas the model's entries.
    pub fn publish(&mut self, has_canary: bool) {
        let mut entries = self.model.entries();
        entries.push(Entry::new(BYSTANDER, "bystander"));
        entries.extend(has_canary.then(|| Entry::new(CANARY, "zz")));

        // A node that has given up on one server stays with the other. This order leaves it with the first.
        for replica in [0, 1] {
            self.directory.fill_replica(replica, if self.empty_replica == Some(replica) { &[] } else { &entries });
        }
    }

    pub fn await_round(&mut self) {
        let what = format!("the canary's login, after the faults {:?}", self.faults);
        let mut canary = within(LIMIT, &what, || log_in(self.c2s, "zz", &password_of(CANARY)));
        self.publish(false);
        canary.rest();
        self.publish(true);

        self.model.leaver = None;
        self.judge_sessions();
    }

    pub fn replace_stolen_password(&mut self) {
        let mut thief = log_in(self.c2s, "robbed", &password_of(self.passwords)).unwrap();
        self.passwords += 1;
        assert!(self.run_with_password("user passwd robbed", &password_of(self.passwords)).0);

        if !ends(&mut thief) {
            self.fault("the thief keeps a session".to_owned());
        }
    }

    pub fn judge(&mut self) {
        self.judge_sessions();
        for who in 0..PEOPLE {
            NAMES.into_iter().for_each(|name| self.try_login(who, name));
        }
        self.judge_reading();

        for (name, account) in &self.model.accounts {
            let marker = account.owner.map_or("for nobody".to_owned(), |who| format!("for person {who}"));
            self.clerk.send(&format!("<message type='chat' to='{}@localhost'><body>{marker}</body></message>", name.as_str()));
        }
        assert!(is_connected(&mut self.clerk));
    }

    fn judge_sessions(&mut self) {
        for mut session in std::mem::take(&mut self.sessions) {
            let who = session.who;
            let is_in = self.model.people[who].is_in();
            let awaits_round = self.model.leaver == Some(who);

            if is_in || awaits_round {
                match is_connected(&mut session.client) {
                    true => self.sessions.push(session),
                    false if is_in => self.fault(format!("person {who} is in, and has lost a session")),
                    false => {}
                }
            } else if !ends(&mut session.client) {
                self.fault(format!("person {who} is out, and keeps a session"));
            }
        }
    }

    fn try_login(&mut self, who: Who, name: Name) {
        let person = &self.model.people[who];
        if !person.has_arrived {
            return;
        }

        let is_in = person.is_in();
        let Some(client) = log_in(self.c2s, name.as_str(), &password_of(who)) else {
            if is_in && self.model.owner(name) == Some(who) {
                self.fault(format!("person {who} is in, and cannot log in"));
            }
            return;
        };

        if !is_in {
            return self.fault(format!("person {who} is out, and logs in as {name:?}"));
        }
        self.model.create(name, Some(who));
        if self.model.owner(name) != Some(who) {
            let owner = self.model.owner(name).map_or("nobody".to_owned(), |owner| format!("person {owner}"));
            self.fault(format!("person {who} has the account of {owner}"));
        }
        if !self.sessions.iter().any(|session| session.who == who && session.name == name) {
            self.sessions.push(Session { who, name, client });
        }
    }

    fn judge_reading(&mut self) {
        let mut faults = Vec::new();
        for Session { who, name, client } in &mut self.sessions {
            let person = &self.model.people[*who];
            let mut read = |archive: String| {
                let query = format!("<iq type='set' id='the-end' to='{archive}'><query xmlns='urn:xmpp:mam:2'/></iq>");
                client.try_ask(&query, "id='the-end'").unwrap_or_default()
            };

            let own = read(format!("{}@localhost", name.as_str()));
            let mut markers = own.split("<body>for ").skip(1);
            if markers.any(|marker| !marker.starts_with(&format!("person {who}"))) {
                faults.push(format!("person {who} reads a message for another"));
            }
            if person.is_banned && read("hall@conference.localhost".to_owned()).contains(MINUTES) {
                faults.push(format!("person {who} is banned, and reads the hall"));
            }
            if !person.is_member && read("vault@conference.localhost".to_owned()).contains(MINUTES) {
                faults.push(format!("person {who} is no member, and reads the vault"));
            }
        }
        faults.into_iter().for_each(|fault| self.fault(fault));
    }
}

/// The server chooses the resource.
pub fn log_in(c2s: SocketAddr, name: &str, password: &str) -> Option<RawClient> {
    let mut client = RawClient::after(c2s, 1, "any", "any");
    let proof = STANDARD.encode(format!("\0{name}\0{password}"));
    let reply =
        client.try_ask(&format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{proof}</auth>"), ">")?;
    reply.contains("<success").then_some(())?;

    let [.., restart, _] = login::steps(&FullJid::parse("any@localhost/any").unwrap(), "");
    client.try_ask(&restart.say, restart.mark)?;
    let bound = client.try_ask("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>", "</iq>")?;
    bound.contains("<jid>").then_some(client)
}

pub fn is_connected(client: &mut RawClient) -> bool {
    client.try_ask("<iq type='get' id='still-here' to='localhost'><ping xmlns='urn:xmpp:ping'/></iq>", "still-here").is_some()
}

fn ends(client: &mut RawClient) -> bool {
    let began = Instant::now();
    within(2 * END_MAX, "a verdict", || match is_connected(client) {
        true => (began.elapsed() >= END_MAX).then_some(false),
        false => Some(true),
    })
}
