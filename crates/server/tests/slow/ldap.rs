//! Logins against OpenLDAP, as Debian's package `slapd` installs it.

use std::net::TcpStream;
use std::process::Command;

use conclave_testkit::authority::{Authority, Issued};
use conclave_testkit::loopback::localhost_address;
use conclave_testkit::{Execute, KillOnDrop, await_set_up, send_signal};
use rustix::process::Signal;

use crate::common::outside::{LATER, REFUSED, Site};
use crate::common::{LIMIT, RawClient, between};

/// `bind_anon_dn` lets a bind with an empty password succeed. `security` refuses all that comes without TLS.
const CONFIGURATION: &str = "\
include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile cert.pem
TLSCertificateKeyFile key.pem
allow bind_anon_dn
security tls=1
database mdb
suffix o=test
directory entries
access to attrs=userPassword by anonymous auth
access to * by dn.exact=cn=0,o=test read
";

/// The name and the description of each entry. The first entry is the node's own.
const PEOPLE: [(&str, &str); 7] =
    [("node", "service"), ("Ann", "chat"), ("bob", "chat"), ("twin", "chat"), ("twin", "chat"), ("eve", "left"), ("x*)", "chat")];

const PASSWORD: &str = "pässword of all";

struct Slapd {
    process: Option<KillOnDrop>,
    /// For StartTLS, and for direct TLS.
    ports: [u16; 2],
    dir: tempfile::TempDir,
}

impl Slapd {
    fn start() -> Slapd {
        assert!(std::fs::exists("/usr/sbin/slapd").unwrap(), "this test needs OpenLDAP: apt-get install slapd");
        let dir = tempfile::tempdir().unwrap();
        Authority::generate().issue(dir.path(), "localhost", Issued::Valid);
        let mut entries = "dn: o=test\nobjectClass: organization\no: test\n".to_owned();
        for (number, (name, description)) in PEOPLE.iter().enumerate() {
            entries += &format!(
                "\ndn: cn={number},o=test\nobjectClass: person\nobjectClass: uidObject\ncn: {number}\nsn: Test\nuid: {name}\n\
                 description: {description}\nuserPassword: {PASSWORD}\n"
            );
        }
        for (name, content) in [("slapd.conf", CONFIGURATION), ("people.ldif", &entries), ("password", PASSWORD)] {
            std::fs::write(dir.path().join(name), content).unwrap();
        }
        let ports = [(); 2].map(|()| localhost_address().port());
        let mut slapd = Slapd { process: None, ports, dir };
        slapd.run_with_new_entries();
        slapd
    }

    /// Each entry gets a new `entryUUID`, as if another person had its name now.
    fn run_with_new_entries(&mut self) {
        let command = |program: &str| {
            let mut command = Command::new(format!("/usr/sbin/{program}"));
            command.current_dir(&self.dir).args(["-f", "slapd.conf"]);
            command
        };
        let _ = std::fs::remove_dir_all(self.dir.path().join("entries"));
        std::fs::create_dir(self.dir.path().join("entries")).unwrap();
        command("slapadd").args(["-l", "people.ldif"]).execute().success();
        let urls = format!("ldap://127.0.0.1:{} ldaps://127.0.0.1:{}", self.ports[0], self.ports[1]);
        self.process = Some(KillOnDrop(command("slapd").args(["-d", "0", "-h", &urls]).spawn().unwrap()));
        await_set_up(LIMIT, "slapd listens", || TcpStream::connect(("127.0.0.1", self.ports[1])).ok());
    }

    fn site(&self, scheme: &str) -> Site {
        let port = self.ports[usize::from(scheme == "ldaps")];
        let settings = format!(
            "ldap_urls = ['{scheme}://localhost:{port}']\nldap_ca_file = 'ca.pem'\nldap_base = 'o=test'\n\
             ldap_bind_dn = 'cn=0,o=test'\nldap_password_file = 'password'\nldap_filter = '(description=chat)'"
        );
        Site::start(self.dir.path(), &settings)
    }
}

