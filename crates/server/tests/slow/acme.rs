//! The cluster gets and renews its certificate by ACME, from a local pebble.

mod errors;
mod names;
mod pebble;
mod proxy;

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::time::SystemTime;

use conclave_testkit::loopback::own_address;
use conclave_testkit::{Cluster, Execute, net, within};
use serde_json::{Value, json};
use tokio_rustls::rustls::version::TLS13;

use crate::common::tls::{Secure, config_with};
use crate::common::{CONCLAVE, LIMIT, Reach, SelfSigned};
use pebble::Pebble;
use proxy::Fault;

const NINETY_DAYS: u64 = 90 * 86_400;
const SETTINGS: &str = "shards = 1\nc2s_tls = ['127.0.0.1:0']\n";
const NAMES: [&str; 2] = ["conference.localhost", "localhost"];

struct Site {
    cluster: Cluster,
    ca: Pebble,
    /// `acme_listen` of each machine.
    ports: Vec<SocketAddr>,
}

impl Site {
    /// No node runs yet, and no name is in the DNS.
    fn unpublished(machines: usize, lifetime_seconds: u64) -> Site {
        let ports: Vec<SocketAddr> = (0..machines).map(|_| own_address()).collect();
        let ca = Pebble::start(lifetime_seconds, ports.clone());

        let mut cluster = Cluster::new(CONCLAVE, machines, &format!("{SETTINGS}{}", ca.settings()));
        for (machine, port) in cluster.all().zip(&ports) {
            cluster[machine].settings = format!("acme_listen = ['{port}']");
        }
        Site { cluster, ca, ports }
    }

    fn new(machines: usize, lifetime_seconds: u64) -> Site {
        let site = Site::unpublished(machines, lifetime_seconds);
        NAMES.iter().for_each(|name| site.ca.publish(name));
        site
    }

    fn running(machines: usize, lifetime_seconds: u64) -> Site {
        let mut site = Site::new(machines, lifetime_seconds);
        site.cluster.grow(1..=machines);
        site
    }

    /// `None` if the node's certificate is not valid for `name`.
    fn connect(&self, machine: usize, name: &'static str) -> Option<Secure> {
        let tcp = TcpStream::connect(self.cluster.node(machine).status().addresses.c2s_tls[0]).unwrap();
        Secure::handshake(tcp, config_with(self.ca.roots.clone(), &[&TLS13], &[]), name).ok()
    }

    /// Waits until all running nodes show the same valid certificate, and not `old`.
    #[track_caller]
    fn await_certificate(&self, old: &[u8]) -> Vec<u8> {
        within(LIMIT, "a new certificate on all nodes", || {
            let shown = |machine| Some(self.connect(machine, "localhost")?.certificate().to_vec());
            let mut all: Vec<Vec<u8>> = self.cluster.running().into_iter().map(shown).collect::<Option<_>>()?;
            all.dedup();
            all.pop().filter(|new| all.is_empty() && new != old)
        })
    }

    fn status(&self) -> Value {
        serde_json::from_str(&self.cluster.run(1, "certificate status --json").success()).unwrap()
    }

    fn meta_leader(&self) -> usize {
        within(LIMIT, "a leader of meta", || {
            let status = self.cluster.admin(1).status().ok()?;
            let meta = status["groups"].as_array()?.iter().find(|group| group["shard"].is_null())?;
            meta["leader"].as_u64()?.try_into().ok()
        })
    }

    fn issued(&self) -> usize {
        self.ca.proxy.state().certificates
    }

    fn inject(&self, path: &'static str, fault: Fault) {
        self.ca.proxy.state().fault = Some((path, fault));
    }
}

