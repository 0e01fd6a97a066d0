//! The arrows between the crates, and between the folders of `node`, `daemon` and `server`. The former are read from the
//! manifests and `Cargo.lock`, because `cargo metadata` would need the network.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use conclave_testkit::fixtures::files_in;
use toml::{Table, Value};

/// What each pure crate may use directly. Whatever is not here is a decision to be made, not a line to be added.
const ALLOWED: &[(&str, &[&str])] = &[
    (
        "conclave-xmpp",
        &[
            "base64",
            "bytes",
            "compact_str",
            "hex",
            "hmac",
            "icu_casemap",
            "icu_properties",
            "idna",
            "jid",
            "jiff",
            "memchr",
            "pbkdf2",
            "percent-encoding",
            "quick-xml",
            "rpds",
            "sha1",
            "sha2",
            "stringprep",
            "subtle",
            "thiserror",
            "unicode-normalization",
        ],
    ),
    ("conclave-muc", &["compact_str", "conclave-xmpp", "hex", "rpds", "sha2", "unicode-normalization"]),
    ("conclave-accounts", &["conclave-xmpp", "hex", "memchr", "rpds", "sha2", "thiserror"]),
    ("conclave-meta", &["conclave-accounts", "conclave-muc", "conclave-xmpp", "prost", "rpds", "sha2", "thiserror"]),
    (
        "conclave-cluster",
        &[
            "bytes",
            "conclave-accounts",
            "conclave-meta",
            "conclave-muc",
            "conclave-xmpp",
            "hex",
            "lz4_flex",
            "prost",
            "rpds",
            "sha2",
            "thiserror",
        ],
    ),
];

/// What must not be reached by any way: runtimes, sockets, disks, threads, clocks, chance.
const FORBIDDEN: &[&str] = &[
    "tokio",
    "mio",
    "socket2",
    "tonic",
    "openraft",
    "sled",
    "rustls",
    "rand",
    "getrandom",
    "fastrand",
    "tracing",
    "async-std",
    "crossbeam-utils",
    "rayon",
    "tempfile",
];

#[test]
fn pure_crates_use_what_is_allowed_and_nothing_else() {
    let ours = ours();
    for (name, allowed) in ALLOWED {
        let unknown: Vec<_> = ours[*name].iter().filter(|used| !allowed.contains(&used.as_str())).collect();
        assert!(unknown.is_empty(), "{name} uses {unknown:?}");
    }
}

/// Which of our crates each of our crates may use, without the prefix `conclave-`; tests may use more.
const ARROWS: &[(&str, &[&str])] = &[
    (
        "cluster-tests",
        &[
            "accounts", "archive", "client", "cluster", "config", "daemon", "meta", "muc", "node", "preload", "raft", "scansion",
            "server", "testkit", "xmpp",
        ],
    ),
    ("conclave-xmpp", &[]),
    ("conclave-muc", &["xmpp"]),
    ("conclave-accounts", &["xmpp"]),
    ("conclave-meta", &["accounts", "muc", "xmpp"]),
    ("conclave-cluster", &["accounts", "meta", "muc", "xmpp"]),
    ("conclave-config", &["meta", "muc", "xmpp"]),
    ("conclave-logins", &["config", "xmpp"]),
    ("conclave-preload", &[]),
    ("conclave-testkit", &[]),
    ("conclave-segments", &[]),
    ("conclave-archive", &[]),
    ("conclave-files", &[]),
    ("conclave-raft", &["segments"]),
    ("conclave-client", &["xmpp"]),
    ("conclave-fuzz", &["accounts", "cluster", "daemon", "meta", "muc", "node", "server", "streams", "xmpp"]),
    ("conclave-load", &["accounts", "client", "cluster", "meta", "preload", "xmpp"]),
    ("conclave-scansion", &["client", "xmpp"]),
    (
        "conclave-node",
        &["accounts", "archive", "cluster", "config", "files", "logins", "meta", "muc", "raft", "segments", "xmpp"],
    ),
    ("conclave-streams", &["accounts", "cluster", "config", "meta", "muc", "node", "xmpp"]),
    ("conclave-daemon", &["accounts", "cluster", "config", "logins", "meta", "muc", "node", "raft", "streams", "xmpp"]),
    (
        "conclave-server",
        &[
            "accounts", "client", "cluster", "config", "daemon", "logins", "meta", "muc", "node", "raft", "scansion", "streams",
            "xmpp",
        ],
    ),
];

