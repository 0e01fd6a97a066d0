"""python -m team_day.first_login PROGRAM DIR RESULTS

The arguments are those of the day.
"""

import json
import socket
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from .client import DOMAIN, ROOMS, Client
from .cluster import SURVIVORS, Cluster
from .dino import Dino
from .gajim import Gajim
from .team import (
    CHOSEN_PASSWORD,
    PASSWORD,
    C,
    Devices,
    assert_no_error,
    await_contact,
    await_room,
    await_text,
)
from .waiting import PATIENCE, until

GROUP = "Sales"
ROOM = f"general@{ROOMS}"
TITLE = "General"
# Both people have this name.
NAME = "Kim Lee"
SECOND_NICK = f"{NAME} (dino)"


def register(cluster: Cluster, user: str, token: str) -> None:
    """Sends what the invitation's page sends (XEP-0445). Neither client can do that."""
    header = f"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='{DOMAIN}' version='1.0'>"
    fields = f"<username>{user}</username><password>{CHOSEN_PASSWORD}</password><name>{NAME}</name>"
    answers = {
        header: b"</stream:features>",
        f"<iq type='set' id='token'><preauth xmlns='urn:xmpp:pars:0' token='{token}'/></iq>": b"type='result'",
        f"<iq type='set' id='account'><query xmlns='jabber:iq:register'>{fields}</query></iq>": b"type='result'",
    }

    host, _, port = cluster.nodes[SURVIVORS[0]]["c2s"].rpartition(":")
    with socket.create_connection((host, int(port)), PATIENCE) as stream:
        for request, answer in answers.items():
            stream.sendall(request.encode())
            received = b""
            while answer not in received:
                more = stream.recv(4096)
                received += more
                assert more and b"</error>" not in received, f"could not register {user}: {received!r}"


def invite(devices: Devices, kind: type[C], node: int) -> C:
    user = kind.__name__.lower()
    invitation = json.loads(devices.cluster.run("user", "invite", "--group", GROUP, "--json"))
    register(devices.cluster, user, invitation["url"].partition("#")[2])

    # The drivers log in with the password of `conclave dev`, which only an operator can set.
    devices.cluster.user_command("passwd", user, PASSWORD).check_returncode()
    return devices.client(kind, node, user)


@contextmanager
def step(devices: Devices, name: str, *clients: Client) -> Iterator[None]:
    print(name)
    devices.step = name
    try:
        yield
    finally:
        for client in clients:
            devices.photograph(client)


def await_group(member: Client, colleague: Client) -> None:
    await_contact(member, colleague)
    await_room(member, ROOM)


def check_nicks(cluster: Cluster) -> None:
    nicks = [occupant["nick"] for occupant in json.loads(cluster.run("room", "occupants", ROOM, "--json"))]
    assert nicks == [NAME, SECOND_NICK], f"the room has {nicks}"


def greet(speaker: Client, reader: Client) -> None:
    text = f"Hello from {speaker}"
    speaker.open_chat(ROOM)
    speaker.say(ROOM, text)
    await_text(reader, ROOM, text)


def remove(cluster: Cluster, member: Client, colleague: Client) -> None:
    cluster.run("group", "remove", GROUP, member.user)
    until(f"{member} has lost {colleague}", lambda: not member.has_contact(colleague.jid))
    until(f"{colleague} has lost {member}", lambda: not colleague.has_contact(member.jid))
    until(f"{member} is out of the room", lambda: not member.is_in(ROOM))
    assert colleague.is_in(ROOM), f"{colleague} has lost the room too"


def play(devices: Devices) -> None:
    cluster = devices.cluster
    cluster.run("group", "create", GROUP, "--room", ROOM)
    gajim = invite(devices, Gajim, SURVIVORS[0])
    dino = invite(devices, Dino, SURVIVORS[1])
    dino.nick = SECOND_NICK

    with step(devices, "01-login", gajim, dino):
        gajim.start()
        await_group(gajim, dino)
        dino.start()
        await_group(dino, gajim)
        for client in gajim, dino:
            client.find("label", TITLE)
        check_nicks(cluster)

    with step(devices, "02-talk", gajim, dino):
        greet(dino, gajim)
        greet(gajim, dino)
        assert_no_error(gajim)
        assert_no_error(dino)

    with step(devices, "03-dino-removed", gajim, dino):
        remove(cluster, dino, gajim)

    with step(devices, "04-dino-back", gajim, dino):
        cluster.run("group", "add", GROUP, dino.user)
        await_group(dino, gajim)
        await_group(gajim, dino)

    with step(devices, "05-gajim-removed", gajim, dino):
        remove(cluster, gajim, dino)
    print("passed")


def main(program: Path, directory: Path, results: Path) -> None:
    with ExitStack() as cleanup:
        play(Devices(Cluster(program, directory / "cluster", cleanup), directory, results, cleanup))


main(*map(Path, sys.argv[1:]))
