//! The configuration of the HAProxy that runs beside each node of a new site.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use super::port;

/// The timeouts and the health check come from this example.
const EXAMPLE: &str = include_str!("../../../../../deploy/proxy/haproxy.cfg");

pub(super) const SCRIPT: &str = include_str!("haproxy.lua");

/// The port of `certbot --standalone --http-01-port`.
const CERTBOT_PORT: u16 = 8402;

/// A public port, and the port to which it leads on each machine.
struct Route {
    name: &'static str,
    public: u16,
    private: u16,
}

const TO_NODES: [Route; 3] = [
    Route { name: "c2s", public: 5222, private: port::C2S },
    Route { name: "c2s_tls", public: 5223, private: port::C2S_TLS },
    Route { name: "websocket", public: 443, private: port::WEB },
];

const TO_API: Route = Route { name: "api", public: 8443, private: port::API };
const TO_CERTBOT: Route = Route { name: "certbot", public: 80, private: CERTBOT_PORT };

/// `script` is the absolute path of [`SCRIPT`].
pub(super) fn text(nodes: &[IpAddr], own: IpAddr, script: &Path) -> String {
    let from_global = EXAMPLE.lines().skip_while(|line| *line != "global");
    let common: Vec<&str> = from_global.take_while(|line| !line.starts_with('#') && !line.starts_with("listen ")).collect();

    format!(
        include_str!("haproxy.cfg.in"),
        script = quoted(script),
        common = common.join("\n"),
        source = host(own),
        to_nodes = TO_NODES.map(|route| route.section(nodes, &health_check())).join("\n"),
        to_api = TO_API.section(nodes, &health_check()),
        unready = servers("unready", nodes, port::API, |number| format!(" backup no-check track running/machine{number}")),
        running = servers("machine", nodes, port::HEALTH, |_| " no-send-proxy-v2".to_owned()),
        to_certbot = TO_CERTBOT.section(nodes, ""),
    )
}

/// The file that version 0.20 wrote. It tells an outdated file from an edited one.
pub(super) fn former_text(nodes: &[IpAddr], own: IpAddr) -> String {
    let sections: Vec<String> = TO_NODES.iter().chain([&TO_API]).map(|route| route.section(nodes, &health_check())).collect();

    format!(
        include_str!("haproxy-0.20.cfg.in"),
        source = host(own),
        to_nodes = sections.join("\n"),
        to_certbot = TO_CERTBOT.section(nodes, ""),
    )
}

impl Route {
    fn section(&self, nodes: &[IpAddr], server_options: &str) -> String {
        let Route { name, public, private } = self;
        let mut text = format!("listen {name}\n");
        text += &format!("    bind 0.0.0.0:{public} tcp-ut 60s\n");
        text += &format!("    bind [::]:{public} v6only tcp-ut 60s\n");
        text + &servers("machine", nodes, *private, |_| server_options.to_owned())
    }
}

/// A line for each machine. `options` gets the machine's number.
fn servers(name: &str, nodes: &[IpAddr], port: u16, options: impl Fn(u32) -> String) -> String {
    let mut text = String::new();
    for (number, node) in (1..).zip(nodes) {
        text += &format!("    server {name}{number} {}{}\n", SocketAddr::new(*node, port), options(number));
    }
    text
}

fn health_check() -> String {
    format!(" port {}", port::HEALTH)
}

fn host(address: IpAddr) -> String {
    if address.is_ipv6() { format!("[{address}]") } else { address.to_string() }
}

/// HAProxy reads quotes as a shell does.
fn quoted(path: &Path) -> String {
    format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"))
}