#[test]
fn arrows_point_one_way() {
    let ours = ours();
    assert_eq!(ours.len(), ARROWS.len(), "every crate of ours has its arrows here");
    for (name, allowed) in ARROWS {
        let used = ours[*name].iter().filter(|used| ours.contains_key(*used));
        let unknown: Vec<_> = used.filter(|used| !allowed.contains(&used.trim_start_matches("conclave-"))).collect();
        assert!(unknown.is_empty(), "{name} uses {unknown:?}");
    }
}

#[test]
fn nothing_impure_is_reached() {
    // The lock file does not tell our dev-dependencies from the others, so the manifests replace its entries.
    let mut uses = locked();
    uses.extend(ours());
    let impure = |name: &'static str| {
        let (mut reached, mut next) = (BTreeSet::new(), vec![name]);
        while let Some(name) = next.pop() {
            next.extend(uses[name].iter().map(String::as_str).filter(|used| reached.insert(*used)));
        }
        reached.into_iter().filter(|name| FORBIDDEN.contains(name)).collect::<Vec<_>>()
    };
    for (name, _) in ALLOWED {
        assert!(impure(name).is_empty(), "{name} reaches {:?}", impure(name));
    }
    assert!(impure("conclave-raft").contains(&"mio"), "the search follows the dependencies of dependencies");
}

/// The rules of XEP-0045 live in `muc`: no crate with I/O says an affiliation, a role or a status code.
#[test]
fn no_rule_of_a_room_is_in_a_crate_with_io() {
    // gRPC and raft have a `Status` of their own, so the room's is looked for by its path.
    let words = ["Affiliation::", "Role::", "muc::Status", "muc#admin", "muc#owner", "MUC_ADMIN", "MUC_OWNER"];
    let mut found = Vec::new();
    let folders = ["node", "streams", "daemon", "server"].map(|name| workspace().join("crates").join(name).join("src"));
    for path in folders.iter().flat_map(|folder| sources(folder)) {
        let text = std::fs::read_to_string(&path).expect("sources are text");
        found.extend(words.iter().filter(|word| text.contains(**word)).map(|word| format!("{}: {word}", path.display())));
    }
    assert!(found.is_empty(), "{found:#?}");
}

/// The top-level modules of `node`, lowest layer first. A module may import its own layer and the lower ones.
const NODE_LAYERS: &[&[&str]] = &[
    &["listeners", "locks", "rare_events", "loopback", "peer_calls", "planted", "seed", "start_gate", "tasks", "ticks", "vital"],
    &["telemetry"],
    &["membership"],
    &["accounts"],
    &["storage"],
    &["shards"],
    &["edge", "sessions"],
    &["node", "Node", "lib"],
];

/// The same for `daemon`.
const DAEMON_LAYERS: &[&[&str]] = &[
    &["args", "coturn", "fixtures", "http", "open_rooms", "restored", "sheet", "stun", "terminal", "upload_host"],
    &["acme"],
    &["restart"],
    &["admin"],
    &["backend"],
    &["run"],
    &["lib"],
];

/// The same for `server`.
const SERVER_LAYERS: &[&[&str]] = &[
    &["args", "complaint", "fixtures", "node_command", "plural", "scripted_node"],
    &["dev"],
    &["drill"],
    &["cli"],
    &["lib", "main"],
];

