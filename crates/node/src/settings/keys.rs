//! The keys that are no limits.

use std::net::SocketAddr;

use conclave_xmpp::sasl::{ITERATIONS_DEFAULT, ITERATIONS_MIN};
use conclave_xmpp::{BareJid, Contacts};

use super::key::{Key, Takes};
use super::{AdminsInRooms, PlainWithoutTls, WhoMay};
use crate::logging::{LogFormat, check_directives};
use crate::membership::is_address;

const ADDRESSES: &str = "a list of IP addresses with ports, such as \"[::]:5222\" (which is IPv4 too) or \"127.0.0.1:5222\"";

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

/// If nodes reach each other directly, a refused connection means that the other process has ended.
pub(super) const ELECT_ON_DEATH_DEFAULT: bool = true;

/// The rest of a URL of this scheme or its secure form. It has no character that XML or JSON would have to escape, but `&`.
fn after_scheme<'a>(url: &'a str, scheme: &str) -> Result<&'a str, String> {
    let (named, rest) = url.split_once("://").unwrap_or_default();
    let is_plain = !rest.is_empty() && rest.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"'<>\\".contains(&byte));
    let is_named = [scheme, &format!("{scheme}s")].iter().any(|scheme| named.eq_ignore_ascii_case(scheme));
    if is_plain && is_named { Ok(rest) } else { Err(String::new()) }
}