#[test]
fn only_the_right_password_of_one_matching_entry_logs_in() {
    let slapd = Slapd::start();
    let site = slapd.site("ldap");
    for (name, password, expected) in [
        ("ANN", PASSWORD, "ann"),
        ("x*)", PASSWORD, "x*)"),
        ("bob", "wrong", REFUSED),
        ("bob", "", "malformed-request"),
        ("bob", "\u{ad}", REFUSED),
        ("*", PASSWORD, REFUSED),
        ("b*", PASSWORD, REFUSED),
        ("bob)(uid=*", PASSWORD, REFUSED),
        ("\\62ob", PASSWORD, REFUSED),
        ("twin", PASSWORD, REFUSED),
        ("eve", PASSWORD, REFUSED),
    ] {
        assert_eq!(site.plain(name, password), expected, "{name} with {password:?}");
    }
    site.node.await_said("no entry matches (&(uid=b\\2a)(description=chat))");
    site.node.await_said("several entries match (&(uid=twin)");
    assert_eq!(site.user("list").success(), "ann@localhost\nlocal@localhost\nx*)@localhost\n");
    assert!(!site.node.said().contains(PASSWORD));

    let other = tempfile::tempdir().unwrap();
    Authority::generate().issue(other.path(), "localhost", Issued::Valid);
    for (flag, value, finding) in [
        ("--ldap-base", "o=test", "lets the node search `ldap_base`"),
        ("--ldap-name-attribute", "uidd", "no entry matches"),
        ("--ldap-base", "o=other", "cannot search `ldap_base`: rc=32 (noSuchObject)"),
        ("--ldap-bind-dn", "cn=99,o=test", "cannot bind as `ldap_bind_dn`: rc=49"),
        ("--ldap-ca-file", other.path().join("ca.pem").to_str().unwrap(), "invalid peer certificate"),
        ("--ldap-urls", &format!("ldaps://127.0.0.1:{}", slapd.ports[1]), "not valid for name"),
    ] {
        let report = site.check(&[flag, value]);
        let (is_passed, report) = report.outcome();
        assert_eq!(is_passed, finding != "no entry matches", "{report}");
        assert!(report.contains(finding), "{flag} {value}: {report}");
    }
}

#[test]
fn chat_goes_on_without_the_directory_and_a_reused_name_inherits_nothing() {
    let mut slapd = Slapd::start();
    let site = slapd.site("ldaps");
    let mut ann = site.session("ann", PASSWORD);
    ann.create_room("office", "Ann");
    ann.ask("<iq type='set' id='v'><vCard xmlns='vcard-temp'><FN>The first Ann</FN></vCard></iq>", "id='v'");

    send_signal(slapd.process.as_ref().unwrap().0.id(), Signal::STOP);
    std::thread::scope(|scope| {
        let waiting: Vec<_> = (0..40).map(|_| scope.spawn(|| site.plain("bob", PASSWORD))).collect();
        ann.say("office", "while it hangs");
        assert_eq!(site.plain("local", "password"), "local");
        waiting.into_iter().for_each(|login| assert_eq!(login.join().unwrap(), LATER));
    });
    slapd.process = None;
    assert_eq!(site.plain("ann", PASSWORD), LATER);
    ann.say("office", "while it is down");
    assert!(!site.node.said().contains("login_failed"));

    slapd.run_with_new_entries();
    assert_eq!([site.plain("bob", PASSWORD), site.plain("ann", PASSWORD)], ["bob", REFUSED]);
    assert!(site.user("export ann").success().contains("The first Ann"));
    site.user("del ann --now").success();
    assert_eq!(site.plain("ann", PASSWORD), "account-disabled");
    site.user("source ann ldap").success();
    assert_eq!(site.plain("ann", PASSWORD), "ann");
    assert!(!site.user("export ann").success().contains("The first Ann"));
}

#[test]
fn an_invitee_gets_no_name_of_an_entry_even_if_that_entry_cannot_log_in() {
    let slapd = Slapd::start();
    let site = slapd.site("ldap");
    let token = between(&site.user("invite").success(), "preauth=", "\n");

    for (name, expected) in
        [("ann", "<conflict"), ("twin", "<conflict"), ("eve", "<conflict"), ("x*)", "<conflict"), ("b*", "'result'")]
    {
        let mut client = RawClient::after(site.c2s, 1, "nobody", "unbound");
        client.ask(&format!("<iq type='set' id='p'><preauth xmlns='urn:xmpp:pars:0' token='{token}'/></iq>"), "/>");

        let fields = format!("<username>{name}</username><password>{PASSWORD}</password>");
        let answer = client.ask(&format!("<iq type='set' id='r'><query xmlns='jabber:iq:register'>{fields}</query></iq>"), "/>");
        assert!(answer.contains(expected), "{name}: {answer}");
    }
    assert_eq!(site.plain("ann", PASSWORD), "ann");
}
