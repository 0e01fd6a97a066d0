"""A peer and a cluster that know each other."""

import asyncio
from dataclasses import dataclass

from . import certificates, cluster, haproxy, network, servers
from .cluster import Cluster, Settings
from .lab import Lab, until
from .network import NETWORK, NODES, PEER, STARTTLS
from .servers import SERVERS, Server

OUR_DOMAINS = [cluster.DOMAIN, f"conference.{cluster.DOMAIN}"]
PEER_DOMAINS = [servers.DOMAIN, servers.OWN_ROOMS, servers.LISTS]

WAYS: dict[str, Settings] = {
    "component": {"domain": servers.DOMAIN, "accounts": "host", "host": [f"{PEER}:5347"], "host_secret_file": "secret"},
    "s2s": {
        **cluster.OWN_ACCOUNTS,
        "s2s": ["0.0.0.0:5269"],
        "s2s_tls": ["0.0.0.0:5270"],
        "s2s_networks": [NETWORK],
        "s2s_ca_file": "ca.pem",
        "room_creation": "world",
    },
}

# What the scenarios expect of `conclave dev`.
ADMIN: Settings = {"admins": [f"admin@{servers.DOMAIN}"], "contacts": [f"admin=xmpp:admin@{servers.DOMAIN}"]}

# A ping into a dead stream gets no answer, so the next follows after this time.
PING_SECONDS_MAX = 2


@dataclass(frozen=True)
class Side:
    """How one side appears to the other over s2s."""

    certificate: certificates.Kind = "valid"
    service: tuple[str, int] = STARTTLS


USUAL = Side()


class Site:
    def __init__(self, lab: Lab, server: Server, settings: Settings) -> None:
        self.server = server
        self.cluster = Cluster(lab.conclave, ADMIN | settings)
        self.is_federated = "s2s" in settings
        # Between SASL's success and the next stream features, Prosody 0.12 sends new stanzas ahead of its queue (mod_s2s).
        self.peer_keeps_order = server.name != "prosody" or not self.is_federated

    async def start(self, ours: Side = USUAL, theirs: Side = USUAL, has_haproxy: bool = False) -> None:
        certificates.issue("conclave", OUR_DOMAINS, ours.certificate)
        certificates.issue("peer", PEER_DOMAINS, theirs.certificate)
        entrances = [haproxy.ADDRESS] if has_haproxy else [network.address(node) for node in NODES]
        to_us = network.records(OUR_DOMAINS, ours.service, entrances)
        network.serve_names(to_us + network.records(PEER_DOMAINS, theirs.service, [PEER]))
        if has_haproxy:
            await haproxy.start()
        await asyncio.gather(self.server.start(), self.cluster.form())
        await self.cluster.gateway()

    async def connected(self) -> None:
        """Waits until a client of the peer reaches the room service."""
        client = await self.server.log_in("admin", "probe")
        await until("an answer of the room service", lambda: client.pings(self.cluster.service, PING_SECONDS_MAX))
        client.close()


@dataclass(frozen=True)
class Setup:
    server: str
    way: str
    has_haproxy: bool = False

    def __str__(self) -> str:
        return f"{self.server}-{self.way}" + ("-haproxy" if self.has_haproxy else "")

    async def start(self, lab: Lab, more: Settings | None = None, server: Server | None = None) -> Site:
        proxied = haproxy.SETTINGS[self.way] if self.has_haproxy else {}
        site = Site(lab, server or Server(self.server), WAYS[self.way] | proxied | (more or {}))
        await site.start(has_haproxy=self.has_haproxy)
        await site.connected()
        return site


SETUPS = [Setup(server, way) for server in SERVERS for way in WAYS]