/// People copy an origin from the address bar, with a slash at its end.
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
        "The domain of the accounts",
    ),
    key(
        "service_domain",
        Takes::Text {
            what: "the domain of the rooms, such as \"conference.example.org\"",
            set: |draft, text| domain(text).map(|domain| draft.service_domain = Some(domain)),
        },
        "The domain of the rooms [default: \"conference.\" and the domain]",
    ),
    key(
        "dir",
        Takes::Path { what: "a directory, which is made if it is missing", set: |draft, path| draft.dir = path },
        "Where the node keeps its data and its administration socket [default: /var/lib/conclave]",
    ),
    key(
        "c2s",
        Takes::List { what: ADDRESSES, set: |draft, list| addresses(list).map(|list| draft.c2s = Some(list)) },
        "Where clients connect, with STARTTLS [default: [::]:5222]",
    ),
    key(
        "c2s_tls",
        Takes::List { what: ADDRESSES, set: |draft, list| addresses(list).map(|list| draft.c2s_tls = Some(list)) },
        "Where clients connect, with TLS from the first byte [default: [::]:5223 if there is a certificate]",
    ),
    key(
        "websocket",
        Takes::List {
            what: "a list of IP addresses with ports, such as \"[::]:5281\"",
            set: |draft, list| addresses(list).map(|list| draft.websocket.addresses = list),
        },
        "Where clients connect by WebSocket, with TLS, at the path /xmpp-websocket [default: nowhere]",
    ),
    key(
        "websocket_url",
        Takes::Text {
            what: "an address such as \"wss://chat.example.org/xmpp-websocket\"",
            set: |draft, text| after_scheme(text, "ws").map(|_| draft.websocket.url = Some(text.to_owned())),
        },
        "The address that /.well-known/host-meta names to web clients [default: that of the host which the client has asked]",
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
        "The sites whose pages may connect by WebSocket. Clients outside of browsers name no site, and always may [default: all]",
    ),
    key(
        "websocket_behind_proxy",
        Takes::Switch { default: false, set: |draft, is| draft.websocket.is_behind_proxy = is },
        "A proxy ends TLS, and the node speaks none at `websocket`. Let only the proxy reach these addresses",
    ),
    key(
        "http",
        Takes::List { what: ADDRESSES_WATCHED, set: |draft, list| addresses(list).map(|list| draft.http = list) },
        "Where /metrics, /healthz and /readyz are, without TLS: on an address that only monitoring reaches [default: nowhere]",
    ),
    key(
        "api",
        Takes::List { what: ADDRESSES_API, set: |draft, list| addresses(list).map(|list| draft.api = list) },
        "Where programs find the HTTP API, with tokens of `conclave token`. On other addresses than those of this machine it speaks \
         TLS, with `certificate` [default: nowhere]",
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
        "Balancers that name each client's address by the PROXY protocol, version 1 or 2. Every connection from there has to begin \
         with it; others must not [default: none]",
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
        "The address on which the node listens for other nodes of the cluster. All nodes speak TLS 1.3 and prove themselves with \
         certificates of the cluster's own authority, which come with `cluster invite` and `cluster join`; `certificate` and \
         `key` are for clients only [default: the address that the node was invited with; else 127.0.0.1 at any port, which is \
         enough for a node alone]",
    ),
    key(
        "peer_advertise",
        Takes::Text {
            what: "a host and a port, such as \"node1.example.org:7400\"",
            set: |draft, text| {
                let text = Some(text.to_owned()).filter(|text| is_address(text)).ok_or_else(String::new)?;
                draft.peer_advertise = Some(text);
                Ok(())
            },
        },
        "The address at which other nodes find this one, HOST:PORT; the node tells them at each of its starts [default: the one \
         on which it listens; if that is everywhere, the one that it was invited with]",
    ),
    key(
        "seeds",
        Takes::List {
            what: "a list of hosts with ports, such as \"node1.example.org:7401\"",
            set: |draft, list| {
                let wrong = list.iter().find(|text| !is_address(text));
                wrong.map_or(Ok(()), |text| Err(format!("\"{text}\" is none")))?;
                draft.seeds = list.to_vec();
                Ok(())
            },
        },
        "Where nodes let new ones enter the cluster, HOST:PORT, the same list on all nodes. With it, nodes with empty directories \
         form one cluster by themselves, and later ones enter it. Name a majority of the nodes: seeds that have all lost their disks \
         found a new cluster. The host of a seed is that of its `peer_advertise` [default: none; the node founds a cluster, or was \
         invited]",
    ),
    key(
        "cluster_secret_file",
        Takes::Path {
            what: "a file whose lines are secrets of 32 bytes or more, as `openssl rand -hex 32` makes them",
            set: |draft, path| draft.cluster_secret_file = Some(path),
        },
        "The secret by which nodes with `seeds` know each other. The node uses the first line, and accepts all. It reads the file \
         again at each use",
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
        "The address on which the node lets new nodes enter [default: [::]:7401 if there is a `cluster_secret_file`]",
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
        "The only cluster that this node may enter. With it, the node never founds one, even if all disks of the cluster are lost \
         [default: any]",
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
        "Whether a node with `seeds` and an empty directory may become a new node by itself: always or never. With never, a disk \
         that is not mounted is no reason to begin anew [default: always]",
    ),
    key(
        "initial_nodes",
        Takes::Number {
            range: 1..=1_000,
            unit: "nodes",
            default: INITIAL_NODES_DEFAULT,
            set: |draft, number| draft.initial_nodes = Some(number as u32),
        },
        "How many nodes must have joined before rooms are served; counts when the cluster is made. With `seeds`, as many as there \
         are seeds",
    ),
    key(
        "shards",
        Takes::Number {
            range: 1..=1_024,
            unit: "shards",
            default: SHARDS_DEFAULT,
            set: |draft, number| draft.shards = number as u16,
        },
        "How many shards the rooms are spread over, for ever; counts when the cluster is made",
    ),
    key(
        "detach_grace_ms",
        Takes::Number {
            range: 0..=3_600_000,
            unit: "milliseconds",
            default: DETACH_GRACE_MS_DEFAULT,
            set: |draft, number| draft.detach_grace_ms = number,
        },
        "Milliseconds that the clients of a dead node have to come back before they leave their rooms",
    ),
    key(
        "node_silent_ms",
        Takes::Number {
            range: 1_000..=600_000,
            unit: "milliseconds",
            default: NODE_SILENT_MS_DEFAULT,
            set: |draft, number| draft.node_silent_ms = number,
        },
        "Milliseconds without a sign of life after which a node counts as dead; 1000 are enough if its process is proven to be \
         gone. A node gives five signs of life in this time",
    ),
    key(
        "elect_on_death",
        Takes::Switch { default: ELECT_ON_DEATH_DEFAULT, set: |draft, on| draft.elect_on_death = on },
        "Whether a node counts as gone when its address refuses connections. Others then take over at once what it leads, and \
         otherwise after about a second of silence. Set it to false on all nodes if something between them can refuse \
         connections in their place, such as a firewall that resets them or a service mesh",
    ),
    key(
        "certificate",
        Takes::Path {
            what: "a PEM file with the certificate of `domain` first, then those that lead to its authority",
            set: |draft, path| draft.certificate = Some(path),
        },
        "The certificate and its chain, PEM",
    ),
    key(
        "key",
        Takes::Path { what: "a PEM file with the private key of `certificate`", set: |draft, path| draft.key = Some(path) },
        "The private key of the certificate, PEM",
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
        "Whether clients of this machine may log in without TLS, for trials: never or loopback [default: never]",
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
        "Accounts that run the service: they may create rooms when others may not, and manage all rooms",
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
        "What the accounts of `admins` may do in every room: what its owners may, or what anyone may [default: owners]",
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
            what: "a list of purposes with URIs, such as \"abuse=mailto:abuse@example.org\"; the purposes are abuse, admin, feedback, \
                   sales, security, status and support",
            set: |draft, list| {
                draft.contacts = Contacts::parse(list)?;
                Ok(())
            },
        },
        "How people reach those who run the service; every client can ask for these addresses [default: none]",
    ),
    key(
        "web_chat",
        Takes::Text {
            what: "an http or https address with {room} in it, such as \"https://chat.example.org/#{room}\"",
            set: |draft, text| {
                let is_address = ["http://", "https://"].iter().any(|scheme| text.starts_with(scheme));
                let is_whole = text.chars().all(|char| char.is_ascii_graphic()) && text.contains("{room}");
                draft.web_chat =
                    Some(text.to_owned()).filter(|text| text.is_empty() || is_address && is_whole).ok_or_else(String::new)?;
                Ok(())
            },
        },
        "Where a browser finds the rooms that everybody may enter; the room's address takes the place of {room} [default: nowhere]",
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
        "Who may make a room of its own stay when everybody has left: anyone or admins [default: anyone]",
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
        "Who may put a room of its own into the public list: anyone or admins [default: anyone]",
    ),
    key(
        "password_iterations",
        Takes::Number {
            range: ITERATIONS_MIN as u64..=10_000_000,
            unit: "rounds of PBKDF2",
            default: ITERATIONS_DEFAULT as u64,
            set: |draft, number| draft.password_iterations = number as u32,
        },
        "Rounds of PBKDF2 for new passwords. With more rounds a stolen database is worth less, and logging in is slower",
    ),
    key(
        "log",
        Takes::Text {
            what: "off, error, warn, info, debug or trace, and after a comma levels of targets, such as \"info,conclave_server=debug\"",
            set: |draft, text| check_directives(text).map(|()| draft.log = text.to_owned()),
        },
        "What is logged: off, error, warn, info, debug or trace; with commas also by target [default: info]",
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
        "The form of the log: human or json [default: human]",
    ),
];

fn domain(text: &str) -> Result<BareJid, String> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_some() { Err("that is an account".to_owned()) } else { Ok(jid) }
}

fn account(text: &str) -> Result<BareJid, String> {
    let jid = BareJid::parse(text).map_err(|cause| cause.to_string())?;
    if jid.local().is_none() {
        return Err(format!("\"{text}\" has no @"));
    }
    // Names may have commas, domains have none: these are two accounts.
    if jid.domain().contains(',') {
        return Err(format!("\"{text}\" has a comma in its domain; `conclave settings set` takes blanks between accounts"));
    }
    Ok(jid)
}

fn addresses(list: &[String]) -> Result<Vec<SocketAddr>, String> {
    list.iter().map(|text| text.parse().map_err(|_| format!("\"{text}\" is none"))).collect()
}

fn who_may(text: &str) -> Result<WhoMay, String> {
    one_of(text, [("anyone", WhoMay::Anyone), ("admins", WhoMay::Admins)])
}

/// Fails with an empty text, because the list of allowed values says enough.
fn one_of<T, const N: usize>(text: &str, choices: [(&str, T); N]) -> Result<T, String> {
    choices.into_iter().find(|(word, _)| *word == text).map(|(_, choice)| choice).ok_or_else(String::new)
}
