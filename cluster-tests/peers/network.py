"""A switch without a way out. Each node has a namespace of its own on it; the peers and the clients share that of the case."""

import subprocess

from .lab import call, spawn, write

NETWORK = "10.40.0.0/24"
PEER = "10.40.0.9"
NODES = (1, 2, 3)

# The SRV service and its port.
STARTTLS = ("_xmpp-server", 5269)
DIRECT_TLS = ("_xmpps-server", 5270)


def address(node: int) -> str:
    return f"10.40.0.{node}"


def ip(words: str) -> None:
    call("ip", *words.split())


def create() -> None:
    call("mount", "--bind", write("resolv.conf", f"nameserver {PEER}\n"), "/etc/resolv.conf")
    call("chmod", "a+r", "resolv.conf")
    # `ip netns` keeps its names there.
    call("mkdir", "-p", "/run/netns")
    call("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
    ip("link set lo up")
    # Without an address of its own, a bridge takes that of a port, and changes it when the port goes.
    ip("link add name switch address 02:00:00:00:00:09 up type bridge")
    ip(f"address add {PEER}/24 dev switch")
    for node in NODES:
        add_machine(node)


def add_machine(number: int) -> None:
    ip(f"netns add node{number}")
    ip(f"link add name port{number} up master switch type veth peer name cable netns node{number}")
    for words in "link set lo up", f"address add {address(number)}/24 dev cable", "link set cable up":
        ip(f"-netns node{number} {words}")


def on_machine(number: int) -> list[str]:
    """The beginning of a command that runs there."""
    return ["nsenter", f"--net=/run/netns/node{number}"]


def plug(node: int, is_plugged: bool) -> None:
    """The packets of an unplugged node vanish in both directions, and no sender gets a reset."""
    ip(f"link set port{node} {'master switch' if is_plugged else 'nomaster'}")


def separate(node: int, is_separated: bool) -> None:
    """A separated node still reaches the peers, but no other node."""
    for other in set(NODES) - {node}:
        ip(f"-netns node{node} route {'add' if is_separated else 'del'} blackhole {address(other)}")


def swallow_streams(are_swallowed: bool) -> None:
    """What a peer writes into its streams to the nodes vanishes. The nodes' own streams still reach the peer."""
    for node in NODES:
        ip(f"rule {'add' if are_swallowed else 'del'} to {address(node)} ipproto tcp dport {STARTTLS[1]} blackhole")


def records(domains: list[str], service: tuple[str, int], hosts: list[str]) -> list[str]:
    """The domains get no address, so that only SRV finds them."""
    names = {host: f"host-{host.replace('.', '-')}.example" for host in hosts}
    srv = [f"--srv-host={service[0]}._tcp.{domain},{name},{service[1]},0,1" for domain in domains for name in names.values()]
    return srv + [f"--host-record={name},{host}" for host, name in names.items()]


def serve_names(known: list[str]) -> subprocess.Popen[bytes]:
    flags = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--local=/#/", "--log-queries"]
    return spawn("dnsmasq", "dnsmasq", *flags, *known)
