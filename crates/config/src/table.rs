//! The table of all settings. A setting is one row:
//!
//! ```text
//! /// help
//! field: type = default, parser, scope, topic;
//! ```
//!
//! - The field's name is the key, unless `as "key"` follows it. Other crates read the `pub(crate)` fields through the structs
//!   that `draft.rs` builds from them. That file also fills in the defaults that depend on other settings.
//! - The help ends with `[default: ...]`, except for numbers and switches. If a number may be 0, its unit says what 0 means.
//! - The parsers are in `parser.rs`, the scopes in `key.rs`, and the topics in `topic.rs`.
//! - `--help` and each topic list the settings in the order of the rows. `+ 1` moves a setting to the end of its topic.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::LazyLock;

use conclave_meta::{AS_ARCHIVE, BanListSource};
use conclave_muc::events::EventKinds;
use conclave_muc::{RoomDefaults, RoomPrefixes};
use conclave_xmpp::external_services::IceServer;
use conclave_xmpp::sasl::{ITERATIONS_DEFAULT, ITERATIONS_MAX, ITERATIONS_MIN, Mechanism};
use conclave_xmpp::{BareJid, Contacts};

use crate::complaint::ValueSource;
use crate::files::{bucket_word, files_url};
use crate::key::{Key, Scope};
use crate::parser::{
    accounts, choice, either_number, label_or_blank, list, number, number_or, optional, path, switch, text, text_or_blank,
    whole_list,
};
use crate::proxy_protocol::ProxiedListener;
use crate::syntax::{
    account_or_empty, acme_names, address, domain, exact_domain, host_and_port, ldap_url, log_filter, mechanisms,
    more_service_domains, network, one_address, origin, parent_domain, room_defaults, seed, site_domains, web_chat, web_url,
    websocket_url, word,
};
use crate::{
    AccountsAt, AdminsInRooms, BackendUnreachable, C2S_PORT, CertificateFiles, DIRECTORY_DEFAULT, Entering, LogFormat, Network,
    PlainWithoutTls, RoomCreation, WebSocket, WhoMay, everywhere,
};

const ADDRESSES: &str = "a list of IP addresses with ports, such as \"[::]:5222\" (which includes IPv4) or \"127.0.0.1:5222\"";

const DOMAINS: &str = "a list of domains, such as \"example.net\"";

const NETWORKS: &str = "a list of IP addresses and networks, such as \"10.0.0.5\" or \"10.0.0.0/24\"";

const WHO_MAY: &[(&str, WhoMay)] = &[("anyone", WhoMay::Anyone), ("admins", WhoMay::Admins)];

/// Stands for a domain while the sources are read. `Settings::load` replaces it, or fails.
fn unset() -> BareJid {
    BareJid::from_stored("invalid")
}

