//! A machine of docs/guide/haproxy.md: a directory and a loopback address, with a real node and a real HAProxy.

use std::fs;
use std::io::Write;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use conclave_testkit::loopback::own_address;
use conclave_testkit::{Execute, STEP_LIMIT, Serving, await_set_up, net};

use crate::chromium::ProcessGroup;
use crate::common::{CONCLAVE, between};
use crate::web_chat::converse;

/// Raises the public ports, because only root may use 80 and 443.
const PORT_OFFSET: u16 = 2000;

/// The lines of HAProxy's file that need root, IPv6 or the paths of a real machine.
const DROPPED: [&str; 6] = ["log /dev", "stats ", "chroot ", "user ", "group ", "bind [::]"];

pub struct Machine {
    pub address: IpAddr,
    pub root: PathBuf,
    pub node: Option<Serving>,
    haproxy: Option<ProcessGroup>,
}

impl Machine {
    pub fn new(root: PathBuf) -> Machine {
        fs::create_dir(&root).unwrap();
        Machine { address: own_address().ip(), root, node: None, haproxy: None }
    }

    pub fn public(&self, port: u16) -> SocketAddr {
        SocketAddr::from((self.address, port + PORT_OFFSET))
    }

    /// Runs commands that must all succeed. Returns their output.
    pub fn run(&self, script: &str) -> String {
        let script = script.replace(" /", " ./").replace("chat.example.org", "localhost");
        let mut shell = Command::new("sh");
        shell.arg("-ec").arg([include_str!("stand-ins.sh"), &script].concat()).current_dir(&self.root);
        shell.env("PROGRAM", CONCLAVE.0).env("DOWNLOADS", Path::new(&converse()).parent().unwrap());
        shell.execute().success()
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.root.join(path)).unwrap()
    }

    pub fn start_haproxy(&mut self) {
        assert!(self.read("requests").ends_with("systemctl restart haproxy\n"));

        let installed = self.read("etc/haproxy/haproxy.cfg");
        let kept = installed.lines().filter(|line| !DROPPED.iter().any(|start| line.trim_start().starts_with(start)));
        let mut config: String = kept.flat_map(|line| [line, "\n"]).collect();
        for port in [80, 443, 5222, 5223, 8443] {
            config = config.replace(&format!("0.0.0.0:{port} "), &format!("{} ", self.public(port)));
        }
        assert!(!config.contains("0.0.0.0"), "a public port is left: {config}");

        let file = self.root.join("haproxy.cfg");
        fs::write(&file, config).unwrap();
        let process = Command::new("/usr/sbin/haproxy").args(["-db", "-f"]).arg(file).process_group(0).spawn();
        self.haproxy = Some(ProcessGroup(process.expect("install haproxy")));
        await_set_up(STEP_LIMIT, "the ports of HAProxy", || TcpStream::connect(self.public(80)).ok());
    }

    /// Plays certbot on this machine, and a CA that asks at the address of `entrance`.
    pub fn answer_challenge(&self, entrance: &Machine) {
        let port: u16 = between(&self.read("requests"), "--http-01-port ", " ").parse().unwrap();
        let listener = TcpListener::bind((self.address, port)).unwrap();
        let certbot = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            net::read_message(&stream).unwrap();
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\nproof").unwrap();
        });

        let response = net::get(entrance.public(80), "/.well-known/acme-challenge/token", Some(STEP_LIMIT));
        assert!(response.ends_with("proof"), "{response}");
        certbot.join().unwrap();
    }

    pub fn start_node(&mut self) {
        assert!(self.read("requests").ends_with("systemctl start --no-block conclave\n"));

        // Fewer shards form sooner, and leave meta time for the first command on a busy host.
        let environment = [("CONCLAVE_SHARDS", "3")];
        self.node = Some(CONCLAVE.spawn_serve(&self.root, &self.read("etc/conclave/conclave.toml"), &environment));
    }
}
