//! The outer namespace. The player starts itself again in it, as its root, so it needs no rights on the machine. It has a network
//! of its own without a way out, and when the player ends, the kernel ends every process in it.

use std::convert::Infallible;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

/// The argument by which the player knows that it runs inside. Its value is the network that it must not touch.
pub const OUTSIDE: &str = "--outside";

/// The address of the machine in the network of the pods. The name server and the clients' service are there.
pub const HOST: std::net::Ipv4Addr = std::net::Ipv4Addr::new(10, 77, 0, 1);

const BUILD: &str = "
mount -t tmpfs -o mode=755 tmpfs /run
mkdir /run/netns /run/pod /run/secrets
ip link set lo up
ip link add pods type bridge
ip addr add \"$1/16\" dev pods
ip link set pods up
";

/// Replaces this process by the player in the outer namespace. Returns only if that fails, with the reason.
pub fn enter() -> String {
    let Err(why) = exec_isolated();
    format!(
        "the player needs namespaces for users, networks, mounts and processes, and this machine refuses them: {why}\n\
         In a container they need `--privileged`; elsewhere see the sysctls `user.max_user_namespaces` and \
         `kernel.apparmor_restrict_unprivileged_userns`."
    )
}

fn exec_isolated() -> Result<Infallible, String> {
    let outside = network()?;
    let isolated = ["--user", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
    // `unshare` says little when it is refused, so it is tried first.
    let tried = Command::new("unshare").args(isolated).arg("true").stdin(Stdio::null()).output();
    let tried = tried.map_err(|error| format!("`unshare` of util-linux: {error}"))?;
    if !tried.status.success() {
        return Err(String::from_utf8_lossy(&tried.stderr).trim().to_owned());
    }
    let player = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut command = Command::new("unshare");
    command.args(isolated).arg(player).arg(OUTSIDE).arg(outside).args(std::env::args_os().skip(1));
    Err(command.exec().to_string())
}

/// Builds the network, after a check that this process is in a namespace of its own.
pub fn build(outside: &str) -> Result<(), String> {
    if network()? == outside {
        return Err(format!("{OUTSIDE} is for the player itself: it would change the network of this machine"));
    }
    run(BUILD, &[&HOST.to_string()]).map(drop)
}

fn network() -> Result<String, String> {
    let link = std::fs::read_link("/proc/self/ns/net").map_err(|error| format!("/proc/self/ns/net: {error}"))?;
    Ok(link.to_string_lossy().into_owned())
}

/// Runs a script to its end. Its first failing command ends it, and what that command said is the error.
pub fn run(script: &str, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new("sh").args(["-ec", script, "sh"]).args(arguments).stdin(Stdio::null()).output();
    let output = output.map_err(|error| format!("sh: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&output.stderr);
    Err(format!("{} ({}, with {arguments:?})", said.trim(), output.status))
}