settings! {
    /// The XMPP domain of the accounts
    pub domain: BareJid = unset(), text(domain, "the domain of the accounts, such as \"example.org\""), Domain, Domains;
    /// The XMPP domain of the rooms [default: "conference." followed by `domain`]
    pub service_domain: BareJid = unset(),
        text(domain, "the domain of the rooms, such as \"conference.example.org\""), Domain, Domains;
    /// The data directory, which also holds the administration socket [default: /var/lib/conclave]
    pub dir: PathBuf = DIRECTORY_DEFAULT.into(), path("a directory, which is created if it is missing"), Node, Domains;
    /// Addresses to listen on for clients that use STARTTLS [default: [::]:5222; none if `accounts` is host]
    pub c2s: Vec<SocketAddr> = vec![everywhere(C2S_PORT)], list(address, ADDRESSES), Node, Listeners;
    /// Addresses to listen on for clients that use direct TLS (XEP-0368) [default: [::]:5223 if `certificate` is set]
    pub c2s_tls: Vec<SocketAddr> = vec![], list(address, ADDRESSES), Node, Listeners;
    /// Addresses to listen on for WebSocket clients, with TLS, at the path /xmpp-websocket. The same port serves
    /// /.well-known/host-meta (XEP-0156) [default: none]
    pub(crate) websocket_addresses as "websocket": Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"[::]:5281\""), Node, Web;
    /// The WebSocket URL that /.well-known/host-meta advertises to web clients [default: derived from the request's Host header]
    pub(crate) websocket_url: Option<String> = None,
        optional(text(websocket_url, "a ws or wss URL, such as \"wss://chat.example.org/xmpp-websocket\"")), Node, Web;
    /// Origins whose pages may connect by WebSocket. Clients outside browsers send no Origin header and are always allowed
    /// [default: all origins]
    pub(crate) websocket_origins: Vec<String> = vec![],
        list(origin, "a list of origins without paths, such as \"https://chat.example.org\""), Node, Web;
    /// Serve `websocket` without TLS, because a reverse proxy terminates it. Make sure that only the proxy can reach these
    /// addresses
    pub(crate) websocket_behind_proxy: bool = false, switch(), Node, Web;
    /// Reverse proxies that append the client's address to the header X-Forwarded-For. Limits and logs then use the last address
    /// in it that is not listed here. The node ignores this header from all others [default: none]
    pub(crate) websocket_forwarded_from: Vec<Network> = vec![], list(network, NETWORKS), Node, Web;
    /// The public URL of the `websocket` port. With it, invitations and password resets get a link for browsers. Its host should
    /// reach every node [default: none]
    pub web_url: String = String::new(),
        text(web_url, "an https or http URL without a path, such as \"https://chat.example.org\""), Service, Web;
    /// The folder with the files of Converse.js. The node reads it at its start, and serves a web chat at /chat/ on the
    /// `websocket` port [default: none; no web chat]
    pub web_chat_dir: Option<PathBuf> = None, optional(path("the folder `dist` of Converse.js")), Node, Web;
    /// The public URL of the path /files on the `websocket` port. It turns uploads on (XEP-0363). Its host should reach every
    /// node, and serve no other site [default: none; no uploads]
    pub files_url: String = String::new(),
        text(files_url, "an https or http URL that ends in /files, such as \"https://upload.example.org:5281/files\""),
        Service, Files;
    /// The S3 server that stores new files. Give all nodes the same bucket [default: none; files are on the nodes' disks]
    pub files_s3: Option<String> = None,
        optional(text(origin, "an https or http URL without a path, such as \"https://s3.example.org\"")), Node, Files + 1;
    /// The bucket at `files_s3`. It must exist, and should be private [default: none]
    pub files_s3_bucket: Option<String> = None,
        optional(text(bucket_word, "the name of a bucket, such as \"chat-files\"")), Node, Files + 1;
    /// The region of the bucket [default: us-east-1]
    pub files_s3_region: String = "us-east-1".to_owned(),
        text(bucket_word, "the name of a region, such as \"eu-central-1\""), Node, Files + 1;
    /// The file with the keys for the bucket. The node reads it again for each request [default: none]
    pub files_s3_keys_file: Option<PathBuf> = None,
        optional(path("a file with the access key id, the secret key and an optional session token, separated by spaces")),
        Node, Files + 1;
    /// Whether the node reaches `files_s3` through the proxy in the variable `HTTPS_PROXY`, or in `HTTP_PROXY` for an http URL.
    /// `NO_PROXY` applies
    pub files_s3_use_proxy: bool = false, switch(), Node, Files + 1;
    /// Whether the cluster deletes the objects of ended files from the bucket. A restore sets it to false, because the old cluster
    /// may still serve those objects
    pub files_s3_deletes: bool = true, switch(), Service, Files + 1;
    /// Addresses to serve /metrics, /healthz and /readyz on, from the moment the node starts. There is no TLS: use an address
    /// that only monitoring can reach. Metrics are in the Prometheus text format, or in OpenMetrics for clients that accept it
    /// [default: none]
    pub http: Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"127.0.0.1:9222\""), Node, Monitoring;
    /// Addresses to serve the HTTP API on. Requests need a token from `conclave token`. On addresses other than loopback the API
    /// uses TLS, with `certificate` [default: none]
    pub api: Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"127.0.0.1:9280\" or \"[::]:9280\""), Node, Monitoring + 1;
    /// Load balancers that send the PROXY protocol to `api`. Connections from these addresses must start with a PROXY header; all
    /// others must not. Without it, all callers behind a load balancer share the limits of one address [default: none]
    pub api_proxy_protocol_from: Vec<Network> = vec![], list(network, NETWORKS), Node, Monitoring + 1;
    /// Load balancers that send the client's address by the PROXY protocol, version 1 or 2. Connections from these addresses must
    /// start with a PROXY header; all others must not [default: none]
    pub proxy_protocol_from: Vec<Network> = vec![], list(network, NETWORKS), Node, Listeners;
    /// The listeners to which `proxy_protocol_from` applies. The others take no PROXY header. Leave one out if a web server or a
    /// component connects to it from a load balancer's address [default: all listeners]
    pub proxy_protocol_listeners: Vec<ProxiedListener> = ProxiedListener::ALL.to_vec(),
        list(ProxiedListener::parse, "a list of c2s, c2s_tls, websocket, s2s, s2s_tls and component_listen"), Node, Listeners;
    /// Close the ports for clients and other servers while /readyz fails, so that they try the next address in DNS. After 15
    /// seconds, also disconnect the clients, which may then resume; but not for a drain or a bad certificate. For sites without a
    /// load balancer
    pub close_when_unready: bool = false, switch(), Node, Listeners;
    /// Which server has the accounts of `domain`: here or host. With host, the cluster serves only rooms, as a component
    /// (XEP-0114) of your XMPP server. Nobody logs in here then, and there are no components and no federation of its own
    /// [default: here]
    pub accounts: AccountsAt = AccountsAt::Here,
        choice(&[("here", AccountsAt::Here), ("host", AccountsAt::Host)]), Service, Components;
    /// The HOST:PORT at which your XMPP server accepts components; the first one that answers is used. There is no TLS: use a
    /// private network. Applies only while `accounts` is host [default: none]
    pub host: Vec<String> = vec![],
        list(seed, "a list of hosts with ports, such as \"xmpp.example.org:5347\""), Node, Components;
    /// Further domains of rooms, each a component of the host. They share admins, settings, limits and events with
    /// `service_domain`. No domain can be removed again, and `accounts` then stays host [default: none]
    pub more_service_domains: Vec<BareJid> = vec![],
        whole_list(more_service_domains, |domains| domains.iter().map(ToString::to_string).collect(),
            "a list of up to 16 domains, such as \"conference.example.net\""),
        Service, Components;
    /// The file with the secret that `host` expects of the components of the rooms. The node rereads it for every connection
    /// [default: none]
    pub host_secret_file: Option<PathBuf> = None,
        optional(path("a file with the component's secret in one line")), Node, Components;
    /// Addresses to listen on for components (XEP-0114), such as bots and bridges. There is no TLS: use loopback or a private
    /// network [default: none]
    pub component_listen: Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"127.0.0.1:5347\""), Node, Components;
    /// The file that lists the components; lines that begin with # are comments. The node reloads it when it changes
    /// [default: none]
    pub components_file: Option<PathBuf> = None,
        optional(path("a file with a domain, a space and a secret in each line")), Node, Components;
    /// Addresses to listen on for other XMPP servers that use STARTTLS. Without this or `s2s_tls`, there is no federation in
    /// either direction [default: none]
    pub s2s: Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"[::]:5269\""), Node, Federation;
    /// Addresses to listen on for other XMPP servers that use direct TLS (XEP-0368) [default: none]
    pub s2s_tls: Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"[::]:5270\""), Node, Federation;
    /// The only domains to federate with, including their subdomains [default: all domains]
    pub s2s_allow: Vec<BareJid> = vec![], list(parent_domain, DOMAINS), Service, Federation;
    /// Domains not to federate with, including their subdomains. Takes precedence over `s2s_allow`, but not over
    /// `site_domains` [default: none]
    pub s2s_deny: Vec<BareJid> = vec![], list(parent_domain, DOMAINS), Service, Federation;
    /// The domains of push services. If there are any, the node federates only with them, and not with their subdomains. They can
    /// answer requests, but cannot write, join or read. Give all nodes the same list [default: none; ordinary federation]
    pub s2s_push_only: Vec<BareJid> = vec![], list(exact_domain, DOMAINS), Node, Federation;
    /// Private, loopback or other special networks in which the node may connect to other XMPP servers. Anyone who controls a
    /// domain can point it at any port in these networks [default: none; public addresses only]
    pub s2s_networks: Vec<Network> = vec![], list(network, NETWORKS), Node, Federation;
    /// CA certificates to trust for other XMPP servers, in addition to the system's [default: none]
    pub s2s_ca_file: Option<PathBuf> = None, optional(path("a PEM file with CA certificates")), Node, Federation;
    /// The name servers for finding other XMPP servers [default: those in /etc/resolv.conf]
    pub s2s_name_servers: Vec<SocketAddr> = vec![],
        list(address, "a list of IP addresses with ports, such as \"10.0.0.2:53\""), Node, Federation;
    /// The STUN and TURN servers that clients use for calls (XEP-0215). The node also names those of all other nodes that
    /// have the same secret [default: none]
    pub turn_urls: Vec<IceServer> = vec![],
        list(IceServer::parse, "a list of URLs, such as \"stun:turn.example.org\" and \"turn:turn.example.org:3478?transport=udp\""),
        Node, Phones;
    /// The file with the secret that the TURN servers share with this node: `static-auth-secret` in coturn. The node rereads it
    /// for every request [default: none]
    pub turn_secret_file: Option<PathBuf> = None, optional(path("a file with the secret in one line")), Node, Phones;
    /// Whether the node probes the servers of `turn_urls`, and raises the alarm `relay_failing`. Turn it off if a firewall lets
    /// only clients reach them
    pub turn_probe: bool = true, switch(), Node, Phones;
    /// The address to listen on for other nodes of the cluster. Nodes use mutual TLS 1.3 with certificates from the cluster CA,
    /// which `cluster invite` and `cluster join` provide; `certificate` and `key` are for clients only [default: the address in
    /// the node's invitation; otherwise a free port on 127.0.0.1, which is enough for a single node]
    pub peer_listen: Option<SocketAddr> = None,
        optional(text(one_address, "an IP address with a port, such as \"10.0.0.1:7400\"")), Node, Forming;
    /// The HOST:PORT at which other nodes reach this one. The node announces it at every start [default: the address that it
    /// listens on; if that is a wildcard address, the one in its invitation]
    pub peer_advertise: Option<String> = None,
        optional(text(host_and_port, "a host and a port, such as \"node1.example.org:7400\"")), Node, Forming;
    /// The HOST:PORT at which each seed node accepts joining nodes; use the same list on all nodes. Nodes with empty directories
    /// then form a cluster automatically, and later ones join it. List a majority of the nodes: if all seeds lose their disks,
    /// they create a new cluster. A seed's host must be the host of its `peer_advertise` [default: none; the node creates a
    /// cluster, or joins by invitation]
    pub(crate) seeds: Vec<String> = vec![],
        list(seed, "a list of hosts with ports, such as \"node1.example.org:7401\""), Node, Forming;
    /// The file with the shared secret that authenticates nodes joining through `seeds`. The node uses the first secret and
    /// accepts any; lines that begin with # are comments. It rereads the file at every use [default: none]
    pub(crate) cluster_secret_file: Option<PathBuf> = None,
        optional(path("a file with one secret of at least 32 bytes per line, such as the output of `openssl rand -hex 32`")),
        Node, Forming;
    /// The address to listen on for joining nodes, and for members that look for moved ones [default: [::]:7401 if
    /// `cluster_secret_file` is set]
    pub(crate) enter_listen: Option<SocketAddr> = None,
        optional(text(one_address, "an IP address with a port, such as \"[::]:7401\"")), Node, Forming;
    /// The name of the only cluster that this node may join. If set, the node never creates a cluster, even if all disks of the
    /// cluster are lost [default: any cluster]
    pub cluster: Option<String> = None,
        text_or_blank("the name of a cluster, as `conclave cluster status` shows it"), Node, Forming;
    /// Whether a node with an empty directory creates a cluster or joins one through `seeds` automatically: always or never. Use
    /// never so that an unmounted disk does not turn the node into a new one [default: always]
    pub never_enters as "enter": bool = false, choice(&[("always", false), ("never", true)]), Node, Forming;
    /// The number of nodes that must have joined before rooms are served. Applies only when the cluster is created. With `seeds`,
    /// the default is the number of seeds
    pub initial_nodes: u32 = 1, number(1..=1_000, "nodes"), Creation, Forming;
    /// The number of shards (Raft groups) that rooms and accounts are divided into. Applies only when the cluster is created, and
    /// cannot be changed later
    // With 16, a dozen nodes share the work evenly, and a small machine can still keep all shards.
    pub shards: u16 = 16, number(1..=1_024, "shards"), Creation, Forming;
    /// How long the clients of a dead or stopped node keep their seats in rooms. If a client resumes or rejoins in time, through
    /// any node, other occupants never see it leave. Another node adopts the resumable sessions, and keeps them for
    /// `resume_seconds_max`. The time is extended while that adoption advances
    // The default gives a client time to reconnect, and a standby time to adopt thousands of sessions.
    pub detach_grace_ms: u64 = 30_000, number(0..=3_600_000, "milliseconds"), Service, Failover + 1;
    /// How long a node may send no heartbeat before it is declared dead; only 1000 ms if its process is known to have exited. A
    /// node sends five heartbeats in this time
    // The default is longer than a busy machine stalls.
    pub node_silent_ms: u64 = 5_000, number(1_000..=600_000, "milliseconds"), Service, Failover;
    /// Whether a node that refuses connections is treated as crashed. If true, failover starts at once; otherwise after about a
    /// second of silence. Set it to false on all nodes if something between them, such as a firewall or a service mesh, can
    /// refuse or reset connections to a running node
    // If nodes reach each other directly, a refused connection means that the other process has exited.
    pub elect_on_death: bool = true, switch(), Node, Failover;
    /// The zone of this node: a rack, a room or a data centre whose nodes can fail together. Once all nodes have a zone and there
    /// are three, the cluster places its replicas so that it survives the loss of any one zone [default: none]
    pub zone: Option<String> = None, label_or_blank(), Node, Failover + 2;
    /// The machine on which this node runs, if nodes can share one, as pods and virtual machines do. The status then warns of a
    /// machine that has the majority of a shard [default: none]
    pub machine: Option<String> = None, label_or_blank(), Node, Failover + 2;
    /// How long a node may be down before other nodes replace its replicas; 0 for never. A node that returns gets its share back
    /// after the same time. A drained node is not replaced
    // For so long the log is kept, so a return is cheap. A large node is also silent for minutes while it starts.
    pub repair_after_seconds: u64 = 1_800, number(0..=2_592_000, "seconds"), Service, Failover + 2;
    /// The number of replicas of each shard: 3 or 5. Five survive the loss of any two nodes. They need five nodes, two thirds more
    /// disk and memory, and twice the traffic between nodes
    pub shard_replicas: u64 = 3, either_number(3, 5, "replicas"), Service, Failover + 2;
    /// The TLS certificate chain for clients, PEM. The node reloads it when it changes [default: none]
    pub(crate) certificate_file as "certificate": Option<PathBuf> = None,
        optional(path("a PEM file with the certificate of `domain` first, then the intermediate CA certificates")), Node, Tls;
    /// The private key of `certificate`, PEM [default: none]
    pub(crate) key_file as "key": Option<PathBuf> = None,
        optional(path("a PEM file with the private key of `certificate`")), Node, Tls;
    /// The directory of the ACME CA from which the cluster gets its certificate. Setting it agrees to the CA's terms of service.
    /// Give all nodes the same. `certificate` is then optional, and serves until the CA has issued one [default: none]
    pub acme_directory: Option<String> = None,
        optional(text(word, "an https URL, such as \"https://acme-v02.api.letsencrypt.org/directory\"")), Node, Tls;
    /// Addresses on which the node answers the CA's HTTP-01 challenges. Other requests are redirected to `web_url` [default: port
    /// 80 on all addresses if `acme_directory` is set]
    pub acme_listen: Vec<SocketAddr> = vec![], list(address, "a list of IP addresses with ports, such as \"[::]:80\""), Node, Tls;
    /// The CA certificates to trust for `acme_directory`, or that server's own certificate [default: the system's]
    pub acme_ca_file: Option<PathBuf> = None, optional(path("a PEM file with CA certificates")), Node, Tls;
    /// Further names for the certificate from `acme_directory`. One that fails does not hold up the others. When `files_url`
    /// changes, the cluster adds its former host [default: none]
    pub acme_names: Vec<String> = vec![],
        whole_list(acme_names, Vec::clone, "a list of up to 20 host names, such as \"old.example.org\""), Service, Tls;
    /// Whether clients on loopback may log in without TLS, for testing: never or loopback [default: never]
    pub plain_without_tls: PlainWithoutTls = PlainWithoutTls::Never,
        choice(&[("never", PlainWithoutTls::Never), ("loopback", PlainWithoutTls::Loopback)]), Node, Tls;
    /// The LDAP servers that verify passwords; the first one that answers is used. ldap:// uses StartTLS, except on loopback
    /// without `ldap_ca_file` [default: none]
    pub ldap_urls: Vec<String> = vec![], list(ldap_url, "a list of URLs, such as \"ldaps://ldap.example.org\""), Node, Logins;
    /// The CA certificates to trust for `ldap_urls`, or the servers' own certificates [default: the system's]
    pub ldap_ca_file: Option<PathBuf> = None, optional(path("a PEM file with CA certificates")), Node, Logins;
    /// The DN with which the node searches the directory [default: none; it searches anonymously]
    pub ldap_bind_dn: Option<String> = None, text_or_blank("a DN, such as \"cn=conclave,dc=example,dc=org\""), Node, Logins;
    /// The file with the password of `ldap_bind_dn`. The node rereads it for every login [default: none]
    pub ldap_password_file: Option<PathBuf> = None, optional(path("a file with the password in one line")), Node, Logins;
    /// The DN below which the node searches for users. Required with `ldap_urls` [default: none]
    pub ldap_base: Option<String> = None, text_or_blank("a DN, such as \"ou=people,dc=example,dc=org\""), Node, Logins;
    /// A filter that a user's entry must match besides the name [default: none]
    pub ldap_filter: Option<String> = None,
        text_or_blank("an LDAP filter, such as \"(memberOf=cn=chat,ou=groups,dc=example,dc=org)\""), Node, Logins;
    /// The attribute that holds the name of a user's account [default: uid]
    pub ldap_name_attribute: String = "uid".to_owned(), text(word, "an attribute, such as \"sAMAccountName\""), Node, Logins;
    /// The attribute that holds the lasting id of a user's entry. Users must not be able to edit it [default: entryUUID, or else
    /// objectGUID]
    pub ldap_id_attribute: Option<String> = None, optional(text(word, "an attribute, such as \"nsUniqueId\"")), Node, Logins;
    /// The attribute that holds a user's full name. Each login copies it to the account [default: none]
    pub ldap_full_name_attribute: Option<String> = None,
        optional(text(word, "an attribute, such as \"displayName\"")), Node, Logins;
    /// How often the node asks the directory about the LDAP accounts. One that could no longer log in loses its sessions, and all
    /// that its logins have made
    pub ldap_recheck_seconds: u64 = 1_200, number(0..=86_400, "seconds; 0 for never"), Node, Logins;
    /// The issuer whose tokens log users in, exactly as in their claim `iss`. Without `token_key_file` and `token_secret_file`, the
    /// node finds the issuer's keys by OpenID Connect Discovery [default: none]
    pub token_issuer: Option<String> = None,
        optional(text(word, "a URL or a name, such as \"https://login.example.org/realms/staff\"")), Node, Logins;
    /// The value that the claim `aud` of a token must contain. Required with `token_issuer` [default: none]
    pub token_audience: Option<String> = None, text_or_blank("a URL or a name, such as \"conclave\""), Node, Logins;
    /// The claim that holds the name or the JID of a user's account [default: sub]
    pub token_name_claim: String = "sub".to_owned(), text(word, "a claim, such as \"preferred_username\""), Node, Logins;
    /// The mail domain of the names in tokens. NAME@ this domain logs in as the account NAME, and every other name is refused
    /// [default: none]
    pub token_name_domain: Option<String> = None, optional(text(word, "a domain, such as \"example.org\"")), Node, Logins;
    /// The file with the issuer's public keys. The node rereads it for every login [default: none]
    pub token_key_file: Option<PathBuf> = None, optional(path("a file with public keys, as PEM or as a JWK set")), Node, Logins;
    /// The file with the secret of tokens that use HS256, HS384 or HS512. The node rereads it for every login [default: none]
    pub token_secret_file: Option<PathBuf> = None,
        optional(path("a file with a secret of at least 32 bytes in one line")), Node, Logins;
    /// The CA certificates to trust for the issuer, or its own certificate [default: the system's]
    pub token_ca_file: Option<PathBuf> = None, optional(path("a PEM file with CA certificates")), Node, Logins;
    /// The issuer's endpoint that verifies tokens other than JWTs (RFC 7662) [default: none; such tokens are refused]
    pub token_introspection_url: Option<String> = None, optional(text(word, "an https URL")), Node, Logins;
    /// Whether `token_introspection_url` must confirm JWTs too. A revoked JWT then fails, and so does every JWT while the issuer
    /// is down
    pub token_introspect_jwts: bool = false, switch(), Node, Logins;
    /// The node's client id at `token_introspection_url` [default: none]
    pub token_client_id: Option<String> = None, text_or_blank("a client id, such as \"conclave\""), Node, Logins;
    /// The file with the secret of `token_client_id`. The node rereads it for every login [default: none]
    pub token_client_secret_file: Option<PathBuf> = None, optional(path("a file with the secret in one line")), Node, Logins;
    /// Who may invite new users from a client (XEP-0401): admins or users [default: admins]
    pub who_invites: WhoMay = WhoMay::Admins, choice(&[("admins", WhoMay::Admins), ("users", WhoMay::Anyone)]), Service, Logins;
    /// The SASL mechanisms that clients may use. OAUTHBEARER is offered only by a node that accepts tokens. A node with LDAP
    /// always offers PLAIN and no SCRAM [default: all mechanisms]
    pub sasl_mechanisms: Vec<Mechanism> = Mechanism::selectable().collect(),
        whole_list(mechanisms, |all| all.iter().map(|one| one.as_str().to_owned()).collect(),
            "a list of one or more of SCRAM-SHA-256-PLUS, SCRAM-SHA-1-PLUS, SCRAM-SHA-256, SCRAM-SHA-1, PLAIN and OAUTHBEARER"),
        Service, Logins;
    /// Whether anybody may log in as a guest, without an account (XEP-0175). Guests enter only the rooms that admit them. Turning
    /// this off ends their sessions
    pub guests: bool = false, switch(), Service, Logins;
    /// The service admins. They may create rooms even if others may not, and manage all rooms [default: none]
    pub admins: Vec<BareJid> = vec![], accounts("a list of accounts, such as \"admin@example.org\""), Service, Permissions;
    /// The rights of `admins` in every room: those of owners, or only those of anyone. Seats that needed those rights end with them
    /// [default: owners]
    pub admins_in_rooms: AdminsInRooms = AdminsInRooms::Owners,
        choice(&[("owners", AdminsInRooms::Owners), ("anyone", AdminsInRooms::Anyone)]), Service, Permissions;
    /// Who may create rooms: world (users of all domains), anyone (those of `domain` and `site_domains`) or admins
    /// [default: anyone]
    pub room_creation: RoomCreation = RoomCreation::Anyone,
        choice(&[("world", RoomCreation::World), ("anyone", RoomCreation::Anyone), ("admins", RoomCreation::Admins)]),
        Service, Permissions;
    /// Other domains whose users count as the site's own, without their subdomains. They create rooms, enter site-only rooms, and
    /// have no foreign domain's limits. A domain with anonymous logins would admit everybody [default: none]
    pub site_domains: Vec<BareJid> = vec![],
        whole_list(site_domains, |domains| domains.iter().map(ToString::to_string).collect(),
            "a list of up to 64 domains, such as \"example.net\""),
        Service, Permissions;
    /// Whether users of other servers and of components need membership to enter or read a room. The room option `siteonly`
    /// overrides it. Turning this on ends their seats, and so destroys a temporary room that has no other occupant
    pub site_only_rooms: bool = true, switch(), Service, Permissions;
    /// The kinds of event in the feed: message.sent, message.retracted, occupant.joined, occupant.left, occupant.changed,
    /// affiliation.changed, room.created, room.changed, room.destroyed, request.created, request.closed, or `*` for all of these
    /// [default: none]
    pub events: EventKinds = EventKinds::default(),
        whole_list(EventKinds::parse, EventKinds::texts, "a list of kinds of event, such as \"message.sent\", or \"*\""),
        Service, Applications;
    /// The rooms in which a join needs the backend's consent: prefixes of their names, or `*` for all [default: none]
    pub guarded_joins: RoomPrefixes = RoomPrefixes::default(),
        whole_list(RoomPrefixes::parse, RoomPrefixes::texts, "a list of prefixes of room names, or \"*\""), Service, Applications;
    /// The rooms in which a message needs the backend's consent: prefixes of their names, or `*` for all [default: none]
    pub guarded_messages: RoomPrefixes = RoomPrefixes::default(),
        whole_list(RoomPrefixes::parse, RoomPrefixes::texts, "a list of prefixes of room names, or \"*\""), Service, Applications;
    /// What becomes of a guarded message if the backend is down, too slow or answers with 5xx: refuse or allow. Joins are always
    /// refused then, and so are messages about which the node could not try to ask [default: refuse]
    pub backend_unreachable: BackendUnreachable = BackendUnreachable::Refuse,
        choice(&[("refuse", BackendUnreachable::Refuse), ("allow", BackendUnreachable::Allow)]), Service, Applications;
    /// The URL at which this node asks about guarded joins and messages. Every node needs it [default: none; such requests are
    /// refused]
    pub backend_url: Option<String> = None, optional(text(word, "an https URL, or an http URL on loopback")), Node, Applications;
    /// The file with the secrets that sign the questions. The node rereads it for every question [default: none]
    pub backend_secret_file: Option<PathBuf> = None, optional(path("a file with a whsec_ secret in each line")), Node, Applications;
    /// The CA certificates to trust for the backend, or its own certificate [default: the system's]
    pub backend_ca_file: Option<PathBuf> = None, optional(path("a PEM file with CA certificates")), Node, Applications;
    /// Contact addresses of the service's operators. Any client can query them [default: none]
    pub contacts: Contacts = Contacts::default(),
        whole_list(Contacts::parse, Contacts::texts,
            "a list of PURPOSE=URI entries, such as \"abuse=mailto:abuse@example.org\"; the purposes are abuse, admin, \
             feedback, sales, security, status and support"),
        Service, Information;
    /// The URL of a web client for rooms that are open to everyone; {room} is replaced with the room's address. Any client can
    /// query it [default: the chat at `web_url` if `web_chat_dir` is set; otherwise none]
    pub web_chat: String = String::new(),
        text(web_chat, "an http or https URL that contains {room}, such as \"https://chat.example.org/#{room}\""),
        Service, Information;
    /// Who may make their own rooms persistent: anyone or admins [default: anyone]
    pub persistent_rooms: WhoMay = WhoMay::Anyone, choice(WHO_MAY), Service, Permissions;
    /// Who may list their own rooms in the public room list: anyone or admins [default: anyone]
    pub public_rooms: WhoMay = WhoMay::Anyone, choice(WHO_MAY), Service, Permissions;
    /// Whether users may delete their own accounts from their clients (XEP-0077). That also deletes their contacts and archives
    pub users_delete_accounts: bool = false, switch(), Service, Permissions;
    /// Whether users may reach each other outside rooms: by messages, subscriptions, directed presences and calls. If not, they
    /// cannot use other servers either. Components and invitations from rooms still work
    pub direct_messages: bool = true, switch(), Service, Permissions;
    /// Whether members-only rooms tell their members' apps of new messages without a join. Only sessions that opt in get these
    /// notices. A busy room then sends a request to each member's shard every 2 s
    pub activity_notices: bool = false, switch(), Service, Permissions;
    /// A local account that gets users' reports of spam with JSON, besides the console admins. `conclave reports` lists them
    /// [default: none]
    pub reports_to: String = String::new(),
        text(account_or_empty, "an account, such as \"reports@example.org\""), Service, Permissions;
    /// Shared ban lists to follow: PubSub nodes whose item ids are SHA-256 hashes of addresses or domains. Listed users of other
    /// servers cannot join rooms or speak there, unless they are members [default: none]
    pub ban_lists: Vec<BanListSource> = vec![],
        whole_list(BanListSource::parse_all, |lists| lists.iter().map(ToString::to_string).collect(),
            "a list of up to four nodes, such as \"lists.example/muc_bans_sha256\""),
        Service, Permissions;
    /// The options that new rooms start with. Their owners can change them, and existing rooms are not affected.
    /// `persistent_rooms` and `public_rooms` take precedence [default: none; new rooms are temporary, hidden and semi-anonymous]
    pub room_defaults: RoomDefaults = RoomDefaults::default(),
        whole_list(room_defaults, |defaults| defaults.words().to_vec(),
            "a list of OPTION=VALUE entries as in `conclave room set`, such as \"persistentroom=1\""),
        Service, Rooms;
    /// The PBKDF2 iteration count for new passwords. A higher count makes stolen credentials harder to crack, and logins slower
    pub password_iterations: u32 = ITERATIONS_DEFAULT, number(ITERATIONS_MIN.into()..=ITERATIONS_MAX.into(), "iterations"), Node, Tls;
    /// The log level: off, error, warn, info, debug or trace, optionally followed by comma-separated TARGET=LEVEL pairs.
    /// Libraries log at debug and trace only if a pair names them [default: info]
    pub log: String = "info".to_owned(),
        text(log_filter,
            "off, error, warn, info, debug or trace, optionally followed by TARGET=LEVEL pairs, such as \
             \"info,conclave_server=debug\""),
        Node, Monitoring;
    /// The log format: human or json [default: human]
    pub log_format: LogFormat = LogFormat::Human,
        choice(&[("human", LogFormat::Human), ("json", LogFormat::Json)]), Node, Monitoring;

    [limits]

    /// Maximum size of a stanza from a logged-in client. The node buffers up to this much per client. RFC 6120 §13.12 requires at
    /// least 10000. A larger stanza gets an error. Above 32 times this size, it ends the stream.
    stanza_bytes_max: usize = 262_144, number(10_000..=16_777_216, "bytes"), Node, Sizes;
    /// Maximum size of a groupchat stanza. Every occupant gets a copy, and the history stores it.
    groupchat_bytes_max: usize = 65_536, number(10_000..=16_777_216, "bytes"), Service, Sizes;
    /// Maximum number of bytes that a client may send before it has logged in. With `token_issuer`, the default is 32768.
    unauthenticated_bytes_max: usize = 8_192, number(2_048..=1_048_576, "bytes"), Node, Sizes;
    /// Timeout for logging in and binding a resource. Whitespace keepalives do not extend it.
    unauthenticated_seconds_max: u32 = 30, number(1..=3_600, "seconds"), Node, Timeouts;
    /// Maximum duration of a connection whose account logs in by tokens. The issuer reports no revocation, so the client must then
    /// log in again. It can resume its session.
    token_connection_seconds_max: u32 = 86_400, number(0..=2_592_000, "seconds; 0 for no limit"), Node, Timeouts;
    /// Maximum nesting depth of the elements of a stanza. The server walks them recursively.
    depth_max: usize = 64, number(16..=512, "elements"), Node, Sizes;
    /// Maximum number of attributes of one element. Each is compared with all the others.
    attributes_max: usize = 64, number(16..=1_024, "attributes"), Node, Sizes;
    /// Maximum number of concurrent client connections. Each needs a file descriptor.
    connections_max: usize = 20_000, number(1..=1_000_000, "connections"), Node, Connections;
    /// Maximum number of concurrent connections from one IP address. The default suits an office of 500 behind one
    /// address, with three devices each, at a single node. An IPv6 /64 counts as one address.
    connections_per_address_max: usize = 2_000, number(0..=1_000_000, "connections; 0 for no limit"), Node, Connections;
    /// Maximum number of concurrent sessions of one account, including stale ones that have not timed out yet.
    sessions_per_account_max: usize = 32, number(1..=10_000, "sessions"), Service, Connections;
    /// Maximum number of rooms that one session may be in. Each seat takes memory on three nodes, and a log entry when the
    /// session ends.
    rooms_per_session_max: usize = 1_000, number(0..=10_000_000, "rooms; 0 for no limit"), Node, Connections;
    /// Idle time after which a client is pinged (XEP-0199); at most 90 seconds over WebSocket. Each ping wakes a sleeping phone.
    ping_after_seconds: u32 = 300, number(0..=86_400, "seconds; 0 for no pings"), Node, Timeouts;
    /// Timeout for a client to send anything after a ping; at most 45 seconds over WebSocket. After it, the connection is treated
    /// as broken.
    ping_answer_seconds_max: u32 = 120, number(1..=86_400, "seconds"), Node, Timeouts;
    /// Maximum number of bytes queued for a session. Above it, the session is closed if the client reads nothing for two seconds,
    /// or if the queue reaches eight times this limit. Must be at least twice `stanza_bytes_max`.
    outbound_queue_bytes_max: usize = 4_194_304, number(65_536..=1_073_741_824, "bytes"), Node, Queues;
    /// Maximum number of stanzas queued for a session. Above it, the session is closed if the client reads nothing for two
    /// seconds, or if the queue reaches eight times this limit. Joining a room queues one stanza per occupant.
    outbound_queue_stanzas_max: usize = 10_000, number(100..=1_000_000, "stanzas"), Node, Queues;
    /// Sustained rate of stanzas that a session may send; a faster session is throttled. Messages without a body, such as chat
    /// states and markers, are counted separately. So are IQs to accounts, which may be five times as many.
    session_stanzas_per_second: u32 = 10, number(0..=1_000_000, "stanzas per second; 0 for no limit"), Node, Rates;
    /// Number of stanzas that a session may send in a burst before `session_stanzas_per_second` applies. For its login, an
    /// account's session has a separate burst, 20 times as large. That covers the first join of each room here, and IQs that read
    /// such a room, except for archive queries by sender or text.
    session_stanzas_burst: u32 = 100, number(1..=1_000_000, "stanzas"), Node, Rates;
    /// Maximum rate of messages in one room, from all occupants together. A long message counts as several. Four markers,
    /// reactions or presence changes count as one, separately from chat messages. For members, admins and owners only invitations
    /// and mentions are limited.
    room_messages_per_second: u32 = 200, number(0..=1_000_000, "messages per second; 0 for no limit"), Service, Rates;
    /// Maximum number of rooms in the service.
    rooms_max: usize = 10_000, number(1..=10_000_000, "rooms"), Service, Rooms;
    /// Maximum number of occupants of one room. A room's own limit can only be lower.
    occupants_per_room_max: u32 = 1_000, number(2..=100_000, "occupants"), Service, Rooms;
    /// Maximum number of history messages that a room may keep and send to joining occupants.
    history_max: u32 = 100, number(0..=10_000, "messages; 0 for none"), Service, Rooms + 1;
    /// Retention period of the archives of rooms and accounts. Older messages are hidden at once, and deleted together with the
    /// archive file of their day. After a change, that waits for `undo_hours`. Owners can limit their rooms to fewer days or
    /// messages. A direct message that no device has taken stays until one does.
    archive_days: u32 = 0, number(0..=36_500, "days; 0 for no expiry"), Service, Rooms + 1;
    /// Time for which a mistake can be undone. Rooms, accounts, groups and files that end wait in the trash, and so does what a
    /// lowered limit or a wrong clock hides.
    undo_hours: u32 = 72, number(0..=720, "hours; 0 for erasure at once"), Service, Rooms + 1;
    /// Number of Raft log entries that a shard keeps before its last checkpoint. Unless you set this, a shard also keeps all
    /// entries of the last 30 minutes. A replica that lags further behind gets a snapshot instead. A node that is short of disk
    /// space keeps fewer. Entries expire after a day or two, unless you set more than 1000.
    log_entries_kept: u64 = 1_000, number(0..=10_000_000, "entries"), Node, Failover + 1;
    /// Memory for the recent deliveries of each shard with a replica on this node. The clients of a crashed node resume from them.
    /// Allow 1 KiB for each short message that a shard gets until their sessions are adopted: about 20 s, or longer with
    /// many thousands of sessions.
    resume_buffer_bytes: usize = 8_388_608, number(8_388_608..=1_073_741_824, "bytes"), Node, Failover + 1;
    /// How long a session can be resumed after its connection breaks (XEP-0198); 0 turns XEP-0198 off. Meanwhile the session
    /// stays in its rooms, and its stanzas are queued up to the queue limits. If its node dies or stops, another node
    /// adopts the session, and this time begins anew.
    resume_seconds_max: u32 = 300, number(0..=86_400, "seconds; 0 for no resumption"), Node, Timeouts;
    /// Replaces `resume_seconds_max` for a session that has enabled push (XEP-0357), if it is longer.
    resume_push_seconds_max: u32 = 259_200, number(0..=2_592_000, "seconds; 0 for no extension"), Node, Phones;
    /// Maximum memory for the queues of this node's parked sessions, including their copies at the standby. A stanza counts for
    /// each session that waits for it. Above the limit, the sessions with the longest queues end; apps with push get one.
    /// Unless you set it, it is at most a quarter of the memory of the node's cgroup or machine.
    parked_bytes_max: u64 = 1_073_741_824, number(65_536..=1_610_612_736, "bytes"), Node, Phones;
    /// Timeout after which a new room that its creator has not configured is unlocked with its current configuration.
    room_lock_seconds_max: u32 = 300, number(0..=86_400, "seconds; 0 for no lock"), Service, Rooms;
    /// Maximum number of existing rooms that one account has created, whoever owns them now. Rooms without a recorded creator do
    /// not count. Admins are exempt, and existing rooms stay.
    rooms_per_account_max: usize = 100, number(0..=10_000_000, "rooms; 0 for no limit"), Service, Budgets;
    /// Maximum rate at which the sessions of one account may send stanzas to one node, and their burst. Above it, long stanzas get a
    /// `wait` error. Admins are exempt.
    account_bytes_per_minute: u64 = 8_388_608,
        number(0..=1_099_511_627_776, "bytes per minute; 0 for no limit"), Service, Budgets;
    /// Maximum memory that one account may hold at each node: a quarter for its seats, a quarter for the affiliations in the rooms
    /// that it has created, and the rest for the queues of its sessions. Admins are exempt.
    account_memory_bytes_max: u64 = 67_108_864, number(0..=1_099_511_627_776, "bytes; 0 for no limit"), Service, Budgets;
    /// Maximum size of an uploaded file.
    // S3 takes at most 5 GiB in one request.
    file_bytes_max: u64 = 104_857_600, number(1..=5_368_709_120, "bytes"), Service, Files;
    /// Maximum size of all files of one account. Unused slots count for an hour.
    account_files_bytes_max: u64 = 2_147_483_648, number(0..=1_125_899_906_842_624, "bytes; 0 for no limit"), Service, Files;
    /// Maximum number of files of one account. Unused slots count for an hour. Each takes memory on three nodes.
    account_files_max: u64 = 5_000, number(0..=10_000_000, "files; 0 for no limit"), Service, Files;
    /// Retention period of uploaded files. With "archive", they stay as long as messages do. A change applies to the existing
    /// files too.
    files_days: Option<u32> = None, number_or(AS_ARCHIVE, 0..=36_500, "days; 0 for no expiry"), Service, Files;
    /// Maximum size of all archives on a node. Above it, the node deletes the oldest messages of all rooms and accounts.
    archive_bytes_max: u64 = 0, number(0..=1_125_899_906_842_624, "bytes; 0 for no limit"), Service, Disk + 1;
    /// Free disk space below which the node raises the alarm `disk_full`, and rooms refuse whatever adds data.
    disk_reserve_bytes: u64 = 0,
        number(0..=1_099_511_627_776, "bytes; 0 for a tenth of the disk, from 64 MiB to 1 GiB, at most a third"), Node, Disk;
    /// How often the clients of one account may change its password at this node. Each change derives keys, and is logged on all
    /// nodes.
    password_changes_per_minute: u32 = 3, number(0..=1_000_000, "changes per minute; 0 for no limit"), Node, Rates;
    /// Rate of failed logins, from one address or for one account, above which the node delays or refuses further attempts.
    login_failures_per_minute: u32 = 10, number(0..=1_000_000, "failures per minute; 0 for no limit"), Node, Rates;
    /// Maximum rate of new guest sessions from one address, and their burst. Resuming a session does not count.
    guest_logins_per_minute: u32 = 10, number(0..=1_000_000, "logins per minute; 0 for no limit"), Node, Rates;
    /// Maximum size of a stanza that the gateway writes to the host. Keep it below the host's limit for components, which the
    /// host does not announce. A stanza above that limit ends the stream that all users share.
    host_stanza_bytes_max: usize = 512_000, number(10_000..=512_000, "bytes"), Node, Components;
    /// How long stanzas may wait for the host, a component or another server that confirms nothing. After it, that peer's users
    /// lose their seats, and messages to them bounce.
    remote_patience_seconds: u32 = 60, number(1..=3_600, "seconds"), Node, Remote;
    /// Maximum number of sessions of remote users, those of the host included. When the gateway fails, all must move to its
    /// successor, so more sessions make a takeover longer.
    remote_sessions_max: usize = 5_000, number(1..=1_000_000, "sessions"), Node, Remote;
    /// Maximum number of sessions of one remote domain. The host's domain and components are exempt.
    remote_sessions_per_domain_max: usize = 1_000, number(1..=1_000_000, "sessions"), Node, Remote;
    /// A remote domain may use this many times `rooms_per_account_max` and `account_bytes_per_minute`, and all remote domains
    /// together five times that. The host's domain and components are exempt. A component may keep this many times
    /// `account_files_max` and `account_files_bytes_max`.
    remote_domain_factor: u64 = 20, number(1..=1_000_000, "times"), Service, Remote;
    /// Maximum number of bytes queued for one remote domain. Above half of it, the domain's joins and archive queries get a `wait`
    /// error. Above all of it, the sessions with the longest queues end.
    remote_queue_bytes_max: usize = 33_554_432, number(65_536..=1_073_741_824, "bytes"), Node, Remote;
    /// Maximum number of streams to other XMPP servers, and of streams from them. Each needs a file descriptor.
    s2s_streams_max: usize = 2_000, number(1..=1_000_000, "streams"), Node, Federation;
}