#[test]
fn a_folder_of_node_imports_only_lower_layers() {
    let found = upward_imports("node", NODE_LAYERS);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_folder_of_daemon_imports_only_lower_layers() {
    let found = upward_imports("daemon", DAEMON_LAYERS);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_folder_of_server_imports_only_lower_layers() {
    let found = upward_imports("server", SERVER_LAYERS);
    assert!(found.is_empty(), "{found:#?}");
}

/// A line for each import from a higher layer, in the crate with this folder name.
fn upward_imports(package: &str, layers: &[&[&str]]) -> Vec<String> {
    let root = workspace().join("crates").join(package).join("src");
    let layer = |name: &str| layers.iter().position(|layer| layer.contains(&name));

    let mut found = Vec::new();
    for path in sources(&root) {
        let file = path.strip_prefix(&root).unwrap().to_str().unwrap();
        let module: Vec<_> = file.trim_end_matches(".rs").split('/').collect();
        let own = layer(module[0]).unwrap_or_else(|| panic!("the module `{}` of {package} has no layer", module[0]));
        let imports = imports(&std::fs::read_to_string(&path).unwrap(), module.len());
        let upward = imports.iter().filter(|name| layer(name).is_none_or(|layer| layer > own));
        found.extend(upward.map(|name| format!("{file} imports {name}")));
    }
    found
}

#[test]
fn imports_are_found_in_every_form() {
    for (source, depth, expected) in [
        ("use crate::a::b;\nfn f() { crate::c::d() } // crate::e", 2, "a c"),
        ("use crate::{\n    A,\n    b::{c, d},\n    e,\n};", 2, "A b e"),
        ("use super::a;\nuse super::super::b;\nuse super::{c, super::d};", 2, "b d"),
        ("mod tests {\n    use super::a;\n    use super::super::b;\n}\nuse super::c;", 1, "b c"),
        ("use crate::*;", 1, "*"),
    ] {
        assert_eq!(Vec::from_iter(imports(source, depth)).join(" "), expected, "{source}");
    }
}

/// The top-level names that the `crate::` and `super::` paths of a formatted file lead to. `depth` is 1 for a top-level module.
fn imports(source: &str, depth: usize) -> BTreeSet<String> {
    let lines: Vec<_> = source.lines().map(|line| line.split("// ").next().unwrap().split("//!").next().unwrap()).collect();
    let (code, mut offset) = (lines.join("\n"), 0);
    // The last line of each inline module that is open.
    let mut ends: Vec<String> = Vec::new();
    let mut names = BTreeSet::new();
    for line in lines {
        if line.ends_with('{') && line.split_whitespace().any(|word| word == "mod") {
            ends.push(line.replace(line.trim_start(), "}"));
        } else if ends.last().is_some_and(|end| end == line) {
            ends.pop();
        }
        for (at, _) in line.match_indices("crate::").chain(line.match_indices("super::")) {
            follow(&code[offset + at..], depth + ends.len(), &mut names);
        }
        offset += line.len() + 1;
    }
    names
}

/// Follows the path at the start of `code` from a module at `depth`, and records the names that it takes from the crate's root.
fn follow(code: &str, depth: usize, names: &mut BTreeSet<String>) {
    let code = code.trim_start();
    if let Some(rest) = code.strip_prefix("crate::") {
        follow(rest, 0, names);
    } else if let Some(rest) = code.strip_prefix("super::") {
        follow(rest, depth.saturating_sub(1), names);
    } else if code.starts_with('{') {
        let mut open = 0;
        for (at, sign) in code.char_indices() {
            open += i32::from(sign == '{') - i32::from(sign == '}');
            match (open, sign) {
                (0, _) => break,
                (1, '{' | ',') => follow(&code[at + 1..], depth, names),
                _ => {}
            }
        }
    } else if depth == 0 {
        let name = code.split(|sign: char| !sign.is_alphanumeric() && !"_*".contains(sign)).next();
        names.extend(name.filter(|name| !name.is_empty()).map(str::to_owned));
    }
}

/// All files below a folder.
fn sources(folder: &Path) -> Vec<PathBuf> {
    files_in(folder).into_iter().flat_map(|path| if path.is_dir() { sources(&path) } else { vec![path] }).collect()
}

/// Packages, each with the names of the packages that it depends on.
type Uses = BTreeMap<String, BTreeSet<String>>;

/// Our crates, with their normal dependencies on any target.
fn ours() -> Uses {
    let folders = files_in(&workspace().join("crates")).into_iter().chain([workspace().join("cluster-tests")]);
    let manifests = folders.filter(|folder| folder.is_dir()).map(|folder| read(&folder.join("Cargo.toml")));
    let uses = |manifest: Value| {
        let targets = manifest.get("target").and_then(Value::as_table).into_iter().flat_map(Table::values);
        let tables = targets.chain([&manifest]).filter_map(|section| section.get("dependencies")?.as_table());
        let names = tables.flatten().map(|(key, value)| value.get("package").map_or_else(|| key.clone(), text));
        (text(&manifest["package"]["name"]), names.collect())
    };
    manifests.map(uses).collect()
}

/// All packages of the lock file. The versions of a package count as one.
fn locked() -> Uses {
    let mut uses = Uses::new();
    for package in read(&workspace().join("Cargo.lock"))["package"].as_array().unwrap() {
        let listed = package.get("dependencies").and_then(Value::as_array).into_iter().flatten();
        let names = listed.map(|dependency| text(dependency).split(' ').next().unwrap().to_owned());
        uses.entry(text(&package["name"])).or_default().extend(names);
    }
    uses
}

fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn read(path: &Path) -> Value {
    Value::Table(std::fs::read_to_string(path).unwrap().parse().unwrap())
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}
