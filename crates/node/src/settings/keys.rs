//! The settings outside the table `[limits]`.

use std::net::SocketAddr;

use conclave_muc::{RoomDefaults, Service};
use conclave_xmpp::sasl::{ITERATIONS_DEFAULT, ITERATIONS_MIN};
use conclave_xmpp::{BareJid, Contacts};

use super::key::{Key, Takes};
use super::{AdminsInRooms, PlainWithoutTls, WhoMay, is_host_and_port};
use crate::logging::{LogFormat, check_directives};

const ADDRESSES: &str = "a list of IP addresses with ports, such as \"[::]:5222\" (which includes IPv4) or \"127.0.0.1:5222\"";

const ADDRESSES_API: &str = "a list of IP addresses with ports, such as \"127.0.0.1:9280\" or \"[::]:9280\"";

const ADDRESSES_WATCHED: &str = "a list of IP addresses with ports, such as \"127.0.0.1:9222\"";

/// A single node is a cluster, too.
pub(super) const INITIAL_NODES_DEFAULT: u64 = 1;

/// Enough that a dozen nodes share the work evenly, and few enough that a small machine keeps them all.
pub(super) const SHARDS_DEFAULT: u64 = 16;

/// Enough time for a client to notice that its node died, and to connect again.
pub(super) const DETACH_GRACE_MS_DEFAULT: u64 = 30_000;

/// Longer than a busy machine stalls.
pub(super) const NODE_SILENT_MS_DEFAULT: u64 = 5_000;

/// If nodes reach each other directly, a refused connection means that the other process has exited.
pub(super) const ELECT_ON_DEATH_DEFAULT: bool = true;

/// The URL after `scheme://` or its secure form. Except for `&`, it has no character that XML or JSON must escape.
fn after_scheme<'a>(url: &'a str, scheme: &str) -> Result<&'a str, String> {
    let (named, rest) = url.split_once("://").unwrap_or_default();
    let is_plain = !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'<>\\".contains(&byte));
    let is_named = [scheme, &format!("{scheme}s")].iter().any(|scheme| named.eq_ignore_ascii_case(scheme));
    if is_plain && is_named { Ok(rest) } else { Err(String::new()) }
}

/// People copy an origin from the address bar, with a trailing slash.
fn origin(text: &str) -> Result<String, String> {
    let origin = text.trim_end_matches('/');
    if after_scheme(origin, "http")?.contains('/') { Err(format!("\"{text}\" has a path")) } else { Ok(origin.to_owned()) }
}

const fn key(name: &'static str, takes: Takes, help: &'static str) -> Key {
    Key { name, table: None, help, takes }
}

