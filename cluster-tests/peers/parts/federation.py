"""Proofs, certificates, a slow peer and remote rooms over s2s."""

import time
from collections.abc import Callable, Coroutine
from functools import partial

from .. import tls_front
from ..certificates import Kind
from ..cluster import FEW_SHARDS, Cluster
from ..lab import Lab, until
from ..network import DIRECT_TLS, NODES, address
from ..servers import OWN_ROOMS, Server
from ..sites import PING_SECONDS_MAX, USUAL, WAYS, Setup, Side, Site
from ..stream import shown
from ..xmpp import Client
from .losses.rounds import RETRY_SECONDS_MAX
from .numbered import numbered_talk


async def meet(lab: Lab, server: Server, ours: Side = USUAL, theirs: Side = USUAL) -> tuple[Site, Client, Client]:
    site = Site(lab, server, WAYS["s2s"] | FEW_SHARDS)
    await site.start(ours, theirs)
    return site, await site.cluster.new_user("ann", NODES[0]), await server.log_in("user", "desk")


async def subscribe(asking: Client, asked: Client) -> None:
    asking.send(f"<presence type='subscribe' to='{asked.jid.partition('/')[0]}'/>")
    request = await asked.expect("the request", lambda got: got.get("type") == "subscribe")
    asked.send(f"<presence type='subscribed' to='{request.get('from')}'/>")
    await asking.expect("the contact's presence", lambda got: got.get("from") == asked.jid and got.get("type") is None)


async def converse(site: Site, local: Client, remote: Client) -> None:
    """We open the first stream of the accounts' domain, and the peer opens that of the rooms' domain."""
    for client in local, remote:
        await client.result("get", None, "<query xmlns='jabber:iq:roster'/>")
        client.send("<presence/>")
    room = await site.cluster.create_room("hall")
    for nick, sender, receiver in ("local", local, remote), ("remote", remote, local):
        sender.say(receiver.jid, "hello", "chat")
        await receiver.hear("hello")
        await subscribe(sender, receiver)
        await sender.join(room, nick)
    remote.say(room, "to all")
    await local.hear("to all")
    await remote.hear("to all")


async def external(ours: Side, theirs: Side, server: str, lab: Lab) -> None:
    await converse(*await meet(lab, Server(server), ours, theirs))


async def dialback(server: str, lab: Lab) -> None:
    """Neither side gets a client certificate that it trusts, so only dialback can prove a stream."""
    await tls_front.start()
    await converse(*await meet(lab, Server(server, has_dialback=True), theirs=Side("self-signed", tls_front.SERVICE)))


async def our_server_only(server: str, lab: Lab) -> None:
    """A peer may refuse this certificate from a client, and then needs dialback."""
    await converse(*await meet(lab, Server(server, has_dialback=True), ours=Side("server-only")))


async def refused(certificate: Kind, cause: str, server: str, lab: Lab) -> None:
    site, local, remote = await meet(lab, Server(server, has_dialback=True), theirs=Side(certificate))
    local.say(remote.jid, "out", "chat")
    error = await local.expect("our error", lambda got: got.get("type") == "error")
    assert error.find("{*}error/{*}remote-server-not-found") is not None, shown(error)
    remote.say(local.jid, "in", "chat")
    await remote.expect("the peer's error", lambda got: got.get("type") == "error")
    assert not local.texts() and not remote.texts()
    assert any(cause in site.cluster.log(node) for node in NODES), f"no log says `{cause}`"


async def slow_reader(server: str, lab: Lab) -> None:
    """A burst above the 1 MiB that may be unconfirmed arrives whole, and does not hold up a local occupant."""
    await tls_front.start(bytes_per_second=30_000)
    site, local, remote = await meet(lab, Server(server, has_dialback=True), theirs=Side(service=tls_front.SERVICE))
    room = await site.cluster.create_room("hall")
    await local.join(room, "local")
    await remote.join(room, "remote")
    texts, start = [f"{number:04}" * 1000 for number in range(300)], time.monotonic()
    for text in texts:
        local.say(room, text)
    await until("the local occupant's copies", lambda: local.texts() == texts)
    assert len(remote.texts()) < len(texts) / 2, "the peer is not slow, or the local occupant has waited for it"
    await until("the remote occupant's copies", lambda: len(remote.texts()) >= len(texts), seconds=120)
    assert remote.texts() == texts
    print(f"{sum(map(len, texts))} bytes of text took {time.monotonic() - start:.0f} s")


