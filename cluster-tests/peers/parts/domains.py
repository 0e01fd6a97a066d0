"""A second domain of rooms behind a host."""

import signal
from functools import partial

from ..cluster import Settings
from ..lab import Lab, call, until
from ..network import on_machine
from ..scripts import Player, chosen, with_service
from ..servers import DOMAIN, HALLS, Server
from ..sites import PING_SECONDS_MAX, Setup, Site
from ..stream import shown
from ..xmpp import JOIN, Client

MORE: Settings = {"more_service_domains": [HALLS]}


async def reach_both(site: Site, client: Client) -> None:
    for domain in site.cluster.service, HALLS:
        await until(f"an answer of {domain}", partial(client.pings, domain, PING_SECONDS_MAX))


async def talk(client: Client, rooms: list[str], said: list[str], subject: str) -> None:
    """The rooms take turns, and each has texts of its own."""
    texts = [f"{subject} {number} in {room}" for number in range(5) for room in rooms]
    for text in texts:
        client.say(text.rpartition(" ")[2], text)
    for text in texts:
        assert (await client.hear(text)).attrib["from"].partition("/")[0] == text.rpartition(" ")[2]
    said += texts


def cut_further_stream(site: Site, gateway: int) -> None:
    """It was opened after the first, so it has the higher number of the two sockets."""
    on_gateway = on_machine(site.cluster.machine(gateway))
    sockets = call(*on_gateway, "ss", "-Htne", "state", "established", "dport = 5347").splitlines()
    assert len(sockets) == 2, sockets
    newest = max(sockets, key=lambda line: int(line.partition("ino:")[2].split()[0]))
    call(*on_gateway, "ss", "-K", "src", newest.split()[2])


async def apart(server: str, lab: Lab) -> None:
    site = await Setup(server, "component").start(lab, server=Server(server, validates_senders=False))
    cluster = site.cluster
    rooms = first, second = f"garden@{cluster.service}", f"garden@{HALLS}"
    user, other = await site.server.log_in("user", "desk"), await site.server.log_in("user2", "desk")
    await cluster.command("room", "create", "garden", "publicroom=1")
    await user.join(first, "User")

    # The domain is added while a user is in a room.
    await cluster.command("settings", "set", "more_service_domains", HALLS)
    await reach_both(site, user)
    await cluster.command("room", "create", second, "publicroom=1", "--affiliate", f"user2@{DOMAIN}=outcast")
    await user.join(second, "User")
    said: list[str] = []
    await talk(user, list(rooms), said, "before")

    gateway = await cluster.gateway()
    await cluster.stop(gateway)
    await cluster.gateway(other_than=gateway)
    await reach_both(site, user)
    await talk(user, list(rooms), said, "after a kill")
    cluster.start(gateway)
    await cluster.healthy()

    gateway = await cluster.gateway()
    await cluster.drain(gateway)
    await cluster.stop(gateway, signal.SIGTERM)
    await cluster.gateway(other_than=gateway)
    await reach_both(site, user)
    await talk(user, list(rooms), said, "after a drain")

    gateway = await cluster.gateway()
    opened = cluster.log(gateway).count("stream_opened")
    cut_further_stream(site, gateway)
    await until("a new further stream", lambda: cluster.log(gateway).count("stream_opened") > opened)
    await reach_both(site, user)
    await talk(user, list(rooms), said, "after a cut")

    assert not [shown(got) for got in user.unread if got.get("type") == "unavailable"]
    for room in rooms:
        user.unread.clear()
        assert await user.archive(room) == [text for text in said if text.endswith(room)]
        listed = await other.result("get", room.partition("@")[2], "<query xmlns='http://jabber.org/protocol/disco#items'/>")
        assert [item.get("jid") for item in listed.iterfind("*/{*}item")] == [room], shown(listed)

    await other.join(first, "Other")
    other.send(f"<presence to='{second}/Other'>{JOIN}</presence>")
    await other.expect("the ban", lambda got: got.findall("{*}error/{*}forbidden"))

    await cluster.command("room", "destroy", "garden")
    assert (await cluster.command("room", "list")).count("garden@") == 1
    await talk(user, [second], said, "after the namesake's end")


async def validated(lab: Lab) -> None:
    """Prosody lacks `validate_from_addresses = false`, so a stanza of the second domain would end the stream."""
    site = await Setup("prosody", "component").start(lab, MORE)
    cluster, user = site.cluster, await site.server.log_in("user", "desk")
    room = await cluster.create_room("garden")
    await user.join(room, "User")

    async def names_the_option() -> bool:
        status = str(await cluster.status())
        return all(word in status for word in (HALLS, "validate_from_addresses"))

    await until("a warning", names_the_option)
    assert not await user.pings(HALLS, PING_SECONDS_MAX)

    gateway = await cluster.gateway()
    closed = cluster.log(gateway).count("stream_closed")
    await cluster.command("room", "create", f"hall@{HALLS}")
    await cluster.command("room", "invite", f"hall@{HALLS}", f"user@{DOMAIN}")
    await talk(user, [room], [], "still")
    assert cluster.log(gateway).count("stream_closed") == closed


async def scenarios(server: str, lab: Lab) -> None:
    setup = Setup(server, "component")
    site = await setup.start(lab, MORE, Server(server, validates_senders=False))
    site.cluster.service = HALLS
    await site.connected()

    player = Player(lab, site)
    for script in with_service(chosen(lab, setup)):
        await player.finish(await player.start(script))
        await player.await_leaves([script])
    player.conclude()
