//! What a node takes from its machine: `net.ipv6.bindv6only`, and the package's settings. Each test has its own namespace.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;

use conclave_testkit::authority::{Authority, Issued};
use conclave_testkit::{Execute, STEP_LIMIT, WITHOUT_TLS, in_own_network, within};

use crate::common::CONCLAVE;

#[test]
fn with_bindv6only_a_wildcard_takes_ipv4_unless_another_listener_does() {
    in_own_network(|| {
        fs::write("/proc/sys/net/ipv6/bindv6only", "1").unwrap();
        let _other_program = TcpListener::bind("0.0.0.0:5005").unwrap();

        for closes in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            Authority::generate().issue(dir.path(), "localhost", Issued::Valid);
            let settings = format!(
                "domain = 'localhost'
                shards = 1
                certificate = 'cert.pem'
                key = 'key.pem'
                close_when_unready = {closes}
                c2s = ['[::]:5001', '[::]:5002', '0.0.0.0:5002', '0.0.0.0:5003', '[::]:5003', '[::]:5004', '[::]:5005']
                http = ['127.0.0.1:5004', '[::]:5006', '[::]:5007', '0.0.0.0:5007']"
            );
            let _node = CONCLAVE.serve(dir.path(), &settings);

            for port in 5001..=5007 {
                for host in ["::1", "127.0.0.1"] {
                    within(STEP_LIMIT, &format!("port {port} of {host}"), || TcpStream::connect((host, port)).ok());
                }
            }
            CONCLAVE.command(&["serve", "--check", "--config"]).arg(dir.path().join("conclave.toml")).execute().success();
        }
    });
}

#[test]
fn a_check_reads_the_settings_of_the_package_unless_it_is_given_others() {
    let etc = tempfile::tempdir().unwrap();
    let path = format!("{}:/usr/bin:/bin", Path::new(CONCLAVE.0).parent().unwrap().display());
    let run = |line: &str| {
        let script = format!("mount --bind . /etc && {line} --dir data --c2s 127.0.0.1:0 --plain-without-tls loopback");
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--mount", "sh", "-c", &script]);
        command.env_clear().env("PATH", &path).current_dir(etc.path()).execute()
    };
    assert!(run("conclave serve --check").failure().contains("`domain` must be set"));

    fs::create_dir(etc.path().join("conclave")).unwrap();
    fs::write(etc.path().join("conclave/conclave.toml"), format!("{WITHOUT_TLS}shards = 3")).unwrap();
    fs::write(etc.path().join("other.toml"), WITHOUT_TLS).unwrap();

    for (line, reads_package) in [
        ("conclave serve --check", true),
        ("conclave serve --check --config other.toml", false),
        ("conclave serve --check --domain other", false),
        ("CONCLAVE_CONFIG=other.toml conclave serve --check", false),
        ("CONCLAVE_DOMAIN=other conclave serve --check", false),
    ] {
        let report = run(line).success();
        assert_eq!(report.contains("file /etc/conclave/conclave.toml:"), reads_package, "{line}: {report}");
    }
    assert!(run("timeout 60 conclave serve").failure().contains("`domain` must be set"));
}
