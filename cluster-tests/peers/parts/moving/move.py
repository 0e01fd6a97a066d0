"""Moves a filled Prosody or ejabberd by the commands of the manual."""

import asyncio
import math
import os
from contextlib import closing
from functools import partial
from pathlib import Path

from ... import certificates
from ...cluster import FEW_SHARDS, OWN_ACCOUNTS, Cluster, Settings
from ...lab import PASSWORD, Lab
from ...network import PEER
from ...tls_front import copy
from . import manual, people
from .old_server import OldServer

FETCH = "Fetch the rooms"

# More than the login and the head of the first room, and less than its new messages.
BYTES_BEFORE_STOP = 60_000


def expect(output: str, *parts: str) -> None:
    assert all(part in output for part in parts), f"expected {parts} in:\n{output}"


async def failed_fetch(argument: str, replacement: str) -> str:
    (command,) = manual.blocks(FETCH, "sh")
    return await manual.shell("! 2>&1 " + command.replace(argument, replacement))


async def fetch_through(front: asyncio.Server) -> str:
    with closing(front):
        return await failed_fetch("localhost:5222", f"{PEER}:{front.sockets[0].getsockname()[1]}")


async def needs_tls_beyond_loopback() -> None:
    async def offer_plain(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"<s:stream xmlns='jabber:client' xmlns:s='http://etherx.jabber.org/streams'><s:features>")
        writer.write(
            b"<mechanisms xmlns='urn:ietf:params:xml:ns:xmpp-sasl'><mechanism>PLAIN</mechanism></mechanisms></s:features>"
        )
        writer.write_eof()
        await reader.read()

    expect(await fetch_through(await asyncio.start_server(offer_plain, PEER)), "offers no STARTTLS")


async def stop_during_a_fetch(old: OldServer) -> None:
    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        from_old, to_old = await asyncio.open_connection(PEER, 5222)
        requests, left = asyncio.create_task(copy(reader, to_old, math.inf)), BYTES_BEFORE_STOP
        with closing(writer):
            while data := await from_old.read(left):
                writer.write(data)
                left -= len(data)
            await old.stop()
        await requests

    def files() -> dict[Path, bytes]:
        return {path: path.read_bytes() for path in Path("move/rooms").iterdir()}

    before = files()
    expect(await fetch_through(await asyncio.start_server(relay, PEER)), "lost the old server", f"stopped at {people.GARDEN}")
    assert files() == before


async def start(lab: Lab, old: OldServer, more: Settings) -> None:
    certificates.issue("conclave", [people.DOMAIN, people.SERVICE])
    cluster = Cluster(lab.conclave, OWN_ACCOUNTS | FEW_SHARDS | {"domain": people.DOMAIN} | more)
    await asyncio.gather(old.start(), cluster.form())
    Path("data/conclave").symlink_to(lab.conclave)
    os.environ["PATH"] = f"{Path.cwd()}/data:{os.environ['PATH']}"
    os.environ.update(CONCLAVE_DIR="data/node1", CONCLAVE_PASSWORD=PASSWORD, SSL_CERT_FILE=f"{Path.cwd()}/ca.pem")


async def run(name: str, lab: Lab) -> None:
    old = OldServer(name)
    await start(lab, old, {})

    mira = await people.settle()
    first = sum(map(len, (await people.archives(mira)).values()))
    await manual.follow("Prepare Conclave")
    await manual.follow(name)
    await needs_tls_beyond_loopback()
    expect(await failed_fetch("move/rooms.txt", f"<(echo gardne@{people.SERVICE})"), "no such room")
    # One room is temporary, and ejabberd exports no personal archives.
    import_files = partial(manual.follow, "Import", accepts_loss=name == "ejabberd")
    expect(await manual.follow(FETCH, accepts_loss=True), "rooms: 2 written, 1 skipped\n", f"messages: {first} new\n")
    expect(await import_files(), "accounts: 4 new\n", "rooms: 2 new\n", f"messages: {first} new\n")

    await people.go_on(mira)
    archives = await people.archives(mira)
    # ejabberd exports no personal archives.
    direct = await people.page(await people.log_in("zoë"), None) if name == "prosody" else []
    messages = f"messages: {sum(map(len, archives.values())) - first} new, {first} unchanged\n"
    await stop_during_a_fetch(old)
    await old.start()
    await manual.follow(name)
    expect(await manual.follow(FETCH, accepts_loss=True), "rooms: 2 written", messages)
    report = await import_files()
    print(report, end="")
    expect(report, "accounts: 1 new, 4 unchanged\n", "rooms: 1 changed, 1 unchanged\n", messages)
    if direct:
        # Prosody also tells its absent admin of each of the five registrations.
        expect(report, "offline messages: 7 written\n", "direct messages: 5 new, 6 unchanged\n")
    else:
        expect(report, "offline messages: 2 written\n", "direct messages stay behind")

    zoe = await people.log_in("zoë", has_moved=True)
    await people.find_their_data(zoe)
    await people.find_their_messages(zoe, direct)
    await people.find_their_rooms(zoe)
    await people.find_the_archives(zoe, archives)