#[test]
fn killing_the_leader_after_any_step_issues_one_certificate() {
    let mut site = Site::running(3, NINETY_DAYS);
    let mut certificate = site.await_certificate(&[]);
    assert_eq!(site.issued(), 1);

    let steps = [
        ("/dir", Fault::LoseRequest),
        ("/sign-me-up", Fault::LoseResponse),
        ("/order-plz", Fault::LoseResponse),
        ("/chalZ", Fault::LoseRequest),
        ("/chalZ", Fault::LoseResponse),
        ("/finalize-order", Fault::LoseRequest),
        ("/finalize-order", Fault::LoseResponse),
        ("/certZ", Fault::LoseResponse),
    ];
    for (renewals, (path, fault)) in (1..).zip(steps) {
        let leader = site.meta_leader();
        let orders = site.ca.proxy.state().orders;
        site.inject(path, fault);
        let mut command = site.cluster.admin(leader % 3 + 1).command("certificate renew --new-keys");
        let renewing = std::thread::spawn(move || command.execute());

        within(LIMIT, path, || site.ca.proxy.state().fault.is_none().then_some(()));
        site.cluster.crash([leader]);
        renewing.join().unwrap().success();

        site.cluster.start_unbalanced([leader]);
        certificate = site.await_certificate(&certificate);
        let seen = site.ca.proxy.state();
        assert_eq!(seen.certificates, 1 + renewals, "{path}, {fault:?}");
        assert_eq!(seen.deactivations, renewals, "{path}, {fault:?}");
        // Only an order whose URL never arrived is placed again.
        assert_eq!(seen.orders - orders, if path == "/order-plz" { 2 } else { 1 }, "{path}, {fault:?}");
    }
}

#[test]
fn a_site_switches_from_files_node_by_node_and_a_drained_node_answers_challenges() {
    let mut site = Site::new(3, NINETY_DAYS);
    let own = SelfSigned::of("localhost");
    site.ca.roots.add(own.certificate.der().clone()).unwrap();
    site.cluster.all().for_each(|machine| own.store(&site.cluster[machine].home));
    site.cluster.settings = format!("{SETTINGS}certificate = 'cert.pem'\nkey = 'key.pem'\n");
    site.cluster.grow(1..=3);
    site.cluster.admin(1).fails("certificate renew", "set `acme_directory` on all nodes");

    site.ca.proxy.state().is_down = true;
    site.cluster.settings += &site.ca.settings();
    for machine in 1..=3 {
        site.cluster.stop([machine]);
        site.cluster.start([machine]);
    }
    within(LIMIT, "the first attempt", || site.status()["retries_at"].as_u64());
    assert_eq!(site.await_certificate(&[]), own.certificate.der().to_vec());

    site.ca.proxy.state().is_down = false;
    site.cluster.run(1, "certificate renew").success();
    site.await_certificate(own.certificate.der());

    site.cluster.run(2, "cluster drain --self --wait").success();
    site.cluster.run(1, "certificate renew --new-keys").success();
    assert!(net::get(site.ports[1], "/.well-known/acme-challenge/unknown", Some(LIMIT)).contains("no such challenge"));
}

#[test]
fn a_renewal_disconnects_nobody_and_a_failed_one_raises_the_alarm() {
    let site = Site::running(1, 15);
    let mut client = site.connect(1, "localhost").unwrap();
    site.await_certificate(client.certificate());
    assert!(client.header().contains("SCRAM"));

    site.ca.proxy.state().is_down = true;
    let is_alarm = |line: &str| line.contains("the certificate is valid only until") && line.contains("status 503");
    within(LIMIT, "the alarm", || site.cluster.node(1).said().lines().any(is_alarm).then_some(()));

    site.ca.proxy.state().is_down = false;
    site.cluster.run(1, "certificate renew").success();
    site.cluster.node(1).await_said("the alarm `certificate_failing` is cleared");
}

#[test]
fn the_ca_s_window_brings_the_renewal_forward() {
    let mut site = Site::new(1, 300);
    site.ca.proxy.state().recalls_first = true;
    site.cluster.start_unbalanced([1]);

    within(LIMIT, "the second certificate", || (site.issued() == 2).then_some(()));
    let seen = site.ca.proxy.state();
    assert!(seen.recalled.is_some());
    assert_eq!(seen.replaced, seen.recalled);
}

