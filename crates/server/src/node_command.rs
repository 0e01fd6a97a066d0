//! The shell commands by which an operator lets a roll or a drill restart a node.

use std::net::Ipv6Addr;

use conclave_daemon::admin::call::CliError;
use conclave_daemon::admin::cluster::NodeRow;

/// Substitutes the node's number and address into a shell command. The address is untrusted: it comes from another machine's
/// settings.
pub(crate) fn filled_in(command: &str, node: &NodeRow) -> Result<String, CliError> {
    let command = command.replace("{node}", &node.node.to_string());
    match plain_host(&node.peer) {
        Some(host) => Ok(command.replace("{host}", host).replace("{address}", &node.peer)),
        None if !command.contains("{host}") && !command.contains("{address}") => Ok(command),
        None => Err(CliError::NotNow(format!(
            "the peer address of node {} is not a valid HOST:PORT: {:?}; correct its `peer_advertise`, and restart it by hand",
            node.node, node.peer
        ))),
    }
}

/// Extracts the host from `host:port`. Returns `None` if the address is unsafe in a command line: it could be read as shell code
/// or as an option.
fn plain_host(address: &str) -> Option<&str> {
    let (host, port) = address.rsplit_once(':')?;
    let is_name = host.chars().all(|letter| letter.is_alphanumeric() || ".-_:".contains(letter));
    let name = Some(host).filter(|host| is_name && !host.is_empty() && !host.starts_with('-'));
    let ip = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).filter(|ip| ip.parse::<Ipv6Addr>().is_ok());
    name.or(ip).filter(|_| port.parse::<u16>().is_ok())
}

#[cfg(test)]
mod tests {
    use conclave_daemon::admin::cluster::NodeStands;

    use super::*;
    use crate::fixtures;

    #[test]
    fn a_command_gets_the_node_s_name_and_no_more() {
        let node = |peer: &str| NodeRow { peer: peer.to_owned(), ..fixtures::node(2, NodeStands::Serving) };
        let filled =
            |peer: &str| filled_in("ssh {host} restart {node} # {address}", &node(peer)).map_err(|error| error.to_string());
        assert_eq!(filled("db2.example.org:7400").unwrap(), "ssh db2.example.org restart 2 # db2.example.org:7400");
        assert_eq!(filled("[::1]:7400").unwrap(), "ssh ::1 restart 2 # [::1]:7400");
        for peer in ["$(reboot):1", "-v:1", "[-v]:1", "db2:1;true", "db2:$(true)", "db2:1\n", "[a-z]:1", "[[::1]]:1", ":1", "-v"]
        {
            assert!(filled(peer).unwrap_err().contains("not a valid HOST:PORT"), "{peer}");
        }
        assert_eq!(filled_in("restart {node}", &node("-v:1")).unwrap(), "restart 2");
    }
}
