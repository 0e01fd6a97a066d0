//! Checks that the node could listen on its configured addresses, by binding each one briefly.

use std::io;
use std::net::SocketAddr;
use std::ops::Range;

use conclave_config::{Member, Settings};
use conclave_daemon::run::{LOW_PORTS_ADVICE, StartError};
use conclave_node::listeners::{self, listen, listener_for};
use conclave_node::membership::ClusterError;

use super::Findings;
use super::running_node::RunningNode;

/// Root may listen on these ports, but the user of a service may not.
const LOW_PORTS: Range<u16> = 1..1024;

/// The listeners that `close_when_unready` closes.
const CLOSING: [&str; 5] = ["c2s", "c2s_tls", "websocket", "s2s", "s2s_tls"];

pub(super) fn check(
    settings: &Settings,
    member: Option<&Member>,
    running: Option<&RunningNode>,
    findings: &mut Findings,
) -> io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let bind = |address| runtime.block_on(async { listen(address).await.map(drop) });
    let is_in_use = |bound: &io::Result<()>| bound.as_ref().is_err_and(|cause| cause.kind() == io::ErrorKind::AddrInUse);
    let peer = settings.peer_listen.or_else(|| listener_for(known_as(settings, member)?));
    let all = listeners::configured(settings, peer);
    let can_share = |one: SocketAddr, other: SocketAddr| one.is_ipv4() != other.is_ipv4() && listeners::is_ipv6_only_by_default();
    // A new node may already be running in this directory, waiting for its seeds. It has no lock file yet. Assume that there is
    // such a node if the directory exists and the `enter_listen` port is in use.
    let may_wait = member.is_none()
        && settings.dir.is_dir()
        && settings.entering.as_ref().is_some_and(|entering| !entering.seeds.is_empty() && is_in_use(&bind(entering.address())));
    for (at, &(key, address)) in all.iter().enumerate() {
        if let Some((other, taken)) =
            all[..at].iter().find(|(_, earlier)| overlap(*earlier, address) && !can_share(*earlier, address))
        {
            findings.fail(key, format!("{address} overlaps {taken} of `{other}`; give each its own port"));
            continue;
        }

        // A node keeps its closed ports bound, and /proc does not list those.
        let may_be_closed = settings.close_when_unready && CLOSING.contains(&key);
        let is_own = match running {
            Some(running) => running.listens_on(address.port()).filter(|listens| *listens || !may_be_closed),
            None => (!may_wait).then_some(false),
        };
        match judge(address, bind(address), is_own) {
            Ok(finding) => findings.ok_or_warn(key, finding),
            Err(cause) => findings.fail(key, StartError::Listen(address, cause)),
        }
    }
    reachable(settings, member, findings);
    Ok(())
}

/// What an attempt to listen means. The inner error is a warning. `is_own` says whether this node listens there, if that is known.
fn judge(address: SocketAddr, bound: io::Result<()>, is_own: Option<bool>) -> io::Result<Result<String, String>> {
    let cause = match bound {
        Ok(()) if LOW_PORTS.contains(&address.port()) => return Ok(Err(format!("{address} is free{LOW_PORTS_ADVICE}"))),
        Ok(()) => return Ok(Ok(format!("{address} is free"))),
        Err(cause) => cause,
    };

    // A running node may have a capability that this command lacks.
    match (cause.kind(), is_own) {
        (io::ErrorKind::AddrInUse | io::ErrorKind::PermissionDenied, Some(true)) => {
            Ok(Ok(format!("{address} is in use by this node")))
        }
        (io::ErrorKind::AddrInUse, None) => Ok(Err(format!("{address} is in use, presumably by this node"))),
        (io::ErrorKind::PermissionDenied, None) => Ok(Err(format!("this user cannot try {address}{LOW_PORTS_ADVICE}"))),
        _ => Err(cause),
    }
}

/// The address at which peers reach this node. A cluster member uses its stored address. A new node uses `peer_advertise` if it
/// has `seeds`. `None` if the address is not known yet.
fn known_as<'a>(settings: &'a Settings, member: Option<&'a Member>) -> Option<&'a str> {
    match member {
        Some(member) => member.address.as_deref(),
        None => settings.entering.as_ref().filter(|entering| !entering.seeds.is_empty()).and(settings.peer_advertise.as_deref()),
    }
}

/// Adds an error or a warning to `findings` if the settings would keep other nodes from connecting to this one.
fn reachable(settings: &Settings, member: Option<&Member>, findings: &mut Findings) {
    match (settings.peer_listen, &settings.peer_advertise, known_as(settings, member)) {
        (Some(address), None, None) if address.ip().is_unspecified() => {
            findings.fail("peer_listen", ClusterError::Advertise(address));
        }
        (None, Some(peer), None) => {
            findings.warn("peer_listen", format!("not set, so the node listens on a random loopback port, and not at {peer}"));
        }
        _ => {}
    }
}

/// Whether two listen addresses conflict. `[::]` also covers IPv4.
fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let includes = |wide: SocketAddr, narrow: SocketAddr| wide.ip().is_unspecified() && (wide.is_ipv6() || narrow.is_ipv4());
    one.port() != 0 && one.port() == other.port() && (one == other || includes(one, other) || includes(other, one))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_low_port_names_the_drop_in_unless_the_node_listens_there() {
        let address = "[::]:443".parse().unwrap();
        let denied = || Err(io::ErrorKind::PermissionDenied.into());

        let warning = judge(address, Ok(()), Some(false)).unwrap().unwrap_err();
        assert!(warning.contains("low-ports.conf"), "{warning}");

        let error = StartError::Listen(address, judge(address, denied(), Some(false)).unwrap_err());
        assert!(error.to_string().contains("low-ports.conf"), "{error}");

        assert_eq!(judge(address, denied(), Some(true)).unwrap().unwrap(), "[::]:443 is in use by this node");
    }

    #[test]
    fn a_wildcard_overlaps_the_addresses_that_it_includes() {
        for (one, other, overlaps) in [
            ("[::]:1", "10.0.0.1:1", true),
            ("10.0.0.1:1", "0.0.0.0:1", true),
            ("0.0.0.0:1", "[::1]:1", false),
            ("10.0.0.1:1", "10.0.0.2:1", false),
            ("[::]:0", "[::]:0", false),
        ] {
            assert_eq!(overlap(one.parse().unwrap(), other.parse().unwrap()), overlaps, "{one} and {other}");
        }
    }
}
