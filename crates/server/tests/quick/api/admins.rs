//! Console admins: their command, their logins, and the protection of their accounts.

use std::io::{BufReader, Write};
use std::net::TcpStream;

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::import_export::ImportAccount;
use conclave_testkit::mock_directory::{Fault, MockDirectory, person};
use conclave_xmpp::FullJid;
use serde_json::json;

use super::{Api, JSON, Said, ask};
use crate::common::{CONCLAVE, RawClient, Reach};

impl Api {
    /// Creates a console admin with the password `secret`, and returns the header of a login.
    pub(super) fn console_admin(&self, name: &str) -> String {
        assert_eq!(self.user_command(&["admin", name]), format!("{name}@localhost is a console admin\n"));
        header(&self.log_in(name, "secret"))
    }

    fn user_command(&self, words: &[&str]) -> String {
        CONCLAVE.run(&self.node.dir, &[&["user"], words].concat()).success()
    }

    fn log_in(&self, name: &str, password: &str) -> Said {
        self.ask("POST /v1/login", &[JSON], json!({"name": name, "password": password}).to_string().as_bytes())
    }

    fn show_login(&self, header: &str) -> Said {
        self.ask("GET /v1/login", &[header], b"")
    }

    fn session_of_ann(&self) -> RawClient {
        let jid = FullJid::parse("ann@localhost/desk").unwrap();
        RawClient::logging_in(self.node.status().addresses.c2s[0], 4, &jid, "secret")
    }
}

#[track_caller]
fn header(login: &Said) -> String {
    assert_eq!(login.status, 200, "{login:?}");
    format!("Authorization: Bearer {}", login.json()["token"].as_str().unwrap())
}

#[test]
fn an_admin_changes_the_password_only_with_the_old_one() {
    let api = Api::with_settings("users_delete_accounts = true\n");
    let first = api.console_admin("ann");
    let second = header(&api.log_in("Ann@localhost", "secret"));
    assert_eq!(api.show_login(&first).json()["account"], "ann@localhost");

    let mut client = api.session_of_ann();
    for change in ["<username>ann</username><password>stolen</password>", "<remove/>"] {
        let said = client.ask(&format!("<iq type='set' id='1'><query xmlns='jabber:iq:register'>{change}</query></iq>"), "</iq>");
        assert!(said.contains("<not-allowed") && said.contains("in the console"), "{said}");
    }

    for (old, new, status) in [("wrong", "another", 403), ("secret", "letmein", 422), ("secret", "another", 204)] {
        let body = json!({"old": old, "new": new}).to_string();
        assert_eq!(api.ask("PUT /v1/login/password", &[&first, JSON], body.as_bytes()).status, status);
    }
    assert_eq!([&first, &second].map(|login| api.show_login(login).status), [200, 401]);
    assert!(client.rest().contains("<stream:error>"));

    let third = header(&api.log_in("ann", "another"));
    assert_eq!(api.ask("DELETE /v1/login", &[&first], b"").status, 204);
    assert_eq!([&first, &third].map(|login| api.show_login(login).status), [401, 200]);

    api.user_command(&["admin", "ann", "--revoke"]);
    assert_eq!(api.show_login(&third).status, 401);
}

#[test]
fn a_new_admin_loses_the_old_password_and_commands_still_manage_the_account() {
    let api = Api::with_settings("web_url = 'https://chat.example.org'\n");
    api.user_command(&["add", "ann"]);
    let mut client = api.session_of_ann();

    let said = api.user_command(&["admin", "ann"]);
    assert!(said.contains("\nhttps://chat.example.org/join#"), "{said}");
    assert!(client.rest().contains("<stream:error>"));
    assert_eq!(api.log_in("ann", "secret").status, 401);

    for (command, status) in [("passwd", 200), ("check", 200), ("admin", 200), ("suspend", 401), ("unsuspend", 200), ("del", 401)]
    {
        api.user_command(&[command, "ann"]);
        assert_eq!(api.log_in("ann", "secret").status, status, "{command}");
    }
}

#[test]
fn no_import_replaces_an_admin_and_the_api_exports_no_keys() {
    let api = Api::start();
    let login = api.console_admin("ann");

    let user = "<user xmlns='urn:xmpp:pie:0' name='ann' password='of another'/>".to_owned();
    let import = ImportAccount { name: "ann".to_owned(), user, is_named: false, merge: None, replaces: true, dry_run: false };
    let refusal = AdminClient::connect(&api.node.dir).unwrap().obtain(&import).unwrap_err();
    assert!(refusal.to_string().contains("which no file replaces"), "{refusal}");

    let export = api.ask("GET /v1/accounts/ann/export", &[&login], b"");
    assert!(export.body.contains("<user") && !export.body.contains("scram"), "{export:?}");
}

#[test]
fn refusals_are_alike_and_only_an_admins_password_reaches_the_directory() {
    let directory = MockDirectory::start(person("ann", "1"));
    let api = Api::with_settings(&directory.settings());
    let unknown = api.log_in("ann", "secret");
    assert_eq!(unknown.status, 401);
    assert_eq!(api.user_command(&["list"]), "");
    assert!(!directory.state().passwords.contains(&"secret".to_owned()));

    api.user_command(&["add", "bob", "--local"]);
    api.user_command(&["source", "ann", "ldap"]);
    api.console_admin("ann");
    for (name, password) in [("ann", "wrong"), ("bob", "secret"), ("a b", "secret")] {
        assert_eq!(api.log_in(name, password).body, unknown.body, "{name}");
    }

    directory.state().fault = Some(Fault::Busy);
    assert_eq!(api.log_in("ann", "secret").status, 503);
}

#[test]
fn a_failed_login_counts_for_the_address_in_the_proxy_header() {
    let api = Api::with_settings("api_proxy_protocol_from = ['127.0.0.1']\n");
    let mut stream = TcpStream::connect(&api.address).unwrap();
    stream.write_all(b"PROXY TCP4 192.0.2.7 127.0.0.1 1234 9280\r\n").unwrap();
    let said = ask(&mut BufReader::new(stream), "POST /v1/login", &[JSON], br#"{"name": "ann", "password": "guess"}"#);
    assert_eq!(said.status, 401);
    assert!(api.node.await_said("login failed").contains("address=192.0.2.7"));

    let mut without_header = TcpStream::connect(&api.address).unwrap();
    without_header.write_all(b"GET /v1/login HTTP/1.1\r\n\r\n").unwrap();
    assert!(api.node.await_said("connection to the HTTP API rejected").contains("`api_proxy_protocol_from`"));
}