#[test]
fn a_node_admits_no_clients_before_its_certificate_and_names_the_cause() {
    let mut site = Site::unpublished(1, NINETY_DAYS);
    site.ca.publish("conference.localhost");
    site.cluster.spawn([1]);
    site.cluster.node(1).await_said("cannot get a certificate");
    within(LIMIT, "the end of the attempt", || site.status()["retries_at"].as_u64());

    let admin = site.cluster.admin(1);
    admin.fails("cluster wait --timeout 0", "the CA cannot validate localhost");
    assert!(!site.cluster.node(1).said().contains("listening for clients"));

    // The CA issues the certificate, but fails to deliver it.
    site.ca.publish("localhost");
    site.inject("/certZ", Fault::Down);
    admin.fails("certificate renew --if-missing", "status 503");

    for _ in 0..2 {
        admin.succeeds("certificate renew --if-missing", "valid for conference.localhost, localhost");
    }
    assert!(site.connect(1, "localhost").unwrap().header().contains("SCRAM"));
    assert_eq!(site.issued(), 1);
}

#[test]
fn a_rate_limit_outlasts_a_restart_and_the_command() {
    let mut site = Site::running(1, NINETY_DAYS);
    let began = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    site.inject("/order-plz", Fault::RateLimit);
    site.cluster.admin(1).fails("certificate renew", "too many certificates (rateLimited); the next attempt is at");

    site.cluster.crash([1]);
    site.cluster.start_unbalanced([1]);
    site.cluster.admin(1).fails("certificate renew", "too many certificates");
    assert!(site.status()["retries_at"].as_u64().unwrap() >= began + 86_400);
    assert_eq!(site.ca.proxy.state().orders, 1);
    assert!(site.connect(1, "localhost").is_some());
}

#[test]
fn an_added_name_that_fails_does_not_block_the_renewal_of_the_others() {
    let site = Site::running(1, NINETY_DAYS);
    let admin = site.cluster.admin(1);
    admin.run("settings set web_url https://Chat.example.test:8443").success();
    within(LIMIT, "the attempt for the new name", || site.status()["retries_at"].as_u64());
    assert_eq!(site.issued(), 1);

    admin.fails("certificate renew", "cannot validate chat.example.test");
    assert_eq!(site.issued(), 2);
    assert_eq!(site.status()["names"], json!(NAMES));

    site.ca.publish("chat.example.test");
    admin.run("certificate renew").success();
    within(LIMIT, "the new name", || site.connect(1, "chat.example.test"));

    let response = net::get(site.ports[0], "/chat/?a=b", Some(LIMIT)).to_lowercase();
    assert!(response.contains("location: https://chat.example.test:8443/chat/?a=b\r\n"), "{response}");
}

#[test]
fn no_backup_or_salvage_has_a_key_and_a_restored_cluster_orders_anew() {
    let has_key = |file: &Path| String::from_utf8_lossy(&std::fs::read(file).unwrap()).contains("PRIVATE KEY");
    let mut site = Site::running(1, NINETY_DAYS);
    let first = site.await_certificate(&[]);
    let [backup, salvage] = ["backup", "salvage"].map(|name| site.cluster.root().join(name));

    // The failed download leaves an open order, which has a third key.
    site.inject("/certZ", Fault::Down);
    site.cluster.run(1, "certificate renew").failure();
    site.cluster.admin(1).command("backup create").arg(&backup).execute().success();
    site.cluster.crash([1]);
    CONCLAVE.command(&["backup", "salvage", "--accept-loss"]).arg(&salvage).arg(&site.cluster[1].data).execute().success();
    assert!(!has_key(&backup));
    assert!(!has_key(&salvage));

    site.cluster[1].lose_disk();
    site.cluster.admin(1).command("backup restore").arg(&salvage).execute().success();
    site.cluster.start_unbalanced([1]);
    site.await_certificate(&first);
    assert_eq!(site.issued(), 3);
}

