"""A cluster and a remote room, with a speaker and a listener at the room's side. All of it runs in the event loop."""

import asyncio
import re
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from functools import partial

from peers import certificates, network
from peers.cluster import OWN_ACCOUNTS, Cluster, Settings
from peers.lab import SECRET, Lab, spawn, until, write, write_settings
from peers.parts.components import BRIDGE, CHANNEL, IRC_LINES_PER_SECOND, IrcUser
from peers.parts.losses.rounds import RETRY_SECONDS_MAX
from peers.servers import OWN_ROOMS, SERVERS, Server
from peers.sites import OUR_DOMAINS, PING_SECONDS_MAX, Setup
from peers.stream import body
from peers.xmpp import Client

WEBSOCKET_PORT = 5281
LISTENERS: Settings = {"c2s": ["0.0.0.0:5222"], "websocket": [f"0.0.0.0:{WEBSOCKET_PORT}"]}

LINES_PER_SECOND = 4

# ngircd insists on this user, whom our user namespace lacks.
AS_NOBODY = ["unshare", "--map-user=nobody", "--map-group=nogroup"]


@dataclass
class Place:
    cluster: Cluster
    room: str
    say: Callable[[str], None]
    heard: Callable[[], list[str]]  # by the listener, in the room's order
    lines_per_second: float
    owner: Client | None = None  # of a server's room


async def at_server(name: str, lab: Lab) -> Place:
    server = Server(name, retry_seconds_max=RETRY_SECONDS_MAX, has_room_archives=True)
    site = await Setup(name, "s2s").start(lab, LISTENERS, server)

    room, counter = f"hall@{OWN_ROOMS}", await server.log_in("user", "desk")
    await counter.join(room, "counter")
    # Another thread reads this, so it cannot be the queue of unread stanzas.
    heard: list[str] = []
    counter.on_stanza = lambda stanza: heard.append(text) if (text := body(stanza)) else None
    return Place(site.cluster, room, partial(counter.say, room), heard.copy, LINES_PER_SECOND, counter)


async def at_bridge(lab: Lab) -> Place:
    certificates.issue("conclave", OUR_DOMAINS)
    network.serve_names([])
    components: Settings = {"component_listen": ["0.0.0.0:5347"], "components_file": write("components", f"{BRIDGE} {SECRET}\n")}
    cluster = Cluster(lab.conclave, OWN_ACCOUNTS | LISTENERS | components)
    spawn("ngircd", *AS_NOBODY, "ngircd", "--nodaemon", "--config", write_settings("ngircd.conf", address=network.PEER))
    await cluster.form()

    cluster.avoid(await cluster.gateway())
    spawn("biboumi", "biboumi", write_settings("biboumi.cfg", domain=BRIDGE, node=cluster.address(cluster.bystander)))
    probe = await cluster.new_user("probe", cluster.bystander)
    await until("biboumi to connect", partial(probe.pings, BRIDGE, PING_SECONDS_MAX))
    probe.close()

    # IRC does not echo a line to its speaker.
    counter, listener = IrcUser(), IrcUser()
    await counter.join("counter")
    await listener.join("listener")
    heard = IrcListener(listener).texts
    return Place(cluster, CHANNEL, lambda text: counter.send(f"PRIVMSG #hall :{text}"), heard, IRC_LINES_PER_SECOND)


class IrcListener(asyncio.Protocol):
    """Takes over the connection of a user who has joined."""

    def __init__(self, user: IrcUser) -> None:
        self.user = user  # whose end would close the connection
        self.received = b""
        user.writer.transport.set_protocol(self)

    def data_received(self, data: bytes) -> None:
        self.received += data

    def texts(self) -> list[str]:
        return re.findall(r" PRIVMSG #hall :(.*)\r\n", self.received.decode())


PLACES: dict[str, Callable[[Lab], Coroutine[None, None, Place]]] = {
    **{server: partial(at_server, server) for server in SERVERS},
    "biboumi": at_bridge,
    # Prosody would repeat the stanzas that the gap has swallowed.
    "changes": partial(at_server, "ejabberd"),
}
