"""What surrounds the machines: two switches without a way out, a name server and a CA. The clients share their namespace."""

import json
import socket
import ssl
import time
from contextlib import suppress
from http.client import HTTPSConnection
from pathlib import Path

from peers import certificates, servers
from peers.lab import call, spawn, write
from peers.network import PEER, ip, serve_names

from ..client import DOMAIN, ROOMS
from ..waiting import end, until

# The networks of the page's examples, by the name of their switch and of a machine's interface.
NETWORKS = {"public": "192.0.2", "private": "10.0.0"}

# It shares an equally long prefix with each machine, so resolvers keep the order of their addresses (RFC 6724 §6).
OWN_ADDRESS = "192.0.2.129"
RESOLVER = f"nameserver {OWN_ADDRESS}\n"

# The records have no TTL here, but Chromium keeps each answer for this long.
DNS_CACHE_SECONDS = 60

CA_HOST = "ca.example"
CA_PORT = 14000
CA_MANAGEMENT_PORT = 15000
CA_DIRECTORY = f"https://{CA_HOST}:{CA_PORT}/dir"


def create_switches() -> None:
    ip("link set lo up")
    for name in NETWORKS:
        ip(f"link add name {name} type bridge")
        # Chromium aborts its requests when an interface gets an address, as it would by IPv6.
        ip(f"link set {name} addrgenmode none up")

    ip(f"address add {OWN_ADDRESS}/24 dev public")
    call("mount", "--bind", write("resolv.conf", RESOLVER), "/etc/resolv.conf")


class NameServer:
    """Always names the first machine first. That is the worst order, because this machine fails."""

    def __init__(self, address: str) -> None:
        self.addresses = [address]
        self.further_records: list[str] = []
        self.serve()

    def add(self, address: str) -> None:
        end(self.process)
        self.addresses.append(address)
        self.serve()

    def publish(self, *records: str) -> None:
        """Takes options of dnsmasq."""
        end(self.process)
        self.further_records += records
        self.serve()

    def serve(self) -> None:
        records = [f"--host-record={DOMAIN},{address}" for address in self.addresses]
        records += [f"--cname={ROOMS},{DOMAIN}", f"--host-record={CA_HOST},{OWN_ADDRESS}"]
        records += [f"--host-record={servers.DOMAIN},{PEER}"]
        self.process = serve_names(["--no-round-robin", *records, *self.further_records])

        published = until("the name server answers", resolve)
        assert published == self.addresses, f"{DOMAIN} resolves to {published}"
        self.changed_at = time.monotonic()

    def outlast_caches(self) -> None:
        time.sleep(max(0, self.changed_at + DNS_CACHE_SECONDS - time.monotonic()))


def resolve() -> list[str]:
    with suppress(socket.gaierror):
        return [str(address[0]) for *_, address in socket.getaddrinfo(DOMAIN, 0, type=socket.SOCK_STREAM)]
    return []


def start_ca() -> None:
    """`ca.pem` then vouches for pebble's own port. The clients trust only the root of the certificates that pebble issues."""
    certificates.issue("pebble", [CA_HOST])
    settings = {
        "listenAddress": f"{OWN_ADDRESS}:{CA_PORT}",
        "managementListenAddress": f"{OWN_ADDRESS}:{CA_MANAGEMENT_PORT}",
        "certificate": "pebble.pem",
        "privateKey": "pebble.key",
        "httpPort": 80,
    }
    file = write("pebble.json", json.dumps({"pebble": settings}))
    spawn("pebble", "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0", "pebble", "-config", file)
    trust(write("root.pem", until("pebble listens", fetch_root)))


def fetch_root() -> str:
    connection = HTTPSConnection(CA_HOST, CA_MANAGEMENT_PORT, context=ssl.create_default_context(cafile="ca.pem"))
    with suppress(ConnectionRefusedError):
        connection.request("GET", "/roots/0")
        return connection.getresponse().read().decode()
    return ""


def trust(root: str) -> None:
    call("mount", "--bind", root, "/etc/ssl/certs/ca-certificates.crt")

    chromiums_store = Path.home() / ".pki/nssdb"
    chromiums_store.mkdir(parents=True)
    call("certutil", "-d", f"sql:{chromiums_store}", "-A", "-t", "C,,", "-n", "pebble", "-i", root)


def certificates_issued() -> int:
    return Path("pebble.log").read_text().count("Issued certificate serial")