#[test]
fn a_restore_takes_the_certificate_from_an_old_directory_and_needs_no_ca() {
    let mut site = Site::running(1, NINETY_DAYS);
    let first = site.await_certificate(&[]);
    let [backup, old] = ["backup", "old"].map(|name| site.cluster.root().join(name));
    site.cluster.admin(1).command("backup create").arg(&backup).execute().success();

    site.cluster.crash([1]);
    std::fs::rename(&site.cluster[1].data, &old).unwrap();
    site.inject("/dir", Fault::Down);

    site.cluster.admin(1).command("backup restore").arg(&backup).arg("--certificate-from").arg(&old).execute().success();
    site.cluster.start_unbalanced([1]);
    assert_eq!((site.await_certificate(&[]), site.issued()), (first, 1));
}

#[test]
fn a_taken_port_a_wrong_url_and_an_unreachable_ca_are_named() {
    let taken = TcpListener::bind(own_address()).unwrap();
    let taken = taken.local_addr().unwrap();
    let closed = own_address();

    for (scheme, listen, expected) in [
        ("https", taken, taken.to_string()),
        ("ftp", own_address(), "must use https".to_owned()),
        ("https", own_address(), format!("cannot reach the CA at https://{closed}/dir")),
    ] {
        let settings = format!("{SETTINGS}acme_directory = '{scheme}://{closed}/dir'\nacme_listen = ['{listen}']\n");
        let mut cluster = Cluster::new(CONCLAVE, 1, &settings);
        cluster.spawn([1]);
        within(LIMIT, &expected, || cluster.node(1).said().contains(&expected).then_some(()));
    }
}

#[test]
fn the_websocket_port_answers_challenges() {
    let mut site = Site::new(1, NINETY_DAYS);
    site.cluster.settings += "websocket = ['127.0.0.1:0']\n";
    site.cluster.grow([1]);

    // The failed download leaves the order open.
    site.inject("/certZ", Fault::Down);
    site.cluster.run(1, "certificate renew --new-keys").failure();
    let token = site.ca.proxy.state().token.clone();

    for (token, expected) in [(token.as_str(), format!("\r\n\r\n{token}.")), ("unknown", "no such challenge".to_owned())] {
        let tcp = TcpStream::connect(site.cluster.node(1).status().addresses.websocket[0]).unwrap();
        let mut ca = Secure::handshake(tcp, config_with(site.ca.roots.clone(), &[&TLS13], &[]), "localhost").unwrap();
        ca.ask(&format!("GET /.well-known/acme-challenge/{token} HTTP/1.1\r\nHost: localhost\r\n\r\n"), &expected);
    }
}

#[test]
fn the_status_names_the_account() {
    let site = Site::running(1, NINETY_DAYS);
    site.cluster.admin(1).succeeds("certificate status", &format!("the account at the CA is {}/my-account/", site.ca.proxy.url));
}

#[test]
fn the_client_uses_the_proxy_of_the_environment_except_on_loopback() {
    // 0.0.0.0 leads to this machine, but is no loopback address.
    for (host, exempt, is_proxied) in [("0.0.0.0", "", true), ("0.0.0.0", "0.0.0.0", false), ("127.0.0.1", "", false)] {
        let [ca, proxy] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let directory = format!("https://{host}:{}/dir", ca.local_addr().unwrap().port());
        let proxy_url = format!("http://{}", proxy.local_addr().unwrap());

        let settings = format!("{SETTINGS}acme_directory = '{directory}'\nacme_listen = ['{}']\n", own_address());
        let mut cluster = Cluster::new(CONCLAVE, 1, &settings);
        cluster[1].on_start(move |command| {
            command.env("HTTPS_PROXY", &proxy_url).env("NO_PROXY", exempt);
        });
        cluster.spawn([1]);

        let expected = if is_proxied { &proxy } else { &ca };
        expected.set_nonblocking(true).unwrap();
        within(LIMIT, &format!("the connection for {host} with NO_PROXY={exempt}"), || expected.accept().ok());
    }
}