async def bystander_of_rooms(cluster: Cluster, gateway: int) -> int:
    """A node that does not carry the stream from the peer's rooms."""
    others = {node: cluster.incoming_streams(node) for node in NODES if node != gateway}
    opener = await cluster.new_user("opener", gateway)
    await opener.join(f"porch@{OWN_ROOMS}", "opener")
    return next(node for node, before in others.items() if cluster.incoming_streams(node) == before)


async def remote_room(is_at_gateway: bool, server: str, lab: Lab) -> None:
    """The node of two local users dies. One resumes and misses nothing. The other leaves the peer's room."""
    site = await Setup(server, "s2s").start(lab, server=Server(server, has_room_archives=True))
    room = f"hall@{OWN_ROOMS}"
    cluster, remote = site.cluster, await site.server.log_in("user", "desk")
    gateway = await cluster.gateway()
    node = gateway if is_at_gateway else await bystander_of_rooms(cluster, gateway)
    ann, bob = await cluster.new_user("ann", node), await cluster.new_user("bob", node)
    await ann.enable_resumption()
    for nick, client in ("remote", remote), ("ann", ann), ("bob", bob):
        await client.join(room, nick)
    await cluster.stop(node)
    await cluster.gateway(other_than=node)
    await until("the peer to reach us", lambda: remote.pings(cluster.service, PING_SECONDS_MAX))
    texts = [f"missed {number}" for number in range(20)]
    for text in texts:
        remote.say(room, text)
    await remote.hear(texts[-1])
    ann = await ann.resume(address(cluster.bystander))
    await until("the missed lines", lambda: len(ann.texts()) >= len(texts))
    ann.say(room, "back")
    await ann.hear("back")
    assert ann.texts() == texts, ann.texts()

    left = await remote.expect("a leave", lambda got: got.get("type") == "unavailable")
    assert left.get("from") == f"{room}/bob", shown(left)
    ann.say(room, "still here")
    await remote.hear("still here")


async def remote_talk(server: str, lab: Lab) -> None:
    """The gateway dies while the peer's room talks. Local users at both other nodes stay, and get each line once, in order."""
    peer = Server(server, retry_seconds_max=RETRY_SECONDS_MAX, has_room_archives=True)
    site = await Setup(server, "s2s").start(lab, server=peer)
    room, cluster = f"hall@{OWN_ROOMS}", site.cluster
    remote = await site.server.log_in("user", "desk")
    await remote.join(room, "remote")

    gateway = await cluster.gateway()
    listeners = [await cluster.new_user(f"user{node}", node) for node in NODES if node != gateway]
    for listener in listeners:
        await listener.join(room, listener.jid.partition("@")[0])

    async with numbered_talk(partial(remote.say, room), listeners):
        await cluster.stop(gateway)


CASES: dict[str, Callable[[str, Lab], Coroutine[None, None, None]]] = {
    "external": partial(external, USUAL, USUAL),
    "direct-tls": partial(external, Side(service=DIRECT_TLS), Side(service=DIRECT_TLS)),
    "dialback": dialback,
    "their-server-only": partial(external, USUAL, Side("server-only")),
    "our-server-only": our_server_only,
    "wrong-name": partial(refused, "wrong-name", "not valid for name"),
    "expired": partial(refused, "expired", "expired"),
    "slow-reader": slow_reader,
    "remote-room": partial(remote_room, False),
    "remote-talk": remote_talk,
    "remote-room-at-gateway": partial(remote_room, True),
}
