"""HAProxy with the file of `deploy/proxy`, in a network namespace of its own. Only the addresses differ."""

import asyncio
import socket
from pathlib import Path

from . import network
from .cluster import Settings
from .lab import ROOT, call, listening, spawn, until, write
from .network import NODES, PEER, address

SHIPPED = ROOT / "deploy/proxy/haproxy.cfg"

MACHINE = 10
ADDRESS = address(MACHINE)

# What the nodes need, by their way to the peer.
SETTINGS: dict[str, Settings] = {"component": {"host": [f"{ADDRESS}:5348"]}, "s2s": {"proxy_protocol_from": [ADDRESS]}}

SYSLOG = (PEER, 514)
LINE_BYTES_MAX = 2048


def configuration() -> str:
    addresses = {
        **{f"node{node}.example.org": address(node) for node in NODES},
        "127.0.0.1": ADDRESS,
        "10.0.0.9": PEER,
        "/dev/log": f"{SYSLOG[0]}:{SYSLOG[1]}",
    }
    text = SHIPPED.read_text()
    for example, actual in addresses.items():
        assert example in text, f"{SHIPPED} no longer has {example}"
        text = text.replace(example, actual)
    return text


def collect_log() -> None:
    receiver = socket.socket(type=socket.SOCK_DGRAM)
    receiver.bind(SYSLOG)

    def append() -> None:
        with Path("haproxy.log").open("ab") as log:
            log.write(receiver.recv(LINE_BYTES_MAX))

    asyncio.get_running_loop().add_reader(receiver, append)


async def start() -> None:
    network.add_machine(MACHINE)
    collect_log()

    # Each case needs an admin socket of its own.
    call("mkdir", "-p", "/run/haproxy")
    call("mount", "-t", "tmpfs", "tmpfs", "/run/haproxy")

    spawn("haproxy", *network.on_machine(MACHINE), "haproxy", "-db", "-f", write("haproxy.cfg", configuration()))
    await until("HAProxy to listen", lambda: listening(ADDRESS, 5348))
