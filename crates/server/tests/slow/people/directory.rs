//! Two replicas of Debian's `slapd`. A change rebuilds one after the other, as replication would reach them.

use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use conclave_testkit::loopback::localhost_address;
use conclave_testkit::{Execute, KillOnDrop, await_set_up};
use tempfile::TempDir;

use crate::common::LIMIT;

/// The module `ppolicy` only brings its attributes. So the server accepts the password of a disabled entry, and the node must not.
const CONFIGURATION: &str = "\
include /etc/ldap/schema/core.schema
modulepath /usr/lib/ldap
moduleload back_mdb
moduleload ppolicy
database mdb
suffix o=test
directory entries
dbnosync
";

#[derive(Clone, Debug)]
pub struct Entry {
    /// Gives the entry its DN, its `entryUUID` and its password.
    pub number: usize,
    pub names: Vec<String>,
    pub is_disabled: bool,
    /// The value of `ou`.
    pub unit: &'static str,
}

pub struct Directory {
    replicas: [Replica; 2],
}

struct Replica {
    process: Option<KillOnDrop>,
    port: u16,
    dir: TempDir,
}

pub fn password_of(number: usize) -> String {
    format!("password-{number}")
}

pub fn subject_of(number: usize) -> String {
    format!("00000000-0000-1000-8000-{number:012}")
}

impl Entry {
    pub fn new(number: usize, name: &str) -> Entry {
        Entry { number, names: vec![name.to_owned()], is_disabled: false, unit: "office" }
    }

    fn ldif(&self) -> String {
        let Entry { number, names, is_disabled, unit } = self;
        let names: String = names.iter().map(|name| format!("uid: {name}\n")).collect();
        let lock = if *is_disabled { "pwdAccountLockedTime: 000001010000Z\n" } else { "" };
        format!(
            "\ndn: cn={number},o=test\nobjectClass: organizationalPerson\nobjectClass: uidObject\ncn: {number}\nsn: Test\nou: {unit}\n\
             {names}{lock}entryUUID: {}\nuserPassword: {}\n",
            subject_of(*number),
            password_of(*number),
        )
    }
}

impl Directory {
    pub fn start(entries: &[Entry]) -> Directory {
        assert!(std::fs::exists("/usr/sbin/slapd").unwrap(), "this test needs OpenLDAP: apt-get install slapd");
        let replica = |()| Replica { process: None, port: localhost_address().port(), dir: tempfile::tempdir().unwrap() };
        let mut directory = Directory { replicas: [(); 2].map(replica) };
        directory.fill(entries);
        directory
    }

    /// The lines of a node's settings file.
    pub fn settings(&self) -> String {
        let [first, second] = [0, 1].map(|index| self.replicas[index].port);
        format!("ldap_urls = ['ldap://127.0.0.1:{first}', 'ldap://127.0.0.1:{second}']\nldap_base = 'o=test'\n")
    }

    pub fn fill(&mut self, entries: &[Entry]) {
        (0..2).for_each(|index| self.fill_replica(index, entries));
    }

    pub fn fill_replica(&mut self, index: usize, entries: &[Entry]) {
        let replica = &mut self.replicas[index];
        let ldif: String = entries.iter().map(Entry::ldif).collect();
        replica.process = None;

        std::fs::write(replica.path("slapd.conf"), CONFIGURATION).unwrap();
        std::fs::write(replica.path("people.ldif"), format!("dn: o=test\nobjectClass: organization\no: test\n{ldif}")).unwrap();
        _ = std::fs::remove_dir_all(replica.path("entries"));
        std::fs::create_dir(replica.path("entries")).unwrap();
        replica.command("slapadd").args(["-q", "-l", "people.ldif"]).execute().success();

        let (url, log) = (format!("ldap://127.0.0.1:{}", replica.port), std::fs::File::create(replica.path("log")).unwrap());
        replica.process =
            Some(KillOnDrop(replica.command("slapd").args(["-d", "stats", "-h", &url]).stderr(log).spawn().unwrap()));
        await_set_up(LIMIT, "slapd listens", || TcpStream::connect(("127.0.0.1", replica.port)).ok());
    }

    /// A line for each operation since the replica's last change.
    pub fn log(&self, index: usize) -> String {
        std::fs::read_to_string(self.replicas[index].path("log")).unwrap()
    }
}

impl Replica {
    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(format!("/usr/sbin/{program}"));
        command.current_dir(&self.dir).args(["-f", "slapd.conf"]);
        command
    }
}
