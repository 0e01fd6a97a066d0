//! The configuration of the HAProxy that runs beside each node of a new site.

use std::net::{IpAddr, SocketAddr};

use super::port;

/// The timeouts and the health check come from this example.
const EXAMPLE: &str = include_str!("../../../../../deploy/proxy/haproxy.cfg");

/// The port of `certbot --standalone --http-01-port`.
const CERTBOT_PORT: u16 = 8402;

/// A public port, and the port to which it leads on each machine.
struct Route {
    name: &'static str,
    public: u16,
    private: u16,
}

const TO_NODES: [Route; 4] = [
    Route { name: "c2s", public: 5222, private: port::C2S },
    Route { name: "c2s_tls", public: 5223, private: port::C2S_TLS },
    Route { name: "websocket", public: 443, private: port::WEB },
    Route { name: "api", public: 8443, private: port::API },
];

const TO_CERTBOT: Route = Route { name: "certbot", public: 80, private: CERTBOT_PORT };

pub(super) fn text(nodes: &[IpAddr], own: IpAddr) -> String {
    let from_global = EXAMPLE.lines().skip_while(|line| *line != "global");
    let common: Vec<&str> = from_global.take_while(|line| !line.starts_with('#') && !line.starts_with("listen ")).collect();
    let health_check = format!(" port {}", port::HEALTH);

    format!(
        include_str!("haproxy.cfg.in"),
        common = common.join("\n"),
        source = if own.is_ipv6() { format!("[{own}]") } else { own.to_string() },
        to_nodes = TO_NODES.map(|route| route.section(nodes, &health_check)).join("\n"),
        to_certbot = TO_CERTBOT.section(nodes, ""),
    )
}

impl Route {
    fn section(&self, nodes: &[IpAddr], server_options: &str) -> String {
        let Route { name, public, private } = self;
        let mut text = format!("listen {name}\n");
        text += &format!("    bind 0.0.0.0:{public} tcp-ut 60s\n");
        text += &format!("    bind [::]:{public} v6only tcp-ut 60s\n");

        for (number, node) in (1..).zip(nodes) {
            text += &format!("    server machine{number} {}{server_options}\n", SocketAddr::new(*node, *private));
        }
        text
    }
}