pub(super) const KEYS: &[Key] = &[
    key(
        "domain",
        Takes::Text {
            what: "the domain of the accounts, such as \"example.org\"",
            set: |draft, text| domain(text).map(|domain| draft.domain = Some(domain)),
        },
        "The XMPP domain of the accounts",
    ),
    key(
        "service_domain",
        Takes::Text {
            what: "the domain of the rooms, such as \"conference.example.org\"",
            set: |draft, text| domain(text).map(|domain| draft.service_domain = Some(domain)),
        },
        "The XMPP domain of the rooms [default: \"conference.\" followed by `domain`]",
    ),
    key(
        "dir",
        Takes::Path { what: "a directory, which is created if it is missing", set: |draft, path| draft.dir = path },
        "The data directory, which also holds the administration socket [default: /var/lib/conclave]",
    ),
    key(
        "c2s",
        Takes::List { what: ADDRESSES, set: |draft, list| addresses(list).map(|list| draft.c2s = Some(list)) },
        "Addresses to listen on for clients that use STARTTLS [default: [::]:5222]",
    ),
    key(
        "c2s_tls",
        Takes::List { what: ADDRESSES, set: |draft, list| addresses(list).map(|list| draft.c2s_tls = Some(list)) },
        "Addresses to listen on for clients that use direct TLS (XEP-0368) [default: [::]:5223 if `certificate` is set]",
    ),
    key(
        "websocket",
        Takes::List {
            what: "a list of IP addresses with ports, such as \"[::]:5281\"",
            set: |draft, list| addresses(list).map(|list| draft.websocket.addresses = list),
        },
        "Addresses to listen on for WebSocket clients, with TLS, at the path /xmpp-websocket. The same port serves \
         /.well-known/host-meta (XEP-0156) [default: none]",
    ),
    key(
        "websocket_url",
        Takes::Text {
            what: "a ws or wss URL, such as \"wss://chat.example.org/xmpp-websocket\"",
            set: |draft, text| after_scheme(text, "ws").map(|_| draft.websocket.url = Some(text.to_owned())),
        },
        "The WebSocket URL that /.well-known/host-meta advertises to web clients [default: derived from the request's Host \
         header]",
    ),
    key(
        "websocket_origins",
        Takes::List {
            what: "a list of origins without paths, such as \"https://chat.example.org\"",
            set: |draft, list| {
                draft.websocket.origins = list.iter().map(|text| origin(text)).collect::<Result<_, _>>()?;
                Ok(())
            },
        },
        "Origins whose pages may connect by WebSocket. Clients outside browsers send no Origin header and are always allowed \
         [default: all origins]",
    ),
    key(
        "websocket_behind_proxy",
        Takes::Switch { default: false, set: |draft, is| draft.websocket.is_behind_proxy = is },
        "Serve `websocket` without TLS, because a reverse proxy terminates it. Make sure that only the proxy can reach these \
         addresses",
    ),
    key(
        "http",
        Takes::List { what: ADDRESSES_WATCHED, set: |draft, list| addresses(list).map(|list| draft.http = list) },
        "Addresses to serve /metrics, /healthz and /readyz on, from the moment the node starts. There is no TLS: use an address \
         that only monitoring can reach. Metrics are in the Prometheus text format, or in OpenMetrics for clients that accept it \
         [default: none]",
    ),
    key(
        "api",
        Takes::List { what: ADDRESSES_API, set: |draft, list| addresses(list).map(|list| draft.api = list) },
        "Addresses to serve the HTTP API on. Requests need a token from `conclave token`. On addresses other than loopback the \
         API uses TLS, with `certificate` [default: none]",
    ),
    key(
        "proxy_protocol_from",
        Takes::List {
            what: "a list of IP addresses and networks, such as \"10.0.0.5\" or \"10.0.0.0/24\"",
            set: |draft, list| {
                let networks = list.iter().map(|text| text.parse().map_err(|cause| format!("\"{text}\" {cause}")));
                draft.proxy_protocol_from = networks.collect::<Result<_, String>>()?;
                Ok(())
            },
        },
        "Load balancers that send the client's address by the PROXY protocol, version 1 or 2. Connections from these addresses \
         must start with a PROXY header; all others must not [default: none]",
    ),
    key(
        "peer_listen",
        Takes::Text {
            what: "an IP address with a port, such as \"10.0.0.1:7400\"",
            set: |draft, text| {
                draft.peer_listen = Some(text.parse().map_err(|_| String::new())?);
                Ok(())
            },
        },
        "The address to listen on for other nodes of the cluster. Nodes use mutual TLS 1.3 with certificates from the cluster \
         CA, which `cluster invite` and `cluster join` provide; `certificate` and `key` are for clients only [default: the \
         address in the node's invitation; otherwise a free port on 127.0.0.1, which is enough for a single node]",
    ),
    key(
        "peer_advertise",
        Takes::Text {
            what: "a host and a port, such as \"node1.example.org:7400\"",
            set: |draft, text| {
                let text = Some(text.to_owned()).filter(|text| is_host_and_port(text)).ok_or_else(String::new)?;
                draft.peer_advertise = Some(text);
                Ok(())
            },
        },
        "The HOST:PORT at which other nodes reach this one. The node announces it at every start [default: the address that it \
         listens on; if that is a wildcard address, the one in its invitation]",
    ),
    key(
        "seeds",
        Takes::List {
            what: "a list of hosts with ports, such as \"node1.example.org:7401\"",
            set: |draft, list| {
                let wrong = list.iter().find(|text| !is_host_and_port(text));
                wrong.map_or(Ok(()), |text| Err(format!("\"{text}\" is not HOST:PORT")))?;
                draft.seeds = list.to_vec();
                Ok(())
            },
        },
        "The HOST:PORT at which each seed node accepts joining nodes; use the same list on all nodes. Nodes with empty \
         directories then form a cluster automatically, and later ones join it. List a majority of the nodes: if all seeds lose \
         their disks, they create a new cluster. A seed's host must be the host of its `peer_advertise` [default: none; the node \
         creates a cluster, or joins by invitation]",
    ),
    key(
        "cluster_secret_file",
        Takes::Path {
            what: "a file with one secret of at least 32 bytes per line, such as the output of `openssl rand -hex 32`",
            set: |draft, path| draft.cluster_secret_file = Some(path),
        },
        "The file with the shared secret that authenticates nodes joining through `seeds`. The node uses the first secret and \
         accepts any; lines that begin with # are comments. It rereads the file at every use [default: none]",
    ),
    key(
        "enter_listen",
        Takes::Text {
            what: "an IP address with a port, such as \"[::]:7401\"",
            set: |draft, text| {
                draft.enter_listen = Some(text.parse().map_err(|_| String::new())?);
                Ok(())
            },
        },
        "The address to listen on for joining nodes, and for members that look for moved ones [default: [::]:7401 if \
         `cluster_secret_file` is set]",
    ),
    key(
        "cluster",
        Takes::Text {
            what: "the name of a cluster, as `conclave cluster status` shows it",
            set: |draft, text| {
                draft.cluster = Some(text.to_owned()).filter(|text| !text.trim().is_empty());
                Ok(())
            },
        },
        "The name of the only cluster that this node may join. If set, the node never creates a cluster, even if all disks of \
         the cluster are lost [default: any cluster]",
    ),
    key(
        "enter",
        Takes::Text {
            what: "\"always\" or \"never\"",
            set: |draft, text| {
                draft.never_enters = one_of(text, [("always", false), ("never", true)])?;
                Ok(())
            },
        },
        "Whether a node with an empty directory creates a cluster or joins one through `seeds` automatically: always or never. \
         Use never so that an unmounted disk does not turn the node into a new one [default: always]",
    ),
    key(
        "initial_nodes",
        Takes::Number {
            range: 1..=1_000,
            unit: "nodes",
            default: INITIAL_NODES_DEFAULT,
            set: |draft, number| draft.initial_nodes = Some(number as u32),
        },
        "The number of nodes that must have joined before rooms are served. Applies only when the cluster is created. With \
         `seeds`, the default is the number of seeds",
    ),
    key(
        "shards",
        Takes::Number {
            range: 1..=1_024,
            unit: "shards",
            default: SHARDS_DEFAULT,
            set: |draft, number| draft.shards = number as u16,
        },
        "The number of shards (Raft groups) that rooms and accounts are divided into. Applies only when the cluster is created, \
         and cannot be changed later",
    ),
    key(
        "detach_grace_ms",
        Takes::Number {
            range: 0..=3_600_000,
            unit: "milliseconds",
            default: DETACH_GRACE_MS_DEFAULT,
            set: |draft, number| draft.detach_grace_ms = number,
        },
        "How long the clients of a dead or stopped node keep their seats in rooms. If a client resumes or rejoins in time, \
         through any node, other occupants never see it leave",
    ),
    key(
        "node_silent_ms",
        Takes::Number {
            range: 1_000..=600_000,
            unit: "milliseconds",
            default: NODE_SILENT_MS_DEFAULT,
            set: |draft, number| draft.node_silent_ms = number,
        },
        "How long a node may send no heartbeat before it is declared dead; only 1000 ms if its process is known to have exited. \
         A node sends five heartbeats in this time",
    ),
    key(
        "elect_on_death",
        Takes::Switch { default: ELECT_ON_DEATH_DEFAULT, set: |draft, on| draft.elect_on_death = on },
        "Whether a node that refuses connections is treated as crashed. If true, failover starts at once; otherwise after about \
         a second of silence. Set it to false on all nodes if something between them, such as a firewall or a service mesh, can \
         refuse or reset connections to a running node",
    ),
    key(
        "certificate",
        Takes::Path {
            what: "a PEM file with the certificate of `domain` first, then the intermediate CA certificates",
            set: |draft, path| draft.certificate = Some(path),
        },
        "The TLS certificate chain for clients, PEM. The node reloads it when it changes [default: none]",
    ),
    key(
        "key",
        Takes::Path { what: "a PEM file with the private key of `certificate`", set: |draft, path| draft.key = Some(path) },
        "The private key of `certificate`, PEM [default: none]",
    ),
    key(
        "plain_without_tls",
        Takes::Text {
            what: "\"never\" or \"loopback\"",
            set: |draft, text| {
                draft.plain_without_tls =
                    one_of(text, [("never", PlainWithoutTls::Never), ("loopback", PlainWithoutTls::Loopback)])?;
                Ok(())
            },
        },
        "Whether clients on loopback may log in without TLS, for testing: never or loopback [default: never]",
    ),
    key(
        "admins",
        Takes::List {
            what: "a list of accounts, such as \"admin@example.org\"",
            set: |draft, list| {
                draft.admins = list.iter().map(|text| account(text)).collect::<Result<_, _>>()?;
                Ok(())
            },
        },
        "The service admins. They may create rooms even if others may not, and manage all rooms [default: none]",
    ),
    key(
        "admins_in_rooms",
        Takes::Text {
            what: "\"owners\" or \"anyone\"",
            set: |draft, text| {
                draft.admins_in_rooms = one_of(text, [("owners", AdminsInRooms::Owners), ("anyone", AdminsInRooms::Anyone)])?;
                Ok(())
            },
        },
        "The rights of `admins` in every room: those of owners, or only those of anyone. A change does not affect the roles of \
         current occupants [default: owners]",
    ),
    key(
        "room_creation",
        Takes::Text {
            what: "\"anyone\" or \"admins\"",
            set: |draft, text| {
                draft.room_creation = who_may(text)?;
                Ok(())
            },
        },
        "Who may create rooms: anyone or admins [default: anyone]",
    ),
    key(
        "contacts",
        Takes::List {
            what: "a list of PURPOSE=URI entries, such as \"abuse=mailto:abuse@example.org\"; the purposes are abuse, admin, \
                   feedback, sales, security, status and support",
            set: |draft, list| {
                draft.contacts = Contacts::parse(list)?;
                Ok(())
            },
        },
        "Contact addresses of the service's operators. Any client can query them [default: none]",
    ),
    key(
        "web_chat",
        Takes::Text {
            what: "an http or https URL that contains {room}, such as \"https://chat.example.org/#{room}\"",
            set: |draft, text| {
                let is_address = ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme));
                let is_whole = text.chars().all(|char| char.is_ascii_graphic()) && text.contains("{room}");
                draft.web_chat =
                    Some(text.to_owned()).filter(|text| text.is_empty() || is_address && is_whole).ok_or_else(String::new)?;
                Ok(())
            },
        },
        "The URL of a web client for rooms that are open to everyone; {room} is replaced with the room's address. Any client \
         can query it [default: none]",
    ),
    key(
        "persistent_rooms",
        Takes::Text {
            what: "\"anyone\" or \"admins\"",
            set: |draft, text| {
                draft.persistent_rooms = who_may(text)?;
                Ok(())
            },
        },
        "Who may make their own rooms persistent: anyone or admins [default: anyone]",
    ),
    key(
        "public_rooms",
        Takes::Text {
            what: "\"anyone\" or \"admins\"",
            set: |draft, text| {
                draft.public_rooms = who_may(text)?;
                Ok(())
            },
        },
        "Who may list their own rooms in the public room list: anyone or admins [default: anyone]",
    ),
    key(
        "room_defaults",
        Takes::List {
            what: "a list of OPTION=VALUE entries as in `conclave room set`, such as \"persistentroom=1\"",
            set: |draft, list| {
                // The limits of the service may change, so a room applies them when it is created.
                draft.room_defaults = RoomDefaults::parse(list, &Service::default()).map_err(|why| why.to_string())?;
                Ok(())
            },
        },
        "The options that new rooms start with. Their owners can change them, and existing rooms are not affected. \
         `persistent_rooms` and `public_rooms` take precedence [default: none; new rooms are temporary, hidden and \
         semi-anonymous]",
    ),
    key(
        "password_iterations",
        Takes::Number {
            range: ITERATIONS_MIN as u64..=10_000_000,
            unit: "iterations",
            default: ITERATIONS_DEFAULT as u64,
            set: |draft, number| draft.password_iterations = number as u32,
        },
        "The PBKDF2 iteration count for new passwords. A higher count makes stolen credentials harder to crack, and logins \
         slower",
    ),
    key(
        "log",
        Takes::Text {
            what: "off, error, warn, info, debug or trace, optionally followed by TARGET=LEVEL pairs, such as \
                   \"info,conclave_server=debug\"",
            set: |draft, text| check_directives(text).map(|()| draft.log = text.to_owned()),
        },
        "The log level: off, error, warn, info, debug or trace, optionally followed by comma-separated TARGET=LEVEL pairs. \
         Libraries log at debug and trace only if a pair names them [default: info]",
    ),
    key(
        "log_format",
        Takes::Text {
            what: "\"human\" or \"json\"",
            set: |draft, text| {
                draft.log_format = one_of(text, [("human", LogFormat::Human), ("json", LogFormat::Json)])?;
                Ok(())
            },
        },
        "The log format: human or json [default: human]",
    ),
];

fn domain(text: &str) -> Result<BareJid, String> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_some() { Err("this is an account, not a domain".to_owned()) } else { Ok(jid) }
}

fn account(text: &str) -> Result<BareJid, String> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_none() {
        return Err(format!("\"{text}\" has no @"));
    }
    // Names may have commas, domains have none: these are two accounts.
    if jid.domain().contains(',') {
        return Err(format!("\"{text}\" has a comma in its domain; `conclave settings set` separates accounts with spaces"));
    }
    Ok(jid)
}

fn addresses(list: &[String]) -> Result<Vec<SocketAddr>, String> {
    list.iter().map(|text| text.parse().map_err(|_| format!("\"{text}\" is not an IP address with a port"))).collect()
}

fn who_may(text: &str) -> Result<WhoMay, String> {
    one_of(text, [("anyone", WhoMay::Anyone), ("admins", WhoMay::Admins)])
}

/// Fails with an empty string, because the list of allowed values says enough.
fn one_of<T, const N: usize>(text: &str, choices: [(&str, T); N]) -> Result<T, String> {
    choices.into_iter().find(|(word, _)| *word == text).map(|(_, choice)| choice).ok_or_else(String::new)
}
